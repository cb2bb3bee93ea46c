package troubles

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// watchFor shows a watch the findings of node a, and returns what a channel hears and how often all checks run.
func watchFor(w *Watch, from, to time.Duration, found func(at time.Duration) []doctor.Finding) (told []string, fullRuns int) {
	for at := from; at < to; at += Round {
		now := epoch.Add(at)
		checks := w.Due(1, now)
		if len(checks) == len(doctor.Checks()) {
			fullRuns++
		}
		w.Observe(Survey{Checks: checks, Findings: doctor.Complete(checks, found(at), "a")}, []string{"chat"}, now)
		items := w.Owed("chat", now)
		for _, it := range items {
			told = append(told, map[bool]string{true: "over "}[it.Ended]+it.Finding.GetObject())
		}
		w.log.Told("chat", items, now)
	}
	return told, fullRuns
}

func stalled(name string, messages uint32, outside bool) doctor.Queue {
	return doctor.Queue{Outside: outside, Queue: &queuev1.Queue{Destination: name, Messages: int64(messages), State: queuev1.State_STATE_RETRY,
		LastError: "451 later", OldestAgeMs: 2 * time.Hour.Milliseconds()}}
}

func TestOutsideQueuesAreOneTrouble(t *testing.T) {
	told, fullRuns := watchFor(NewWatch(NewLog(), 1), 0, time.Hour, func(at time.Duration) []doctor.Finding {
		var queues []doctor.Queue
		for i := range 8 { // each minute one domain recovers, and another begins to defer
			queues = append(queues, stalled(fmt.Sprint("d", int(at.Minutes())+i), 1, true))
		}
		return doctor.Queues("a", queues, nil, nil)
	})
	if !slices.Equal(told, []string{"outside queues"}) || fullRuns > 2 {
		t.Errorf("told %q, with %d full runs", told, fullRuns)
	}
}

func TestWarningsRunAllChecksAtMostEveryFiveMinutes(t *testing.T) {
	_, fullRuns := watchFor(NewWatch(NewLog(), 1), 0, time.Hour, func(at time.Duration) (found []doctor.Finding) {
		for i := range int(at.Minutes()) {
			found = append(found, doctor.Finding{Code: doctor.MailFrozen, Result: doctor.Warn, Object: fmt.Sprint("queue ", i)})
		}
		return found
	})
	if fullRuns > 12 {
		t.Errorf("%d full runs in an hour", fullRuns)
	}
}

func TestQueueThatIsCutFromTheListIsNotOver(t *testing.T) {
	w := NewWatch(NewLog(), 1)
	beside := func(others int, outside bool, queues ...doctor.Queue) func(time.Duration) []doctor.Finding {
		for i := range others {
			queues = append(queues, stalled(fmt.Sprint("large", i), 9, outside))
		}
		return func(time.Duration) []doctor.Finding { return doctor.Queues("a", queues, nil, nil) }
	}
	watchFor(w, 0, 10*time.Minute, beside(0, false, stalled("small", 1, false)))
	if told, _ := watchFor(w, 10*time.Minute, 20*time.Minute, beside(12, false, stalled("small", 1, false))); slices.Contains(told, "over queue small") {
		t.Errorf("told %q", told)
	}
	// A list that is cut among the warnings has all failures.
	if told, _ := watchFor(w, 20*time.Minute, 30*time.Minute, beside(12, true)); !slices.Contains(told, "over queue small") {
		t.Errorf("told %q", told)
	}
}

func TestOneNodeCannotFillTheLog(t *testing.T) {
	w := NewWatch(NewLog(), 1)
	var found []doctor.Finding
	for i := range maxTroubles {
		found = append(found, doctor.Finding{Code: doctor.ConfigInvalid, Result: doctor.Fail, Object: fmt.Sprint(i), Nodes: []string{"p"}})
	}
	observe := func(at time.Duration) {
		checks := []string{doctor.ConfigInvalid}
		w.Observe(Survey{Checks: checks, Findings: doctor.Complete(checks, found)}, nil, epoch.Add(at))
	}
	observe(0)
	observe(time.Minute)
	found = []doctor.Finding{{Code: doctor.ConfigInvalid, Result: doctor.Fail, Nodes: []string{"a"}}}
	observe(2 * time.Minute)
	observe(3 * time.Minute)
	if w.log.Well("a", epoch.Add(3*time.Minute)) || len(w.log.troubles) > maxTroubles/4 {
		t.Errorf("the log has %d troubles", len(w.log.troubles))
	}
}

func TestNodeThatReturnsLateRevivesNoFailure(t *testing.T) {
	away := NewLog()
	watchFor(NewWatch(away, 1), 0, 5*time.Minute, func(time.Duration) []doctor.Finding {
		return []doctor.Finding{{Code: doctor.Milter, Result: doctor.Fail, Object: "mx"}}
	})
	w := NewWatch(NewLog(), 1)
	w.log.Merge(away.Snapshot(), epoch.Add(8*day))
	if open := w.log.Failures(); len(open) != 1 || !strings.Contains(open[0].GetText(), "from an open alert") {
		t.Fatalf("the log is %v", w.log.Snapshot())
	}
	told, _ := watchFor(w, 8*day, 8*day+time.Hour, func(time.Duration) []doctor.Finding { return nil })
	if slices.Contains(told, "mx") || len(w.log.Failures()) > 0 {
		t.Errorf("told %q", told)
	}
}

func TestPortsAreTriedOftenOnlyInDoubt(t *testing.T) {
	trialsInAnHour := func(found ...doctor.Finding) (trials int) {
		w := NewWatch(NewLog(), 1)
		for at := time.Duration(0); at < time.Hour; at += Round {
			now := epoch.Add(at)
			checks := w.Due(1, now)
			if slices.Contains(checks, doctor.PathMTU) || slices.Contains(checks, doctor.HostHidden) {
				trials++
			}
			w.Observe(Survey{Checks: checks, Findings: doctor.Complete(checks, found, "a")}, nil, now)
		}
		return trials
	}
	if trials := trialsInAnHour(); trials != 4 {
		t.Errorf("a sound cluster has %d trials in an hour, want 4", trials)
	}
	if trials := trialsInAnHour(doctor.Finding{Code: doctor.NodeSilent, Result: doctor.Fail, Object: "Server/a"}); trials < 120 {
		t.Errorf("a cluster with a silent node has %d trials in an hour, want one every 30 seconds", trials)
	}
}

func TestANodesOwnTestMakesTheSignInDue(t *testing.T) {
	w := NewWatch(NewLog(), 1)
	watchFor(w, 0, time.Minute, func(time.Duration) []doctor.Finding { return nil })
	now := epoch.Add(time.Minute)
	if slices.Contains(w.Due(1, now), doctor.SmartHostLogin) {
		t.Fatal("the check is due without a reason")
	}
	refused := []doctor.Finding{{Code: doctor.SmartHostLogin, Result: doctor.Fail, Object: "SMTPConnector/internet"}}
	w.Observe(Survey{Checks: []string{doctor.PasswordFile}, Findings: doctor.Complete([]string{doctor.SmartHostLogin}, refused, "a")}, []string{"chat"}, now)
	told, _ := watchFor(w, time.Minute+Round, 5*time.Minute, func(time.Duration) []doctor.Finding { return refused })
	if !slices.Equal(told, []string{"SMTPConnector/internet"}) {
		t.Errorf("told %q", told)
	}
}
