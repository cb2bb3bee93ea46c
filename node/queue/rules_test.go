package queue

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// A rule that came while a message was held meets it when it is let go, before a
// connection does. Who let it go by hand wants it to move: no rule holds it then.
func TestRulesMeetWhatIsLetGo(t *testing.T) {
	bounce := rule("later", Action{Verb: VerbDelete, Report: true, Status: mail.StatusNoPermission}, "b")
	divert := rule("later", Action{Verb: VerbRedirect, To: RouteOverride{Host: "other", Name: "other"}}, "b")
	hold := rule("later", Action{Verb: VerbFreeze}, "b")
	for name, c := range map[string]struct {
		later   Rule
		byHand  []string // what is delivered when a message is let go that was frozen by hand
		byRule  []string // and when the rule ends that held it
		reports int
	}{
		"bounce":   {bounce, []string{"local delivery a@here", "x c@x"}, []string{"local delivery a@here", "x c@x"}, 1},
		"redirect": {divert, []string{"other b@x", "x c@x"}, []string{"other b@x", "x c@x"}, 0},
		"hold":     {hold, []string{"x b@x", "x c@x"}, []string{"x c@x"}, 0},
	} {
		t.Run(name+" by hand", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				g.agent.dial = func(h mail.Hop) error {
					if h.Name == "x" {
						return errAway
					}
					return nil
				}
				g.start(noNotice)
				env := g.send(1, "b@x", "c@x")
				synctest.Wait()
				one := Selection{IDs: []mail.ID{env.ID}}
				g.act(t, one, byHand)
				g.SetRules([]Rule{c.later})
				pass(time.Hour)
				equal(t, "frozen", g.agent.got(), nil)
				g.agent.mu.Lock()
				g.agent.dial = nil
				g.agent.mu.Unlock()
				g.act(t, one, letGo)
				pass(time.Hour)
				equal(t, "let go", g.agent.got(), c.byHand)
				if n := len(g.reporter.got()); n != c.reports {
					t.Errorf("%d reports", n)
				}
				g.stop()
			})
		})
		t.Run(name+" by rule", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				first := rule("first", Action{Verb: VerbFreeze}, "b")
				first.Action.Match = func(Item) bool { return true }
				first.Until = time.Now().Add(time.Hour).UnixMilli()
				g.start(noNotice, func(cf *Config) { cf.Rules = []Rule{first} })
				g.send(1, "b@x", "c@x")
				pass(time.Minute)
				g.SetRules([]Rule{first, c.later})
				pass(time.Minute)
				equal(t, "held", g.agent.got(), nil)
				pass(2 * time.Hour)
				equal(t, "let go", g.agent.got(), c.byRule)
				if n := len(g.reporter.got()); n != c.reports {
					t.Errorf("%d reports", n)
				}
				if _, held := g.Stopped(); name == "hold" && held[ondisk.RuleHold("later")] != 1 {
					t.Errorf("held %v", held)
				}
				g.stop()
			})
		})
	}
}

// A rule that is taken away while what waits is held against it does nothing more.
func TestRuleTakenAwayMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		g.start(noNotice)
		for n := range 5 {
			g.send(n+1, "b@x")
		}
		synctest.Wait()
		slow := rule("bounce", withReport, "b")
		means := slow.Action.Match
		slow.Action.Match = func(it Item) bool {
			<-time.After(time.Second)
			return means(it)
		}
		g.SetRules([]Rule{slow})
		pass(1500 * time.Millisecond)
		g.SetRules(nil)
		pass(time.Minute)
		if got := g.reporter.got(); len(got) > 1 {
			t.Errorf("%d of 5 messages were returned", len(got))
		}
		g.stop()
	})
}

// Mail that waits is checked again when the rules change, and when it is released. The first
// rule that matches counts then too.
func TestFirstRuleCountsForWaitingMail(t *testing.T) {
	first := rule("1", Action{Verb: VerbRedirect, To: RouteOverride{Host: "first", Name: "first"}}, "b")
	for name, second := range map[string]Action{
		"bounce":   withReport,
		"hold":     {Verb: VerbFreeze},
		"redirect": {Verb: VerbRedirect, To: RouteOverride{Host: "second", Name: "second"}},
	} {
		for _, frozen := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " frozen=", frozen), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newRig()
					away(g)
					defer g.start(noNotice).stop()
					one := Selection{IDs: []mail.ID{g.send(1, "b@x").ID}}
					synctest.Wait()
					if frozen {
						g.act(t, one, byHand)
					}
					g.SetRules([]Rule{first, rule("2", second, "b")})
					pass(time.Minute)
					if frozen {
						g.act(t, one, letGo)
						pass(time.Minute)
					}
					g.agent.mu.Lock()
					g.agent.dial = nil
					g.agent.mu.Unlock()
					pass(2 * time.Hour)
					equal(t, "delivered", g.agent.got(), []string{"first b@x"})
				})
			})
		}
	}
}

