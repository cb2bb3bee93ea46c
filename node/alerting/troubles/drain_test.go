package troubles

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestOnlyALongDrainWithMailIsAFailure(t *testing.T) {
	m := &topologyv1.ShowResponse{Connectors: []*topologyv1.Connector{
		{Kind: "SMTPConnector", Name: "internet", Drain: "hard", Bridgeheads: []*topologyv1.Bridgehead{{Server: "a"}}},
	}}
	for name, c := range map[string]struct {
		lasts                    time.Duration
		queues, alerts, failures int
	}{
		"short, with old mail":    {4 * time.Minute, 30, 0, 0},
		"long enough to remind":   {14 * time.Minute, 30, 1, 0},
		"long and empty":          {time.Hour, 0, 1, 0},
		"long, with many domains": {17 * time.Minute, 30, 2, 1},
	} {
		w := NewWatch(NewLog(), 1)
		told, _ := watchFor(w, Round, c.lasts, func(at time.Duration) []doctor.Finding {
			var queues []doctor.Queue
			for range c.queues {
				queues = append(queues, doctor.Queue{Unrouted: true, DrainedFor: at, Queue: &queuev1.Queue{Messages: 1, OldestAgeMs: day.Milliseconds(),
					WaitingFor: "a route", Causes: []*queuev1.Cause{{Kind: queuev1.CauseKind_CAUSE_KIND_NO_ROUTE, Name: "internet"}}}})
			}
			return append(doctor.Drains("a", m), doctor.Queues("a", queues, nil, m)...)
		})
		if failures := w.log.Failures(); len(told) != c.alerts || len(failures) != c.failures {
			t.Errorf("%s: alerts %q, failures %v", name, told, failures)
		}
	}
}
