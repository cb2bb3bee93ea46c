package admin

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// maxFilesID bounds what a caller can add to each entry of the log.
const maxFilesID = 64

// maxFileName bounds what a caller can add to the history of each object.
const maxFileName = 1024

// applyContext records the author of an apply, and the files that the objects come from.
func (d *directoryService) applyContext(ctx context.Context, req *directoryv1.ApplyRequest) (context.Context, error) {
	if n := len(req.GetFilesId()); n > maxFilesID {
		return nil, status.Errorf(codes.InvalidArgument, "files_id: has %d bytes, and at most %d are allowed", n, maxFilesID)
	}
	for _, f := range req.GetFiles() {
		if len(f.GetName()) > maxFileName || len(f.GetCommit()) > maxFilesID {
			return nil, status.Errorf(codes.InvalidArgument, "files: a name may have at most %d bytes, and a commit %d", maxFileName, maxFilesID)
		}
	}
	ctx, err := d.s.authoredByClient(ctx, "apply", req.GetReason())
	if err != nil {
		return nil, err
	}
	author := ctx.Value(directory.AuthorKey{}).(directory.Author)
	author.Apply = req
	return context.WithValue(ctx, directory.AuthorKey{}, author), nil
}

// applyWarnings adds the side effects of an apply to the warnings of its validation.
func (d *directoryService) applyWarnings(ctx context.Context, warnings []directory.Problem, changes []directory.Change) []directory.Problem {
	var resets []directory.Problem
	// An edit starts from the whole object, so a missing field was removed on purpose.
	if author, _ := ctx.Value(directory.AuthorKey{}).(directory.Author); !author.Apply.GetEdited() {
		resets = directory.Resets(changes)
	}
	return slices.Concat(d.s.takenAway(changes), warnings, resets, directory.Stranded(changes, d.s.server),
		directory.Weakenings(changes), d.strictWarnings(ctx, changes), d.s.unknownSettings(ctx, changes))
}

// takenAway warns of the addresses that changes take away from the provider.
func (s *Server) takenAway(changes []directory.Change) []directory.Problem {
	if s.cfg.TakenAway == nil {
		return nil
	}
	return s.cfg.TakenAway(changes)
}

// sideEffects are the warnings for changes that no validation has warned of: a deletion, an undo or a restore.
func (s *Server) sideEffects(changes []directory.Change) []directory.Problem {
	return append(s.takenAway(changes), directory.AccessWarnings(s.cfg.Catalog.Configured(), changes)...)
}

// applying makes the change of one kind of apply.
type applying func(context.Context) (changes []directory.Change, revision int64, warnings []directory.Problem, err error)

// applyInParts is [answerInParts] for the kinds of apply, which share their author and warnings.
func (d *directoryService) applyInParts(ctx context.Context, req *directoryv1.ApplyRequest, objs []*directory.Object, pruned string,
	send func(*directoryv1.ApplyResponse) error, apply applying,
) error {
	ctx, err := d.applyContext(ctx, req)
	if err != nil {
		return err
	}
	return answerInParts(send, func() ([]directory.Change, int64, []directory.Problem, error) {
		changes, revision, warnings, err := d.s.checkedApply(ctx, objs, pruned, apply)
		return changes, revision, d.applyWarnings(ctx, warnings, changes), err
	})
}
