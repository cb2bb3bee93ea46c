package document

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// DecodeYAML reads objects in the written form, as YAML documents, in lists of them, or as JSON:
//
//	kind: RoutingGroup
//	name: paris
//	spec:
//	  description: Head office
//
// "guid" and "revision" may stand beside the name. Field names are those of the
// schema, in camelCase or snake_case; times are written "10m", sizes "10MiB",
// enumeration values "hold", address spaces "SMTP:*.net;10". Empty documents are
// passed over; a file without any object is an error. Errors carry name (usually the file's), the line,
// the object and the field; all of them are joined, so that one
// run shows up to 1,000 mistakes.
func DecodeYAML(r io.Reader, name string) ([]*directoryv1.Object, error) {
	objs, _, err := readFile(r, name)
	return objs, err
}

// ReadYAML is [DecodeYAML] for a change, whose caller must review the folds.
func ReadYAML(r io.Reader, name string) ([]*directoryv1.Object, Folds, error) {
	objs, b, err := readFile(r, name)
	return objs, b.folds, err
}

// decodeObject returns its best guess of the object beside any mistakes, or nil if it has none.
func decodeObject(v any, verbatim bool) (*directoryv1.Object, error) {
	return (&decoder{verbatim: verbatim}).object(v)
}

func (d *decoder) object(v any) (*directoryv1.Object, error) {
	m, ok := v.(map[string]any)
	if !ok {
		return nil, errors.New("must have the fields kind, name and spec")
	}
	respell(m)
	d.kind, _ = m["kind"].(string)
	d.name, _ = m["name"].(string)
	o := &directoryv1.Object{Metadata: &directoryv1.Metadata{}}
	d.header(m, o.Metadata)
	// Without a proper name and spec, a guess would only lead to false complaints.
	guessable := len(d.errs) == 0
	spec := directory.SpecField(d.kind)
	if spec == nil {
		near := Similar(directory.Kinds(), d.kind)
		if len(near) == 0 {
			d.fail("kind", "must be one of %s", strings.Join(directory.Kinds(), ", "))
			return nil, errors.Join(d.errs...)
		}
		d.fail("kind", "there is no such kind; did you mean %s?", strings.Join(near, " or "))
		d.kind = near[0]
		o.Metadata.Kind = near[0]
		spec = directory.SpecField(near[0])
	}
	// An empty spec is a spec: a routing group needs nothing.
	msg := o.ProtoReflect().Mutable(spec).Message()
	switch v := m["spec"].(type) {
	case nil:
	case map[string]any:
		d.message("", msg, v)
	default:
		d.fail("spec", "must be a block of fields")
		guessable = false
	}
	if !guessable {
		return nil, errors.Join(d.errs...)
	}
	directory.SplitBridgeheads(o)
	if !d.verbatim {
		directory.PrimaryFirst(o.GetRecipient())
		d.refuseBlanks(o)
	}
	return o, errors.Join(d.errs...)
}

// respell corrects the letter case of a document's top-level fields and of its kind.
func respell(m map[string]any) {
	for key, v := range m {
		lower := strings.ToLower(key)
		if _, has := m[lower]; !has && (lower == "spec" || metadataField(lower) != nil) {
			m[lower] = v
			delete(m, key)
		}
	}
	if kind, _ := m["kind"].(string); directory.SpecField(kind) == nil {
		for _, k := range directory.Kinds() {
			if strings.EqualFold(k, kind) {
				m["kind"] = k
			}
		}
	}
}

// fieldNamed finds a field in camelCase or snake_case, in any letter case: .NET and Go write "HomeServer".
func fieldNamed(fields protoreflect.FieldDescriptors, key string) protoreflect.FieldDescriptor {
	fd := fields.ByJSONName(key)
	for i := 0; fd == nil && i < fields.Len(); i++ {
		if f := fields.Get(i); strings.EqualFold(key, f.JSONName()) || strings.EqualFold(key, f.TextName()) {
			fd = f
		}
	}
	return fd
}

func metadataField(key string) protoreflect.FieldDescriptor {
	return (*directoryv1.Metadata)(nil).ProtoReflect().Descriptor().Fields().ByJSONName(key)
}

func (d *decoder) header(m map[string]any, meta *directoryv1.Metadata) {
	for _, key := range sortedKeys(m) {
		if key == "spec" {
			continue
		}
		if metadataField(key) == nil {
			if d.withholds("", key, m[key], (*directoryv1.Metadata)(nil).ProtoReflect().Descriptor().Fields()) {
				continue
			}
			hint := ""
			if near := append(d.pathsOf(key), Similar([]string{"kind", "name", "guid", "revision", "label", "spec"}, key)...); len(near) > 0 {
				hint = "; did you mean " + near[0] + "?"
			}
			d.fail(key, "there is no such field; a document has kind, name, guid, revision, label and spec%s", hint)
			continue
		}
		if m[key] != nil {
			d.field(key, meta.ProtoReflect(), metadataField(key), m[key])
		}
	}
	if d.name == "" {
		d.fail("name", "is missing; give the object a name in quotes or plain text")
	}
}

