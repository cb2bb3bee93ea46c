package queue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

// hasty is a virtual server that gives up sooner than the others.
var hasty = mail.GUID{7}

func hastyTerms() map[mail.GUID]schedule.Terms {
	c := testPolicy
	c.First = 7 * time.Minute
	c.Second = 7 * time.Minute
	c.Third = 7 * time.Minute
	c.Subsequent = 7 * time.Minute
	c.DelayNotice, c.Expiration = 30*time.Minute, 2*time.Hour
	return map[mail.GUID]schedule.Terms{hasty: {Retry: c}}
}

// What the sender of late mail is told, and when it is given up, is as the virtual server
// says that sends it.
func TestNoticesByVirtualServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.dial = func(h mail.Hop) error {
			if h.Domain == "" {
				return nil // the reports
			}
			return errAway
		}
		by := mail.Hop{Kind: mail.HopMX, Name: "x", Domain: "x", VirtualServer: hasty, VirtualServerName: "hasty"}
		g.router.set("SMTP:x", by)
		g.router.set("SMTP:y", mail.Hop{Kind: mail.HopMX, Name: "y", Domain: "y"})
		g.start(func(c *Config) { c.Own = hastyTerms() })
		begin := time.Now()
		g.send(1, "u@x")
		g.send(2, "u@y")
		pass(5 * time.Hour)
		g.stop()
		for _, c := range []struct {
			to     string
			notice time.Duration
		}{{"u@x", 2 * time.Hour}, {"u@y", 4 * time.Hour}} {
			if got := g.reporter.until[c.to]; !got.Equal(begin.Add(c.notice)) {
				t.Errorf("%s is said to be given up at %s, want %s after the beginning", c.to, got, c.notice)
			}
		}
		equal(t, "reports", g.reporter.list, []string{
			"delay to a@here: u@x 4.4.1", "delay to a@here: u@y 4.4.1", "failure to a@here: u@x 4.4.7", "failure to a@here: u@y 4.4.7",
		})
	})
}

// A message that the next hop defers by itself waits by the clock of its virtual server.
func TestDeferredByVirtualServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome {
			return mail.Defer(mail.Status{Class: 4, Subject: 2, Detail: 1}, "greylisted")
		}
		g.router.set("SMTP:x", mail.Hop{Kind: mail.HopMX, Name: "x", Domain: "x", VirtualServer: hasty})
		g.start(noNotice, func(c *Config) { c.Own = hastyTerms() })
		begin := time.Now()
		g.send(1, "u@x")
		pass(8 * time.Minute)
		g.stop()
		if at := g.agent.at; len(at) != 2 || at[1].Sub(begin) != 7*time.Minute {
			t.Errorf("tried at %v, want once more after 7 minutes", at)
		}
	})
}

// Mail that waits goes by the clock of the virtual server to which it moves: what was
// deferred by itself, and its end.
func TestClockOfTheOtherVirtualServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
			if to.Address.Domain != "x" {
				return delivered // the report
			}
			return mail.Defer(mail.Status{Class: 4, Subject: 2, Detail: 1}, "greylisted")
		}
		hop := mail.Hop{Kind: mail.HopMX, Name: "x", Domain: "x"}
		g.router.set("SMTP:x", hop)
		g.start(noNotice, func(c *Config) {
			c.Own = hastyTerms()
			c.Own[hasty] = schedule.Terms{Retry: schedule.RetryPolicy{First: 7 * time.Minute, Second: time.Hour, Third: time.Hour, Subsequent: time.Hour, Expiration: 40 * time.Minute}}
		})
		begin := time.Now()
		g.send(1, "u@x")
		pass(30 * time.Second) // deferred, until the first minute is over
		hop.VirtualServer = hasty
		g.router.set("SMTP:x", hop)
		pass(10 * time.Minute)
		pass(30*time.Minute + time.Second)
		g.stop()
		if at := g.agent.at; len(at) != 3 || at[1].Sub(begin) != 7*time.Minute || at[2].Sub(begin) != 40*time.Minute {
			t.Errorf("tried at %v, want once more after 7 minutes, and the report after 40", at)
		}
		equal(t, "reports", g.reporter.list, []string{"failure to a@here: u@x 4.2.1"})
	})
}
