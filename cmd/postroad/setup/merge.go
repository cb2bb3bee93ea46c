package setup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// relayNetworks is the one list to which both the flags and a person may add entries.
const relayNetworks = "relay.networks"

// merge carries a change of the flags over to a stored object, field by field. It does no I/O.
type merge struct {
	// was and next are the object as the flags described it last time and describe it now. Each of the three may be nil.
	was, next, stored *directoryv1.Object
	// tied are the fields that count as changed even if the flags leave them as they were.
	tied []string
	// conflicts are the fields that both the flags and a person have changed, each in another way.
	conflicts []string
}

// result returns the object to store, or nil if it is to be deleted. In a conflict, the result has the value of the flags.
func (m *merge) result() *directoryv1.Object {
	if m.stored == nil {
		if m.was != nil && m.next != nil {
			m.conflicts = []string{""}
		}
		return m.next
	}
	merged := proto.CloneOf(m.stored)
	m.block("", specLike(m.was, merged), specLike(m.next, merged), specLike(merged, merged))
	if m.next == nil {
		// A deletion changes every field, also the fields that a person has added.
		m.conflicts = append(m.conflicts, setFields("", specLike(merged, merged))...)
		return nil
	}
	if m.was.GetSmtpConnector().GetCredentials() != nil && m.next.GetSmtpConnector().GetCredentials() == nil {
		merged.GetSmtpConnector().Credentials = nil // A note such as the day of expiry goes with its sign-in.
	}
	return merged
}

// specLike returns the spec of o, which is empty if o is nil. like has the same kind.
func specLike(o, like *directoryv1.Object) protoreflect.Message {
	return o.ProtoReflect().Get(directory.SpecField(directory.KindOf(like))).Message()
}

// block changes stored in place.
func (m *merge) block(path string, was, next, stored protoreflect.Message) {
	fields := stored.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		field := directory.FieldPath(path, fd.JSONName())
		if !directory.IsBlock(fd) || fd.IsList() {
			m.field(field, fd, was, next, stored)
			continue
		}
		if !was.Has(fd) && !next.Has(fd) && !stored.Has(fd) {
			continue
		}
		// An empty block may switch something on, so its presence is merged too.
		present := stored.Has(fd)
		if was.Has(fd) != next.Has(fd) {
			present = next.Has(fd)
		}
		inner := stored.Mutable(fd).Message()
		before := proto.Size(inner.Interface())
		m.block(field, was.Get(fd).Message(), next.Get(fd).Message(), inner)
		emptied := before > 0 && !next.Has(fd)
		if proto.Size(inner.Interface()) == 0 && (!present || emptied) {
			stored.Clear(fd)
		}
	}
}

func (m *merge) field(path string, fd protoreflect.FieldDescriptor, was, next, stored protoreflect.Message) {
	same := func(a, b protoreflect.Message) bool { return a.Has(fd) == b.Has(fd) && a.Get(fd).Equal(b.Get(fd)) }
	if same(stored, next) || same(was, next) && !slices.Contains(m.tied, path) {
		return
	}
	if path == relayNetworks && mergeNetworks(was, next, stored) {
		return
	}
	if path == "match" && next.Has(fd) {
		if match, ok := mergeExemptions(was.Get(fd).String(), next.Get(fd).String(), stored.Get(fd).String()); ok {
			stored.Set(fd, protoreflect.ValueOfString(match))
			return
		}
	}
	if !same(stored, was) {
		m.conflicts = append(m.conflicts, path)
	}
	if next.Has(fd) {
		stored.Set(fd, next.Get(fd))
	} else {
		stored.Clear(fd)
	}
}

// mergeExemptions keeps the senders that an administrator has exempted at the end of the sender rule's condition.
// It reports false for any other edit.
func mergeExemptions(was, next, stored string) (merged string, ok bool) {
	parts := strings.Split(stored, " and sender != ")
	generated := parts[0] == was || parts[0] == next
	if !generated || slices.ContainsFunc(parts[1:], func(sender string) bool { return len(strings.Fields(sender)) != 1 }) {
		return "", false
	}
	return next + strings.TrimPrefix(stored, parts[0]), true
}

