package view

import (
	"fmt"
	"strings"
	"testing"
	"time"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestQueueTotals(t *testing.T) {
	const active = queuev1.State_STATE_ACTIVE
	for want, q := range map[string]*queuev1.Queue{
		"": {State: queuev1.State_STATE_RETRY},
		"Queued: 2 messages in progress (connector ses).":       {Messages: 2, State: active, Connector: "ses", LastError: "451 long ago"},
		"Queued: 1 message deferred. " + retriesByItself:        {Messages: 1, State: active, LastError: "refused", WaitingFor: "a connection; last error: refused"},
		"Queued: 1 message deferred.":                           {Messages: 1, State: queuev1.State_STATE_RETRY, Advice: "pay the bill"},
		"Queued: 1 message without a route. " + retriesByItself: {Messages: 1, Kind: UnreachableKind},
		"Queued: 1 message on hold.":                            {Messages: 1, Kind: UnreachableKind, State: queuev1.State_STATE_FROZEN},
		"Queued: 1 message waiting.":                            {Messages: 1, State: queuev1.State_STATE_SCHEDULED, WaitingFor: "schedule night"},
	} {
		req, m := &queuev1.ListRequest{AllNodes: true}, &queuev1.ListResponse{Queues: []*queuev1.Queue{q}}
		if got := strings.Join(QueueTotals(req, m), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		m.Missing = map[string]string{"oslo-1": "silent"}
		if got := fmt.Sprint(QueueTotals(req, m)); strings.Contains(got, "Queued") {
			t.Errorf("a partial list claims the total: %s", got)
		}
	}
}

func TestEachCauseOfQueuesIsShownOnce(t *testing.T) {
	m := &queuev1.ListResponse{}
	add := func(node, err, advice string) {
		m.Queues = append(m.Queues, &queuev1.Queue{Node: node, Messages: 1, State: queuev1.State_STATE_RETRY, LastError: err, Advice: advice,
			WaitingFor: fmt.Sprintf("retry %d: %s", len(m.Queues), err)})
	}
	once := []string{"451 busy", "Fix: send less", "[1] 2 messages on a, b"}
	for i := range mostQueueCauses + 1 {
		add("a", fmt.Sprint("450 rare ", i), "")
		once = append(once, fmt.Sprint("450 rare ", i))
	}
	add("b", "451 busy", "send less")
	add("a", "451 busy", "send less")
	screen, table := QueuesByCause(nil, m, time.Time{})
	for _, row := range table.Rows {
		screen += row[10] + "\n"
	}
	for _, text := range once {
		if strings.Count(screen, text) != 1 {
			t.Errorf("%q must appear once:\n%s", text, screen)
		}
	}
}

func TestAReplyToSeveralRecipientsIsShownOnce(t *testing.T) {
	got := fmt.Sprint(Outlook(&queuev1.Outlook{Attempts: []*queuev1.LastAttempt{
		{Recipient: "a@x", Text: "451 busy"}, {Recipient: "b@x", Text: "452 full"}, {Recipient: "c@x", Text: "451 busy"},
	}}, time.Time{}).Rows)
	if strings.Count(got, "451 busy") != 1 || !strings.Contains(got, "451 busy; for a@x, c@x") || !strings.Contains(got, "452 full; for b@x") {
		t.Error(got)
	}
}

func TestARepeatedErrorOfMessagesIsShownOnce(t *testing.T) {
	busy := &queuev1.Message{LastError: "451 busy"}
	var got []string
	for _, row := range WithoutRepeatedErrors(Messages([]*queuev1.Message{busy, busy, busy, {}, {}, busy, {Kind: UnreachableKind}}, time.Time{})).Rows {
		got = append(got, row[8])
	}
	if want := "451 busy|as above|as above|-|-|451 busy|" + noRouteForMessage; strings.Join(got, "|") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
