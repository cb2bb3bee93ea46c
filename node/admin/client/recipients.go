package client

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Import sends a request without entries, then any number of entries, and returns the result.
func Import(ctx context.Context, timeout time.Duration, conn grpc.ClientConnInterface, req *directoryv1.ImportRequest,
	entries []*directoryv1.ImportEntry) (*directoryv1.ImportResponse, error) {
	sum := &directoryv1.ImportResponse{Part: &directoryv1.ApplyResponse{}}
	return sum, exchange(ctx, timeout, directoryv1.NewDirectoryServiceClient(conn).Import, req, entries,
		func(part []*directoryv1.ImportEntry) *directoryv1.ImportRequest {
			return &directoryv1.ImportRequest{Entries: part}
		},
		func(m *directoryv1.ImportResponse) {
			addPart(sum.Part, m.GetPart())
			sum.Notes = append(sum.Notes, m.GetNotes()...)
			sum.Unchanged = m.GetUnchanged()
			sum.Hold = m.GetHold()
		})
}

// Source returns the status of the one LDAP source that the request names.
func Source(ctx context.Context, conn grpc.ClientConnInterface, req *directoryv1.ListSourcesRequest) (*directoryv1.SourceStatus, error) {
	req.Name = directory.TrimKind(directory.KindDirectorySource, req.GetName())
	m, err := directoryv1.NewSourceServiceClient(conn).ListSources(ctx, req)
	if err != nil {
		return nil, err
	}
	if req.GetName() == "" || len(m.GetSources()) != 1 {
		return nil, status.Errorf(codes.NotFound, "no source is called %q; `postroadctl source list` has their names", req.GetName())
	}
	return m.GetSources()[0], nil
}

// SyncSource has an LDAP source read now. It first asks which node reads the source, because an
// administrator's delegation must name the node that writes.
func SyncSource(ctx context.Context, timeout time.Duration, conn grpc.ClientConnInterface,
	req *directoryv1.SyncSourceRequest) (*directoryv1.ImportResponse, error) {
	sum := &directoryv1.ImportResponse{}
	return sum, inParts(ctx, timeout, func(ctx context.Context, again func()) error {
		source, err := Source(ctx, conn, &directoryv1.ListSourcesRequest{Name: req.GetName(), PassedOn: true})
		if err != nil {
			return err
		}
		req.Name = source.GetName()
		s, err := directoryv1.NewSourceServiceClient(conn).SyncSource(context.WithValue(announce(ctx, req), onwardKey{}, source.GetReader()), req)
		if err != nil {
			return err
		}
		again()
		return receive(s.Recv, again, func(m *directoryv1.SyncSourceResponse) { proto.Merge(sum, m.GetPart()) })
	})
}

// onwardKey holds the node to which a call will be forwarded, so that it gets a permit too.
type onwardKey struct{}
