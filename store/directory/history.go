package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Piped is the name of standard input and of pipes. Each may deliver an unrelated document.
const Piped = "-"

// MountedLabel marks the objects that are deleted when they leave a mounted file.
const MountedLabel = "mounted-file"

const (
	maxHistory      = 32 << 10 // bytes of the edits of one object
	maxAppliedFiles = 16
	maxConflicts    = 20 // that are named for one object, and in one answer

	scopeCreated = directoryv1.EditScope_EDIT_SCOPE_CREATED
	scopeDeleted = directoryv1.EditScope_EDIT_SCOPE_DELETED
	scopeUnknown = directoryv1.EditScope_EDIT_SCOPE_UNKNOWN
)

// History says who last changed each field of an object, and how much of that each file has seen.
// It uses revisions and not owners of fields, because a file replaces whole objects and would own every field. It is stored
// beside the object, so that exports do not carry it and a deletion is known too.
type History struct{ *directoryv1.History }

// Record adds a change. The edit says who made it, and gets its fields.
func (h History) Record(ch Change, edit *directoryv1.Edit) {
	switch {
	case ch.After == nil:
		h.Edits = nil
		edit.Scope = scopeDeleted
	case ch.Before == nil:
		edit.Scope = scopeCreated
	default:
		touched := map[uint64]bool{}
		for _, d := range differences(ch.Before, ch.After) {
			touched[fieldID(d.field)] = true
			edit.Fields = append(edit.Fields, fieldID(d.field))
		}
		for _, e := range h.Edits {
			e.Fields = slices.DeleteFunc(e.Fields, func(id uint64) bool { return touched[id] })
		}
	}
	h.Edits = slices.DeleteFunc(append(h.Edits, edit), func(e *directoryv1.Edit) bool { return e.Scope == 0 && len(e.Fields) == 0 })
	// The oldest edits give way to one that stands for all fields, so a full history errs towards a conflict.
	size := 0
	for i, e := range slices.Backward(h.Edits) {
		if size += proto.Size(e); size > maxHistory {
			h.Edits = h.Edits[i:]
			h.Edits[0] = &directoryv1.Edit{Revision: e.Revision, Scope: scopeUnknown}
			break
		}
	}
}

// Missed notes changes up to a revision whose authors and fields cannot be found out.
func (h History) Missed(revision int64) {
	h.Edits = []*directoryv1.Edit{{Revision: revision, Scope: scopeUnknown}}
}

// IsDeleted reports whether the last known change deleted the object.
func (h History) IsDeleted() bool {
	return len(h.Edits) > 0 && h.Edits[len(h.Edits)-1].Scope == scopeDeleted
}

// Applied notes that the object is as a file describes it.
func (h History) Applied(f *directoryv1.AppliedFile) {
	if h.File().GetMounted() && !f.GetFile().GetMounted() {
		return
	}
	h.Files = slices.DeleteFunc(h.Files, func(old *directoryv1.AppliedFile) bool {
		same := old.GetFile().GetName() == f.GetFile().GetName() && old.FilesId == f.FilesId
		if same && f.GetFile().GetName() != Piped {
			f.Label = cmp.Or(f.Label, old.Label)
		}
		return same || old.GetFile().GetMounted()
	})
	h.Files = append(h.Files[max(0, len(h.Files)+1-maxAppliedFiles):], f)
}

// Knows reports whether applying a file that changes nothing would add nothing to the history.
func (h History) Knows(f *directoryv1.AppliedFile) bool {
	latest := h.Since
	seen, _ := h.Seen(f, false)
	for _, e := range h.Edits {
		latest = e.Revision
	}
	if f.GetFile().GetName() == Piped {
		return len(h.Edits) == 0 || max(seen, h.SeenByPipe()) >= latest
	}
	return seen >= latest && h.File().GetName() == f.GetFile().GetName() && h.File().GetMounted() == f.GetFile().GetMounted()
}

