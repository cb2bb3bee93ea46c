package document

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/store/directory"
)

// This file lets a patch work on the entries that are in effect, which are those of a default while a list is empty.

// patchedList is a list in an object that is being patched.
type patchedList struct {
	in    protoreflect.Message
	field protoreflect.FieldDescriptor
	path  string // as the user wrote it
}

func (l patchedList) is(other patchedList) bool {
	return l.field == other.field && l.in.Interface() == other.in.Interface()
}

// inEffect returns the entries of a list, or those of its default. op is the operator that asks.
func (t *patching) inEffect(at patchedList, op string) ([]protoreflect.Value, error) {
	d, hasDefault := directory.DefaultOf(t.object, at.field)
	if at.in.Has(at.field) || !hasDefault || slices.ContainsFunc(t.emptied, at.is) {
		return entriesOf(at.in, at.field), nil
	}
	texts, err := d.Entries(t.object, t.stock)
	if errors.Is(err, directory.ErrNoEntries) {
		cure := fmt.Sprintf("to replace that default, write %s=VALUE or '%[1]s=[VALUE, VALUE]'", at.path)
		if op == opRemove && d.Except != "" {
			cure = "to make an exception, add it to " + d.Except
		}
		return nil, fmt.Errorf("is empty and so stands for %s, and that default has no entries to add to or to remove; %s", d.Means, cure)
	}
	if err != nil {
		return nil, err
	}
	items := make([]any, len(texts))
	for i, text := range texts {
		items[i] = text
	}
	return decodeValues(at.field, items, "")
}

func (t *patching) store(at patchedList, list []protoreflect.Value) {
	setEntries(at.in, at.field, list)
	if len(list) == 0 {
		t.emptied = append(t.emptied, at)
	}
}

// refuseEmptied refuses a removal that brings a default back, which mostly is the opposite of what was meant.
func (t *patching) refuseEmptied() error {
	for _, at := range t.emptied {
		d, hasDefault := directory.DefaultOf(t.object, at.field)
		if !hasDefault || at.in.Has(at.field) {
			continue
		}
		cure := "if you mean that, write " + directory.ShellWord(at.path+"=") + " instead"
		if d.None != "" {
			cure += "; if you mean none at all, write " + directory.ShellWord(d.None)
		}
		return fmt.Errorf("%s: would lose its last entry, and an empty list stands for %s; %s", at.path, d.Means, cure)
	}
	return nil
}

// lacks returns the error for an entry that is not among those in effect.
func (l patchedList) lacks(v protoreflect.Value, inEffect []protoreflect.Value) error {
	entry := flow(written(l.field, v))
	if l.in.Has(l.field) || len(inEffect) == 0 {
		return fmt.Errorf("has no entry %s; 'postroadctl get' with -o yaml shows the list", entry)
	}
	var texts []string
	for _, e := range inEffect {
		texts = append(texts, flow(written(l.field, e)))
	}
	return fmt.Errorf("has no entry %s; the list is empty, and its default has %s", entry, strings.Join(texts, ", "))
}

// with adds an entry. A bridgehead "SERVER/VIRTUAL SERVER" takes the place of that server's plain entry.
func (l patchedList) with(list []protoreflect.Value, v protoreflect.Value) []protoreflect.Value {
	if l.field.Name() == "local_bridgeheads" {
		server, _, _ := strings.Cut(v.String(), "/")
		if i := slices.IndexFunc(list, protoreflect.ValueOfString(server).Equal); i >= 0 {
			return slices.Replace(list, i, i+1, v)
		}
	}
	return append(list, copyOf(l.field, v))
}
