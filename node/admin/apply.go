package admin

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/review"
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

// reviewedApply makes the change of one kind of apply, and reviews it. prunes says that it deletes objects too.
func (d *directoryService) reviewedApply(ctx context.Context, req *directoryv1.ApplyRequest, objs []*directory.Object, prunes bool, apply applying,
) ([]directory.Change, int64, []directory.Problem, error) {
	if err := d.s.checkNewRequireRules(ctx, req, objs); err != nil {
		return nil, 0, nil, err
	}
	in := intent{origin: review.Written, kinds: kindsOf(objs), dryRun: req.GetDryRun(), validates: true}
	if req.GetEdited() {
		in.origin = review.Edited
	}
	if prunes {
		in.kinds = directory.Kinds()
	}
	return d.s.reviewed(ctx, in, apply)
}

// applyInParts is [answerInParts] for the kinds of apply, which share their author and warnings.
func (d *directoryService) applyInParts(ctx context.Context, req *directoryv1.ApplyRequest, objs []*directory.Object, prunes bool,
	send func(*directoryv1.ApplyResponse) error, apply applying,
) error {
	ctx, err := d.applyContext(ctx, req)
	if err != nil {
		return err
	}
	return answerInParts(send, func() ([]directory.Change, int64, []directory.Problem, error) {
		return d.reviewedApply(ctx, req, objs, prunes, apply)
	})
}
