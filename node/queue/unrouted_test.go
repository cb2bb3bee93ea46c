package queue

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// killed is the node after a kill at this moment: what was on disk, the rest anew. The
// old one may go on; nobody hears of it.
func (g *rig) killed() *rig {
	next := newRig()
	g.store.mu.Lock()
	defer g.store.mu.Unlock()
	next.store.control = slices.Clone(g.store.control)
	for id, m := range g.store.msgs {
		c := *m
		c.entries = maps.Clone(m.entries)
		next.store.msgs[id] = &c
	}
	return next
}

func (g *rig) byID(t *testing.T, id string) schedule.Info {
	t.Helper()
	for _, q := range g.List() {
		if q.ID == id {
			return q
		}
	}
	t.Fatalf("no queue %s", id)
	return schedule.Info{}
}

// Each stage before routing stops as a whole: what comes in stays, is listed there with
// the reason, over a kill too, and goes on when the stage is thawed.
func TestFrozenStages(t *testing.T) {
	for _, id := range []string{schedule.IDPreSubmission, schedule.IDDirectory, schedule.IDRouting} {
		t.Run(id, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig().start()
				if n, err := g.FreezeStages([]string{id}, NoteOf("ada", "look", time.Now())); n != 1 || err != nil {
					t.Fatal(n, err)
				}
				g.send(1, "b@x")
				pass(100 * time.Hour)
				equal(t, "delivered", g.agent.got(), nil)
				g2 := g.killed()
				g.stop()
				g2.start()
				g2.send(2, "c@x")
				synctest.Wait()
				q := g2.byID(t, id)
				want := "`queue thaw " + id + "`: frozen by ada: look; messages do not expire meanwhile"
				if q.State != schedule.Frozen || !q.Whole || q.Messages != 2 || q.WaitingFor != want || q.OldestAge < 99*time.Hour {
					t.Errorf("%+v", q)
				}
				list, err := g2.Messages(id, 0)
				if err != nil || len(list) != 2 || list[0].State != "frozen" {
					t.Errorf("%+v, %v", list, err)
				}
				if n, _ := g2.Stopped(); n != 1 {
					t.Errorf("%d are frozen", n)
				}
				// One by one they do not go: the stage is frozen.
				if got := g2.act(t, Selection{Queues: []string{id}}, letGo); got.Messages != 0 {
					t.Errorf("%+v", got)
				}
				equal(t, "after a kill", g2.agent.got(), nil)
				if n, err := g2.ThawStages([]string{id, schedule.IDPoison}); n != 1 || err != nil {
					t.Fatal(n, err)
				}
				pass(time.Minute)
				equal(t, "thawed", g2.agent.got(), []string{"x b@x", "x c@x"})
				if n, err := g2.ThawStages([]string{id}); n != 0 || err != nil {
					t.Error(n, err)
				}
				g2.stop()
			})
		})
	}
}

// Frozen pre-submission does not stop the node's own reports, however full it is; they
// are stopped by themselves.
func TestFrozenReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig().start()
		g.intake.mu.Lock()
		g.intake.limit = 3
		g.intake.mu.Unlock()
		for _, id := range []string{schedule.IDPreSubmission, schedule.IDReports} {
			if _, err := g.FreezeStages([]string{id}, ondisk.Note{At: 1}); err != nil {
				t.Fatal(err)
			}
		}
		for n := range 10 {
			g.send(n+1, "b@x")
		}
		report := envelope(20, "r@y")
		report.System = true
		g.store.accept(report)
		g.Enqueue(report.ID, report)
		synctest.Wait()
		if a, b := g.byID(t, schedule.IDPreSubmission), g.byID(t, schedule.IDReports); a.Messages != 10 || b.Messages != 1 {
			t.Errorf("%+v, %+v", a, b)
		}
		g2 := g.killed()
		g.stop()
		g2.start()
		synctest.Wait()
		if a, b := g2.byID(t, schedule.IDPreSubmission), g2.byID(t, schedule.IDReports); a.Messages != 10 || b.Messages != 1 {
			t.Errorf("after a kill: %+v, %+v", a, b)
		}
		if _, err := g2.ThawStages([]string{schedule.IDReports}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		equal(t, "reports", g2.agent.got(), []string{"y r@y"})
		if _, err := g2.ThawStages([]string{schedule.IDPreSubmission}); err != nil {
			t.Fatal(err)
		}
		pass(time.Minute)
		if n := len(g2.agent.got()); n != 11 {
			t.Errorf("%d delivered", n)
		}
		g2.stop()
	})
}

