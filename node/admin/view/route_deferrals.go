package view

import (
	"cmp"
	"fmt"
	"slices"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// AddDeferrals warns of mail that is deferred on the explained routes. The queues are those of the node
// that has answered. They know errors that leave link state healthy, such as a refused sender.
// They are nil if they could not be read.
func AddDeferrals(m *topologyv1.ExplainResponse, queues *queuev1.ListResponse) {
	for _, r := range m.GetRoutes() {
		// One full mailbox says nothing about the others.
		if r.GetNextHop() == "" || r.GetResult() == "local" {
			continue
		}
		if queues == nil || len(queues.GetMissing()) > 0 {
			r.Reasons = slices.Insert(r.Reasons, 0, "warning: it is unknown whether mail is deferred on this route; check with `postroadctl queue list`")
			continue
		}
		var deferred []*queuev1.Queue
		for _, q := range queues.GetQueues() {
			onRoute := q.GetConnector() == r.GetConnector() && q.GetNextHop() == r.GetNextHop()
			if onRoute && queueOutcome(q) == queueDeferred && quotesLastError(q) {
				deferred = append(deferred, q)
			}
		}
		if len(deferred) == 0 {
			continue
		}
		latest := slices.MaxFunc(deferred, func(a, b *queuev1.Queue) int {
			return cmp.Compare(a.GetLastAttemptUnixMs(), b.GetLastAttemptUnixMs())
		})
		r.Reasons = slices.Insert(r.Reasons, 0, fmt.Sprintf("warning: %s has deferred %s on this route; last error: %s",
			m.GetNode(), messagesIn(queues, deferred), latest.GetLastError()))
	}
}
