package document

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Patched returns a copy of an object with the patches applied in their order. They must have been
// parsed for its kind.
func Patched(o *directoryv1.Object, patches []Patch) (*directoryv1.Object, error) {
	next := directory.JoinBridgeheads(proto.CloneOf(o))
	spec := next.ProtoReflect().Mutable(directory.SpecField(directory.KindOf(o))).Message()
	for _, p := range patches {
		if err := p.change(spec, p.steps); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", directory.KeyOf(o), p.Path, err)
		}
	}
	directory.SplitBridgeheads(next)
	directory.PrimaryFirst(next.GetRecipient())
	return next, nil
}

// ByPlace reports whether the patch chooses an entry of a list by its number. After a change by
// somebody else, that number may mean another entry.
func (p Patch) ByPlace() bool {
	return slices.ContainsFunc(p.steps, func(s step) bool { return s.choice != "" && s.key == nil })
}

func (p Patch) change(m protoreflect.Message, steps []step) error {
	s := steps[0]
	fd := s.field
	if s.choice != "" {
		return p.changeEntry(m, steps)
	}
	if len(p.values) == 0 && !m.Has(fd) {
		return nil // a reset makes no block on its way, because an empty block may have a meaning
	}
	if of := fd.ContainingOneof(); of != nil && m.WhichOneof(of) != nil && !m.Has(fd) {
		return fmt.Errorf("%s excludes %s; to replace it, reset %[2]s earlier in the same command", fd.JSONName(), m.WhichOneof(of).JSONName())
	}
	switch {
	case len(steps) > 1:
		return p.change(m.Mutable(fd).Message(), steps[1:])
	case fd.IsList():
		return p.changeList(m, fd)
	case len(p.values) == 0:
		m.Clear(fd)
	default:
		m.Set(fd, copyOf(fd, p.values[0]))
	}
	return nil
}

func (p Patch) changeList(m protoreflect.Message, fd protoreflect.FieldDescriptor) error {
	list := entriesOf(m, fd)
	if p.op == opSet {
		list = nil
	}
	for _, v := range p.values {
		has := slices.ContainsFunc(list, v.Equal)
		switch {
		case p.op == opRemove && !has: // a typo must not look as if a network had lost its right to relay
			return fmt.Errorf("has no entry %s; 'postroadctl get' with -o yaml shows the list", flow(written(fd, v)))
		case p.op == opRemove:
			list = slices.DeleteFunc(list, v.Equal)
		case p.op == opSet || !has:
			list = append(list, copyOf(fd, v))
		}
	}
	setEntries(m, fd, list)
	return nil
}

func (p Patch) changeEntry(m protoreflect.Message, steps []step) error {
	fd := steps[0].field
	list := entriesOf(m, fd)
	i, err := steps[0].choose(list)
	switch {
	case err != nil:
		return err
	case len(steps) > 1:
		return p.change(list[i].Message(), steps[1:])
	case len(p.values) == 0:
		list = slices.Delete(list, i, i+1)
	default:
		list[i] = copyOf(fd, p.values[0])
	}
	setEntries(m, fd, list)
	return nil
}

// choose returns the place of the one entry that the step means.
func (s step) choose(list []protoreflect.Value) (int, error) {
	if s.key == nil {
		if s.place >= len(list) {
			return 0, fmt.Errorf("the list has %s, and places count from 0; += adds an entry", syntax.Count(len(list), "value"))
		}
		return s.place, nil
	}
	matches := func(entry protoreflect.Value) bool {
		if s.key.IsList() {
			return slices.ContainsFunc(entriesOf(entry.Message(), s.key), s.want.Equal)
		}
		return entry.Message().Get(s.key).Equal(s.want)
	}
	i := slices.IndexFunc(list, matches)
	if i < 0 {
		return 0, errors.New("no entry has " + s.choice + "; += adds an entry")
	}
	if slices.ContainsFunc(list[i+1:], matches) {
		return 0, fmt.Errorf("several entries have %s; choose one by its place, such as [%d]", s.choice, i)
	}
	return i, nil
}

func entriesOf(m protoreflect.Message, fd protoreflect.FieldDescriptor) (all []protoreflect.Value) {
	list := m.Get(fd).List()
	for i := range list.Len() {
		all = append(all, list.Get(i))
	}
	return all
}

func setEntries(m protoreflect.Message, fd protoreflect.FieldDescriptor, all []protoreflect.Value) {
	m.Clear(fd)
	for _, v := range all {
		m.Mutable(fd).List().Append(v)
	}
}

// copyOf keeps a later patch from changing a value of an earlier one, which may be applied again.
func copyOf(fd protoreflect.FieldDescriptor, v protoreflect.Value) protoreflect.Value {
	if fd.Message() == nil {
		return v
	}
	return protoreflect.ValueOfMessage(proto.Clone(v.Message().Interface()).ProtoReflect())
}
