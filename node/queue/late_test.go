package queue

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

func smartHost(name string, n byte) mail.Hop {
	return mail.Hop{Kind: mail.HopSmartHost, Name: name, Hosts: []string{name + ":25"}, Connector: mail.GUID{n}, ConnectorName: name, Exit: name}
}

// slowToOpen makes each connection take a second, so that the timer of expiry comes first.
func slowToOpen(g *rig) *rig {
	g.agent.dial = func(mail.Hop) error { time.Sleep(time.Second); return nil }
	g.reporter.full = true // reports are noted, but not sent
	return g
}

// arriveLate queues a message that another node has kept for longer than its lifetime here.
func (g *rig) arriveLate(n int, rcpts ...string) {
	env := envelope(n, rcpts...)
	env.Created = env.Created.Add(-72 * time.Hour)
	env.FromNode = mail.GUID{9}
	env.Notified = true
	g.store.accept(env)
	g.Enqueue(env.ID, env)
}

func TestHeldMailIsTriedOnItsNewRoute(t *testing.T) {
	healthy := smartHost("healthy", 2)
	for name, move := range map[string]func(*testing.T, *rig){
		"redirected to a connector": func(t *testing.T, g *rig) {
			g.router.set("SMTP:x@"+healthy.Connector.String(), healthy)
			g.act(t, Selection{}, Action{Verb: VerbRedirect, To: RouteOverride{Connector: healthy.Connector}})
		},
		"redirected by a rule": func(_ *testing.T, g *rig) {
			g.SetRules([]Rule{rule("r", Action{Verb: VerbRedirect, To: RouteOverride{Host: "healthy"}}, "b")})
		},
		"rerouted": func(_ *testing.T, g *rig) { g.router.set("SMTP:x", healthy) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := slowToOpen(newRig())
				g.router.set("SMTP:x", smartHost("provider", 1))
				var greylisted atomic.Bool
				g.agent.answer = func(h mail.Hop, _ *mail.Transaction, _ mail.Target) mail.Outcome {
					if h.Name == "provider" || !greylisted.Swap(true) {
						return mail.FromReply(mail.Reply{Code: 450}, h.Name)
					}
					return delivered
				}
				defer g.start(noNotice, func(c *Config) { c.Retry.Subsequent = 10 * time.Minute }).stop()
				g.Remember(schedule.Memory{Spared: map[string]int64{"provider": time.Now().Add(100 * time.Hour).UnixMilli()}})
				g.send(1, "b@x")
				pass(3*testPolicy.Expiration + time.Minute)
				move(t, g)
				pass(time.Hour)
				equal(t, "delivered", g.agent.got(), []string{"healthy b@x"})
				equal(t, "reports", g.reporter.got(), nil)
			})
		})
	}
}

func TestMailThatArrivesLateIsTried(t *testing.T) {
	sent := []string{"out b@x"}
	returned := []string{"failure to a@here: b@x 4.4.7"}
	for name, c := range map[string]struct {
		prepare            func(*rig)
		delivered, reports []string
	}{
		"the host takes it": {func(*rig) {}, sent, nil},
		"the schedule opens in the evening": {func(g *rig) {
			hop := smartHost("out", 1)
			hop.Options.Timetable = timetable(func(quarter int) bool { return quarter%96 >= 80 })
			g.router.set("SMTP:x", hop)
		}, sent, nil},
		"the directory is away for a moment": {func(g *rig) {
			g.dir.set(errAway)
			time.AfterFunc(time.Hour+time.Minute, func() { g.dir.set(nil) })
		}, sent, nil},
		"the host is away": {func(g *rig) { g.agent.dial = func(mail.Hop) error { return errAway } }, nil, returned},
		"the host defers it": {func(g *rig) {
			g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome {
				return mail.FromReply(mail.Reply{Code: 450}, "out")
			}
		}, nil, returned},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := slowToOpen(newRig())
				g.router.set("SMTP:x", smartHost("out", 1))
				c.prepare(g)
				defer g.start().stop()
				pass(time.Hour) // the grace of the start is over
				g.arriveLate(1, "b@x")
				pass(14 * time.Minute)
				equal(t, "early reports", g.reporter.got(), nil)
				pass(2 * time.Minute)
				equal(t, "reports", g.reporter.got(), c.reports)
				pass(24 * time.Hour)
				equal(t, "delivered", g.agent.got(), c.delivered)
			})
		})
	}
}

// A backlog that is larger than the window and slower than the grace of late mail is sent in full.
func TestMailDoesNotExpireWhileItWaitsItsTurn(t *testing.T) {
	for name, c := range map[string]struct {
		limits quota.Account
		want   int
	}{
		"a limit by the minute":              {quota.Account{MessagesPerMinute: 1}, 100},
		"a daily limit":                      {quota.Account{MessagesPerDay: 30}, 100},
		"a limit that takes more than weeks": {quota.Account{MessagesPerDay: 1}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := slowToOpen(newRig())
				hop := smartHost("out", 1)
				g.router.set("SMTP:x", hop)
				c.limits.Key = "out"
				c.limits.Connectors = []mail.GUID{hop.Connector}
				defer g.start(func(cf *Config) {
					cf.Accounts = []quota.Account{c.limits}
					cf.Limits.Window = 40
				}).stop()
				pass(time.Hour)
				for n := range 100 {
					g.arriveLate(n+1, "b@x")
				}
				pass(7*24*time.Hour + time.Hour)
				if sent, bounced := len(g.agent.got()), len(g.reporter.got()); sent != c.want || bounced != 100-c.want {
					t.Errorf("%d were sent and %d bounced, want %d sent", sent, bounced, c.want)
				}
			})
		})
	}
}