// A rule that goes by the next hop does not match what it has redirected. It counts all the same.
func TestRedirectedMailStaysWithItsRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		first := rule("1", Action{Verb: VerbRedirect, To: RouteOverride{Host: "first", Name: "first"}}, "b")
		first.Action.Match = func(it Item) bool { return it.Hop.Name == "x" }
		rules := []Rule{first, rule("2", withReport, "b")}
		defer g.start(noNotice, func(c *Config) { c.Rules = rules }).stop()
		g.send(1, "b@x")
		pass(time.Minute)
		g.SetRules(rules)
		pass(time.Minute)
		equal(t, "returned", g.reporter.got(), nil)
	})
}

// One change of the configuration may bring a rule together with its connector. The rules arrive before the routing table.
func TestRulesWaitForTheTableOfTheirConfiguration(t *testing.T) {
	partner := mail.GUID{7}
	byConnector, err := filter.ParseStored(filter.Messages, "connector = partner")
	if err != nil {
		t.Fatal(err)
	}
	holdByRoute := rule("2", Action{Verb: VerbFreeze}, "b")
	holdByRoute.Filter = byConnector
	holdByRoute.Action.Match = func(it Item) bool { return it.Queue.Connector == "partner" }
	toPartner := rule("2", Action{Verb: VerbRedirect, To: RouteOverride{Connector: partner, Name: "partner"}}, "b")
	for event, second := range map[string]Rule{"REDIRECT": toPartner, "FREEZE": holdByRoute} {
		t.Run(event, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				away(g)
				defer g.start(noNotice).stop()
				g.send(1, "a@y")
				g.send(2, "b@x")
				pass(time.Minute)

				g.router.stale.Store(true)
				g.SetRules([]Rule{rule("1", withReport, "a"), second, rule("3", withReport, "b")})
				synctest.Wait()
				g.router.set("SMTP:z", mail.Hop{Kind: mail.HopMX, Name: "z"}) // This table is still that of the old configuration.
				synctest.Wait()
				if g.seen("FAIL") != 1 || g.seen(event) != 0 {
					t.Errorf("before the table, only the first rule may act: %q", g.events)
				}

				hop := mail.Hop{Kind: mail.HopSmartHost, Name: "host", Connector: partner, ConnectorName: "partner"}
				g.router.set("SMTP:x@"+partner.String(), hop)
				synctest.Wait()
				g.router.stale.Store(false)
				g.router.set("SMTP:x", hop)
				synctest.Wait()
				if g.seen("FAIL") != 1 || g.seen(event) != 1 {
					t.Errorf("after the table, the second rule must precede the third: %q", g.events)
				}
			})
		})
	}
}

// The new table may open a route, so a hold does not wait for it because of a redirect of other mail.
func TestAHoldActsBeforeTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		defer g.start(noNotice).stop()
		g.send(1, "b@x")
		pass(time.Minute)
		g.router.stale.Store(true)
		toPartner := Action{Verb: VerbRedirect, To: RouteOverride{Connector: mail.GUID{7}, Name: "partner"}}
		g.SetRules([]Rule{rule("1", toPartner, "a"), rule("2", Action{Verb: VerbFreeze}, "b")})
		synctest.Wait()
		if g.seen("FREEZE") != 1 {
			t.Errorf("the message is not held: %q", g.events)
		}
	})
}

func TestChoosingARuleAllocatesNothing(t *testing.T) {
	rs := &ruleSet{c: &Config{Now: time.Now}}
	list := []Rule{rule("1", withReport, "a"), rule("2", withReport, "b")}
	it := Item{Envelope: envelope(1, "b@x"), Target: mail.Target{Address: mail.Address{Local: "b", Domain: "x"}}}
	var chosen *Rule
	if n := testing.AllocsPerRun(10, func() { chosen, _ = rs.firstRule(list, it) }); n != 0 || chosen != &list[1] {
		t.Errorf("%v allocations to choose %v", n, chosen)
	}
}

