package admin

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Review reviews changes that the caller has worked out. The caller makes them itself, or only compares.
func (d *directoryService) Review(s grpc.BidiStreamingServer[directoryv1.ReviewRequest, directoryv1.ReviewResponse]) error {
	if roleOf(s.Context()) == trust.RoleServer { // A node in the perimeter would learn of the other servers' clients.
		return status.Error(codes.PermissionDenied, "a node may not ask for a review; use the context of a user, or the node's unix socket")
	}
	first, changes, err := received(s.Recv, (*directoryv1.ReviewRequest).GetChanges)
	if err != nil {
		return err
	}
	req, err := review.RequestOf(first, changes)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	ctx, cancel := context.WithTimeout(s.Context(), longestReview)
	defer cancel()
	d.s.awaitCatalog(ctx, d.s.lastLogged(ctx))
	req.Stored = d.s.reviewedCatalog()
	req.Nodes = d.s.reviewedNodes()
	req.Links, req.Redacted = d.s.cfg.Node.LinkTable(), getsRedactedReview(ctx)
	return s.Send(review.Of(ctx, req).Message())
}

// lastLogged returns the revision of the last change, which the caller may have just made without this node. It is 0 if etcd is slow.
func (s *Server) lastLogged(ctx context.Context) int64 {
	ctx, cancel := context.WithTimeout(ctx, spared(ctx, catchUpTimeout))
	defer cancel()
	entries, _ := s.cfg.Directory.Log(ctx, 1)
	if len(entries) == 0 {
		return 0
	}
	return entries[0].GetRevision()
}
