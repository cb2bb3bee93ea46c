package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// filesOf returns the file of each wanted object, and after them the one that stands for pruned
// objects. It is nil for an object that was just read and changed.
func filesOf(ask *directoryv1.ApplyRequest, req request) []*directoryv1.AppliedFile {
	if ask == nil || ask.GetEdited() {
		return nil
	}
	files := make([]*directoryv1.AppliedFile, 0, len(req.want)+1)
	of := func(f *directoryv1.File) *directoryv1.AppliedFile {
		return &directoryv1.AppliedFile{File: f, FilesId: ask.GetFilesId(), Label: req.label}
	}
	for _, f := range ask.GetFiles() {
		files = append(files, slices.Repeat([]*directoryv1.AppliedFile{of(f)}, max(0, min(int(f.GetObjects()), len(req.want)-len(files))))...)
	}
	// Older clients name no files, and their editors show only by the revision.
	unnamed := of(cmp.Or(ask.GetFiles()...))
	if unnamed.File == nil && unnamed.FilesId == "" {
		unnamed.File = &directoryv1.File{Name: directory.Piped}
	}
	for _, o := range req.want[len(files):] {
		if ask.GetFilesId() == "" && o.GetMetadata().GetRevision() != 0 {
			files = append(files, nil)
		} else {
			files = append(files, unnamed)
		}
	}
	return append(files, unnamed)
}

// file returns the file that a change comes from, or nil.
func (p *plan) file(i int) *directoryv1.AppliedFile {
	switch {
	case i < len(p.files)-1:
		return p.files[i]
	case len(p.files) > 0 && p.changes[i].After == nil:
		return p.files[len(p.files)-1]
	}
	return nil
}

func isMounted(ask *directoryv1.ApplyRequest) bool { return cmp.Or(ask.GetFiles()...).GetMounted() }

// checkMounted refuses a person's changes of the objects of a mounted file.
func (d *Directory) checkMounted(ctx context.Context, p *plan) error {
	err := d.readHistories(ctx, p, false)
	for _, ch := range p.changes {
		if h := p.histories[d.keys.History(ch.Key())]; h != nil {
			err = cmp.Or(err, h.CheckMounted(ch))
		}
	}
	return err
}

// findConflicts notes what the changes of an apply take back, and returns that as warnings or as an error.
func (d *Directory) findConflicts(ctx context.Context, p *plan, ask *directoryv1.ApplyRequest, want []*directoryv1.Object) ([]directory.Problem, error) {
	author, _ := ctx.Value(directory.AuthorKey{}).(directory.Author)
	c := conflictCheck{ask: ask, who: author.Who, protected: directory.ProtectsChanges(p.config)}
	switch err := d.checkMounted(ctx, p); {
	case err != nil && !errors.Is(err, directory.ErrMounted):
		return nil, err
	case err == nil || isMounted(ask) || ask.GetDetach():
	case ask.GetDryRun() && ask.GetOverwrite(): // diff shows what another file would change
		c.warnings = []directory.Problem{{Rule: err.Error()}}
	default:
		return nil, err
	}
	for i, ch := range p.changes {
		// An older console creates objects with a request that looks like one from standard input.
		createdWithoutFile := ch.Before == nil && len(ask.GetFiles()) == 0 && ask.GetFilesId() == ""
		if p.file(i) == nil || ch.Before == ch.After || createdWithoutFile {
			continue
		}
		if err := d.catchUp(ctx, p, ch); err != nil {
			return nil, err
		}
		var read int64
		if i < len(want) {
			read = want[i].GetMetadata().GetRevision()
		}
		p.changes[i] = c.check(ch, p.history(ch), p.file(i), read)
	}
	if err := d.noteFileLocks(ctx, p, want); err != nil {
		return nil, err
	}
	taken := directory.TakenBack(p.changes)
	switch {
	case ask.GetOverwrite() || isMounted(ask):
	case c.refuse:
		return nil, directory.ConflictError(taken)
	case c.unknown != nil:
		return nil, c.unknown
	}
	return slices.Concat(c.warnings, taken, directory.TakenBack(c.doubtful), directory.Summarize(c.unrecorded)), nil
}

// noteFileLocks records which accounts a mounted file disables. An object with a revision was read from etcd, as for
// a new password in a pod's Secret, and so says nothing about the file.
func (d *Directory) noteFileLocks(ctx context.Context, p *plan, want []*directoryv1.Object) error {
	for i, o := range want {
		if o.GetAccount() == nil || o.GetMetadata().GetRevision() != 0 || !p.file(i).GetFile().GetMounted() {
			continue
		}
		if err := d.catchUp(ctx, p, p.changes[i]); err != nil {
			return err
		}
		h := p.history(p.changes[i])
		h.unsaved = h.NoteFileLock(o.GetAccount().GetDisabled())
	}
	return nil
}

// conflictCheck gathers the verdicts on the objects of one apply.
type conflictCheck struct {
	ask       *directoryv1.ApplyRequest
	who       string
	protected bool

	warnings   []directory.Problem
	doubtful   []directory.Change // with the conflicts that only cause a warning
	unrecorded []directory.Problem
	refuse     bool  // a conflict is more than a warning
	unknown    error // a file has an outdated revision, and nobody knows what has changed since
}

// check returns a change with its conflicts. read is the revision in the file.
func (c *conflictCheck) check(ch directory.Change, h *history, file *directoryv1.AppliedFile, read int64) directory.Change {
	if isMounted(c.ask) {
		var kept []directory.Problem
		ch, kept = h.KeepEmergencies(ch)
		c.warnings = append(c.warnings, kept...)
	}
	has := ch.Before.GetMetadata().GetRevision()
	known := h.known(read, has, c.ask.GetSeenRevision())
	outdated := read != 0 && read != has
	seen, proven := h.Seen(file, read != 0)
	seen, proven = max(seen, known), max(proven, known)
	doubtful := ch
	switch ch.Conflicts = h.Conflicts(ch, seen); {
	case len(ch.Conflicts) == 0 && proven < seen:
		// A CI job without git runs in a new place each time, and looks like a colleague's outdated copy.
		doubtful.Conflicts = h.Except(c.who, seen).Conflicts(ch, proven)
	case file.GetFile().GetName() == directory.Piped && !outdated && len(h.Except(c.who, h.SeenByPipe()).Conflicts(ch, seen)) == 0:
		// A script may pipe the same document again and again. Its own changes are no reason to refuse it.
		doubtful.Conflicts = ch.Conflicts
		ch.Conflicts = nil
	}
	c.doubtful = append(c.doubtful, doubtful)
	if !h.pristine && !isMounted(c.ask) {
		c.unrecorded = append(c.unrecorded, h.Unrecorded(ch, seen)...)
	}
	c.refuse = c.refuse || len(ch.Conflicts) > 0 && (c.protected || outdated)
	beforeHistory := seen == 0 || seen < h.Since
	if outdated && beforeHistory && c.unknown == nil {
		c.unknown = fmt.Errorf("%s: %w (revision %d was read, %d is current), or use --overwrite", ch.Key(), directory.ErrConflict, read, has)
	}
	return ch
}

// known is the revision up to which a file knows an object without having been applied: by the revision
// that it was read at, or because a person has accepted the conflicts of a dry run.
func (h *history) known(read, has, accepted int64) (revision int64) {
	if read <= has { // a higher one is from before a restore
		revision = read
	}
	if max(has, h.revision) <= accepted {
		revision = max(revision, accepted)
	}
	return revision
}
