package admin

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/observe/handover"
	"github.com/postroad/postroad/node/observe/top"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

type topService struct {
	trackingv1.UnimplementedTopServiceServer
	s *Server
}

// rowsOfEach is how many rows each node gives at least for a sum. Up to so many names, the sum
// is exact.
const rowsOfEach = 2000

// liveSeconds is the longest period for which a silent node gets no extra time, because it would
// hold up each picture of a live view.
const liveSeconds = 3600

// Top returns the counts of this node or another, or the sum of all.
func (t *topService) Top(ctx context.Context, req *trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
	now := time.Now()
	if err := top.Check(req, now); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	one := proto.CloneOf(req)
	one.Node = ""
	one.AllNodes = false
	top.Pin(one, now)
	ask := asking(trackingv1.NewTopServiceClient, trackingv1.TopServiceClient.Top, one)
	if resp, done, err := forward(ctx, t.s, "node", req.GetNode(), searchWithin, ask); done {
		if err == nil && client.CheckTopPeriod(one, resp) != nil {
			return nil, status.Errorf(codes.FailedPrecondition, "%s: %v", req.GetNode(), client.ErrOtherPeriod)
		}
		return resp, err
	}
	sum := req.GetAllNodes() && req.GetNode() == ""
	survey, lacking := t.s.surveyBeside(ctx, sum), handover.Survey.Removed
	if sum {
		one.Limit = max(one.Limit, rowsOfEach)
	}
	if sum && top.ByDay(one, now) {
		one.Inherited, lacking = survey().Inherited(), handover.Survey.Lacking
	}
	own, err := t.s.cfg.Top(one)
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	for _, gap := range own.GetGaps() {
		gap.Node = t.s.cfg.Node.Status().GetName()
	}
	if !sum {
		return t.s.withDevices(own), nil
	}
	if one.GetSeconds() > liveSeconds || one.GetSinceUnixMs() != 0 {
		ctx = patient(ctx, searchWithin)
	}
	answers, missing := all(ctx, t.s.peers, ask)
	removed := lacking(survey(), own.GetSinceUnixMs(), own.GetUntilUnixMs())
	doubts := survey().Doubts(removed)
	for name, a := range answers {
		switch {
		case client.CheckTopPeriod(one, a) != nil || a.GetStepSeconds() != own.GetStepSeconds():
			missing[name] = client.ErrOtherPeriod.Error()
		case top.ByDay(one, now) && doubts[name] != "":
			missing[name] = doubts[name]
		default:
			continue
		}
		delete(answers, name)
	}
	resp := top.Sum(req, own, sortedByName(answers)...)
	resp.Missing, resp.Removed = missing, removed
	return t.s.withDevices(resp), nil
}
