package queue

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

func TestCedeInEveryState(t *testing.T) {
	sp := &spoiledSpool{Spool: openSpool(t, t.TempDir()), bad: map[spool.ID]string{}, err: spool.ErrCorrupt}
	defer sp.Close()
	g := newRig()
	away(g)
	g.agent.answer = reading
	config := func(c *Config) {
		c.Store = sp
		c.Limits.Window = 4
		c.Copied = func(mail.ID) bool { return true }
	}
	var ids []mail.ID
	accept := func(to ...string) spool.ID {
		env := envelope(len(ids), to...)
		acceptInto(t, sp.Spool, env)
		ids = append(ids, env.ID)
		return spool.ID(env.ID)
	}
	for range 40 {
		accept("a@x", "b@y")
	}
	sp.bad[accept("a@here", "b@y")] = "body"
	sp.bad[accept("a@x", "b@y")] = "records"
	g.start(config)
	waitFor(t, "all are planned or set aside", func() bool { return len(sp.Aside()) == 2 && len(must(sp.Submitted(spool.ID{}, 1))) == 0 })
	g.act(t, Selection{IDs: ids[:3]}, byHand)
	must(g.FreezeStages([]string{schedule.IDRouting}, byHand.Note))
	g.stop()
	accept("a@x", "b@y")
	sp.bad[spool.ID(ids[30])] = "records" // nobody has noticed

	g.start(config)
	defer g.stop()
	for range 2 {
		if err := g.Relinquish(t.Context(), ids, "keeper"); err != nil {
			t.Fatal(err)
		}
		sp.repair()
	}
	all := spool.Tally{Messages: 43, Recipients: 86}
	if l := expectBalance(t, sp.Spool, all); l[spool.Ceded] != all || g.seen("TAKEOVER") != 43 {
		t.Errorf("%d events, ledger %v", g.seen("TAKEOVER"), l)
	}
	equal(t, "reports", g.reporter.got(), nil)
	waitFor(t, "no queue counts a message", func() bool {
		n := int64(len(must(sp.Queues())))
		for _, q := range g.List() {
			n += q.Messages
		}
		return n == 0
	})
}

func TestCedeWaitsForTheAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring()
		answer := g.agent.answer
		g.agent.answer = func(h mail.Hop, tr *mail.Transaction, to mail.Target) mail.Outcome {
			<-time.After(time.Minute)
			return answer(h, tr, to)
		}
		defer g.start().stop()
		ids := []mail.ID{g.send(1, "done@x", "open@x").ID, g.send(2, "done@y").ID}
		pass(time.Second)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := g.Relinquish(short, ids, "keeper"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("in flight: %v", err)
		}
		if err := g.Relinquish(t.Context(), ids, "keeper"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if left := must(g.store.Queues()); len(left) != 0 || g.seen("SEND") != 2 || g.seen("TAKEOVER") != 1 {
			t.Errorf("left %v after %q", left, g.events)
		}
	})
}

// A node that starts opens no connection until it has asked its keepers.
func TestCedeWhileConnectionsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		asked := make(chan struct{})
		g.router.set("SMTP:x", mail.Hop{Kind: mail.HopNode, Name: "x", Server: mail.GUID{1}})
		g.agent.dial = func(mail.Hop) error { <-asked; return nil }
		defer g.start().stop()
		env := g.send(1, "a@x", "a@y", "a@here")
		g.send(2, "b@x")
		pass(30 * time.Minute)
		if err := g.Relinquish(t.Context(), []mail.ID{env.ID}, "keeper"); err != nil {
			t.Error(err)
		}
		close(asked)
		pass(time.Second)
		equal(t, "delivered", g.agent.got(), []string{"x b@x"})
		for _, kind := range schedule.StallKinds() {
			if g.Stalls(kind) != 0 {
				t.Errorf("%d stalls of a %s", g.Stalls(kind), kind)
			}
		}
	})
}

func TestDamageWithACopyIsToldLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig().start(func(c *Config) { c.Copied = func(mail.ID) bool { return true } })
		defer g.stop()
		synctest.Wait()
		id := envelope(1).ID
		g.store.reports([]spool.Incoming{{ID: spool.ID(id), Envelope: []byte("?")}})
		g.Enqueue(id, nil)
		for n, wait := range []time.Duration{time.Minute, noticeWait} {
			pass(wait)
			if len(g.reporter.notices()) != n {
				t.Errorf("after %s: %v", wait, g.reporter.notices())
			}
		}
	})
}