// What waits for the directory is frozen by itself, stays so over a kill though the
// directory answers, does not expire, and goes on with the time that it had left.
func TestFrozenBeforeRouting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.dir.err = errors.New("the directory is away")
		g.start()
		one := g.send(1, "b@x")
		g.send(2, "c@x")
		pass(time.Hour) // of four
		if got := g.act(t, Selection{IDs: []mail.ID{one.ID}}, byHand); got.Messages != 1 || got.Recipients != 1 || got.Octets != 1000 {
			t.Errorf("%+v", got)
		}
		if got := g.act(t, Selection{IDs: []mail.ID{one.ID}}, byHand); got.Messages != 0 {
			t.Errorf("frozen twice: %+v", got)
		}
		_, held := g.Stopped()
		list, err := g.Messages(schedule.IDDirectory, 0)
		if err != nil || held[ondisk.HoldByHand] != 1 || len(list) != 2 || list[0].State != "frozen" || list[0].Hold != ondisk.HoldByHand || list[0].Frozen.Reason != "look at it" || list[1].State == "frozen" {
			t.Errorf("%v, %+v, %v", held, list, err)
		}
		pass(10 * time.Hour)
		if got := g.reporter.got(); got[0] != "failure to a@here: c@x 4.4.3" {
			t.Errorf("reports %q", got)
		}

		g2 := g.killed()
		g.stop()
		g2.start()
		pass(100 * time.Hour)
		equal(t, "after a kill", g2.agent.got(), nil)
		g2.agent.mu.Lock()
		g2.agent.dial = func(mail.Hop) error { return errAway }
		g2.agent.mu.Unlock()
		if got := g2.act(t, Selection{Match: func(it Item) bool { return it.Queue.State == schedule.Frozen }}, letGo); got.Messages != 1 {
			t.Errorf("%+v", got)
		}
		pass(2*time.Hour + 50*time.Minute) // of three
		for _, got := range g2.reporter.got() {
			if strings.HasPrefix(got, "failure") {
				t.Errorf("expired early: %q", got)
			}
		}
		g3 := g2.killed()
		g2.stop()
		g3.start()
		if g3.unrouted.Load() != 0 {
			t.Errorf("%d messages are remembered that have a plan", g3.unrouted.Load())
		}
		pass(20 * time.Minute)
		if got := g3.agent.got(); !slices.Contains(got, "x b@x") {
			t.Errorf("delivered %q", got)
		}
		g3.stop()
	})
}

