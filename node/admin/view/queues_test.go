package view

import (
	"fmt"
	"strings"
	"testing"
	"time"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestQueueState(t *testing.T) {
	for want, q := range map[string]*queuev1.Queue{
		"ready":   {State: queuev1.State_STATE_READY, WaitingFor: "x"},
		"waiting": {State: queuev1.State_STATE_READY, WaitingFor: "a path", Messages: 1},
		"retry":   {State: queuev1.State_STATE_RETRY, WaitingFor: "x", Messages: 1},
	} {
		if got := QueueState(q); got != want {
			t.Errorf("%v is %q, want %q", q, got, want)
		}
	}
}

func TestWhereCopiesAreIsShown(t *testing.T) {
	got := strings.Join(Queues(&queuev1.ListResponse{SecondCopies: map[string]*nodev1.SecondCopyStatus{
		"a": {Keepers: []*nodev1.Keeper{{Node: "paris-2", Connected: true, Copies: 1}}},
		"b": {Without: 10, Keepers: []*nodev1.Keeper{{Node: "paris-3"}},
			Owners: []*nodev1.Owner{{Node: "paris-1", Connected: true, Copies: 1}, {Node: "paris-3", Copies: 5}}},
	}}, time.Time{}).Notes, "\n")
	for _, on := range []string{"oslo-1", ""} {
		got += fmt.Sprint(Outlook(&queuev1.Outlook{SecondCopyWanted: true, SecondCopyOn: on}, time.Time{}).Rows)
	}
	for _, want := range []string{"a: 1 second copy on paris-2\n", "b: 10 messages without a second copy; keeps 5 second copies for paris-3", "second copy on oslo-1", "NO second copy"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

// "No mail is queued" is said only of all queues of all nodes.
func TestNoMailWaits(t *testing.T) {
	all := &queuev1.ListRequest{AllNodes: true}
	for name, c := range map[string]struct {
		req *queuev1.ListRequest
		m   *queuev1.ListResponse
	}{
		"all":         {all, nil},
		"silent node": {all, &queuev1.ListResponse{Missing: map[string]string{"oslo-1": "silent"}}},
		"first page":  {all, &queuev1.ListResponse{NextPageToken: "x"}},
		"last page":   {&queuev1.ListRequest{AllNodes: true, PageToken: "x"}, nil},
		"filter":      {&queuev1.ListRequest{AllNodes: true, Filter: "state = retry"}, nil},
		"one node":    {nil, nil},
	} {
		if got := NoQueues(c.req, c.m); strings.Contains(got, "No mail is queued") != (name == "all") {
			t.Errorf("%s: %q", name, got)
		}
	}
}
