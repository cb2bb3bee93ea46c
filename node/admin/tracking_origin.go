package admin

import (
	"context"
	"net/url"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// FollowOrigin asks all nodes, on behalf of an account, for the events of one message, and sums them
// up. The submission API decides what of this an application may see.
func (s *Server) FollowOrigin(ctx context.Context, account string, origin mail.ID) (*trackingv1.SearchResponse, error) {
	const clocksDiffer = 24 * time.Hour
	req := &trackingv1.SearchRequest{OriginIds: []string{origin.String()}, SinceUnixUs: origin.Time().Add(-clocksDiffer).UnixMicro(), Limit: maxEvents}
	t, by := &trackingService{s: s}, "Account/"+url.PathEscape(account) // metadata must be ASCII
	t.logSearchBy(ctx, by, req)
	found, err := t.inquiry(metadata.AppendToOutgoingContext(ctx, callerName, by), true, searching).page(req)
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
