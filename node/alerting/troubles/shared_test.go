package troubles

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
)

// hearing shows a watch some findings for ten minutes at a time, and collects the entries of its alerts.
type hearing struct {
	t     *testing.T
	watch *Watch
	now   time.Time
	items []Item
	// missing has the nodes that do not answer.
	missing map[string]string
}

func newHearing(t *testing.T) *hearing {
	return &hearing{t: t, watch: NewWatch(NewLog(), 1), now: epoch}
}

func (h *hearing) expect(want string, found ...[]doctor.Finding) {
	h.t.Helper()
	var got []string
	for end := h.now.Add(10 * time.Minute); h.now.Before(end); h.now = h.now.Add(Round) {
		checks := h.watch.Due(1, h.now)
		h.watch.Observe(Survey{Checks: checks, Findings: doctor.Complete(checks, slices.Concat(found...)), Missing: h.missing}, []string{"chat"}, h.now)
		items := h.watch.Owed("chat", h.now)
		h.watch.log.Told("chat", items, h.now)
		h.items = append(h.items, items...)
		for _, it := range items {
			word := map[doctor.Result]string{doctor.Warn: "warn", doctor.Fail: "fail"}[it.Finding.GetResult()]
			got = append(got, map[bool]string{true: "over "}[it.Ended]+word+" "+strings.Join(it.Finding.GetNodes(), ","))
		}
	}
	if strings.Join(got, "; ") != want {
		h.t.Fatalf("got %q, want %q", got, want)
	}
}

func foundOn(node string, found []doctor.Finding) []doctor.Finding {
	for i := range found {
		found[i].Nodes = []string{node}
	}
	return found
}

func holdOn(node, cause string, h doctor.Hold) []doctor.Finding {
	h.Connector, h.Cause, h.Text, h.Cure, h.Reply = "out", cause, "of "+cause, "remove "+cause, "550 5.7.1 No, "+node
	return foundOn(node, doctor.Holds(node, []doctor.Hold{h}))
}

func TestRefusalOfAllBridgeheadsIsOneAlert(t *testing.T) {
	deferred := holdOn("b", "relay", doctor.Hold{All: true, Messages: 3})
	for name, state := range map[string]doctor.Hold{"handed over": {HandedTo: "b"}, "failed over": {FailedOver: true}, "some mail": {Messages: 1}} {
		t.Run(name, func(t *testing.T) {
			h := newHearing(t)
			h.expect("fail a,b", holdOn("a", "relay", state), deferred)
			if f := h.items[0].Finding; !strings.HasPrefix(f.GetCure(), "Remove relay.") || strings.Count(f.GetPaste(), "queue ") != 1 {
				t.Errorf("the entry has no single fix: %v", f)
			}
			h.expect("", holdOn("a", "relay", state))
			h.expect("over fail a,b")
		})
	}
}

func TestFaultThatSpreadsIsToldAgainOnlyIfItIsWorseOrAnother(t *testing.T) {
	all := doctor.Hold{All: true}
	h := newHearing(t)
	h.expect("warn a", holdOn("a", "relay", doctor.Hold{HandedTo: "b"}))
	h.expect("fail b", holdOn("a", "relay", doctor.Hold{HandedTo: "b"}), holdOn("b", "relay", all))
	h.expect("", holdOn("b", "relay", all), holdOn("c", "relay", all))
	if !h.watch.log.Well("d", h.now) {
		t.Error("the failure of c counts as one that no channel has heard of")
	}
	h.expect("fail d", holdOn("c", "relay", all), holdOn("d", "quota", all))
	h.expect("over fail a,b,c,d")
}

func TestLastBridgeheadThatFailsMuchLaterIsTold(t *testing.T) {
	first := holdOn("a", "relay", doctor.Hold{All: true})
	h := newHearing(t)
	h.expect("fail a", first)
	for range 7 {
		h.expect("", first)
	}
	h.expect("fail b", first, holdOn("b", "relay", doctor.Hold{All: true}))
	h.expect("over fail a,b")
}

func TestADeadNodeHidesNoLaterOutage(t *testing.T) {
	all := doctor.Hold{All: true}
	h := newHearing(t)
	h.expect("fail a,b", holdOn("a", "relay", all), holdOn("b", "relay", all))
	h.missing = map[string]string{"a": "connection refused"}
	h.expect("over fail b")
	h.expect("fail b", holdOn("b", "relay", all))
}

func TestAWarningDelaysTheEndOfAFailureOnlyForAWhile(t *testing.T) {
	handedOver := holdOn("b", "quota", doctor.Hold{HandedTo: "a"})
	begin := func() *hearing {
		h := newHearing(t)
		h.expect("fail a,b", holdOn("a", "quota", doctor.Hold{All: true}), handedOver)
		h.expect("", handedOver)
		return h
	}
	begin().expect("fail a", holdOn("a", "blocked", doctor.Hold{All: true}), handedOver)
	h := begin()
	for range 5 {
		h.expect("", handedOver)
	}
	h.expect("over fail a", handedOver)
}

