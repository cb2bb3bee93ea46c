package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
)

func atRcpt(code int, status mail.Status) mail.Outcome {
	o := mail.FromReply(mail.Reply{Code: code, Status: status, Lines: []string{"not now"}}, "mx")
	o.Command = mail.CommandRcpt
	return o
}

var tooMany = atRcpt(452, mail.StatusOverflow)

// takeTwo makes the host take two recipients in a transaction, and at most total in all. The mailbox "full" is full.
func (g *rig) takeTwo(total int, refusal mail.Outcome) {
	var taken int
	g.agent.answer = func(_ mail.Hop, t *mail.Transaction, to mail.Target) mail.Outcome {
		if to == t.Targets[0] {
			taken = 0
		}
		switch {
		case taken == 2 || total == 0:
			return refusal
		case to.Address.Local == "full":
			return atRcpt(452, mail.Status{Class: 4, Subject: 2, Detail: 2})
		}
		taken++
		total--
		return delivered
	}
}

func (g *rig) deferrals() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.events), func(e string) bool { return !strings.HasPrefix(e, fmt.Sprint(mail.EventDefer)) })
}

func TestRecipientsOverAHostsLimitFollowAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		refusal   mail.Outcome
		total     int
		delivered int
		deferred  []string
	}{
		"452 4.5.3":            {tooMany, 100, 5, nil},
		"451 4.5.3":            {atRcpt(451, mail.StatusOverflow), 100, 5, nil},
		"bare 452":             {atRcpt(452, mail.Status{}), 100, 5, nil},
		"a limit for the hour": {tooMany, 3, 3, []string{"DEFER d@x,e@x 4.5.3"}},
		"a full disk":          {atRcpt(452, mail.StatusSystemFull), 100, 2, []string{"DEFER c@x,d@x,e@x 4.3.1"}},
		"greylisting":          {atRcpt(450, mail.Status{}), 100, 2, []string{"DEFER c@x,d@x,e@x 4.0.0"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				g.takeTwo(c.total, c.refusal)
				defer g.start().stop()
				g.send(1, "a@x", "full@x", "b@x", "c@x", "d@x", "e@x")
				pass(time.Second)
				equal(t, "delivered", g.agent.got(), []string{"x a@x", "x b@x", "x c@x", "x d@x", "x e@x"}[:c.delivered])
				equal(t, "deferrals", g.deferrals(), append([]string{"DEFER full@x 4.2.2"}, c.deferred...))
				list, err := g.Messages(g.queue(t, schedule.KindRemote).ID, 10)
				if err != nil || len(list) != 1 || list[0].Attempts != 1 || len(list[0].Recipients) != 6-c.delivered {
					t.Errorf("want one attempt, and %d recipients left: %+v, %v", 6-c.delivered, list, err)
				}
			})
		})
	}
}

// The host answers only when the message has expired, so this attempt is the last one.
func TestRecipientsFollowInTheLastAttemptToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.takeTwo(100, tooMany)
		answer := g.agent.answer
		g.agent.answer = func(hop mail.Hop, tx *mail.Transaction, to mail.Target) mail.Outcome {
			if to.Address.Local == "a" {
				time.Sleep(20 * time.Second)
			}
			return answer(hop, tx, to)
		}
		defer g.start(noNotice, func(c *Config) { c.Retry.Expiration = 10 * time.Second }).stop()
		pass(time.Hour)
		g.send(1, "a@x", "b@x", "c@x", "d@x", "e@x")
		pass(time.Minute)
		equal(t, "delivered", g.agent.got(), []string{"x a@x", "x b@x", "x c@x", "x d@x", "x e@x"})
		if bounces := g.reporter.got(); len(bounces) > 0 {
			t.Errorf("bounces: %q", bounces)
		}
	})
}

func TestFurtherTransactionsKeepToAProvidersLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		w := &fakeWebhooks{}
		hop := mail.Hop{Kind: mail.HopSmartHost, Name: "out", Connector: mail.GUID{7}}
		g.router.set("SMTP:x", hop)
		g.router.set("SMTP:y", hop)
		g.takeTwo(100, tooMany)
		defer g.start(func(c *Config) {
			c.Webhooks = w
			c.Accounts = []quota.Account{{Key: "out", Connectors: []mail.GUID{hop.Connector}, MessagesPerMinute: 6, RecipientsPerMessage: 3}}
		}).stop()
		g.send(1, "a@x", "b@x", "c@x", "d@y", "e@y", "f@y", "g@y", "h@y")
		pass(5 * time.Second)
		if got := g.agent.got(); len(got) != 2 {
			t.Errorf("after 5 seconds, with a message every 10: %q", got)
		}
		pass(40 * time.Second)
		if got := g.agent.got(); len(got) != 8 || g.store.len() != 0 {
			t.Errorf("after 45 seconds: %q, and %d messages left", got, g.store.len())
		}
		if events := w.take(); slices.ContainsFunc(events, func(e string) bool { return strings.HasPrefix(e, "deferred") }) {
			t.Errorf("a webhook hears of a deferral: %q", events)
		}
	})
}
