package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/admin/verify"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// maxQueuePage is the most queues in one answer.
const maxQueuePage = 20_000

// List refuses a caller who wants more queues than one page has, and has not asked for pages:
// that caller would overlook the token.
func (q *queueService) List(ctx context.Context, req *queuev1.ListRequest) (*queuev1.ListResponse, error) {
	paged := req.GetPageSize() > 0
	if !paged || req.GetPageSize() > maxQueuePage {
		req.PageSize = maxQueuePage
	}
	resp, err := q.page(ctx, req)
	if !paged && resp.GetNextPageToken() != "" {
		return nil, status.Errorf(codes.ResourceExhausted, "there are more than %d queues; set page_size", maxQueuePage)
	}
	return resp, err
}

// page goes through the queues in an order that does not change while queues come
// and go: by node, kind and destination.
func (q *queueService) page(ctx context.Context, req *queuev1.ListRequest) (*queuev1.ListResponse, error) {
	f, err := parse(filter.Queues, req.GetFilter())
	if err != nil {
		return nil, err
	}
	search := digest("queues", f.String())
	after, err := openToken(req.GetPageToken(), search)
	if err != nil {
		return nil, err
	}
	ask := asking(queuev1.NewQueueServiceClient, queuev1.QueueServiceClient.List,
		&queuev1.ListRequest{Filter: req.GetFilter(), PageToken: req.GetPageToken(), PageSize: req.GetPageSize()})
	if resp, done, err := forward(ctx, q.s, "node", req.GetNode(), q.s.peers.timeout, ask); done {
		return resp, err
	}
	resp := &queuev1.ListResponse{Queues: q.node.Queues(), SecondCopies: map[string]*nodev1.SecondCopyStatus{}, WebhookEvents: map[string]int64{}}
	if after == "" {
		resp.Freezes, resp.Blocks = q.node.Freezes(), q.node.Blocks()
		self := q.s.cfg.Node.Status()
		resp.Accounts = q.node.ProviderAccounts()
		resp.Stored = map[string]int64{self.GetName(): self.GetQueued()}
		resp.Entries = map[string]int64{self.GetName(): verify.Entries(resp.Queues)}
		if s := q.s.cfg.Node.SecondCopy(); verify.UsesCopies(s) {
			resp.SecondCopies[self.GetName()] = s
		}
		for _, w := range self.GetWebhooks() {
			if w.GetBacklog() > 0 {
				resp.WebhookEvents[self.GetName()] += w.GetBacklog()
			}
		}
	}
	q.completeQueues(ctx, resp.Queues)
	limit := filter.PageLimit(time.Now)
	f = f.Within(limit)
	resp.Queues = slices.DeleteFunc(resp.Queues, func(q *queuev1.Queue) bool { return !f.Match(listed{q}) })
	if limit.Reached() {
		return nil, queueError(limit.Err(), "")
	}
	more := false
	if req.GetAllNodes() {
		var answers map[string]*queuev1.ListResponse
		answers, resp.Missing = all(ctx, q.s.peers, ask)
		for _, a := range answers {
			resp.Queues = append(resp.Queues, a.GetQueues()...)
			resp.Freezes = append(resp.Freezes, a.GetFreezes()...)
			resp.Blocks = append(resp.Blocks, a.GetBlocks()...)
			maps.Copy(resp.SecondCopies, a.GetSecondCopies())
			maps.Copy(resp.WebhookEvents, a.GetWebhookEvents())
			if after == "" {
				resp.Accounts = append(resp.Accounts, a.GetAccounts()...)
				maps.Copy(resp.Stored, a.GetStored())
				maps.Copy(resp.Entries, a.GetEntries())
			}
			more = more || a.GetNextPageToken() != ""
		}
	}
	slices.SortStableFunc(resp.Freezes, func(a, b *queuev1.StandingFreeze) int { return cmp.Compare(a.GetNode(), b.GetNode()) })
	slices.SortStableFunc(resp.Blocks, func(a, b *queuev1.ClientBlock) int { return cmp.Compare(a.GetNode(), b.GetNode()) })
	slices.SortFunc(resp.Accounts, func(a, b *queuev1.ProviderAccount) int {
		return cmp.Or(cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetNode(), b.GetNode()))
	})
	places := make(map[*queuev1.Queue]string, len(resp.Queues))
	for _, q := range resp.Queues {
		places[q] = listPlace(q)
	}
	slices.SortFunc(resp.Queues, func(a, b *queuev1.Queue) int { return cmp.Compare(places[a], places[b]) })
	if after != "" {
		resp.Queues = slices.DeleteFunc(resp.Queues, func(q *queuev1.Queue) bool { return places[q] <= after })
	}
	// A node that has more gave a whole page, so this page ends before what it kept back;
	// one of another version, which has another order, may have given less.
	if n := min(int(req.GetPageSize()), len(resp.Queues)); n > 0 && (more || len(resp.Queues) > n) {
		resp.Queues = resp.Queues[:n]
		resp.NextPageToken = sealToken(places[resp.Queues[n-1]], search)
	}
	return resp, nil
}

// kinds is the order in which a node's queues are listed; what is not named comes
// last. It is that of a message's way.
func kinds() []string {
	return []string{
		"Pre-submission", "DSN pending submission", "Messages awaiting directory lookup", "Messages waiting to be routed",
		unreachableKind, "Local delivery", "Deferred delivery", "Failed message retry",
	}
}

// listPlace is a queue's place in the list, as a text that sorts.
func listPlace(q *queuev1.Queue) string {
	rank := slices.Index(kinds(), q.GetKind())
	if rank < 0 {
		rank = len(kinds())
	}
	return strings.Join([]string{q.GetNode(), fmt.Sprintf("%02d", rank), q.GetDestination(), q.GetId()}, "\x00")
}

// listed is a queue as a filter sees it.
type listed struct{ *queuev1.Queue }

func (l listed) Text(f filter.Field) ([]string, bool) {
	switch f {
	case filter.Node:
		return []string{l.GetNode()}, true
	case filter.Queue:
		return []string{l.GetId()}, true
	case filter.Kind:
		return []string{l.GetKind()}, true
	case filter.Destination:
		return filter.DestinationTexts(l.GetDestination()), true
	case filter.NextHop:
		return []string{l.GetNextHop()}, true
	case filter.Connector:
		return []string{l.GetConnector()}, true
	case filter.State:
		return []string{l.state()}, true
	case filter.Error:
		return []string{l.GetLastError()}, true
	case filter.Class:
		return []string{l.GetClass()}, true
	case filter.Reason:
		return []string{l.GetWaitingFor()}, true
	}
	return nil, false
}

// state is the state in the word that `queue list` shows.
func (l listed) state() string {
	return filter.QueueState(strings.ToLower(strings.TrimPrefix(l.GetState().String(), "STATE_")), l.GetMessages(), l.GetWaitingFor())
}

func (l listed) Number(f filter.Field) (int64, bool) {
	switch f {
	case filter.Count:
		return l.GetMessages(), true
	case filter.Bytes:
		return l.GetBytes(), true
	case filter.Oldest:
		return l.GetOldestAgeMs(), true
	}
	return 0, false
}