// File is the file that the object comes from, or nil.
func (h History) File() *directoryv1.File {
	for _, f := range slices.Backward(h.GetFiles()) {
		if slices.ContainsFunc(h.Edits, func(e *directoryv1.Edit) bool { return e.Scope == scopeDeleted && e.Revision >= f.Revision }) {
			break
		}
		if name := f.GetFile().GetName(); name != "" && name != Piped {
			return f.File
		}
	}
	return nil
}

// Detach forgets the names of the files, but not what they have seen.
func (h History) Detach() {
	for _, f := range h.Files {
		if f.GetFile().GetName() != Piped {
			f.File = nil
		}
	}
}

// Detached returns a change that also removes the label of a mounted file, so that no such file prunes the object.
func Detached(ch Change) Change {
	if ch.After.GetMetadata().GetLabel() != MountedLabel {
		return ch
	}
	after := proto.CloneOf(ch.After)
	after.Metadata.Label = ""
	return changeOf(ch.Before, after)
}

// Seen is the revision up to which a file knows the object. Older versions do not name their files,
// so such a file counts as any other, unless exactly is set. A copy in another place may be outdated
// although it has the same name or label, so it counts as proven only if both have a commit.
func (h History) Seen(f *directoryv1.AppliedFile, exactly bool) (presumed, proven int64) {
	for _, old := range h.Files {
		a := old.GetFile().GetName()
		b := f.GetFile().GetName()
		isCopy := a != Piped && b != Piped && (a == b && a != "" || (a == "" || b == "") && !exactly) || f.Label != "" && f.Label == old.Label
		isSame := f.FilesId != "" && f.FilesId == old.FilesId
		if !isSame && (!isCopy || isBehind(f.GetFile(), old.GetFile())) {
			continue
		}
		presumed = max(presumed, old.Revision)
		if isSame || f.GetFile().GetCommit() != "" && old.GetFile().GetCommit() != "" {
			proven = max(proven, old.Revision)
		}
	}
	return presumed, proven
}

// isBehind reports whether one git checkout lacks what another one had.
func isBehind(f, other *directoryv1.File) bool {
	return f.GetCommit() != "" && (f.GetCommitUnix() < other.GetCommitUnix() || f.GetCommit() == other.GetCommit() && other.GetUncommitted())
}

// SeenByPipe is the revision at which the object was last applied from standard input.
func (h History) SeenByPipe() (revision int64) {
	for _, f := range h.Files {
		if f.GetFile().GetName() == Piped {
			revision = f.Revision
		}
	}
	return revision
}

// Except returns a copy in which the changes of one author up to a revision cause no conflicts.
func (h History) Except(who string, revision int64) History {
	h.History = proto.CloneOf(h.History)
	for _, e := range h.Edits {
		if e.Who == who && e.Revision <= revision {
			e.Revision = 0
		}
	}
	return h
}

// Unrecorded warns if ch removes a list entry that is older than the history, unless the file has seen that far.
func (h History) Unrecorded(ch Change, seen int64) []Problem {
	if h.Since <= seen || ch.After == nil {
		return nil
	}
	last := h.lastEdits()
	for _, d := range differences(ch.Before, ch.After) {
		if !d.is && strings.HasSuffix(d.field, "]") && last(d.field, true) == nil {
			return []Problem{NewProblem(ch.Key(), userInfo().ReplaceAllLiteralString(d.field, "://[hidden]@"),
				"is removed by this file, and nobody is on record for adding it; check that the file is up to date")}
		}
	}
	return nil
}

