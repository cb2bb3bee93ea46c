package view

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// paris-2 is drained, and keeps copies for paris-1.
func TestDrainOfKeeper(t *testing.T) {
	owner := func(mode string, others ...*nodev1.Keeper) *nodev1.SecondCopyStatus {
		return &nodev1.SecondCopyStatus{Mode: mode, Keepers: append(others, &nodev1.Keeper{Node: "paris-2", Connected: true})}
	}
	const (
		stay    = "paris-2 is empty: 3 second copies for paris-1, which has no other keeper"
		refuses = " and will REFUSE MAIL without this one"
		leave   = "3 messages left: 3 second copies for paris-1"
	)
	for name, c := range map[string]struct {
		owner  *nodev1.SecondCopyStatus
		copies int64
		want   string
	}{
		"prefer":                    {owner("prefer"), 3, stay},
		"require":                   {owner("require"), 3, stay + refuses},
		"no mail waits":             {owner("require"), 0, strings.Replace(stay, "3", "0", 1) + refuses},
		"the other is away":         {owner("require", &nodev1.Keeper{Node: "paris-3", Problem: "connection refused"}), 3, stay + refuses},
		"the other is well":         {owner("require", &nodev1.Keeper{Node: "paris-3", Connected: true}), 3, leave},
		"the other has all":         {owner("require", &nodev1.Keeper{Node: "paris-3", Connected: true}), 0, "paris-2 is empty"},
		"the owner does not answer": {nil, 3, leave},
	} {
		b := verify.BacklogOf(&topologyv1.DrainResponse{Kind: "Server", Name: "paris-2"}, &queuev1.ListResponse{SecondCopies: map[string]*nodev1.SecondCopyStatus{
			"paris-1": c.owner, "paris-2": {Owners: []*nodev1.Owner{{Node: "paris-1", Connected: true, Copies: c.copies}}},
		}}, time.Time{})
		if got := strings.ReplaceAll(DrainProgress("paris-2", b, b), "\n          ", ": "); got != c.want+"\n" {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestQueueTotalsPromiseNoRetryDuringADrain(t *testing.T) {
	lines := QueueTotals(nil, &queuev1.ListResponse{Queues: []*queuev1.Queue{
		{Kind: UnreachableKind, Messages: 1, Causes: []*queuev1.Cause{{Kind: queuev1.CauseKind_CAUSE_KIND_NO_ROUTE, Name: "internet"}}},
	}})
	if len(lines) != 2 || lines[1] != "A drain keeps mail queued. End it with `postroadctl connector undrain internet`." {
		t.Errorf("the totals are %q", lines)
	}
}
