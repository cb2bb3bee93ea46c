package admin

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Search is Find with more conditions, and with summaries of messages.
func (t *trackingService) Search(ctx context.Context, req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	if n := len(req.GetOriginIds()); n > maxMessages {
		return nil, status.Errorf(codes.InvalidArgument, "origin_ids: has %d IDs, must have %d or fewer", n, maxMessages)
	}
	if len(req.GetStates()) > 0 && !req.GetSummary() {
		return nil, status.Error(codes.InvalidArgument, "states: only a message has a state, not an event; set summary too")
	}
	if err := checkHopConditions(req); err != nil {
		return nil, err
	}
	t.logSearch(ctx, req)
	one := proto.CloneOf(req)
	one.Node = ""
	one.AllNodes = false
	if resp, done, err := forward(ctx, t.s, "node", req.GetNode(), searchWithin, searching(one)); done {
		if err == nil && client.IgnoresHops(req, resp) {
			resp = &trackingv1.SearchResponse{Incomplete: map[string]string{req.GetNode(): client.CannotSearchHops}, FilteredHops: true}
		}
		return resp, err
	}
	return t.search(ctx, one, req.GetAllNodes())
}

// search asks this node, or all nodes. It then also names the removed hosts that it would have asked.
func (t *trackingService) search(ctx context.Context, req *trackingv1.SearchRequest, everywhere bool) (*trackingv1.SearchResponse, error) {
	survey := t.s.surveyBeside(ctx, everywhere)
	q := t.inquiry(patient(ctx, searchWithin), everywhere)
	answer := q.page
	if req.GetSummary() {
		answer = q.summary
	}
	resp, err := answer(req)
	if err == nil {
		resp.Removed = t.s.untracked(survey(), req.GetSinceUnixUs(), req.GetUntilUnixUs())
	}
	return resp, err
}

// logSearch records who has searched for what, because tracking tells who writes to whom. Each
// node that is asked writes the line, so no node can search another unseen.
func (t *trackingService) logSearch(ctx context.Context, req *trackingv1.SearchRequest) {
	t.logSearchBy(ctx, t.s.who(ctx, ""), req)
}

func (t *trackingService) logSearchBy(ctx context.Context, by string, req *trackingv1.SearchRequest) {
	fields := []zap.Field{zap.String("by", by)}
	if t.s.fromNode(ctx) {
		fields = append(fields, zap.String("through", caller(ctx)))
	}
	for _, f := range [...][2]string{
		{"message_id", req.GetMessage()}, {"sender", req.GetSender()}, {"recipient", req.GetRecipient()},
		{"host", req.GetHost()}, {"reply_code", req.GetCode()}, {"subject", req.GetSubject()},
		{"text", req.GetText()}, {"client", req.GetClient()}, {"account", req.GetAccount()},
		{"tls_level", strings.Join(req.GetTls(), ",")}, {"connector", req.GetConnector()},
	} {
		if f[1] != "" {
			fields = append(fields, zap.String(f[0], fmt.Sprintf("%.1000s", f[1])))
		}
	}
	if ids := req.GetOriginIds(); len(ids) > 0 {
		fields = append(fields, zap.Int("origins", len(ids)), zap.String("origin", fmt.Sprintf("%.26s", ids[0])))
	}
	if req.GetRefused() {
		fields = append(fields, zap.Bool("refused", true))
	}
	t.s.cfg.Logger.Info("tracking_searched", append(fields, timeField("since", req.GetSinceUnixUs()), timeField("until", req.GetUntilUnixUs()))...)
}

func timeField(name string, unixUs int64) zap.Field {
	if unixUs == 0 {
		return zap.Skip()
	}
	return zap.Time(name, time.UnixMicro(unixUs))
}

// inquiry is the searches that one call needs. A node that was silent once is not asked again.
type inquiry struct {
	s                   *Server
	ctx                 context.Context
	everywhere          bool
	missing, incomplete map[string]string
}

func (t *trackingService) inquiry(ctx context.Context, everywhere bool) *inquiry {
	return &inquiry{s: t.s, ctx: ctx, everywhere: everywhere, missing: map[string]string{}, incomplete: map[string]string{}}
}