// Conflicts returns the changes after a revision that ch takes back.
func (h History) Conflicts(ch Change, seen int64) (conflicts []*directoryv1.Conflict) {
	if !slices.ContainsFunc(h.Edits, func(e *directoryv1.Edit) bool { return e.Revision > seen }) {
		return nil
	}
	add := func(field, action string, e *directoryv1.Edit) {
		if n := len(conflicts); n > 0 && isWithin(field, conflicts[n-1].Field) && !strings.HasSuffix(conflicts[n-1].Field, "]") {
			conflicts = conflicts[:n-1] // the fields of a block say more than the block
		} else if n > 0 && isWithin(field, conflicts[n-1].Field) {
			return
		}
		conflicts = append(conflicts, &directoryv1.Conflict{Field: field, Action: action, Who: e.Who, Time: e.Time, How: e.How})
	}
	for _, e := range slices.Backward(h.Edits) {
		switch {
		case ch.Before == nil && e.Scope == scopeDeleted:
			add("", "deleted", e)
			return conflicts
		case ch.After == nil && e.Scope == scopeCreated && e.Revision > seen:
			add("", "created", e)
			return conflicts
		}
	}
	last := h.lastEdits()
	for _, d := range differences(ch.Before, ch.After) {
		e := last(d.field, d.was)
		if e.GetRevision() <= seen || len(conflicts) > maxConflicts {
			continue
		}
		// A file that never had the object cannot miss a field that went with an earlier deletion.
		if e.Scope == scopeDeleted && seen == 0 {
			continue
		}
		switch {
		case !d.was:
			add(d.field, "removed", e)
		case !d.is && strings.HasSuffix(d.field, "]"):
			add(d.field, "added", e)
		default:
			add(d.field, "set", e)
		}
	}
	return conflicts
}

func isWithin(field, block string) bool { return strings.HasPrefix(field, block+".") }

// lastEdits returns a function that finds the last change of a field, or nil.
func (h History) lastEdits() func(field string, hasValue bool) *directoryv1.Edit {
	listed := map[uint64]*directoryv1.Edit{}
	var ofValues, ofOthers *directoryv1.Edit
	for _, e := range h.Edits {
		for _, id := range e.Fields {
			listed[id] = e
		}
		if e.Scope != 0 {
			ofValues = e
		}
		if e.Scope != 0 && e.Scope != scopeCreated {
			ofOthers = e
		}
	}
	return func(field string, hasValue bool) *directoryv1.Edit {
		if hasValue {
			return cmp.Or(listed[fieldID(field)], ofValues)
		}
		return cmp.Or(listed[fieldID(field)], ofOthers)
	}
}

// TakenBack puts the conflicts of changes into words.
func TakenBack(changes []Change) (problems []Problem) {
	for _, ch := range changes {
		for _, c := range ch.Conflicts {
			if len(problems) == maxConflicts {
				return append(problems, Problem{Rule: "more changes are taken back; `postroadctl diff` shows all differences"})
			}
			by := "changed by somebody who is no longer on record"
			if c.GetTime() != "" {
				by = fmt.Sprintf("%s by %s at %s (%s)", c.GetAction(), cmp.Or(c.GetWho(), "somebody"), c.GetTime(), c.GetHow())
			}
			key := ch.Key()
			problems = append(problems, Problem{key.Kind, key.Name, userInfo().ReplaceAllLiteralString(c.GetField(), "://[hidden]@"),
				"was " + by + ", and this file takes that back"})
		}
	}
	return problems
}

// ConflictError refuses a file that takes changes back. It is an [ErrConflict].
type ConflictError []Problem

func (e ConflictError) Error() string {
	var text strings.Builder
	text.WriteString("nothing was applied, because it would undo changes that were made by somebody else or in another way:\n")
	for _, p := range e {
		fmt.Fprintf(&text, "  %v\n", p)
	}
	return text.String() + "To keep them, copy them into the file; `postroadctl diff` shows them. To undo them, use `postroadctl apply --overwrite`"
}

func (ConflictError) Unwrap() error { return ErrConflict }

// ProtectsChanges reports whether the Organization of a configuration has `protectChanges: true`.
func ProtectsChanges(config map[Key]*Object) bool {
	for _, o := range config {
		if o.GetOrganization().GetProtectChanges() {
			return true
		}
	}
	return false
}
