package admin

import (
	"context"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// FollowOrigin asks all nodes, in this node's own name, for the events of one message, and sums them
// up. The submission API decides what of this an application may see.
func (s *Server) FollowOrigin(ctx context.Context, origin mail.ID) (*trackingv1.SearchResponse, error) {
	const clocksDiffer = 24 * time.Hour
	q := (&trackingService{s: s}).inquiry(ctx, true, searching)
	found, err := q.page(&trackingv1.SearchRequest{
		OriginIds: []string{origin.String()}, SinceUnixUs: origin.Time().Add(-clocksDiffer).UnixMicro(), Limit: maxEvents,
	})
	if err != nil {
		return nil, err
	}
	found.Messages = verify.Summaries(found.GetEvents(), s.nodeNames())
	return found, nil
}

// nodeNames lists this node and all others.
func (s *Server) nodeNames() []string {
	names := []string{s.cfg.Node.Status().GetName()}
	for _, p := range s.cfg.Node.Peers() {
		names = append(names, p.Name)
	}
	return names
}
