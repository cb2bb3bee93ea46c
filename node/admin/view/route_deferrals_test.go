package view

import (
	"strings"
	"testing"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestRouteWarnsOfDeferredMail(t *testing.T) {
	const hop, reply = "smart host [a.test]:587", "554 5.2.252 SendAsDenied"
	const warning = "over internet\n  warning: relay has deferred 4 messages on this route; last error: " + reply + "\n"
	for name, change := range map[string]func(*queuev1.Queue){
		"deferred":          func(*queuev1.Queue) {},
		"another connector": func(q *queuev1.Queue) { q.Connector = "ses" },
		"another next hop":  func(q *queuev1.Queue) { q.NextHop = "b.test (MX)" },
		"empty":             func(q *queuev1.Queue) { q.Messages = 0 },
		"frozen":            func(q *queuev1.Queue) { q.State = queuev1.State_STATE_FROZEN },
		"recovered":         func(q *queuev1.Queue) { q.State, q.WaitingFor = queuev1.State_STATE_ACTIVE, "" },
	} {
		q := &queuev1.Queue{
			Node: "relay", Connector: "internet", NextHop: hop, Messages: 4,
			State: queuev1.State_STATE_RETRY, WaitingFor: "retry: " + reply, LastError: reply,
		}
		change(q)
		m := &topologyv1.ExplainResponse{Node: "relay", Routes: []*topologyv1.Route{{Result: "smart host", NextHop: hop, Connector: "internet"}}}
		before := Route(m)
		AddDeferrals(m, &queuev1.ListResponse{Queues: []*queuev1.Queue{q}})
		if got := Route(m); name == "deferred" && !strings.Contains(got, warning) || name != "deferred" && got != before {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}
