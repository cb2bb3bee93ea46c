package client

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// inParts runs a call whose answer comes in parts. The timeout applies to each part: ask calls
// again to restart it.
func inParts(ctx context.Context, timeout time.Duration, ask func(ctx context.Context, again func()) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	t := time.AfterFunc(timeout, func() { stop(context.DeadlineExceeded) })
	defer t.Stop()
	err := ask(ctx, func() { t.Reset(timeout) })
	if err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return status.FromContextError(context.DeadlineExceeded).Err()
	}
	return err
}

// Apply applies any number of objects. The timeout applies to each part.
func Apply(ctx context.Context, timeout time.Duration, conn grpc.ClientConnInterface, req *directoryv1.ApplyRequest) (*directoryv1.ApplyResponse, error) {
	wrap := func(part *directoryv1.ApplyRequest) *directoryv1.ApplyAllRequest {
		return &directoryv1.ApplyAllRequest{Part: part}
	}
	return applyInParts(ctx, timeout, directoryv1.NewDirectoryServiceClient(conn).ApplyAll, req, wrap, (*directoryv1.ApplyAllResponse).GetPart)
}

// applyInParts sends the objects over a stream. Each part repeats the other fields of the request, except the files.
func applyInParts[Q, A any](ctx context.Context, timeout time.Duration, open func(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[Q, A], error),
	req *directoryv1.ApplyRequest, wrap func(*directoryv1.ApplyRequest) *Q, unwrap func(*A) *directoryv1.ApplyResponse,
) (*directoryv1.ApplyResponse, error) {
	sum := &directoryv1.ApplyResponse{}
	files := req.GetFiles()
	return sum, exchange(Declaring(ctx), timeout, open, nil, req.GetObjects(), func(part []*directoryv1.Object) *Q {
		next := &directoryv1.ApplyRequest{Objects: part, DryRun: req.GetDryRun(), Reason: req.GetReason(), FilesId: req.GetFilesId(),
			Files: files, Overwrite: req.GetOverwrite(), SeenRevision: req.GetSeenRevision(), Edited: req.GetEdited(), Detach: req.GetDetach(),
			Force: req.GetForce()}
		files = nil // a member of etcd joins the lists of all parts
		return wrap(next)
	}, func(m *A) { addPart(sum, unwrap(m)) })
}

// exchange sends first, unless it is nil, and then a list in parts. It hands each part of the
// answer to take.
func exchange[Q, A any, T proto.Message](ctx context.Context, timeout time.Duration,
	open func(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[Q, A], error),
	first *Q, list []T, wrap func([]T) *Q, take func(*A),
) error {
	var messages []proto.Message
	if first != nil {
		messages = append(messages, any(first).(proto.Message))
	}
	for part := range directory.Parts(list) {
		messages = append(messages, any(wrap(part)).(proto.Message))
	}
	// Encoding a million objects for the signature takes seconds, which must not count as the node's silence.
	ctx = announce(ctx, messages...)
	if _, err := announced(ctx); err != nil {
		return err
	}
	return inParts(ctx, timeout, func(ctx context.Context, again func()) error {
		s, err := open(ctx)
		if err != nil {
			return err
		}
		for i := 0; i < len(messages) && err == nil; i++ {
			again()
			err = s.SendMsg(messages[i])
		}
		if err != nil && !errors.Is(err, io.EOF) { // after EOF Recv says why
			return err
		}
		_ = s.CloseSend()
		return receive(s.Recv, again, take)
	})
}

// fetch sends one request, and hands each part of the answer to take.
func fetch[Q, A any](ctx context.Context, timeout time.Duration,
	open func(context.Context, *Q, ...grpc.CallOption) (grpc.ServerStreamingClient[A], error), req *Q, take func(*A)) error {
	return inParts(ctx, timeout, func(ctx context.Context, again func()) error {
		s, err := open(announce(ctx, any(req).(proto.Message)), req)
		if err != nil {
			return err
		}
		return receive(s.Recv, again, take)
	})
}

// Get reads any number of objects. The timeout applies to each part.
func Get(ctx context.Context, timeout time.Duration, conn grpc.ClientConnInterface, req *directoryv1.GetRequest) (*directoryv1.GetResponse, error) {
	d := directoryv1.NewDirectoryServiceClient(conn)
	sum := &directoryv1.GetResponse{}
	err := fetch(ctx, timeout, d.List, &directoryv1.ListRequest{Get: req}, func(m *directoryv1.ListResponse) {
		objs := append(sum.GetObjects(), m.GetPart().GetObjects()...)
		sum = m.GetPart()
		sum.Objects = objs
	})
	return sum, err
}

// receive hands each part of an answer to take, until the stream ends.
func receive[A any](next func() (*A, error), again func(), take func(*A)) error {
	for {
		m, err := next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		again()
		take(m)
	}
}

func addPart(sum, part *directoryv1.ApplyResponse) {
	sum.Changes = append(sum.Changes, part.GetChanges()...)
	sum.Warnings = append(sum.Warnings, part.GetWarnings()...)
	sum.Revision = max(sum.Revision, part.GetRevision())
}
