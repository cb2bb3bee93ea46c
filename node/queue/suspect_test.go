package queue

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

func messageFilter(t *testing.T, text string) *filter.Filter {
	t.Helper()
	f, err := filter.Parse(filter.Messages, text)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestSuspectMailIsFrozenFromTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		env := envelope(1, "b@x", "c@y", "d@here")
		env.Quarantine = "clamav: Eicar"
		g.store.accept(env) // and the node died
		g.start(func(c *Config) { c.Rules = []Rule{rule("back", withReport, "b")} })
		pass(24 * time.Hour)
		equal(t, "delivered and reported", append(g.agent.got(), g.reporter.got()...), nil)
		if n := g.seen("FREEZE"); n != 3 {
			t.Errorf("%d events", n)
		}
		g.stop()

		g = g.again().start()
		defer g.stop()
		pass(24 * time.Hour)
		for text, want := range map[string]int{"hold = quarantine": 3, "hold = hand": 0, "hold = none": 0} {
			if got := found(t, g.Runner, Search{Limit: 10, Filter: messageFilter(t, text)}); len(got) != want {
				t.Errorf("%s: %q", text, got)
			}
		}
		if got := g.act(t, Selection{}, letGo); got.Messages != 0 || got.Refused[errSuspect.Error()] == 0 {
			t.Errorf("thawing everything: %+v", got)
		}
		g.act(t, Selection{Match: Matcher(messageFilter(t, "hold = quarantine and recipient = c@y"), "", nil)}, Action{Verb: VerbDelete})
		g.act(t, Selection{IDs: []mail.ID{env.ID}}, letGo)
		synctest.Wait()
		equal(t, "released", slices.Sorted(slices.Values(g.agent.got())), []string{"local delivery d@here", "x b@x"})
	})
}

func TestOutcomeFreezesSuspectRecipients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries := map[string]int{}
		answer := func(_ mail.Hop, tx *mail.Transaction, to mail.Target) mail.Outcome {
			who := to.Address.Local
			if who == "suspect" && !tx.Released {
				return mail.Outcome{Status: mail.StatusDropped, Text: "dlp: secret", Quarantine: true}
			}
			if tries[who]++; who != "fine" && tries[who] == 1 {
				return mail.Defer(mail.StatusNotTaken, "later")
			}
			return mail.Outcome{Result: mail.Delivered, Status: mail.StatusOK}
		}
		g := newRig()
		g.agent.answer = answer
		g.start(func(c *Config) { c.Rules = []Rule{rule("wait", Action{Verb: VerbFreeze}, "suspect")} })
		one := Selection{IDs: []mail.ID{g.send(1, "suspect@x").ID}}
		synctest.Wait()
		g.act(t, one, letGo) // from the rule, which is no release from quarantine
		g.SetRules(nil)
		synctest.Wait()
		two := Selection{IDs: []mail.ID{g.send(2, "fine@x", "suspect@x", "slow@x").ID}}
		pass(24 * time.Hour)
		equal(t, "delivered and reported", append(g.agent.got(), g.reporter.got()...), []string{"x fine@x", "x slow@x"})
		g.act(t, two, letGo)
		synctest.Wait()
		g.stop()

		g = g.again()
		g.agent.answer = answer
		defer g.start().stop()
		pass(time.Hour)
		equal(t, "after a deferral and a restart", g.agent.got(), []string{"x suspect@x"})
		if got := found(t, g.Runner, Search{Limit: 10, Filter: messageFilter(t, "hold = quarantine")}); len(got) != 1 {
			t.Errorf("in quarantine: %q", got)
		}
	})
}

// Who thaws has seen one reason only. An export has the quarantine of its moment.
func TestEachQuarantineNeedsItsThaw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.answer = func(_ mail.Hop, tx *mail.Transaction, _ mail.Target) mail.Outcome {
			return mail.Outcome{Status: mail.StatusNotTaken, Text: "virus", Quarantine: !tx.Released}
		}
		env := envelope(1, "b@x")
		env.Quarantine = "DMARC"
		g.store.accept(env)
		defer g.start().stop()
		for _, want := range []string{"DMARC", "virus", ""} {
			pass(time.Second)
			stored, err := g.store.Load(spool.ID(env.ID))
			if err != nil {
				t.Fatal(err)
			}
			if got, _, err := Waiting(stored); err != nil || got.Quarantine != want || !got.Resolved {
				t.Fatalf("want %q, and resolved: %+v, %v", want, got, err)
			}
			g.act(t, Selection{IDs: []mail.ID{env.ID}}, letGo)
		}
	})
}

func TestThawAfterAFilterFailedIsNoRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen []string
		answers := []mail.Outcome{
			{Status: mail.StatusNotTaken, Text: "it is down", Quarantine: true, Unfiltered: true},
			mail.Defer(mail.StatusNotTaken, "later"),
			{Status: mail.StatusNotTaken, Text: "virus", Quarantine: true},
			delivered,
		}
		g := newRig()
		g.agent.answer = func(_ mail.Hop, tx *mail.Transaction, _ mail.Target) mail.Outcome {
			seen = append(seen, fmt.Sprint(tx.Excused, tx.Released))
			return answers[len(seen)-1]
		}
		defer g.start().stop()
		env := g.send(1, "b@x")
		for range 2 {
			pass(30 * time.Minute)
			g.act(t, Selection{IDs: []mail.ID{env.ID}}, letGo)
		}
		pass(time.Second)
		equal(t, "excused, released", seen, []string{"false false", "true false", "true false", "true true"})
	})
}

func TestReleaseFromARateLimitIsNoReleaseFromAScanner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = "rate limit: client 10.20.4.7 has exceeded 4 recipients in 1h"
		g := newRig()
		for i, c := range [][2]string{
			{"limit@x", limit}, {"two-limits@x", limit + "; " + limit}, {"virus@x", "milter clamav: Eicar"},
			{"virus-first@x", "milter clamav: Eicar; " + limit}, {"unscanned@x", limit + "; not filtered: milter clamav failed: timeout"},
		} {
			env := envelope(i+1, c[0])
			env.Quarantine = c[1]
			g.store.accept(env)
		}
		defer g.start().stop()
		pass(time.Second)
		for text, want := range map[string]int{"hold = limit": 2, "hold = quarantine": 5} {
			if got := found(t, g.Runner, Search{Limit: 10, Filter: messageFilter(t, text)}); len(got) != want {
				t.Errorf("%s: %q", text, got)
			}
		}
		f := messageFilter(t, "hold = limit or recipient = virus@x")
		g.act(t, Selection{Match: Matcher(f, "", nil), Holds: HoldsNamed(f)}, letGo)
		synctest.Wait()
		equal(t, "released", slices.Sorted(slices.Values(g.agent.got())), []string{"x limit@x", "x two-limits@x"})
	})
}