// mergeNetworks keeps the networks that a person has added. It reports false if a person has removed a network of the flags.
// Added networks are no conflict, because a refusal would leave a network open that the flags have closed.
func mergeNetworks(was, next, stored protoreflect.Message) bool {
	entries := func(of protoreflect.Message) []string { return of.Interface().(*directoryv1.RelayPolicy).GetNetworks() }
	lacks := func(network string) bool { return !slices.Contains(entries(stored), network) }
	if slices.ContainsFunc(entries(was), lacks) && slices.ContainsFunc(entries(next), lacks) {
		return false
	}
	all := slices.Clone(entries(next))
	for _, network := range entries(stored) {
		if !slices.Contains(entries(was), network) && !slices.Contains(all, network) {
			all = append(all, network)
		}
	}
	stored.Interface().(*directoryv1.RelayPolicy).Networks = all
	return true
}

// setFields lists the fields of a block that have a value.
func setFields(path string, block protoreflect.Message) (paths []string) {
	for fd := range block.Range {
		paths = append(paths, directory.FieldPath(path, fd.JSONName()))
	}
	slices.Sort(paths)
	return paths
}

// conflictError refuses a change that would take back what a person has changed.
type conflictError struct {
	lines []string
	// waysOut are the commands that give the person's changes up.
	waysOut []string
}

func (e *conflictError) Error() string { return strings.Join(e.lines, "\n") }

// add puts the conflicts of a merge into words.
func (e *conflictError) add(m *merge) {
	if len(m.conflicts) == 0 {
		return
	}
	if m.stored == nil {
		e.lines = append(e.lines, fmt.Sprintf("%s has been deleted, and the flags now change it", directory.KeyOf(m.was)))
		e.waysOut = append(e.waysOut, "postroadctl apply -f - <<'EOF'\n"+strings.TrimSpace(document.Compact(m.was))+"\nEOF")
		return
	}
	key := directory.KeyOf(m.stored)
	var patches []string
	for _, field := range m.conflicts {
		line := fmt.Sprintf("%s: %s has been set to %s, and the flags now ask for %s", key, field, shown(m.stored, field), shown(m.next, field))
		if m.next == nil {
			line = fmt.Sprintf("%s: %s has been set to %s, and the flags now delete the object", key, field, shown(m.stored, field))
		}
		e.lines = append(e.lines, line)
		if patch := undoing(m.was, field); !slices.Contains(patches, patch) {
			patches = append(patches, patch)
		}
	}
	if m.was == nil {
		e.waysOut = append(e.waysOut, "postroadctl delete "+key.Kind+" "+key.Name)
	} else {
		e.waysOut = append(e.waysOut, directory.PatchCommand(key, patches...))
	}
}

// undoing returns the patch that gives a field the value that it has in o. A block that o lacks goes as a whole.
func undoing(o *directoryv1.Object, field string) string {
	path := ""
	for name := range strings.SplitSeq(field, ".") {
		if path = directory.FieldPath(path, name); written(o, path) == "" {
			break
		}
	}
	return path + "=" + written(o, path)
}

func shown(o *directoryv1.Object, field string) string {
	if text := written(o, field); text != "" {
		return text
	}
	return "no value"
}

// written returns the value of a field as `postroadctl patch` takes it, or "".
func written(o *directoryv1.Object, field string) string {
	if o == nil {
		return ""
	}
	var text bytes.Buffer
	var documents []any
	if document.EncodeJSON(&text, []*directoryv1.Object{o}) != nil || json.Unmarshal(text.Bytes(), &documents) != nil {
		return ""
	}
	value := documents[0]
	for name := range strings.SplitSeq("spec."+field, ".") {
		block, _ := value.(map[string]any)
		if value = block[name]; value == nil {
			return ""
		}
	}
	if plain, ok := value.(string); ok {
		return plain
	}
	flow, _ := json.Marshal(value) // It has come from JSON.
	return string(flow)
}
