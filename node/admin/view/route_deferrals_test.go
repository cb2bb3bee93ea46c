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

func TestRouteSaysWhenDeferralsAreUnknown(t *testing.T) {
	const warning = "warning: it is unknown whether mail is deferred on this route"
	for name, c := range map[string]struct {
		queues *queuev1.ListResponse
		result string
		warns  bool
	}{
		"the query failed":   {nil, "smart host", true},
		"the node is silent": {&queuev1.ListResponse{Missing: map[string]string{"relay": "timeout"}}, "smart host", true},
		"no queues":          {&queuev1.ListResponse{}, "smart host", false},
		"a local mailbox":    {nil, "local", false},
	} {
		m := &topologyv1.ExplainResponse{Node: "relay", Routes: []*topologyv1.Route{{Result: c.result, NextHop: "a.test"}}}
		AddDeferrals(m, c.queues)
		if got := Route(m); strings.Contains(got, warning) != c.warns {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}
