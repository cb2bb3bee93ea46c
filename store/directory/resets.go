package directory

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/phrase"
)

// Resets warns of the fields that changes put back to their defaults. Apply replaces whole
// objects, so a short file silently drops every setting that it does not repeat. Objects that
// lose the same fields share one warning.
func Resets(changes []Change) []Problem {
	var found []Problem
	for _, ch := range changes {
		if ch.Before == nil || ch.After == nil || ch.Before == ch.After {
			continue
		}
		spec := SpecField(ch.Key().Kind)
		fields := resetFields("", ch.Before.ProtoReflect().Get(spec).Message(), ch.After.ProtoReflect().Get(spec).Message())
		if len(fields) == 0 {
			continue
		}
		defaults := "its default"
		if len(fields) > 1 {
			defaults = "their defaults"
		}
		found = append(found, NewProblem(ch.Key(), "", "resets %s to %s, %s", strings.Join(fields, ", "), defaults, phrase.Reset))
	}
	return Summarize(found)
}

// resetFields returns the paths of the fields that are set in before and not in after.
func resetFields(prefix string, before, after protoreflect.Message) (paths []string) {
	fields := before.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		path := prefix + fd.JSONName()
		switch choice := fd.ContainingOneof(); {
		case !before.Has(fd):
		case after.Has(fd) && !IsBlock(fd):
		case after.Has(fd) && fd.IsList():
			paths = append(paths, resetInEntries(path, before.Get(fd).List(), after.Get(fd).List())...)
		case after.Has(fd):
			paths = append(paths, resetFields(path+".", before.Get(fd).Message(), after.Get(fd).Message())...)
		case choice != nil && after.WhichOneof(choice) != nil: // the file chose an alternative, such as lmtp for maildir
		default:
			var inner []string
			if IsBlock(fd) && !fd.IsList() {
				inner = resetFields(path+".", before.Get(fd).Message(), after.Get(fd).Message())
			}
			if len(inner) == 0 {
				inner = []string{path}
			}
			paths = append(paths, inner...)
		}
	}
	return paths
}

// resetInEntries compares the entries that are in both lists, wherever they stand. An entry is
// recognised by its first field, such as a domain or a zone, and a milter by its address. Checks and
// header edits may share that field, so an entry is compared only if no other changed entry has it.
func resetInEntries(path string, before, after protoreflect.List) (paths []string) {
	fields := before.Get(0).Message().Descriptor().Fields()
	id := cmp.Or(fields.ByName("address"), fields.Get(0))
	old, now := indexesBy(id, before), indexesBy(id, after)
	for i := range after.Len() {
		key := after.Get(i).Message().Get(id).String()
		if now[key][0] != i { // an earlier entry had this key
			continue
		}
		gone, come := changedEntries(before, after, old[key], now[key])
		if len(gone) == 1 && len(come) == 1 {
			paths = append(paths, resetFields(item(path, come[0])+".", before.Get(gone[0]).Message(), after.Get(come[0]).Message())...)
		}
	}
	return paths
}

func indexesBy(id protoreflect.FieldDescriptor, list protoreflect.List) map[string][]int {
	indexes := make(map[string][]int, list.Len())
	for i := range list.Len() {
		key := list.Get(i).Message().Get(id).String()
		indexes[key] = append(indexes[key], i)
	}
	return indexes
}

// changedEntries drops the equal entries at the start and at the end of two lists of indexes.
func changedEntries(before, after protoreflect.List, old, now []int) (gone, come []int) {
	for len(old) > 0 && len(now) > 0 && before.Get(old[0]).Equal(after.Get(now[0])) {
		old = old[1:]
		now = now[1:]
	}
	for len(old) > 0 && len(now) > 0 && before.Get(old[len(old)-1]).Equal(after.Get(now[len(now)-1])) {
		old = old[:len(old)-1]
		now = now[:len(now)-1]
	}
	return old, now
}

// IsBlock reports whether a field is written as a block of fields. Times and address spaces are
// messages too, but each is written as one value.
func IsBlock(fd protoreflect.FieldDescriptor) bool {
	return fd.Message() != nil && fd.Message().Name() != "Duration" && fd.Message().Name() != "AddressSpace"
}
