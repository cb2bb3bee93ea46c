package directory

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// ErrMounted refuses a change of an object whose only truth is a mounted file.
var ErrMounted = errors.New("comes from the mounted file")

// Mounted is the [ErrMounted] of an object.
func Mounted(key Key, file *directoryv1.File) error {
	return fmt.Errorf("%s %w %s; change it in that file, or run `postroadctl patch --detach %s %s` if the file is no longer mounted",
		key, ErrMounted, file.GetName(), key.Kind, key.Name)
}

// emergencyFields returns the fields of a spec that stop something. Nobody should have to roll out
// a file to drain a server, pause a listener or lock an account.
func emergencyFields(spec protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	for _, name := range []protoreflect.Name{"drain", "drain_note", "state", "disabled"} {
		if fd := spec.Descriptor().Fields().ByName(name); fd != nil && spec.Descriptor().Name() != KindDKIMKey {
			fields = append(fields, fd)
		}
	}
	return fields
}

// CheckMounted refuses a change of an object from a mounted file, unless it is one for emergencies.
// API keys do not come from the file, so they may change too.
func (h History) CheckMounted(ch Change) error {
	if !h.File().GetMounted() || ch.Before == nil {
		return nil
	}
	rest := func(o *Object) *Object {
		o = proto.CloneOf(o)
		for _, fd := range emergencyFields(specOf(o)) {
			specOf(o).Clear(fd)
		}
		if a := o.GetAccount(); a != nil {
			a.ApiKeys = nil
		}
		return o
	}
	if ch.After != nil && proto.Equal(rest(ch.Before), rest(ch.After)) {
		return nil
	}
	return Mounted(ch.Key(), h.File())
}

// KeepEmergencies keeps a mounted file from ending a drain, a pause or a lock that it does not
// mention and that a person has set.
func (h History) KeepEmergencies(ch Change) (_ Change, warnings []Problem) {
	if ch.Before == nil || ch.After == nil || ch.Before == ch.After {
		return ch, nil
	}
	last := h.lastEdits()
	before := specOf(ch.Before)
	after := specOf(ch.After)
	for _, fd := range emergencyFields(before) {
		if before.Has(fd) && !after.Has(fd) && isByPerson(last(fd.JSONName(), false)) {
			after.Set(fd, before.Get(fd))
			if fd.Message() == nil {
				warnings = append(warnings, NewProblem(ch.Key(), fd.JSONName(), "was set with a command, and stays until a command takes it back"))
			}
		}
	}
	return changeOf(ch.Before, ch.After), warnings
}

func isByPerson(e *directoryv1.Edit) bool { return e != nil && !e.Mounted && e.Scope != scopeDeleted }

// repeatedLock is listed among the fields of a person's lock while the mounted file disables the account too. No object
// has such a field, so older versions keep the entry and ignore it.
const repeatedLock = "disabled in the mounted file"

// NoteFileLock records whether the mounted file disables an account, and reports whether the history has changed. A file
// that repeats a person's lock changes no field, and so would leave no trace.
func (h History) NoteFileLock(disabled bool) (changed bool) {
	mark := fieldID(repeatedLock)
	switch marked, lock := h.repeatedLock(), h.lastEdits()("disabled", false); {
	case marked != nil && !disabled:
		marked.Fields = slices.DeleteFunc(marked.Fields, func(id uint64) bool { return id == mark })
	case marked == nil && disabled && isByPerson(lock):
		lock.Fields = append(lock.Fields, mark)
	default:
		return false
	}
	return true
}

func (h History) repeatedLock() *directoryv1.Edit {
	for _, e := range h.Edits {
		if slices.Contains(e.Fields, fieldID(repeatedLock)) {
			return e
		}
	}
	return nil
}

// LockingFile returns the mounted file that disables a locked account, or nil if only a person has locked it.
func (h History) LockingFile() *directoryv1.File {
	onlyByPerson := isByPerson(h.lastEdits()("disabled", false)) && h.repeatedLock() == nil
	if onlyByPerson || !h.File().GetMounted() {
		return nil
	}
	return h.File()
}

// Patched returns a function that reports whether a person made the last change of a field of a stored object, or of
// one of its entries. The changes of the command except do not count.
func (h History) Patched(stored *Object, except string) func(field string) bool {
	last := h.lastEdits()
	patched := func(field string) bool {
		e := last(field, false)
		return isByPerson(e) && e.Scope == 0 && e.How != except
	}
	lists := map[string]bool{}
	for _, d := range differences(nil, stored) {
		if list, _, isEntry := strings.Cut(d.field, "["); isEntry && patched(d.field) {
			lists[list] = true
		}
	}
	return func(field string) bool { return lists[field] || patched(field) }
}
