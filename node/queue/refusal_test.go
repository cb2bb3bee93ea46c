package queue

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/test/standin"
)

// plainOffice sends to a smart host without a preset or limits.
func plainOffice(t *testing.T) *office {
	p := standin.Gmail()
	p.Messages, p.Recipients = standin.Limit{}, standin.Limit{}
	return newOffice(t, p, quota.Account{}, 1)
}

// refuse makes the provider give an unknown refusal, each time in other words, to the recipients
// whose address has a prefix. It returns the count of the refusals.
func (o *office) refuse(stage standin.Stage, codes, prefix string) *atomic.Int64 {
	n := new(atomic.Int64)
	o.provider.Follow(func(at standin.Stage, _ string, to []string) string {
		if at != stage || len(to) > 0 && !strings.HasPrefix(to[0], prefix) {
			return ""
		}
		return fmt.Sprintf("%s Computer says no to %v [id %d at %s]", codes, to, n.Add(1), time.Now().Format(time.RFC3339Nano))
	})
	return n
}

// sendEach sends messages one after the other.
func (o *office) sendEach(name string, n int) {
	for _, to := range recipients(name, n) {
		o.send(0, mailbox, to)
		pass(5 * time.Second)
	}
}

func (o *office) want(arrived, bounced int) {
	o.t.Helper()
	if a, b := len(o.provider.Accepted()), o.bounces(0); a != arrived || len(b) != bounced {
		o.t.Fatalf("%d messages arrived and %d bounced, want %d and %d: %q", a, len(b), arrived, bounced, b)
	}
}

// wantBouncedBefore checks the number of bounces that the only alarm gives.
func (o *office) wantBouncedBefore(want int) {
	o.t.Helper()
	alarms := o.heads[0].Alarms()
	if len(alarms) != 1 || alarms[0].Bounced == nil {
		o.t.Fatalf("want one alarm that knows its bounces, got %+v", alarms)
	}
	if got := *alarms[0].Bounced; got != want {
		o.t.Errorf("the alarm counts %d bounces before the hold, want %d", got, want)
	}
}

func (o *office) restart() {
	g := o.heads[0]
	o.stop(0)
	var m schedule.Memory
	file, err := json.Marshal(g.Memory())
	if err != nil || json.Unmarshal(file, &m) != nil {
		o.t.Fatalf("the memory does not survive JSON: %v", err)
	}
	o.start(0, g, m)
}

func TestAHostThatRefusesEverythingHasItsMailHeld(t *testing.T) {
	for _, c := range []struct {
		at    standin.Stage
		codes string
	}{
		{standin.AtMail, "550 5.1.1"}, {standin.AtRcpt, "550"}, {standin.AtRcpt, "554 5.7.1"},
		{standin.AtData, "554 5.2.2"}, {standin.AtData, "550 5.9.999"},
	} {
		t.Run(fmt.Sprint(c.at, " ", c.codes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := plainOffice(t)
				o.refuse(c.at, c.codes, "")
				o.sendEach("early", 2)
				o.wantAlarms()
				o.sendEach("held", 5)
				o.wantAlarms(schedule.CauseRefusesAll)
				o.wantWaiting("several messages in a row were refused")
				equal(t, "obstacles", o.heads[0].Rehearse(o.heads[0].router, nil, nil).Obstacles(Placement{Hop: o.hop}),
					[]string{"the smart host, if that refuses it like the last messages"})
				pass(64*time.Hour + 30*time.Second)
				o.want(0, 2)
				o.wantBouncedBefore(2)
				o.wantAlarms(schedule.CauseRefusesAll)
				o.provider.Follow(nil)
				pass(subsequent + 2*time.Minute) // no other mail comes
				o.want(5, 2)
				o.wantAlarms()
			})
		})
	}
}

