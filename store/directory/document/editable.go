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
	// Block is true for the Switch of a block that has an effect even while it is empty. The block's fields follow it.
	Block bool
	// Fixed is true for a field that is set, but whose value a form cannot hold. Value is then empty.
	Fixed bool
}

// switchedBlocks returns the blocks of a kind that have an effect even while they are empty. In a kind that is
// known here, any other block means nothing beyond its fields, so a form may create and remove it.
func switchedBlocks(kind string) (paths []string, known bool) {
	switch kind {
	case directory.KindVirtualServer:
		return []string{"senderAuthentication", "oldDevices"}, true
	case directory.KindSMTPConnector:
		return []string{"senderPolicy"}, true
	}
	return nil, false
}

// Editable lists the fields of an object for a form, without its secrets. For a virtual server and an SMTP connector
// these are all fields. In other kinds it enters only the blocks that the object has, because an empty block may have a meaning.
func Editable(o *directoryv1.Object) []EditableField {
	kind := directory.KindOf(o)
	spec := directory.JoinBridgeheads(o).ProtoReflect().Get(directory.SpecField(kind)).Message()
	return editable(kind, spec, schemaComments().fields(kind, spec.Descriptor()))
}

func editable(kind string, m protoreflect.Message, explained []Explanation) (all []EditableField) {
	switched, known := switchedBlocks(kind)
	for _, e := range explained {
		fd := m.Descriptor().Fields().ByJSONName(e.Name)
		e.Path = strings.TrimPrefix(e.Path, kind+".")
		if known && e.Path != e.Name {
			e.Required = false // the way to remove a block is to empty its fields
		}
		switch {
		case staysOutOfForms(fd):
		case !directory.IsBlock(fd):
			all = append(all, editableValue(m, fd, e))
		case fd.IsList():
			if m.Has(fd) {
				all = append(all, EditableField{Explanation: e, Fixed: true})
			}
		case slices.Contains(switched, e.Path):
			on := EditableField{Explanation: e, Switch: true, Block: true}
			if m.Has(fd) {
				on.Value = "true"
			}
			all = append(append(all, on), editable(kind, m.Get(fd).Message(), e.Fields)...)
		case m.Has(fd), known && fd.Message().Name() != "DrainNote": // only a drain writes its note
			all = append(all, editable(kind, m.Get(fd).Message(), e.Fields)...)
		}
	}
	return all
}

func staysOutOfForms(fd protoreflect.FieldDescriptor) bool {
	name := strings.ToLower(fd.JSONName())
	return fd.Kind() == protoreflect.BytesKind || strings.HasSuffix(name, "password") || strings.HasSuffix(name, "secret") || name == "privatekey"
}

func editableValue(m protoreflect.Message, fd protoreflect.FieldDescriptor, e Explanation) EditableField {
	var lines []string
	switch {
	case fd.IsList():
		for _, v := range entriesOf(m, fd) {
			entry := written(fd, v)
			if _, isBlock := entry.(mapping); isBlock {
				return EditableField{Explanation: e, Fixed: true}
			}
			lines = append(lines, fmt.Sprint(entry))
		}
	case m.Has(fd):
		lines = []string{valueText(fd, m.Get(fd))}
	}
	// A browser drops or rewrites the line breaks within a value.
	if len(lines) > maxEditableList || slices.ContainsFunc(lines, func(l string) bool { return strings.ContainsAny(l, "\r\n") }) {
		return EditableField{Explanation: e, Fixed: true}
	}
	field := EditableField{Explanation: e, List: fd.IsList(), Value: strings.Join(lines, "\n")}
	if fd.Kind() == protoreflect.BoolKind {
		if field.Switch = !fd.HasPresence(); !field.Switch {
			field.Default = ""
			field.Values = []Explanation{{Name: "true"}, {Name: "false"}}
		}
	}
	return field
}

// Set gives a field of [Editable] a value, which is written as in a file. An empty text brings the
// default back. An error leaves the object as it was, and is a sentence without its subject.
func Set(o *directoryv1.Object, path, text string) error {
	next := directory.JoinBridgeheads(proto.CloneOf(o))
	kind := directory.KindOf(o)
	if err := setBelow(kind, next.ProtoReflect().Mutable(directory.SpecField(kind)).Message(), "", path, text); err != nil {
		return err
	}
	directory.SplitBridgeheads(next)
	o.Spec = next.Spec
	return nil
}

// setBelow sets a field of the block m, whose own path is parent.
func setBelow(kind string, m protoreflect.Message, parent, path, text string) error {
	name, rest, nested := strings.Cut(path, ".")
	fd := m.Descriptor().Fields().ByJSONName(name)
	at := directory.FieldPath(parent, name)
	switched, known := switchedBlocks(kind)
	isSwitched := slices.Contains(switched, at)
	switch {
	case fd == nil, nested && (!directory.IsBlock(fd) || fd.IsList()):
		return errors.New("belongs to no field")
	case !nested && isSwitched && text == "true":
		m.Mutable(fd)
		return nil
	case !nested:
		return setValue(m, fd, text)
	case text == "" && !m.Has(fd):
		return nil
	}
	block := m.Mutable(fd).Message()
	err := setBelow(kind, block, at, rest, text)
	if known && !isSwitched && proto.Size(block.Interface()) == 0 { // such as "credentials: {}", which is invalid
		m.Clear(fd)
	}
	return err
}

func setValue(m protoreflect.Message, fd protoreflect.FieldDescriptor, text string) error {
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
