package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"unicode"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// BlockClient asks the other nodes while it works here, because they would go on sending while a long queue is moved.
func (q *queueService) BlockClient(ctx context.Context, req *queuev1.BlockClientRequest) (*queuev1.BlockClientResponse, error) {
	if err := cmp.Or(words(req.GetReason(), req.GetBy()), checkBlock(req)); err != nil {
		return nil, err
	}
	onward := proto.CloneOf(req)
	onward.By, onward.AllNodes = q.s.who(ctx, req.GetBy()), false
	if req.GetResolved() == nil || !q.s.fromNode(ctx) {
		var err error
		if onward.Resolved, err = q.node.ResolveClient(req); err != nil {
			return nil, status.Error(codes.NotFound, err.Error())
		}
	}
	resp := &queuev1.BlockClientResponse{Client: onward.GetResolved()}
	var answers map[string]*queuev1.BlockClientResponse
	var others sync.WaitGroup
	if req.GetAllNodes() {
		others.Go(func() {
			answers, resp.Missing = all(ctx, q.s.acting, asking(queuev1.NewQueueServiceClient, queuev1.QueueServiceClient.BlockClient, onward))
		})
	}
	here, cancel := context.WithTimeout(ctx, spared(ctx, actTimeout)) // leaves time to report the other nodes
	defer cancel()
	resp.Results = []*queuev1.BlockClientResult{q.node.BlockClient(here, onward, onward.GetBy())}
	others.Wait()
	for _, a := range answers {
		resp.Results = append(resp.Results, a.GetResults()...)
	}
	slices.SortFunc(resp.Results, func(a, b *queuev1.BlockClientResult) int { return cmp.Compare(a.GetNode(), b.GetNode()) })
	return resp, nil
}

// maxBlockName is the length of the longest name of an object. A block's name becomes part of the names of queues.
const maxBlockName = 253

func checkBlock(req *queuev1.BlockClientRequest) error {
	name := strings.TrimSpace(req.GetName())
	switch {
	case name == "" || len(name) > maxBlockName || strings.ContainsFunc(name, unicode.IsControl):
		return status.Errorf(codes.InvalidArgument, "name: must be a device, an account, an IP address or a network, in at most %d bytes", maxBlockName)
	case !req.GetUnblock() && !req.GetDryRun() && strings.TrimSpace(req.GetReason()) == "":
		return status.Error(codes.InvalidArgument, "reason: a block needs one, for the log and for those who look at the queues")
	}
	return nil
}
