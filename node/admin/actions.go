package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// actTimeout is how long one node may take to do what another passes on: it reads
// every message that a filter may mean.
const actTimeout = 2 * time.Minute

func (q *queueService) Act(ctx context.Context, req *queuev1.ActRequest) (*queuev1.ActResponse, error) {
	if err := words(req.GetReason(), req.GetBy()); err != nil {
		return nil, err
	}
	who := q.s.who(ctx, req.GetBy())
	onward := proto.CloneOf(req)
	onward.By = who
	onward.Node = ""
	onward.AllNodes = false
	resp, missing, err := spread(ctx, q.s, req.GetNode(), req.GetAllNodes(), func() (*queuev1.ActResponse, error) {
		res, err := q.node.Act(ctx, req, who)
		return &queuev1.ActResponse{Results: []*queuev1.ActResult{res}}, err
	}, asking(queuev1.NewQueueServiceClient, queuev1.QueueServiceClient.Act, onward))
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(resp.Results, func(a, b *queuev1.ActResult) int { return cmp.Compare(a.GetNode(), b.GetNode()) })
	resp.Missing = missing
	return resp, nil
}

func (q *queueService) Outbound(ctx context.Context, req *queuev1.OutboundRequest) (*queuev1.OutboundResponse, error) {
	if err := words(req.GetReason(), req.GetBy()); err != nil {
		return nil, err
	}
	who := q.s.who(ctx, req.GetBy())
	onward := proto.CloneOf(req)
	onward.By = who
	onward.Node = ""
	onward.AllNodes = false
	resp, missing, err := spread(ctx, q.s, req.GetNode(), req.GetAllNodes(), func() (*queuev1.OutboundResponse, error) {
		res, err := q.node.Outbound(req, who)
		return &queuev1.OutboundResponse{Results: []*queuev1.OutboundResult{res}}, err
	}, asking(queuev1.NewQueueServiceClient, queuev1.QueueServiceClient.Outbound, onward))
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(resp.Results, func(a, b *queuev1.OutboundResult) int { return cmp.Compare(a.GetNode(), b.GetNode()) })
	resp.Missing = missing
	return resp, nil
}

func words(reason, by string) error {
	if len(reason) > maxReason || len(by) > maxReason {
		return status.Errorf(codes.InvalidArgument, "reason, by: at most %d bytes each", maxReason)
	}
	return nil
}

// spread does something here, on a named node, or here and on all others. What is
// wrong with a request shows here first: then no other node is asked.
func spread[A proto.Message](ctx context.Context, s *Server, node string, everywhere bool,
	here func() (A, error), ask question[A]) (sum A, missing map[string]string, err error) {
	if node != "" && !everywhere && node != s.cfg.Node.Status().GetName() {
		to, err := s.acting.find(node, unknownNode)
		if err == nil {
			sum, err = passOn(ctx, s.acting, to, s.acting.timeout, ask)
		}
		return sum, nil, err
	}
	if sum, err = here(); err != nil {
		return sum, nil, status.Errorf(codes.InvalidArgument, "%v", err)
	}
	if !everywhere {
		return sum, nil, nil
	}
	answers, missing := all(ctx, s.acting, ask)
	for _, a := range answers {
		proto.Merge(sum, a)
	}
	return sum, missing, nil
}
