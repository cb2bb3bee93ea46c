package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// delayedNode answers each call after the next of its delays, and fails when they are used up.
type delayedNode struct {
	grpc.ClientConnInterface
	delays []time.Duration
	calls  int
}

func (n *delayedNode) Invoke(_ context.Context, _ string, req, reply any, _ ...grpc.CallOption) error {
	if n.calls++; n.calls > len(n.delays) {
		return context.DeadlineExceeded
	}
	a := reply.(*doctorv1.ExamineResponse)
	a.BeganUnixMs, a.EndedUnixMs = time.Now().UnixMilli(), time.Now().UnixMilli()
	a.Findings = []*doctorv1.Finding{{Code: req.(*doctorv1.ExamineRequest).GetChecks()[0]}}
	time.Sleep(n.delays[n.calls-1])
	return nil
}

func TestAClockIsMeasuredAgainAfterASlowAnswer(t *testing.T) {
	const quick, slow = 4 * time.Second, 12 * time.Second
	for name, c := range map[string]struct {
		delays []time.Duration
		calls  int
		vague  bool
	}{
		"the answer is quick":      {[]time.Duration{quick}, 1, false},
		"only the list is slow":    {[]time.Duration{slow, quick}, 2, false},
		"a packet is lost, too":    {[]time.Duration{slow, slow, quick}, 3, false},
		"all answers are slow":     {[]time.Duration{slow, slow, slow, quick}, 3, true},
		"the node answers no more": {[]time.Duration{slow}, 2, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &delayedNode{delays: c.delays}
			a, err := examining([]string{doctor.DiskFull})(t.Context(), node)
			if err != nil || a.GetFindings()[0].GetCode() != doctor.DiskFull {
				t.Errorf("%s: got %v and %v, want the findings of the first answer", name, a, err)
			}
			if node.calls != c.calls || a.clock.Vague() != c.vague {
				t.Errorf("%s: got the offset %v after %d calls, want vague = %v after %d", name, a.clock, node.calls, c.vague, c.calls)
			}
		})
	}
}
