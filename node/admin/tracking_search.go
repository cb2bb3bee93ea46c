package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Search is a call of its own, because an older node would ignore new fields of Find, and its
// events would pass as matches.
func (t *trackingService) Search(ctx context.Context, req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	if n := len(req.GetOriginIds()); n > maxMessages {
		return nil, status.Errorf(codes.InvalidArgument, "origin_ids: has %d IDs, must have %d or fewer", n, maxMessages)
	}
	t.logSearch(ctx, req)
	one := proto.CloneOf(req)
	one.Node, one.AllNodes = "", false
	resp, done, err := forward(ctx, t.s, "node", req.GetNode(), searchWithin, withinPage(searching)(one))
	if status.Code(err) == codes.Unimplemented {
		return nil, status.Errorf(codes.FailedPrecondition, "%s: %s", req.GetNode(), plain(err, 0))
	}
	if done {
		return resp, err
	}
	q := t.inquiry(patient(ctx, searchWithin), req.GetAllNodes(), searching)
	if req.GetSummary() {
		return q.summary(one)
	}
	return q.page(one)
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

// asker makes the question for other nodes.
type asker func(*trackingv1.SearchRequest) question[*trackingv1.SearchResponse]

func searching(req *trackingv1.SearchRequest) question[*trackingv1.SearchResponse] {
	return asking(trackingv1.NewTrackingServiceClient, trackingv1.TrackingServiceClient.Search, req)
}

// finding asks with Find, which older nodes answer too. The request may have only the fields of Find.
func finding(req *trackingv1.SearchRequest) question[*trackingv1.SearchResponse] {
	return func(ctx context.Context, c grpc.ClientConnInterface) (*trackingv1.SearchResponse, error) {
		a, err := trackingv1.NewTrackingServiceClient(c).Find(ctx, &trackingv1.FindRequest{
			Message: req.GetMessage(), Sender: req.GetSender(), Recipient: req.GetRecipient(), SinceUnixUs: req.GetSinceUnixUs(), Limit: req.GetLimit(),
		})
		return &trackingv1.SearchResponse{Events: a.GetEvents(), Incomplete: a.GetIncomplete()}, err
	}
}

// inquiry is the searches that one call needs. A node that was silent once is not asked again.
type inquiry struct {
	s                   *Server
	ctx                 context.Context
	everywhere          bool
	ask                 asker
	missing, incomplete map[string]string
}

func (t *trackingService) inquiry(ctx context.Context, everywhere bool, ask asker) *inquiry {
	return &inquiry{s: t.s, ctx: ctx, everywhere: everywhere, ask: ask, missing: map[string]string{}, incomplete: map[string]string{}}
}

// Bounds of a summary.
const (
	defaultMessages = 100
	maxMessages     = 10_000
	// eventsPerMessage is how many matching events are looked at for each message that is wanted.
	eventsPerMessage = 10
	// maxSummaryEvents and maxSummarySize bound the events that are read of the chosen messages.
	maxSummaryEvents = 100_000
	maxSummarySize   = 32 << 20 // octets on the wire
)

// summary picks the latest messages that have a matching event, and then fetches all their events:
// the last state of a message need not match, nor lie in the range of time.
func (q *inquiry) summary(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	limit := cmp.Or(max(int(req.GetLimit()), 0), defaultMessages)
	if limit > maxMessages {
		return nil, status.Errorf(codes.InvalidArgument, "limit: is %d, must be %d or less for a summary; search a shorter time", limit, maxMessages)
	}
	req.Summary, req.Limit = false, int32(max(limit*eventsPerMessage, defaultEvents))
	matches, limited, err := q.lastOfEach(req, limit)
	if err != nil {
		return nil, err
	}
	// Without a condition on people or hosts, the refusals of spam would crowd the mail out.
	if !req.GetRefused() && req.GetSender()+req.GetRecipient()+req.GetHost()+req.GetCode() != "" {
		req.Refused, req.Limit = true, int32(limit+1)
		refusals, more, err := q.lastOfEach(req, limit)
		if err != nil {
			return nil, err
		}
		matches, limited = append(matches, refusals...), limited || more
	}
	events, origins, more := latestMessages(ordered(matches), limit)
	if len(origins) > 0 {
		every := func(*trackingv1.Event) (keep, enough bool) { return true, false }
		whole, cut, err := q.gather(&trackingv1.SearchRequest{OriginIds: origins, Limit: maxSummaryEvents}, every)
		if err != nil {
			return nil, err
		}
		if cut {
			q.incomplete[q.s.cfg.Node.Status().GetName()] = "the messages have too many events for one summary; ask for fewer messages"
		}
		events = ordered(append(events, whole...))
	}
	nodes := q.s.nodeNames()
	return &trackingv1.SearchResponse{Messages: verify.Summaries(events, nodes), Limited: limited || more, Missing: q.missing, Incomplete: q.incomplete}, nil
}

// lastOfEach returns the latest matching event of each message, and stops when it has more than limit messages.
func (q *inquiry) lastOfEach(req *trackingv1.SearchRequest, limit int) (events []*trackingv1.Event, more bool, err error) {
	seen := map[string]bool{}
	return q.gather(req, func(e *trackingv1.Event) (keep, enough bool) {
		if keep = e.GetOriginId() == "" || !seen[e.GetOriginId()]; keep {
			seen[e.GetOriginId()] = true
			limit--
		}
		return keep, limit < 0
	})
}

// gather offers the events of a search to pick, newest first, and returns those that pick keeps.
// more says that there may be earlier events.
func (q *inquiry) gather(req *trackingv1.SearchRequest, pick func(*trackingv1.Event) (keep, enough bool)) (events []*trackingv1.Event, more bool, err error) {
	size := 0
	for page, err := range client.EventPages(req, q.page) {
		if err != nil {
			return nil, false, err
		}
		maps.Copy(q.incomplete, page.GetIncomplete())
		for _, e := range slices.Backward(page.GetEvents()) {
			keep, enough := pick(e)
			if keep {
				events, size = append(events, e), size+proto.Size(e)
			}
			if enough || size > maxSummarySize {
				return events, true, nil
			}
		}
		more = page.GetLimited()
	}
	return events, more, nil
}

// latestMessages keeps the events of the latest messages. An event without an origin is a refusal,
// and counts as a message.
func latestMessages(events []*trackingv1.Event, limit int) (kept []*trackingv1.Event, origins []string, more bool) {
	chosen := map[string]bool{}
	for _, e := range slices.Backward(events) {
		if id := e.GetOriginId(); !chosen[id] {
			if limit == 0 {
				more = true
				continue
			}
			if limit--; id != "" {
				chosen[id], origins = true, append(origins, id)
			}
		}
		kept = append(kept, e)
	}
	slices.Reverse(kept)
	return kept, origins, more
}
