package doctor

import (
	"testing"
	"time"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestAFreezeFailsAfterADay(t *testing.T) {
	stop := []*queuev1.StandingFreeze{{Like: &queuev1.Likeness{Kind: "outbound"}}}
	frozen := func(since int64) *queuev1.Queue {
		return &queuev1.Queue{Destination: "x", State: queuev1.State_STATE_FROZEN, Messages: 3, OldestAgeMs: 30 * failFrozen.Milliseconds(), FrozenUnixMs: since}
	}
	for name, c := range map[string]struct {
		queues  []Queue
		freezes []*queuev1.StandingFreeze
		want    string
	}{
		"a new freeze of old mail":    {[]Queue{{Queue: frozen(1), FrozenFor: failFrozen - time.Minute}}, nil, "WARN mail-frozen queue x"},
		"a freeze that lasts":         {[]Queue{{Queue: frozen(1), FrozenFor: failFrozen}}, nil, "FAIL mail-frozen queue x"},
		"old mail of a milter":        {[]Queue{{Queue: frozen(0)}}, nil, "WARN mail-frozen queue x"},
		"a stopped node with mail":    {[]Queue{{Queue: frozen(1), FrozenFor: failFrozen, OutboundDisabled: true}}, stop, "FAIL outbound-disabled Server/a"},
		"a stopped node without mail": {nil, stop, "WARN outbound-disabled Server/a"},
	} {
		if got := foldedLines(Queues("a", c.queues, c.freezes, nil)...); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheQueuesOfOneFreezeShareOneFault(t *testing.T) {
	fault := func(node, destination, pattern string) string {
		q := &queuev1.Queue{Destination: destination, State: queuev1.State_STATE_FROZEN, Messages: 1, FrozenUnixMs: 1, FrozenAs: pattern}
		return Queues(node, []Queue{{Queue: q}}, nil, nil)[0].Fault
	}
	if one := fault("a", "x", "connector out"); one == "" || one != fault("b", "y", "connector out") || one == fault("a", "x", "connector in") {
		t.Errorf("the fault %q does not stand for its freeze alone", one)
	}
}