// Deleted before routing: by ID and by queue, with a report and without, for good.
func TestDeleteBeforeRouting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.start()
		if _, err := g.FreezeStages([]string{schedule.IDPreSubmission}, ondisk.Note{At: 1}); err != nil {
			t.Fatal(err)
		}
		var sent []*mail.Envelope
		for n := range 5 {
			sent = append(sent, g.send(n+1, "b@x", "c@y"))
		}
		silent := withReport
		silent.Report = false
		only := Selection{Match: func(it Item) bool { return it.Target.Address.Local == "b" }}
		if got := g.act(t, only, silent); got.Messages != 0 || got.Refused[errPartUnrouted.Error()] != 5 {
			t.Errorf("a part of them: %+v", got)
		}
		if got := g.act(t, Selection{IDs: []mail.ID{sent[0].ID}}, withReport); got.Messages != 1 || got.Recipients != 2 {
			t.Errorf("%+v", got)
		}
		synctest.Wait() // the report goes its way
		dry, err := g.Act(t.Context(), Selection{Queues: []string{schedule.IDPreSubmission}}, silent, true)
		if err != nil || dry.Messages != 4 || g.store.len() < 4 {
			t.Errorf("%+v, %v", dry, err)
		}
		if got := g.act(t, Selection{Queues: []string{schedule.IDReports}}, silent); got.Messages != 0 {
			t.Errorf("another queue: %+v", got)
		}
		if got := g.act(t, Selection{Queues: []string{schedule.IDPreSubmission}}, silent); got.Messages != 4 || got.Recipients != 8 {
			t.Errorf("%+v", got)
		}
		pass(time.Minute)
		equal(t, "delivered", g.agent.got(), []string{"local delivery a@here"})
		equal(t, "reports", g.reporter.got(), []string{"failure to a@here: b@x 4.3.2 c@y 4.3.2"})
		if q := g.byID(t, schedule.IDPreSubmission); q.Messages != 0 || g.store.len() != 0 {
			t.Errorf("%+v, %d messages", q, g.store.len())
		}
		g.stop()
	})
}

// Who categorizes a message at the moment of an order finishes; the order finds it
// where it went.
func TestOrderMeetsCategorizer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		gate := make(chan struct{})
		g.dir.wait = gate
		g.start()
		env := g.send(1, "b@x")
		synctest.Wait()
		time.AfterFunc(time.Second, func() { close(gate) })
		if got := g.act(t, Selection{IDs: []mail.ID{env.ID}}, byHand); got.Messages != 1 {
			t.Errorf("%+v", got)
		}
		list, err := g.Messages("", 0)
		if err != nil || len(list) != 1 || list[0].Hold != ondisk.HoldByHand || list[0].Kind != schedule.KindRemote {
			t.Errorf("%+v, %v", list, err)
		}
		g.stop()
	})
}

// An order that cannot be kept is refused, and the message goes its way.
func TestFreezeBeforeRoutingOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.dir.err = errors.New("the directory is away")
		g.start()
		env := g.send(1, "b@x")
		synctest.Wait()
		g.store.mu.Lock()
		g.store.fail = func(call string) error {
			if call == "control" {
				return spool.ErrFull
			}
			return nil
		}
		g.store.mu.Unlock()
		if tally, err := g.Act(t.Context(), Selection{IDs: []mail.ID{env.ID}}, byHand, false); !errors.Is(err, spool.ErrFull) || tally.Messages != 0 {
			t.Errorf("%+v, %v", tally, err)
		}
		if _, err := g.FreezeStages([]string{schedule.IDDirectory}, ondisk.Note{At: 1}); !errors.Is(err, spool.ErrFull) {
			t.Error(err)
		}
		g.dir.mu.Lock()
		g.dir.err = nil
		g.dir.mu.Unlock()
		pass(2 * time.Minute)
		equal(t, "delivered", g.agent.got(), []string{"x b@x"})
		g.stop()
	})
}

