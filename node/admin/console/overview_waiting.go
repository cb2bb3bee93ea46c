package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// oldestShown is the number of queues that the overview lists.
const oldestShown = 5

// waitingMail sums up the queues of all nodes.
type waitingMail struct {
	view.Waiting
	Oldest   []oldQueue
	queues   []*queuev1.Queue // the queue with the oldest message is first
	accounts []*queuev1.ProviderAccount
}

type oldQueue struct {
	Destination, Node, Messages, Age, Why, Link string
	State                                       state
}

func latestWaitingMail(r *request) func() reading[waitingMail] {
	return latest(r, "waiting mail", live/2, askWaitingMail)
}

func askWaitingMail(r *request) (waitingMail, error) {
	m, err := someQueues(r, "messages > 0")
	if err != nil {
		return waitingMail{}, err
	}
	w := waitingMail{Waiting: view.WaitingOf(m), queues: m.GetQueues(), accounts: view.WithMailboxes(m.GetAccounts())}
	slices.SortStableFunc(m.Queues, func(a, b *queuev1.Queue) int { return cmp.Compare(b.GetOldestAgeMs(), a.GetOldestAgeMs()) })
	for _, q := range m.Queues[:min(len(m.Queues), oldestShown)] {
		w.Oldest = append(w.Oldest, newOldQueue(q))
	}
	return w, nil
}

// deferredByConnector reports whether a connector fails, or its provider's limit is reached. Link state may show neither.
func (w waitingMail) deferredByConnector() bool {
	limited := func(q *queuev1.Queue) bool { return slices.ContainsFunc(q.GetCauses(), isProviderLimit) }
	return len(w.Connectors.Failing) > 0 || slices.ContainsFunc(w.queues, limited)
}

func newOldQueue(q *queuev1.Queue) oldQueue {
	s := state{queueLevel(view.QueueState(q)), view.QueueState(q)}
	if q.GetKind() == view.UnreachableKind && q.GetState() != queuev1.State_STATE_FROZEN {
		s = state{warning, "no route"}
	}
	return oldQueue{Destination: cmp.Or(q.GetDestination(), q.GetKind()), Node: q.GetNode(), Messages: view.Thousands(q.GetMessages()),
		Age: view.RoughSpan(time.Duration(q.GetOldestAgeMs()) * time.Millisecond), Why: cmp.Or(q.GetLastError(), whyQueueWaits(q.GetWaitingFor(), q)), State: s,
		Link: link("/queues/messages", "node", q.GetNode(), "queue", q.GetId())}
}