// decoder fills one object from a tree of JSON values and collects what is
// wrong with it. It walks the schema, so a new field needs no code here.
type decoder struct {
	// ranges are the address ranges with white space, which may stand for a line break.
	ranges Folds
	blanks []blank

	kind, name string
	verbatim   bool // set for a backup, whose values must come back exactly as they were stored
	errs       []error
}

func (d *decoder) fail(path, format string, args ...any) {
	if len(d.errs) <= maxErrors { // one more tells the reader of the file that there are too many
		key := directory.Key{Kind: fmt.Sprintf("%.*s", maxQuotedName, d.kind), Name: fmt.Sprintf("%.*s", maxQuotedName, d.name)}
		d.errs = append(d.errs, directory.NewProblem(key, path, format, args...))
	}
}

func sortedKeys(m map[string]any) []string { return slices.Sorted(maps.Keys(m)) }

func (d *decoder) message(path string, msg protoreflect.Message, m map[string]any) {
	set := map[protoreflect.FieldDescriptor]string{}
	oneofs := map[protoreflect.OneofDescriptor]string{}
	fields := msg.Descriptor().Fields()
	keys := sortedKeys(m)
	for _, key := range keys {
		at := directory.FieldPath(path, key)
		fd := fieldNamed(fields, key)
		if fd == nil {
			if d.withholds(path, key, m[key], fields) {
				continue
			}
			if stray := syntax.Stray(key); stray != "" {
				d.fail(at, "there is no such field: the name has %s; type it again", stray)
				continue
			}
			// Reading on as the field that was probably meant finds the mistakes below it too.
			if fd = d.unknownField(at, key, fields); fd == nil || slices.ContainsFunc(keys, func(k string) bool { return fieldNamed(fields, k) == fd }) {
				continue
			}
		}
		d.noteBlank(at, fd, m[key])
		if m[key] == nil {
			continue // "field:" without a value leaves it out
		}
		if other, twice := set[fd]; twice {
			d.fail(at, "is the same field as %s", other)
			continue
		}
		set[fd] = key
		// The only oneof with a single member is what "optional" becomes.
		if of := fd.ContainingOneof(); of != nil && !of.IsSynthetic() {
			if other, twice := oneofs[of]; twice {
				d.fail(at, "excludes %s; keep one of them", other)
				continue
			}
			oneofs[of] = key
		}
		d.field(at, msg, fd, m[key])
	}
}

func fieldNames(fields protoreflect.FieldDescriptors) string {
	return cmp.Or(strings.Join(jsonNames(fields), ", "), "none")
}

func jsonNames(fields protoreflect.FieldDescriptors) []string {
	names := make([]string, fields.Len())
	for i := range names {
		names[i] = fields.Get(i).JSONName()
	}
	return names
}

func (d *decoder) field(path string, msg protoreflect.Message, fd protoreflect.FieldDescriptor, v any) {
	if !fd.IsList() {
		if val, ok := d.value(path, fd, v, func() protoreflect.Value { return msg.NewField(fd) }); ok {
			msg.Set(fd, val)
		}
		return
	}
	items, ok := v.([]any)
	if !ok {
		d.fail(path, `must be a list; put "- " in front of each entry`)
		return
	}
	list := msg.Mutable(fd).List()
	for i, item := range items {
		for _, val := range d.entries(fmt.Sprintf("%s[%d]", path, i), fd, item, list.NewElement) {
			list.Append(val)
		}
	}
}

// entries converts one written entry of a list. In a list of clients, it may stand for several.
func (d *decoder) entries(path string, fd protoreflect.FieldDescriptor, v any, empty func() protoreflect.Value) (all []protoreflect.Value) {
	if v == nil {
		d.fail(path, "is empty; write a value, or remove the entry")
		return nil
	}
	if text, isText := v.(string); isText && !d.verbatim {
		d.noteRanges(path, fd, text)
		entries, err := directory.CanonicalEntries(fd, text)
		if err != nil {
			d.fail(path, "%s", err)
			return nil
		}
		for _, entry := range entries {
			all = append(all, protoreflect.ValueOfString(entry))
		}
	}
	if len(all) > 0 {
		return all
	}
	if val, ok := d.value(path, fd, v, empty); ok {
		return []protoreflect.Value{val}
	}
	return nil
}