// What is not routed yet is redirected: the order is kept, over a kill too, is shown, and
// holds when the message is routed. The last order counts; auto takes it back.
func TestRedirectBeforeRouting(t *testing.T) {
	host := RouteOverride{Host: "h:25", Name: "h:25"}
	relay := RouteOverride{Connector: mail.GUID{7}, Name: "backup"}
	for name, c := range map[string]struct {
		orders  []RouteOverride
		touched int // messages that the last order changes
		want    []string
		next    string // as it is shown before
	}{
		"to a host":          {[]RouteOverride{host}, 1, []string{"h:25 b@x", "h:25 c@here", "h:25 d@y"}, "redirected to h:25"},
		"to a connector":     {[]RouteOverride{relay}, 1, []string{"local delivery c@here", "relay b@x", "y d@y"}, "redirected to backup"},
		"twice":              {[]RouteOverride{relay, host}, 1, []string{"h:25 b@x", "h:25 c@here", "h:25 d@y"}, "redirected to h:25"},
		"again":              {[]RouteOverride{host, host}, 0, []string{"h:25 b@x", "h:25 c@here", "h:25 d@y"}, "redirected to h:25"},
		"and back":           {[]RouteOverride{host, {Name: "the way of the map"}}, 1, []string{"local delivery c@here", "x b@x", "y d@y"}, ""},
		"back without cause": {[]RouteOverride{{Name: "the way of the map"}}, 0, []string{"local delivery c@here", "x b@x", "y d@y"}, ""},
	} {
		for _, killed := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newRig()
					ready := func(g *rig) {
						g.router.set("SMTP:x@"+relay.Connector.String(), mail.Hop{Kind: mail.HopSmartHost, Name: "relay", Connector: relay.Connector, Hosts: []string{"relay"}})
						g.dir.set(errAway)
						g.start()
					}
					ready(g)
					env := g.send(1, "b@x", "c@here", "d@y")
					synctest.Wait()
					var got Tally
					for _, to := range c.orders {
						got = g.act(t, Selection{IDs: []mail.ID{env.ID}}, Action{Verb: VerbRedirect, To: to, Note: ondisk.Note{By: "ada", Reason: "line is down"}})
					}
					if got.Messages != c.touched || len(got.Refused) != 0 {
						t.Errorf("%+v", got)
					}
					if killed {
						g2 := g.killed()
						g.stop()
						g = g2
						ready(g)
						synctest.Wait()
					}
					list, err := g.Messages("", 0)
					if err != nil || len(list) != 1 || list[0].NextHop != c.next || list[0].State == "frozen" {
						t.Errorf("%+v, %v", list, err)
					}
					g.dir.set(nil)
					pass(2 * time.Minute)
					equal(t, "delivered", g.agent.got(), c.want)
					g.stop()
					if len(g.controlRecord.data.Unrouted) != 0 {
						t.Errorf("%+v is kept", g.controlRecord.data.Unrouted)
					}
				})
			})
		}
	}
}

// An administrator's word is above a rule that redirects, and recipients whom both send
// the same way share a queue.
func TestRedirectBeforeRoutingAndRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := func(host string) Action {
			return Action{Verb: VerbRedirect, To: RouteOverride{Host: host, Name: host}, Match: func(it Item) bool { return it.Target.Address.Local == "b" }}
		}
		g := newRig()
		g.dir.set(errAway)
		g.start(func(c *Config) { c.Rules = []Rule{ruleOf("r", to("rule:25"))} })
		env := g.send(1, "b@x", "c@x")
		synctest.Wait()
		o := to("h:25")
		o.Match = nil
		g.act(t, Selection{IDs: []mail.ID{env.ID}}, o)
		g.dir.set(nil)
		pass(2 * time.Minute)
		equal(t, "delivered", g.agent.got(), []string{"h:25 b@x", "h:25 c@x"})
		g.stop()
		if n := g.store.len(); n != 0 {
			t.Errorf("%d messages are left", n)
		}
	})
}

// A frozen message can be redirected before routing, stays frozen, and goes the new way.
func TestRedirectFrozenBeforeRouting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.dir.set(errAway)
		g.start(noNotice)
		env := g.send(1, "b@x")
		synctest.Wait()
		one := Selection{IDs: []mail.ID{env.ID}}
		g.act(t, one, byHand)
		g.act(t, one, Action{Verb: VerbRedirect, To: RouteOverride{Host: "h:25", Name: "h:25"}})
		g.dir.set(nil)
		pass(10 * time.Hour)
		equal(t, "frozen", g.agent.got(), nil)
		g.act(t, one, letGo)
		pass(time.Minute)
		equal(t, "thawed", g.agent.got(), []string{"h:25 b@x"})
		if n := g.seen("REDIRECT"); n != 1 || g.seen("FREEZE") != 1 || g.seen("THAW") != 1 {
			t.Errorf("events %q", g.events)
		}
		g.stop()
	})
}

