package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/filter"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

type queueService struct {
	queuev1.UnimplementedQueueServiceServer
	s    *Server
	node QueueSource
}

// parse reads a filter, nil if there is none.
func parse(s filter.Subject, text string) (*filter.Filter, error) {
	if text == "" {
		return nil, nil
	}
	f, err := filter.Parse(s, text)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return f, nil
}

// queueError is why a node could not answer for its messages: of a queue ("": of all) it
// does not have, unless it could not read them.
func queueError(err error, queue string) error {
	var syntax *filter.SyntaxError
	switch {
	case errors.As(err, &syntax):
		return status.Error(codes.InvalidArgument, err.Error())
	case queue == "":
		return status.Error(codes.Internal, err.Error())
	}
	return status.Error(codes.NotFound, err.Error())
}

func (q *queueService) Quarantine(_ context.Context, req *queuev1.QuarantineRequest) (*queuev1.QuarantineResponse, error) {
	if req.GetAll() == (len(req.GetMessages()) > 0) {
		return nil, status.Error(codes.InvalidArgument, "name the messages, or say all of them")
	}
	return q.node.Quarantine(req), nil
}

// Retry makes links try now here, on another node, or on all. A queue is on one node,
// mostly: that others do not have it is no failure.
func (q *queueService) Retry(ctx context.Context, req *queuev1.RetryRequest) (*queuev1.RetryResponse, error) {
	ask := asking(queuev1.NewQueueServiceClient, queuev1.QueueServiceClient.Retry, &queuev1.RetryRequest{Queue: req.GetQueue()})
	if resp, done, err := forward(ctx, q.s, "node", req.GetNode(), q.s.peers.timeout, ask); done {
		return resp, err
	}
	self := q.s.cfg.Node.Status().GetName()
	resp := &queuev1.RetryResponse{LinksOf: map[string]int32{}}
	n, err := q.node.Retry(req.GetQueue())
	if err == nil {
		resp.LinksOf[self] = int32(n)
	} else if !req.GetAllNodes() {
		return nil, status.Errorf(codes.NotFound, "%v", err)
	}
	if req.GetAllNodes() {
		var answers map[string]*queuev1.RetryResponse
		answers, resp.Missing = all(ctx, q.s.peers, found(ask))
		for name, a := range answers {
			if a != nil {
				resp.LinksOf[name] = a.GetLinks()
			}
		}
		if len(resp.LinksOf) == 0 && len(resp.Missing) == 0 {
			return nil, status.Errorf(codes.NotFound, "queue: no node has a queue %q; `postroadctl queue list` shows them", req.GetQueue())
		}
	}
	for _, n := range resp.LinksOf {
		resp.Links += n
	}
	return resp, nil
}

// found takes it for an answer, nil, that a node does not have what is asked for.
func found[T any](ask question[*T]) question[*T] {
	return func(ctx context.Context, c grpc.ClientConnInterface) (*T, error) {
		a, err := ask(ctx, c)
		if status.Code(err) == codes.NotFound {
			return nil, nil
		}
		return a, err
	}
}

// Show says of one message when it will leave, wherever it is.
func (q *queueService) Show(ctx context.Context, req *queuev1.ShowRequest) (*queuev1.ShowResponse, error) {
	if req.GetMessage() == "" {
		return nil, status.Error(codes.InvalidArgument, "message: must be a queue ID or a Message-ID")
	}
	ask := asking(queuev1.NewQueueServiceClient, queuev1.QueueServiceClient.Show, &queuev1.ShowRequest{Message: req.GetMessage(), Failed: req.GetFailed()})
	if resp, done, err := forward(ctx, q.s, "node", req.GetNode(), q.s.peers.timeout, ask); done {
		return resp, err
	}
	outlooks, more, err := q.node.Show(req.GetMessage())
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%v", err)
	}
	q.completeOutlooks(ctx, outlooks)
	resp := &queuev1.ShowResponse{Outlooks: outlooks, Copies: q.node.KeptCopies(req.GetMessage()), Missing: map[string]string{}}
	if req.GetFailed() {
		resp.Failed = q.node.KeptFailed(req.GetMessage())
	}
	if more {
		resp.Missing[q.s.cfg.Node.Status().GetName()] = "it has too many messages to search them all at once; " +
			"`postroadctl queue messages --filter 'message-id = ID'` finds their queue IDs"
	}
	if req.GetAllNodes() {
		answers, missing := all(ctx, q.s.peers, found(ask))
		maps.Copy(resp.Missing, missing)
		for _, a := range answers {
			maps.Copy(resp.Missing, a.GetMissing())
			resp.Outlooks = append(resp.Outlooks, a.GetOutlooks()...)
			resp.Copies = append(resp.Copies, a.GetCopies()...)
			resp.Failed = append(resp.Failed, a.GetFailed()...)
		}
		// An owner that answers knows better than a keeper that has lost touch with it.
		self := q.s.cfg.Node.Status().GetName()
		resp.Copies = slices.DeleteFunc(resp.Copies, func(c *queuev1.KeptCopy) bool {
			_, answered := answers[c.GetOwner()]
			return !c.GetTakenOver() && (answered || c.GetOwner() == self)
		})
		slices.SortFunc(resp.Copies, func(a, b *queuev1.KeptCopy) int {
			return cmp.Or(cmp.Compare(a.GetQueueId(), b.GetQueueId()), cmp.Compare(a.GetKeeper(), b.GetKeeper()))
		})
	}
	if len(resp.Outlooks)+len(resp.Copies)+len(resp.Failed)+len(resp.Missing) == 0 {
		where := q.s.cfg.Node.Status().GetName()
		if req.GetAllNodes() {
			where = "any node"
		}
		return nil, status.Errorf(codes.NotFound, "message %q is not queued on %s; `postroadctl track follow` tells what became of it",
			req.GetMessage(), where)
	}
	slices.SortStableFunc(resp.Outlooks, func(a, b *queuev1.Outlook) int {
		return cmp.Or(cmp.Compare(a.GetMessage().GetNode(), b.GetMessage().GetNode()), cmp.Compare(a.GetMessage().GetQueue(), b.GetMessage().GetQueue()))
	})
	return resp, nil
}