// On a slow link, deferred mail is due again long before its next turn. That must not keep it for ever.
func TestABacklogOfDeferredMailExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := slowToOpen(newRig())
		hop := smartHost("out", 1)
		g.router.set("SMTP:x", hop)
		g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome {
			o := mail.FromReply(mail.Reply{Code: 452, Status: mail.Status{Class: 4, Subject: 2, Detail: 2}}, "out")
			o.Command = mail.CommandRcpt // The full mailbox is the recipient's, so no hold begins.
			return o
		}
		defer g.start(noNotice, func(c *Config) {
			c.Accounts = []quota.Account{{Key: "out", Connectors: []mail.GUID{hop.Connector}, MessagesPerMinute: 1}}
			c.Retry.First = time.Minute
			c.Retry.Second = time.Minute
			c.Retry.Third = time.Minute
			c.Retry.Subsequent = time.Minute
		}).stop()
		const backlog = 30
		for n := range backlog {
			g.send(n+1, "b@x")
		}
		pass(testPolicy.Expiration + 3*time.Hour)
		if bounced := len(g.reporter.got()); bounced != backlog {
			t.Errorf("%d of %d messages have bounced", bounced, backlog)
		}
	})
}

// The mail waits one site before the bridgehead that the provider refuses.
func TestAHoldAtTheExitKeepsMailAtEarlierSites(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		hop         mail.Hop
		heard, ends time.Duration
	}{
		"no path":           {mail.Hop{Kind: mail.HopUnreachable, ConnectorName: "wan", Exit: "provider"}, 8 * day, 7 * day},
		"the node defers":   {mail.Hop{Kind: mail.HopNode, Name: "next", ConnectorName: "wan", Exit: "provider"}, 8 * day, 7 * day},
		"the hold ends":     {mail.Hop{Kind: mail.HopUnreachable, Exit: "provider"}, day, day + 10*time.Minute},
		"another connector": {mail.Hop{Kind: mail.HopUnreachable, Exit: "other"}, day, testPolicy.Expiration},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := deferring()
			g.reporter.full = true
			g.router.set("SMTP:x", c.hop)
			defer g.start(noNotice, func(cf *Config) { cf.Retry.Subsequent = time.Hour }).stop()
			g.send(1, "b@x")
			for age := time.Duration(0); age < c.ends; age += 5 * time.Minute {
				equal(t, name+": early reports", g.reporter.got(), nil)
				if t.Failed() {
					t.Fatalf("after %s", age)
				}
				if age < c.heard && g.ExchangeHolds([]string{"provider"}) != nil {
					t.Fatalf("%s: a hold that was only heard of is passed on", name)
				}
				pass(5 * time.Minute)
			}
			pass(5 * time.Minute)
			if len(g.reporter.got()) != 1 {
				t.Errorf("%s: the reports are %q", name, g.reporter.got())
			}
		})
	}
}

// exitReporter notes the exits that the outcomes of reports name.
type exitReporter struct {
	*fakeReporter
	exits chan string
}

func (r exitReporter) Report(kind ReportKind, env *mail.Envelope, to []mail.Target, outcomes []mail.Outcome, c mail.Content) ([]spool.Incoming, error) {
	r.exits <- outcomes[0].Exit
	return r.fakeReporter.Report(kind, env, to, outcomes, c)
}

// Departure rules choose who gets a report by the exit, however the message fails on its way there.
func TestReportsKnowTheExit(t *testing.T) {
	node := mail.Hop{Kind: mail.HopNode, Name: "next", ConnectorName: "wan", Exit: "provider"}
	for name, c := range map[string]struct {
		hop   mail.Hop
		rules []Rule
		order *Action
	}{
		"it expires without a path":   {hop: mail.Hop{Kind: mail.HopUnreachable, ConnectorName: "wan", Exit: "provider"}},
		"it expires after deferrals":  {hop: node},
		"it is too large":             {hop: mail.Hop{Kind: mail.HopFail, Status: mail.StatusTooLarge, Exit: "provider"}},
		"a rule returns it":           {hop: node, rules: []Rule{rule("no", withReport, "b")}},
		"an administrator returns it": {hop: node, order: &withReport},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := deferring()
			g.reporter.full = true
			g.router.set("SMTP:x", c.hop)
			r := exitReporter{g.reporter, make(chan string, 10)}
			defer g.start(func(cf *Config) {
				cf.Reporter = r
				cf.Rules = c.rules
			}).stop()
			g.send(1, "b@x")
			pass(time.Second)
			if c.order != nil {
				g.act(t, Selection{}, *c.order)
			}
			pass(2 * testPolicy.Expiration)
			if len(r.exits) == 0 {
				t.Errorf("%s: there is no report", name)
			}
			for len(r.exits) > 0 {
				if exit := <-r.exits; exit != "provider" {
					t.Errorf("%s: a report names the exit %q", name, exit)
				}
			}
		})
	}
}