// A host that an administrator mistyped returns nothing: mail waits until it is sent on.
func TestRedirectToNowhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.dial = func(h mail.Hop) error {
			switch h.Name {
			case "typo:25":
				return &RejectError{mail.Fail(mail.StatusBadDomain, "the name does not exist")}
			case "x":
				return errAway
			}
			return nil
		}
		g.start(noNotice)
		g.send(1, "b@x")
		synctest.Wait()
		g.act(t, Selection{}, Action{Verb: VerbRedirect, To: RouteOverride{Host: "typo:25", Name: "typo:25"}})
		pass(time.Minute)
		q := g.queue(t, schedule.KindRemote)
		if q.State != schedule.Retry || q.LastError != "the name does not exist" || len(g.reporter.got()) != 0 {
			t.Errorf("%+v, reports %q", q, g.reporter.got())
		}
		g.act(t, Selection{}, Action{Verb: VerbRedirect, To: RouteOverride{Host: "h:25", Name: "h:25"}})
		synctest.Wait()
		if got := g.agent.got(); !slices.Equal(got, []string{"h:25 b@x"}) {
			t.Errorf("delivered %q", got)
		}
		g.stop()
	})
}

// slowReporter writes no report before its gate is open.
type slowReporter struct {
	*fakeReporter
	gate chan struct{}
}

func (r slowReporter) Report(kind ReportKind, env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, c mail.Content) ([]spool.Incoming, error) {
	<-r.gate
	return r.fakeReporter.Report(kind, env, targets, outcomes, c)
}

// A message without a plan that one administrator has in hand is not given to another: it
// would be delivered, and its sender told that it was deleted.
func TestOneAdministratorAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		slow := slowReporter{g.reporter, make(chan struct{})}
		g.start(func(c *Config) { c.Reporter = slow })
		if _, err := g.FreezeStages([]string{schedule.IDPreSubmission}, ondisk.Note{At: 1}); err != nil {
			t.Fatal(err)
		}
		env := g.send(1, "b@x")
		one := Selection{IDs: []mail.ID{env.ID}}
		g.act(t, one, byHand)
		if _, err := g.ThawStages([]string{schedule.IDPreSubmission}); err != nil {
			t.Fatal(err)
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			if got := g.act(t, one, withReport); got.Messages != 1 {
				t.Errorf("delete: %+v", got)
			}
		}()
		synctest.Wait()
		if got := g.act(t, one, letGo); got.Messages != 0 || got.Refused[errBusyUnrouted.Error()] != 1 {
			t.Errorf("thaw: %+v", got)
		}
		synctest.Wait()
		close(slow.gate)
		<-ended
		synctest.Wait()
		equal(t, "delivered", g.agent.got(), []string{"local delivery a@here"}) // the report
		equal(t, "reports", g.reporter.got(), []string{"failure to a@here: b@x 4.3.2"})
		g.stop()
	})
}

// Who waits for a message that an administrator has in hand gets it when he is done.
func TestClaimAfterAnother(t *testing.T) {
	in := newIntake(10)
	id := mail.ID{1}
	in.add(id, nil)
	if ok, _ := in.claim(id); !ok {
		t.Fatal("nobody has it")
	}
	ok, again := in.claim(id)
	if ok {
		t.Fatal("two have it")
	}
	in.unclaim(id, stageSubmitted, false)
	select {
	case <-again:
	default:
		t.Error("who waits hears nothing")
	}
	if ok, _ := in.claim(id); !ok {
		t.Error("nobody has it any more")
	}
}
