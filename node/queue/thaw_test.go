package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

func onServers(r Rule, servers ...mail.GUID) Rule {
	r.AppliesTo = func(g mail.GUID) bool { return slices.Contains(servers, g) }
	return r
}

func TestAThawOverrulesTheRulesOfItsServer(t *testing.T) {
	first := mail.GUID{1}
	next := mail.GUID{2}
	hold := rule("audit", Action{Verb: VerbFreeze}, "b")
	for name, c := range map[string]struct {
		rule Rule
		want []string
	}{
		"a rule of all servers":          {hold, []string{"x b@x"}},
		"a rule of both servers":         {onServers(hold, first, next), []string{"x b@x"}},
		"a rule of the next server only": {onServers(hold, next), nil},
		"a rule that bounces":            {rule("no", withReport, "b"), nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig()
			g.reporter.full = true
			defer g.start(func(cf *Config) {
				cf.Self = next
				cf.Rules = []Rule{c.rule}
			}).stop()
			env := envelope(1, "b@x")
			env.FromNode = first
			env.ThawedOn = []mail.GUID{first}
			g.store.accept(env)
			g.Enqueue(env.ID, env)
			pass(time.Minute)
			equal(t, name, g.agent.got(), c.want)
		})
	}
}

// Both recipients wait for one link. The thaw of one must not speak for the other.
func TestAThawLeavesWithItsRecipientsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		opens := time.Now().Add(time.Minute)
		for _, domain := range []string{"SMTP:x", "SMTP:y"} {
			g.router.set(domain, mail.Hop{Kind: mail.HopNode, Name: "next", Server: mail.GUID{2}})
		}
		g.agent.dial = func(mail.Hop) error { time.Sleep(time.Until(opens)); return nil }
		g.agent.answer = func(_ mail.Hop, tx *mail.Transaction, to mail.Target) mail.Outcome {
			if thawed := slices.Contains(tx.Envelope.ThawedOn, mail.GUID{1}); thawed != (to.Address.Local == "b") {
				t.Errorf("%s leaves as thawed: %v", to.Address, thawed)
			}
			return delivered
		}
		defer g.start(func(c *Config) {
			c.Self = mail.GUID{1}
			c.Rules = []Rule{rule("audit", Action{Verb: VerbFreeze}, "b")}
		}).stop()
		g.send(1, "b@x", "c@y")
		pass(time.Second)
		g.act(t, Selection{}, letGo)
		pass(time.Hour)
		equal(t, "delivered", g.agent.got(), []string{"next b@x", "next c@y"})
	})
}

func TestAThawFollowsARedirectToAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := rule("1", Action{Verb: VerbFreeze}, "")
		hold.Action.Match = func(Item) bool { return true }
		g := newRig()
		var thawedOn []string
		defer g.start(func(c *Config) {
			c.Self = mail.GUID{1}
			c.Rules = []Rule{hold, rule("2", Action{Verb: VerbDelete, Diverts: true, Address: mail.Address{Local: "c", Domain: "x"}}, "b")}
			c.Copy = func(e *mail.Envelope, _ mail.Content) (spool.Incoming, error) {
				thawedOn = append(thawedOn, fmt.Sprint(e.ThawedOn))
				return spool.Incoming{}, errAway
			}
		}).stop()
		away(g)
		g.send(1, "b@x")
		pass(time.Second)
		g.act(t, Selection{}, letGo)
		synctest.Wait()
		equal(t, "the new message is thawed on", slices.Compact(thawedOn), []string{fmt.Sprint([]mail.GUID{{1}})})
	})
}

// The keeper does not have the rule of the owner, and has not stored the content yet.
func TestARuleOfTheOwnerHoldsWhatItMatchesUntilItEnds(t *testing.T) {
	subject := func(text string) Rule {
		f, err := filter.Parse(filter.Messages, "header.Subject = "+text)
		if err != nil {
			t.Fatal(err)
		}
		r := rule("audit", Action{Verb: VerbFreeze}, "")
		r.Action.Match = Matcher(f, "owner", func(schedule.Info) string { return "" })
		return r
	}
	for name, c := range map[string]struct {
		rule       Rule
		told, held bool
	}{
		"it matches":                   {subject("audit"), false, true},
		"it does not match":            {subject("other"), false, false},
		"the owner has told of a hold": {rule("audit", Action{Verb: VerbFreeze}, "b"), true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			env := envelope(1, "b@x")
			progress := []byte(nil)
			if c.told {
				owner := newRig().start(func(cf *Config) { cf.Rules = []Rule{c.rule} })
				defer owner.stop()
				owner.send(1, "b@x")
				pass(time.Second)
				progress = owner.progress(env.ID)
			}
			elsewhere := c.rule
			elsewhere.Elsewhere = true
			g := newRig().start(func(cf *Config) { cf.Rules = []Rule{elsewhere} })
			defer g.stop()
			g.adopt(env, progress, nil, c.rule)
			pass(2 * testPolicy.Expiration)
			if _, held := g.Stopped(); (held[c.rule.Action.Hold] == 1) != c.held || (len(g.agent.got()) == 0) != c.held {
				t.Errorf("%s: held %v, delivered %q", name, held, g.agent.got())
			}
			for _, q := range g.List() {
				if q.Messages > 0 && !strings.HasPrefix(q.WaitingFor, "the end of rule audit;") {
					t.Errorf("%s: it waits for %s", name, q.WaitingFor)
				}
			}
			g.SetRules(nil)
			pass(time.Second)
			equal(t, name+", rule deleted", g.agent.got(), []string{"x b@x"})
		})
	}
}

// A rule that no longer names this server releases what it held here.
func TestARuleThatMovesElsewhereReleasesItsMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := rule("audit", Action{Verb: VerbFreeze}, "b")
		g := newRig().start(func(c *Config) { c.Rules = []Rule{hold} })
		defer g.stop()
		g.send(1, "b@x")
		pass(time.Second)
		hold.Elsewhere = true
		g.SetRules([]Rule{hold})
		g.send(2, "b@y")
		pass(time.Second)
		equal(t, "delivered", g.agent.got(), []string{"x b@x", "y b@y"})
	})
}