func TestARefusedConnectionHoldsMailFromTheFirstMessage(t *testing.T) {
	for cause, at := range map[string]standin.Stage{"connection": standin.AtHello, "sign-in": standin.AtAuth} {
		t.Run(cause, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := plainOffice(t)
				o.refuse(at, "550", "")
				o.sendEach("scan", 3)
				pass(64*time.Hour + 30*time.Second)
				o.wantAlarms(cause)
				o.wantBouncedBefore(0)
				o.provider.Follow(nil)
				pass(subsequent + time.Minute)
				o.wantEachOnce(3)
				o.wantAlarms()
			})
		})
	}
}

func TestHeldSpamStopsNobodyAndBouncesAfterAnAcceptedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "554 5.7.1", "spam")
		for _, to := range recipients("spam", 300) { // over several connections
			o.send(0, mailbox, to)
		}
		pass(time.Hour)
		o.want(0, 2)
		o.sendEach("scan", 1)
		pass(time.Minute)
		o.want(1, 300)
		o.wantAlarms()
	})
}

func TestAHoldSurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "554 5.7.1", "")
		o.sendEach("scan", 5)
		o.sendEach("spam", 4)
		o.restart()
		o.wantAlarms(schedule.CauseRefusesAll)
		o.wantBouncedBefore(2)
		pass(72 * time.Hour)
		o.want(0, 2)
		o.refuse(standin.AtData, "554 5.7.1", "spam")
		o.restart()
		o.sendEach("new", 1)
		pass(time.Minute)
		o.want(4, 6)
		o.wantAlarms()
	})
}

func TestAnOutdatedAlarmEndsSoonAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "554 5.7.1", "scan")
		o.sendEach("scan", 4)
		g, saved := o.heads[0], o.heads[0].Memory()
		o.sendEach("other", 1)
		o.stop(0)
		o.start(0, g, saved)
		pass(2 * watchEvery)
		o.wantAlarms()
	})
}

func TestOnlyAnAcceptedMessageBreaksAStreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		for round := range 3 {
			o.refuse(standin.AtData, "554 5.7.1", "spam")
			o.sendEach("spam", 2)
			o.sendEach("scan", 1)
			o.want(round+1, 2*round+2)
		}
		for i := range 8 {
			o.refuse(standin.AtData, []string{"554 5.7.1", "550 5.6.0"}[i%2], "")
			o.sendEach("scan", 1)
		}
		o.want(3, 6+4)
		o.wantBouncedBefore(4)
	})
}

func TestHeldMailThatMeetsAnotherRefusalIsHeldAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "554 5.7.1", "")
		o.sendEach("scan", 10)
		o.refuse(standin.AtData, "550 5.6.0", "scan")
		o.sendEach("other", 1)
		o.want(1, 4)
		o.sendEach("other", 1)
		o.want(2, 10)
	})
}

func TestBadRecipientsAndLargeMessagesBounceDuringAHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "554 5.7.1", "")
		o.sendEach("scan", 3)
		bounced := 2
		for at, replies := range map[standin.Stage][]string{
			standin.AtMail: {"552 5.3.4 Too large"},
			standin.AtRcpt: {"550 5.1.1 Who?", "550 No such user here", "550 5.4.1 Recipient address rejected: Access denied.", "552 5.2.2 Over quota"},
			standin.AtData: {"552 Message is too long.", "550 5.2.3 Too large"},
		} {
			for _, reply := range replies {
				o.provider.Refuse(at, reply)
				o.sendEach("bad", 3)
				bounced += 3
				o.want(0, bounced)
			}
			o.provider.Refuse(at, "")
		}
		o.wantAlarms(schedule.CauseRefusesAll)
	})
}

