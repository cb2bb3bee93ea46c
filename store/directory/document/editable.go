package document

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// maxEditableList keeps lists out of a form that are too long to edit there.
const maxEditableList = 200

// EditableField is a field whose value is text, with a line for each entry if it is a list. Its
// Path begins below the kind.
type EditableField struct {
	Explanation
	Value string // empty if the field is not set
	// Switch is true for a field that is "true" or empty.
	List, Switch bool
}

// Editable lists the fields of an object that a form can offer. It enters only the blocks that the
// object has, because an empty block may have a meaning, and it leaves secrets out.
func Editable(o *directoryv1.Object) []EditableField {
	kind := directory.KindOf(o)
	spec := directory.JoinBridgeheads(o).ProtoReflect().Get(directory.SpecField(kind)).Message()
	return editable(kind, spec, schemaComments().fields(kind, spec.Descriptor()))
}

func editable(kind string, m protoreflect.Message, explained []Explanation) (all []EditableField) {
	for _, e := range explained {
		fd := m.Descriptor().Fields().ByJSONName(e.Name)
		e.Path = strings.TrimPrefix(e.Path, kind+".")
		field := EditableField{Explanation: e, List: fd.IsList()}
		name := strings.ToLower(e.Name)
		switch {
		case directory.IsBlock(fd):
			if !fd.IsList() && m.Has(fd) {
				all = append(all, editable(kind, m.Get(fd).Message(), e.Fields)...)
			}
			continue
		case fd.Kind() == protoreflect.BytesKind, strings.HasSuffix(name, "password"), strings.HasSuffix(name, "secret"), name == "privatekey":
			continue
		case fd.IsList():
			var lines []string
			for list, i := m.Get(fd).List(), 0; i < list.Len(); i++ {
				lines = append(lines, fmt.Sprint(written(fd, list.Get(i))))
			}
			if len(lines) > maxEditableList || slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "\n") }) {
				continue
			}
			field.Value = strings.Join(lines, "\n")
		case m.Has(fd):
			if field.Value = valueText(fd, m.Get(fd)); strings.Contains(field.Value, "\n") {
				continue
			}
		}
		if fd.Kind() == protoreflect.BoolKind {
			if field.Switch = !fd.HasPresence(); !field.Switch {
				field.Default = ""
				field.Values = []Explanation{{Name: "true"}, {Name: "false"}}
			}
		}
		all = append(all, field)
	}
	return all
}

// Set gives a field of [Editable] a value, which is written as in a file. An empty text brings the
// default back. An error leaves the object as it was, and is a sentence without its subject.
func Set(o *directoryv1.Object, path, text string) error {
	next := directory.JoinBridgeheads(proto.CloneOf(o))
	m := next.ProtoReflect()
	fd := directory.SpecField(directory.KindOf(o))
	for name := range strings.SplitSeq(path, ".") {
		if fd.Message() == nil || fd.IsList() {
			return errors.New("belongs to no field")
		}
		m = m.Mutable(fd).Message()
		if fd = m.Descriptor().Fields().ByJSONName(name); fd == nil {
			return errors.New("belongs to no field")
		}
	}
	var d decoder
	m.Clear(fd)
	switch {
	case text == "":
	case fd.IsList():
		var items []any
		for line := range strings.Lines(text) {
			if line = strings.TrimSpace(line); line != "" {
				items = append(items, typedValue(fd, line))
			}
		}
		d.field("", m, fd, items)
	default:
		d.field("", m, fd, typedValue(fd, text))
	}
	if p := (directory.Problem{}); errors.As(errors.Join(d.errs...), &p) {
		return errors.New(p.Rule)
	}
	directory.SplitBridgeheads(next)
	o.Spec = next.Spec
	return nil
}

// typedValue returns what YAML would make of a text that is meant for the field.
func typedValue(fd protoreflect.FieldDescriptor, text string) any {
	switch fd.Kind() {
	case protoreflect.BoolKind:
		if text == "true" || text == "false" {
			return text == "true"
		}
	case protoreflect.Int32Kind, protoreflect.Int64Kind:
		if strings.Trim(text, "-0123456789") == "" {
			return json.Number(text)
		}
	}
	return text
}
