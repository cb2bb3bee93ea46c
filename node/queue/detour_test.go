package queue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// twoExits routes by the verdict on the host "relay", with the host "spare" beside it.
type twoExits struct {
	*rig
	Router
	began time.Time

	lock     sync.Mutex
	cause    mail.Degradation
	verdicts []string          // the second and the reason of each
	replies  map[string]string // by host, or by host and recipient
}

func (x *twoExits) Hop(to mail.Destination, _ mail.Class, visited []mail.GUID) mail.Hop {
	x.lock.Lock()
	defer x.lock.Unlock()
	well, marked := x.cause == mail.Sound || x.cause == mail.OnTrial, slices.Contains(visited, relayHost.Connector) && to.Connector != relayHost.Connector
	if well && !marked || slices.Contains(visited, mail.NoDetour()) {
		return relayHost
	}
	return mail.Hop{Kind: mail.HopMX, Name: "spare", Connector: mail.GUID{8}, ConnectorName: "spare", Around: relayHost.Connector, AroundIsWell: well}
}

func (x *twoExits) says(who, text string) {
	x.lock.Lock()
	defer x.lock.Unlock()
	x.replies[who] = text
}

func (x *twoExits) answer(host string, to mail.Address) mail.Outcome {
	x.lock.Lock()
	defer x.lock.Unlock()
	for _, who := range []string{host + " " + to.String(), host} {
		if text := x.replies[who]; text != "" {
			o := replied(text)
			o.Command = mail.CommandRcpt
			return o
		}
	}
	return delivered
}

func (x *twoExits) told() []string {
	x.lock.Lock()
	defer x.lock.Unlock()
	return slices.Clone(x.verdicts)
}

func startTwoExits(replies map[string]string) *twoExits {
	g := newRig()
	x := &twoExits{rig: g, Router: g.router, began: time.Now(), replies: replies}
	g.agent.answer = func(h mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
		return x.answer(h.Name, to.Address)
	}
	g.start(func(c *Config) {
		c.Router, c.Retry = x, schedule.DefaultRetryPolicy()
		c.Trial = func(context.Context, mail.Hop, mail.Trial) *mail.TrialResult { return &mail.TrialResult{} }
		c.Backups = func(mail.GUID, mail.Destination, mail.Class) []mail.GUID { return []mail.GUID{{8}} }
		c.Degraded = func(connector mail.GUID, cause mail.Degradation, reason string) {
			x.lock.Lock()
			if connector == relayHost.Connector {
				x.cause = cause
			}
			x.verdicts = append(x.verdicts, strings.TrimSpace(fmt.Sprintf("%d %s", int(time.Since(x.began).Seconds()), reason)))
			x.lock.Unlock()
			g.router.changed()
		}
	})
	return x
}

const localError = "451 4.3.0 local error"

func TestTheFirstDeferredMessageFindsTheSpareExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTwoExits(map[string]string{"relay": localError})
		defer x.stop()
		x.send(1, "a@x")
		pass(2 * time.Second)
		equal(t, "delivered", x.agent.got(), []string{"spare a@x"})
		pass(25 * time.Minute)
		equal(t, "verdicts while the fault lasts", x.told(), nil)

		x.says("relay", "")
		pass(70 * time.Second)
		x.send(2, "b@x")
		pass(time.Second)
		equal(t, "delivered after the cure", x.agent.got(), []string{"relay b@x", "spare a@x"})
	})
}

func TestRepliesAboutOneRecipientDegradeNothing(t *testing.T) {
	for name, replies := range map[string]map[string]string{
		"greylisting":        {"relay": "450 4.2.0 Greylisted"},
		"a full mailbox":     {"relay a@x": "452 4.2.2 mailbox full", "relay b@y": "452 4.2.2 mailbox full"},
		"one bad domain":     {"relay a@x": "451 4.3.0 lookup failure"},
		"a provider's limit": {"relay": "451 4.3.2 rate limit"},
		"unknown users":      {"relay": "550 5.1.1 no such user"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := startTwoExits(replies)
				defer x.stop()
				for n := range 20 {
					x.send(n+1, []string{"a@x", "b@y"}[n%2])
					pass(5 * time.Second)
				}
				pass(time.Hour)
				equal(t, "verdicts", x.told(), nil)
			})
		})
	}
}

func TestASpareExitBouncesNothing(t *testing.T) {
	for _, refusal := range []string{"554 5.7.1 relay access denied", "552 5.3.4 too large", "553 5.7.1 sender not yours"} {
		t.Run(refusal, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := startTwoExits(map[string]string{"relay": localError, "spare": refusal, "spare nosuch@x": "550 5.1.1 no such user"})
				defer x.stop()
				x.send(1, "a@x", "nosuch@x")
				pass(5 * time.Minute)
				equal(t, "reports during the fault", x.reporter.got(), nil)
				if s := x.RefusingSpares(); len(s) != 1 || s[0].Connector != "spare" || !strings.Contains(s[0].Reply, refusal) || s[0].Refused != 1 {
					t.Errorf("the refusing spares are %+v", s)
				}

				// The message's own exit may still refuse a recipient.
				x.says("relay", "")
				x.says("relay nosuch@x", "550 5.1.1 no such user")
				pass(15 * time.Minute)
				equal(t, "the report and the message", x.agent.got(), []string{"relay a@here", "relay a@x"})
				if got := x.reporter.got(); len(got) != 1 || !strings.Contains(got[0], "nosuch@x") {
					t.Errorf("the reports are %q", got)
				}
			})
		})
	}
}

// Mail from another site keeps the spare that was chosen for it, even if its own exit is well by the time that it arrives.
func TestMailLeavesASpareThatDoesNotTakeIt(t *testing.T) {
	for name, c := range map[string]struct {
		dial  error
		reply string
		want  string
	}{
		"the spare works":               {want: "spare a@x"},
		"the spare defers":              {reply: "450 4.2.0 Greylisted", want: "relay a@x"},
		"the spare takes no connection": {dial: failedDial{mail.Defer(mail.StatusNoAnswer, "i/o timeout")}, want: "relay a@x"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := startTwoExits(map[string]string{"spare": c.reply})
				defer x.stop()
				x.agent.dial = func(h mail.Hop) error { return map[string]error{"spare": c.dial}[h.Name] }
				env := envelope(1, "a@x")
				env.Visited, env.Connector = []mail.GUID{relayHost.Connector}, mail.GUID{8}
				x.store.accept(env)
				x.Enqueue(env.ID, env)
				pass(2 * time.Second)
				equal(t, "delivered", x.agent.got(), []string{c.want})
			})
		})
	}
}

func TestARedirectEndsADetour(t *testing.T) {
	redirect := Action{Verb: VerbRedirect}
	redirect.To.Connector = mail.GUID{9}
	to := redirect.to(ondisk.KeyOf(mail.Destination{Place: mail.PlaceForeign}, mail.Class{}, []mail.GUID{relayHost.Connector}))
	if !slices.Contains(to.Visited, mail.NoDetour()) || to.Destination.Connector != redirect.To.Connector {
		t.Errorf("the mail could go back from %+v", to)
	}
}