// A slow transaction that began on one side of a change says nothing about the other side.
func TestOverlappingTransactionsBounceNoHeldMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.reporter.full = true
		var refusing atomic.Bool
		g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
			o := delivered
			if refusing.Load() {
				o = mail.FromReply(mail.Reply{Code: 554}, "")
			}
			o.Remote = "relay"
			if to.Address.Local == "slow" {
				time.Sleep(10 * time.Second)
			}
			return o
		}
		for _, domain := range []string{"x", "y"} { // each has a connection of its own
			g.router.set("SMTP:"+domain, mail.Hop{Kind: mail.HopSmartHost, Name: domain, Hosts: []string{domain}, ConnectorName: "out"})
		}
		g.start(func(*Config) {})
		defer g.stop()
		sent := 0
		send := func(to ...string) {
			for _, to := range to {
				sent++
				g.send(sent, to)
				pass(time.Second)
			}
		}
		send("slow@x")
		refusing.Store(true)
		send("a@y", "b@y", "c@y", "d@y")
		pass(10 * time.Second)
		send("slow@x")
		refusing.Store(false)
		send("e@y")
		pass(20 * time.Second)
		equal(t, "reports", g.reporter.got(), []string{"failure to a@here: a@y 5.0.0", "failure to a@here: b@y 5.0.0"})
		if got := g.agent.got(); len(got) != 5 || len(g.Alarms()) > 0 {
			t.Errorf("delivered %q with the alarms %v", got, g.Alarms())
		}
	})
}

func TestRefusalsThatCauseABlockAreRetriedSparingly(t *testing.T) {
	for cause, reply := range map[string]string{"throttled": standin.MicrosoftThrottled, "sender": standin.MicrosoftSendAsDenied} {
		t.Run(cause, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := plainOffice(t)
				o.provider.Refuse(standin.AtData, reply)
				o.sendEach("scan", 40)
				pass(6 * time.Hour)
				o.wantAlarms(cause)
				// The usual intervals would make 160 attempts in this time.
				if n := o.provider.Refusals()[reply]; n > 40+40 {
					t.Errorf("%d attempts", n)
				}
				o.provider.Refuse(standin.AtData, "")
				pass(subsequent + 2*time.Minute)
				o.wantEachOnce(40)
				o.wantAlarms()
			})
		})
	}
}

func TestMailForAMissingSmartHostIsHeld(t *testing.T) {
	for name, hasPreset := range map[string]bool{"with a preset": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				hop := mail.Hop{Kind: mail.HopSmartHost, Name: "relay", Connector: mail.GUID{1}, ConnectorName: "out"}
				g.reporter.full = true
				g.router.set("SMTP:x", hop)
				missing := &missingHost{Agent: g.agent, until: time.Now().Add(72 * time.Hour)}
				g.start(func(c *Config) {
					c.Agent = missing
					c.Retry = schedule.DefaultRetryPolicy()
					if hasPreset {
						c.Accounts = []quota.Account{{Key: "k", Connectors: []mail.GUID{hop.Connector}}}
					}
				})
				defer g.stop()
				for i := range 5 {
					g.send(i+1, fmt.Sprintf("m%d@x", i))
				}
				pass(71 * time.Hour)
				if a := g.Alarms(); len(a) != 1 || a[0].Cause != "no-host" {
					t.Errorf("alarms: %+v", a)
				}
				pass(2 * time.Hour)
				failed := slices.DeleteFunc(g.reporter.got(), func(r string) bool { return !strings.HasPrefix(r, "failure") })
				if got := g.agent.got(); len(failed) > 0 || len(got) != 5 || len(g.Alarms()) > 0 {
					t.Errorf("delivered %q and bounced %q with the alarms %v", got, failed, g.Alarms())
				}
			})
		})
	}
}

// notFound is the error of an agent that cannot find its smart host.
type notFound struct{}

func (notFound) Error() string { return "the smart host cannot be found" }

func (e notFound) Refusal() *mail.Outcome { return new(mail.Defer(mail.StatusNoHost, e.Error())) }

// missingHost is an agent whose smart host is not in DNS until a time.
type missingHost struct {
	Agent
	until time.Time
}

func (m *missingHost) Serve(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	if time.Now().Before(m.until) {
		return notFound{}
	}
	return m.Agent.Serve(ctx, hop, feed)
}
