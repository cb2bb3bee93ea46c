package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/verify"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

type topologyService struct {
	topologyv1.UnimplementedTopologyServiceServer
	s    *Server
	node TopologySource
}

// Show adds up queues and load of all nodes, where that is asked.
func (t *topologyService) Show(ctx context.Context, req *topologyv1.ShowRequest) (*topologyv1.ShowResponse, error) {
	if req.GetAtVersion() != 0 {
		m, err := t.node.TopologyAt(req.GetAtVersion())
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "%v", err)
		}
		return m, nil
	}
	m := t.s.markedMap(ctx)
	verify.ReasonsOf(t.s.withWholeReasons(ctx)).CompleteMap(m)
	var of []*topologyv1.TrafficResponse
	if req.GetAllNodes() {
		of, m.Missing = t.s.traffic(ctx)
		verify.MarkPartition(m, t.s.outOfReach(ctx, m), of)
	} else {
		of = append(of, t.node.Traffic())
	}
	addUp(m, of)
	return m, nil
}

// Explain passes the question on to the node whose view is wanted.
func (t *topologyService) Explain(ctx context.Context, req *topologyv1.ExplainRequest) (*topologyv1.ExplainResponse, error) {
	ask := asking(topologyv1.NewTopologyServiceClient, topologyv1.TopologyServiceClient.Explain, req)
	if resp, done, err := forward(ctx, t.s, "from", req.GetFrom(), t.s.peers.timeout, ask); done {
		return resp, err
	}
	resp, err := t.node.Explain(req)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%v", err)
	}
	if req.GetAt() == nil { // Bridgeheads keep no earlier replies.
		verify.ReasonsOf(t.s.withWholeReasons(ctx)).CompleteRoutes(resp.GetRoutes())
	}
	return resp, nil
}

// resolveWithin is how long another node may ask DNS: two rounds over a few silent servers.
const resolveWithin = 30 * time.Second

// Resolve passes the question on to the node whose DNS is meant.
func (t *topologyService) Resolve(ctx context.Context, req *topologyv1.ResolveRequest) (*topologyv1.ResolveResponse, error) {
	if req.GetDomain() == "" {
		return nil, status.Error(codes.InvalidArgument, "domain: is missing; write the part after the @")
	}
	ask := asking(topologyv1.NewTopologyServiceClient, topologyv1.TopologyServiceClient.Resolve, req)
	if resp, done, err := forward(ctx, t.s, "from", req.GetFrom(), resolveWithin, ask); done {
		return resp, err
	}
	resp, err := t.node.Resolve(ctx, req.GetDomain(), req.GetVirtualServer())
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%v", err)
	}
	return resp, nil
}

// History passes the question on to the node whose table is meant.
func (t *topologyService) History(ctx context.Context, req *topologyv1.HistoryRequest) (*topologyv1.HistoryResponse, error) {
	ask := asking(topologyv1.NewTopologyServiceClient, topologyv1.TopologyServiceClient.History, req)
	if resp, done, err := forward(ctx, t.s, "from", req.GetFrom(), t.s.peers.timeout, ask); done {
		return resp, err
	}
	return t.node.History(int(req.GetLimit())), nil
}

// WhatIf weighs the changes with the load of all nodes.
func (t *topologyService) WhatIf(ctx context.Context, req *topologyv1.WhatIfRequest) (*topologyv1.WhatIfResponse, error) {
	down, warnings, err := t.s.spellDown(req)
	if err != nil {
		return nil, err
	}
	req.Down = down
	of, missing := t.s.traffic(ctx)
	resp, err := t.node.WhatIf(req, of)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%v", err)
	}
	resp.Missing, resp.Warnings = missing, warnings
	return resp, nil
}

func sortedNames[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
