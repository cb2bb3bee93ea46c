package queue

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

var userUnknown = mail.FromReply(mail.Reply{Code: 550, Status: mail.StatusUnknownUser}, "mx")

// roundTest runs a test on hosts that refuse gone@, greylist grey@, and take ten minutes for the domain slow.
func roundTest(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.answer = func(_ mail.Hop, tr *mail.Transaction, to mail.Target) mail.Outcome {
			if to.Address.Domain == "slow" {
				select {
				case <-time.After(10 * time.Minute):
				case <-t.Context().Done():
				}
			}
			switch {
			case to.Address.Local == "gone":
				return userUnknown
			case to.Address.Local == "grey" && tr.Attempt == 1:
				return mail.FromReply(mail.Reply{Code: 450}, "mx")
			}
			return delivered
		}
		test(t, g)
		g.stop()
	})
}

func inDomains(n int, local string) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf("%s@d%d", local, i))
	}
	return list
}

// wantReports compares the kind of each report and the number of its recipients.
func (g *rig) wantReports(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	var got []string
	for _, r := range g.reporter.got() {
		got = append(got, fmt.Sprint(strings.Fields(r)[0], " ", strings.Count(r, "@")-1))
	}
	equal(t, "reports", got, want)
}

func TestRoundHasOneBounce(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		g.agent.dial = func(h mail.Hop) error { return map[string]error{"d299": &RejectError{userUnknown}}[h.Name] }
		g.start().send(1, append(inDomains(300, "gone"), inDomains(100, "pat")...)...)
		pass(10 * time.Second)
		g.wantReports(t, "failure 300")
		if n := len(g.agent.got()); n != 101 || g.store.len() != 0 {
			t.Errorf("%d deliveries, and %d messages are left", n, g.store.len())
		}
	})
}

func TestRoundOfLateAndExpiredMail(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		away(g)
		g.start().send(1, inDomains(100, "pat")...)
		pass(5 * time.Hour)
		g.wantReports(t, "delay 100", "failure 100")
	})
}

func TestRoundOfADeletion(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		away(g)
		g.start().send(1, inDomains(outstanding+10, "pat")...)
		pass(time.Second)
		tally := g.act(t, Selection{}, Action{Verb: VerbDelete, Report: true})
		if tally.Messages != 1 || tally.Recipients != outstanding+10 || tally.Unreported != 0 {
			t.Errorf("%+v", tally)
		}
		g.wantReports(t, fmt.Sprint("failure ", outstanding+10))
	})
}

func TestRoundHoldsBackOnlyTheBounce(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		g.start().send(1, "gone@x", "grey@x", "pat@x", "gone@y", "gone@slow")
		pass(testPolicy.First + time.Second)
		equal(t, "delivered", g.agent.got(), []string{"x grey@x", "x pat@x"})
		g.wantReports(t)
		for _, q := range g.List() {
			if q.Name == queueTo("y") && !strings.Contains(q.WaitingFor, "one bounce") {
				t.Errorf("the queue waits for %q", q.WaitingFor)
			}
		}
		pass(time.Minute)
		g.wantReports(t, "failure 2")
		pass(10 * time.Minute)
		g.wantReports(t, "failure 2", "failure 1")
	})
}

func TestRoundIgnoresMailThatIsNotDue(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		g.router.set("SMTP:cut", mail.Hop{Kind: mail.HopUnreachable})
		g.start().send(1, "gone@x", "grey@y", "pat@cut")
		g.wantReports(t, "failure 1")
	})
}

func TestRoundEndsEarly(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *rig){
		"action": func(t *testing.T, g *rig) { g.act(t, Selection{Match: addressed("gone@x")}, byHand) },
		"stop":   func(_ *testing.T, g *rig) { g.stop(); g.start() },
	} {
		t.Run(name, func(t *testing.T) {
			roundTest(t, func(t *testing.T, g *rig) {
				g.start().send(1, "gone@x", "gone@y", "pat@slow")
				pass(time.Second)
				end(t, g)
				g.wantReports(t, "failure 2")
			})
		})
	}
}

// Bound on the recipients that wait for their reports.
func TestRoundsAreBounded(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		g.start()
		for n := range 101 {
			g.wantReports(t)
			g.send(n, strings.Fields(strings.Repeat("gone@x ", 500)+"pat@slow")...)
		}
		synctest.Wait()
		if n := len(g.reporter.got()); n != 101 {
			t.Errorf("%d reports, want 101", n)
		}
	})
}

// The siblings in the queue slow are only on disk, and the failures are more than two windows of the queue x.
func TestRoundsInLongQueues(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		g.start(func(c *Config) { c.Limits = schedule.Limits{Window: 2, PerLink: 1} })
		for n := range 20 {
			g.send(n, "gone@x", "pat@slow")
		}
		g.send(20, "pat@x")
		pass(10 * time.Second)
		g.wantReports(t)
		equal(t, "delivered", g.agent.got(), []string{"x pat@x"})
	})
}

func TestRoundSurvivesATakeover(t *testing.T) {
	roundTest(t, func(t *testing.T, owner *rig) {
		env := owner.start().send(1, "gone@x", "pat@x", "gone@y", "pat@slow")
		pass(time.Second)
		keeper := newRig()
		keeper.agent.answer = owner.agent.answer
		defer keeper.start().stop()
		keeper.adopt(env, owner.progress(env.ID), nil)
		pass(time.Hour)
		keeper.wantReports(t, "failure 2")
		equal(t, "delivered", keeper.agent.got(), []string{"local delivery a@here", "slow pat@slow"})
	})
}

func TestRoundWhoseReportCannotBeWritten(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		g.reporter.err = errors.New("disk full")
		g.start().send(1, "gone@x", "pat@x", "gone@y")
		pass(time.Second)
		g.reporter.mu.Lock()
		g.reporter.err = nil
		g.reporter.mu.Unlock()
		pass(time.Hour)
		g.wantReports(t, "failure 2")
		equal(t, "delivered", g.agent.got(), []string{"local delivery a@here", "x pat@x"})
	})
}

func TestRoundWhoseReportTheSpoolRejects(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		var commits atomic.Int64
		g.store.fail = func(call string) error {
			if call == "settle" && commits.Add(1) <= 2 { // the whole round, and then its first result alone
				return spool.ErrInvalid
			}
			return nil
		}
		g.start(func(c *Config) { c.Retry.DelayNotice = 3 * time.Hour }).send(1, inDomains(3, "gone")...)
		pass(2 * time.Hour)
		g.wantReports(t, "failure 3", "failure 3")
		equal(t, "delivered", g.agent.got(), []string{"local delivery a@here"})
	})
}

func TestRoundWhoseFirstEntryIsGone(t *testing.T) {
	roundTest(t, func(t *testing.T, g *rig) {
		env := g.start().send(1, "gone@x", "gone@y", "pat@slow")
		pass(time.Second)
		g.store.mu.Lock()
		delete(g.store.msgs[spool.ID(env.ID)].entries, queueTo("x"))
		g.store.mu.Unlock()
		pass(time.Hour)
		equal(t, "delivered", g.agent.got(), []string{"local delivery a@here", "slow pat@slow"})
	})
}