func queues(connector string, domains ...string) []doctor.Finding {
	var all []doctor.Queue
	for _, domain := range domains {
		q := stalled(domain, 1, false)
		q.Exit, q.Id = connector, connector+" "+domain
		all = append(all, q)
	}
	return foundOn("a", doctor.Queues("a", all, nil, nil))
}

func TestAStallLastsInAQueueThatHasTheNameOfAnother(t *testing.T) {
	h := newHearing(t)
	h.expect("fail a", queues("out", "x"))
	h.expect("fail a", queues("out", "x"), queues("partner", "y"))
	h.expect("", queues("out", "x"), queues("partner", "x"))
	h.expect("over fail a", queues("out", "x"))
	h.expect("over fail a")
}

func TestStalledQueuesOfAConnectorAreOneAlert(t *testing.T) {
	h := newHearing(t)
	h.expect("fail a", queues("out", "x", "y", "z"))
	if it := h.items[0]; !strings.Contains(it.Finding.GetText(), "2 other queues") || !slices.Contains(it.Affects, "queue z") {
		t.Errorf("the entry leaves out queues: %v, %v", it.Finding, it.Affects)
	}
	h.expect("", queues("out", "x over backup"))
	h.expect("fail a", queues("out", "x", "w"), queues("partner", "p"))
	h.expect("over fail a", queues("partner", "p"))
	if began, ended := h.items[0].Finding.GetObject(), h.items[2].Finding.GetObject(); began != ended {
		t.Errorf("the alert about %s ends as one about %s", began, ended)
	}
	h.expect("over fail a")
}

func TestHoldThatFollowsFromStalledMailIsNoNewAlert(t *testing.T) {
	q := stalled("x", 1, false)
	q.Exit = "out"
	queued := foundOn("a", doctor.Queues("a", []doctor.Queue{q}, nil, nil))
	queued[0].DependsOn = []string{"SMTPConnector/out"}
	for cause, want := range map[string][2]string{"defers-all": {"", "over fail a"}, "quota": {"fail a", "over fail a; over fail a"}} {
		h := newHearing(t)
		h.expect("fail a", queued)
		h.expect(want[0], queued, holdOn("a", cause, doctor.Hold{Messages: 1, Stalled: cause == "defers-all"}))
		h.expect(want[1])
	}
}

func TestFaultsOfSeparateHostsAreToldSeparately(t *testing.T) {
	full := func(node string) []doctor.Finding {
		return foundOn(node, []doctor.Finding{{Code: doctor.DiskFull, Result: doctor.Fail, Object: "/var"}})
	}
	h := newHearing(t)
	h.expect("fail a", full("a"))
	h.expect("fail b", full("a"), full("b"))
	h.expect("over fail a", full("b"))
}

func TestFailureOfAConnectorEndsWhenItHasEndedEverywhere(t *testing.T) {
	login := func(node string, result doctor.Result, text string) []doctor.Finding {
		return foundOn(node, []doctor.Finding{{Code: doctor.SmartHostLogin, Result: result, Object: "SMTPConnector/out", Text: text}})
	}
	h := newHearing(t)
	h.expect("fail a,b", login("a", doctor.Fail, "It fails."), login("b", doctor.Fail, "It fails. This is remembered."))
	h.expect("", login("b", doctor.Fail, "It fails."))
	h.expect("over fail a,b; warn b", login("b", doctor.Warn, "A spare host fails."))
}

func TestANodesOwnEvidenceMakesTheEndOfAFailureDue(t *testing.T) {
	w := NewWatch(NewLog(), 1)
	refused := []doctor.Finding{{Code: doctor.SmartHostLogin, Result: doctor.Fail, Object: "SMTPConnector/internet"}}
	var checked time.Duration
	for at := time.Duration(0); at < 2*time.Hour; at += Round {
		now := epoch.Add(at)
		checks := w.Due(1, now)
		if len(checks) == 0 {
			continue
		}
		if refused != nil && slices.Contains(checks, doctor.SmartHostLogin) {
			checked = at
		}
		w.Observe(Survey{Checks: checks, Findings: doctor.Complete([]string{doctor.SmartHostLogin}, refused, "a")}, []string{"chat"}, now)
		if at > time.Hour && at == checked+2*Round { // Mail disproves the failure soon after a check, whose pause has grown to five minutes.
			refused = nil
		}
		if refused == nil && len(w.log.Failures()) == 0 {
			if at-checked > 3*time.Minute {
				t.Errorf("the alert ends %v after the last failed check", at-checked)
			}
			return
		}
	}
	t.Error("the alert does not end")
}