func TestAFilterAllocatesOnlyTheAddress(t *testing.T) {
	match := Matcher(messageFilter(t, "recipient = b@x and size > 1"), "here", noName)
	it := Item{Envelope: envelope(1, "b@x"), Target: mail.Target{Address: mail.Address{Local: "b", Domain: "x"}}, ruled: true}
	var matches bool
	if n := testing.AllocsPerRun(100, func() { matches = match(it) }); n > 1 || !matches {
		t.Errorf("%v allocations for the verdict %v", n, matches)
	}
}

// passes counts how often the queued mail is read from the spool, by queue or as a whole.
func (g *rig) passes() *atomic.Int64 {
	n := new(atomic.Int64)
	g.store.mu.Lock()
	defer g.store.mu.Unlock()
	g.store.fail = func(call string) error {
		if call == "entries" || call == "walk" {
			n.Add(1)
		}
		return nil
	}
	return n
}

func TestAllRulesShareOnePassOverTheQueue(t *testing.T) {
	work := func(rules int) (passes, classified int64) {
		synctest.Test(t, func(t *testing.T) {
			g := newRig()
			away(g)
			var asked atomic.Int64 // each answer costs a judgement of all require rules
			defer g.start(noNotice, func(c *Config) {
				c.Requirements = func() mailrule.Requirements { asked.Add(1); return mailrule.Requirements{} }
			}).stop()
			for n := range 20 {
				g.send(n+1, []string{"a@x", "b@x"}[n%2])
			}
			pass(time.Second)
			var list []Rule
			for n := range rules {
				list = append(list, rule(fmt.Sprint(n), withReport, "nobody"))
			}
			read := g.passes()
			asked.Store(0)
			g.SetRules(append(list, rule("last", Action{Verb: VerbFreeze}, "b")))
			synctest.Wait()
			passes, classified = read.Load(), asked.Load()
			if n := g.seen("FREEZE"); n != 10 {
				t.Errorf("%d messages are held", n)
			}
		})
		return passes, classified
	}
	passes, classified := work(1)
	if p, c := work(50); p > passes+2 || c > 2*classified {
		t.Errorf("50 rules take %d passes and %d classifications, and one rule takes %d and %d", p, c, passes, classified)
	}
}

// The recipients of one entry may each have another rule. The queue is looked up if it is short, and scanned if it is long.
func TestEachQueuedRecipientMeetsItsOwnRule(t *testing.T) {
	for _, others := range []int{0, 1001} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig()
			away(g)
			defer g.start(noNotice).stop()
			g.send(1, "moved@x", "held@x", "bounced@x", "free@x", "held@y", "bounced@y")
			for n := range others {
				g.send(n+2, "dropped@z")
			}
			pass(time.Second)
			g.SetRules([]Rule{
				rule("1", Action{Verb: VerbRedirect, To: RouteOverride{Host: "other", Name: "other"}}, "moved"),
				rule("2", withReport, "bounced"), rule("3", Action{Verb: VerbFreeze}, "held"), rule("4", withReport, "held"),
				rule("5", Action{Verb: VerbDelete, Diverts: true}, "dropped"), rule("6", withReport, "moved"),
			})
			pass(time.Minute)
			g.agent.mu.Lock()
			g.agent.dial = nil
			g.agent.mu.Unlock()
			pass(2 * time.Hour)
			equal(t, "delivered", slices.Sorted(slices.Values(g.agent.got())), []string{"local delivery a@here", "other moved@x", "x free@x"})
			reports := g.reporter.got()
			if len(reports) != 1 || strings.Count(reports[0], "bounced@") != 2 || g.seen("FREEZE") != 2 || g.store.len() != 1 {
				t.Errorf("%d messages are left, %d entries are held, and the bounces are %q", g.store.len(), g.seen("FREEZE"), reports)
			}
		})
	}
}

// A rule tests each recipient separately, whichever others are queued with it.
func TestANegatedRuleHoldsTheOtherRecipientsOfAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		defer g.start(noNotice).stop()
		g.send(1, "free@x", "held@x")
		pass(time.Second)
		match := Matcher(must(filter.Parse(filter.Messages, "recipient != free@x")), "here", func(schedule.Info) string { return "" })
		g.SetRules([]Rule{NewRule(mailrule.Rule{Name: "others", Effect: mailrule.Hold}, match)})
		pass(time.Minute)
		g.agent.mu.Lock()
		g.agent.dial = nil
		g.agent.mu.Unlock()
		pass(2 * time.Hour)
		equal(t, "delivered", g.agent.got(), []string{"x free@x"})
	})
}
