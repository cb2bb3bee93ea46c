package main

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// twoQueues has each message of paris-1 in two queues. Other nodes do not answer.
type twoQueues struct{ grpc.ClientConnInterface }

func (twoQueues) Invoke(_ context.Context, _ string, req, resp any, _ ...grpc.CallOption) error {
	if req.(*queuev1.ShowRequest).GetNode() != "paris-1" {
		return errors.New("no answer")
	}
	resp.(*queuev1.ShowResponse).Outlooks = []*queuev1.Outlook{
		{Message: &queuev1.Message{Recipients: []string{"ada@a.test"}}},
		{Message: &queuev1.Message{Recipients: []string{"bob@b.test"}}, Blocks: []*queuev1.Block{{Text: "the schedule is closed"}}},
	}
	return nil
}

func TestSummarySaysWhyMailWaits(t *testing.T) {
	for _, c := range []struct {
		state                 trackingv1.State
		node, recipient, want string
	}{
		{trackingv1.State_STATE_QUEUED, "paris-1", "ada@a.test", "waiting for its turn"},
		{trackingv1.State_STATE_QUEUED, "paris-1", "bob@b.test", "the schedule is closed"},
		{trackingv1.State_STATE_QUEUED, "oslo-1", "bob@b.test", "`message show` says why it is queued"},
		{trackingv1.State_STATE_DEFERRED, "paris-1", "bob@b.test", "as recorded"},
	} {
		e := &trackingv1.Event{Node: c.node, Recipients: []string{c.recipient}, Detail: "as recorded"}
		m := &trackingv1.SearchResponse{Messages: []*trackingv1.MessageSummary{{Outcomes: []*trackingv1.Outcome{{State: c.state, Event: e}}}}}
		(&connection{conn: twoQueues{}}).explainWaiting(t.Context(), m)
		if e.GetDetail() != c.want {
			t.Errorf("%+v: got %q", c, e.GetDetail())
		}
	}
}