// value converts one value; empty makes a new message for fields that need one.
func (d *decoder) value(path string, fd protoreflect.FieldDescriptor, v any, empty func() protoreflect.Value) (protoreflect.Value, bool) {
	var val protoreflect.Value
	var err error
	switch fd.Kind() {
	case protoreflect.MessageKind:
		val = empty()
		return val, d.submessage(path, val.Message(), v)
	case protoreflect.StringKind:
		if fd.Name() == "bandwidth" {
			v = fmt.Sprint(v) // a bare number lacks a unit, not quotes; validation says so
		}
		if val, err = textValue(v); err == nil && !d.verbatim {
			var text string
			text, err = directory.Canonical(fd, val.String())
			val = protoreflect.ValueOfString(text)
		}
	case protoreflect.BytesKind:
		val, err = bytesValue(v)
	case protoreflect.BoolKind:
		b, ok := v.(bool)
		val = protoreflect.ValueOfBool(b)
		if !ok {
			err = fmt.Errorf("must be true or false")
		}
	case protoreflect.EnumKind:
		val, err = enumValue(fd.Enum(), d.named(fd.Enum(), v))
	case protoreflect.Int32Kind:
		var n int64
		n, err = intValue(v, math.MinInt32, math.MaxInt32)
		val = protoreflect.ValueOfInt32(int32(n))
	case protoreflect.Int64Kind:
		var n int64
		if s, ok := v.(string); ok && isSize(fd) {
			n, err = syntax.ParseSize(s)
		} else {
			n, err = intValue(v, math.MinInt64, math.MaxInt64)
		}
		val = protoreflect.ValueOfInt64(n)
	default:
		err = fmt.Errorf("has the type %s, which the written form does not know", fd.Kind())
	}
	if err != nil {
		text, _ := v.(string)
		if fd.Kind() == protoreflect.BytesKind || !utf8.ValidString(text) {
			text = "" // it may be a key or a password
		}
		d.fail(path, "%s", syntax.Blame(err, text))
	}
	return val, err == nil
}

func (d *decoder) submessage(path string, msg protoreflect.Message, v any) bool {
	text, isText := v.(string)
	switch {
	case msg.Descriptor().FullName() == "google.protobuf.Duration":
		dur, err := syntax.ParseTime(text)
		if err != nil || !isText {
			d.fail(path, "%s", syntax.Blame(cmp.Or(err, syntax.ErrTime), text))
			return false
		}
		if err := ambiguousTime(text, dur); err != nil && !d.verbatim {
			d.fail(path, "%s", err)
			return false
		}
		proto.Merge(msg.Interface(), durationpb.New(dur))
	case isText && msg.Descriptor().Name() == "AddressSpace":
		as, err := directory.ParseAddressSpace(text)
		if err != nil {
			d.fail(path, "%s", err)
			return false
		}
		proto.Merge(msg.Interface(), as)
	default:
		m, ok := v.(map[string]any)
		if !ok && msg.Descriptor().Name() == "SecondCopy" {
			d.fail(path, "must be a block of fields; write {mode: off}, {mode: prefer} or {mode: require}")
			return false
		}
		if !ok {
			d.fail(path, "must be a block of fields: %s", fieldNames(msg.Descriptor().Fields()))
			return false
		}
		d.message(path, msg, m)
	}
	return true
}

// isSize says whether an int64 counts octets and so may be written "10MiB".
func isSize(fd protoreflect.FieldDescriptor) bool {
	return fd.Kind() == protoreflect.Int64Kind && strings.Contains(string(fd.Name()), "size")
}

func textValue(v any) (protoreflect.Value, error) {
	s, ok := v.(string)
	if !ok {
		// YAML takes y, on, no, 12 and 1.5 for something else than text. The value may be a password.
		as := "a number"
		switch v := v.(type) {
		case bool:
			as = strconv.FormatBool(v)
		case []any:
			as = "a list"
		case map[string]any:
			as = "a block of fields"
		}
		return protoreflect.Value{}, fmt.Errorf("must be text, which YAML reads as %s; put it into quotes", as)
	}
	if !utf8.ValidString(s) {
		return protoreflect.Value{}, fmt.Errorf("must be valid UTF-8")
	}
	return protoreflect.ValueOfString(s), nil
}

func bytesValue(v any) (protoreflect.Value, error) {
	s, ok := v.(string)
	b, err := base64.StdEncoding.DecodeString(s)
	if !ok || err != nil {
		return protoreflect.Value{}, fmt.Errorf("must be base64 text")
	}
	return protoreflect.ValueOfBytes(b), nil
}

// named turns a number in a backup into the name of its value. An older postroadctl writes a value that it does not know as a number.
func (d *decoder) named(ed protoreflect.EnumDescriptor, v any) any {
	if _, isNumber := v.(json.Number); isNumber && d.verbatim {
		if n, err := intValue(v, 0, math.MaxInt32); err == nil && ed.Values().ByNumber(protoreflect.EnumNumber(n)) != nil {
			return string(ed.Values().ByNumber(protoreflect.EnumNumber(n)).Name())
		}
	}
	return v
}

func enumValue(ed protoreflect.EnumDescriptor, v any) (protoreflect.Value, error) {
	s, _ := v.(string)
	if v == false {
		s = "off" // as YAML reads that word
	}
	values := ed.Values()
	var known []string
	for i := range values.Len() {
		short := directory.EnumText(ed, values.Get(i))
		if s != "" && (strings.EqualFold(s, string(values.Get(i).Name())) ||
			strings.EqualFold(strings.ReplaceAll(s, "_", "-"), short)) {
			return protoreflect.ValueOfEnum(values.Get(i).Number()), nil
		}
		if values.Get(i).Number() != 0 {
			known = append(known, short)
		}
	}
	return protoreflect.Value{}, fmt.Errorf("must be one of %s", strings.Join(known, ", "))
}
