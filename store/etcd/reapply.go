package etcd

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// ownEdits finds the changes in the log that the author of a request applied from the same
// files. Those changes outdate the revisions in the files, but the files already contain them.
// The author's name alone would not prove that, because administrators often share a login.
type ownEdits struct {
	d *Directory
	// replaced caches the log: for each change, the revisions that its objects had before.
	// It is empty for a change that is not the author's.
	replaced map[int64]map[directory.Key]int64
}

// merge is [directory.Merge], except that the author's own edits are no conflict.
func (e *ownEdits) merge(ctx context.Context, want, current *directoryv1.Object) (directory.Change, error) {
	change, conflict := directory.Merge(want, current)
	author, _ := ctx.Value(directory.AuthorKey{}).(directory.Author)
	if !errors.Is(conflict, directory.ErrConflict) || author.Apply.GetFilesId() == "" {
		return change, conflict
	}
	read, revision := want.GetMetadata().GetRevision(), current.GetMetadata().GetRevision()
	for revision > read {
		if err := e.load(ctx, author, revision); err != nil {
			return directory.Change{}, err
		}
		revision = e.replaced[revision][directory.KeyOf(want)]
	}
	if revision != read {
		return directory.Change{}, conflict
	}
	want = proto.CloneOf(want)
	want.Metadata.Revision = current.GetMetadata().GetRevision()
	return directory.Merge(want, current)
}

// load reads one change from the log. A change that the log no longer has counts as foreign.
func (e *ownEdits) load(ctx context.Context, author directory.Author, revision int64) error {
	if e.replaced[revision] != nil {
		return nil
	}
	entry, changes, err := e.d.Logged(ctx, revision)
	if err != nil && !errors.Is(err, directory.ErrNotFound) {
		return err
	}
	e.replaced[revision] = map[directory.Key]int64{}
	if entry.GetWho() == author.Who && entry.GetFilesId() == author.Apply.GetFilesId() {
		for _, ch := range changes {
			e.replaced[revision][ch.Key()] = ch.Before.GetMetadata().GetRevision()
		}
	}
	return nil
}
