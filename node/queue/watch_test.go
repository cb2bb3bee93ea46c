package queue

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

// wedged is an agent that, for one hop, takes a message and never comes back, not
// even when its connection is broken, until the test lets it.
type wedged struct {
	*fakeAgent
	hop   string
	first int // so many connections wedge
	free  chan struct{}
	late  func(feed mail.Feed, t *mail.Transaction) // then
}

func (a *wedged) Serve(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	a.mu.Lock()
	wedge := hop.Name == a.hop && a.first > 0
	if wedge {
		a.first--
	}
	a.mu.Unlock()
	if !wedge {
		return a.fakeAgent.Serve(ctx, hop, feed)
	}
	t := feed.Next()
	<-a.free
	if a.late != nil {
		a.late(feed, t)
	}
	return nil
}

// A delivery that never returns costs a link with one connection an hour, not its mail. What it had
// goes out once, and what the delivery says long after changes nothing.
func TestWatchdogFreesWedgedDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		g := newRig()
		a := &wedged{fakeAgent: g.agent, hop: "x", first: 1, free: make(chan struct{})}
		a.late = func(feed mail.Feed, tr *mail.Transaction) {
			feed.Done(tr, []mail.Outcome{delivered})
			if feed.Next() != nil || feed.Wait(time.Minute) {
				t.Error("a delivery that was given up gets more mail")
			}
		}
		g.start(func(c *Config) {
			c.Agent = a
			c.Logger = zap.New(core)
			c.Retry.Stuck = testStuck
			c.Limits.PerLink = 1
		})
		g.send(1, "a@x")
		g.send(2, "b@x")
		pass(testStuck - time.Minute)
		equal(t, "delivered while the delivery may live", g.agent.got(), nil)
		pass(3 * time.Minute)
		if q := g.queue(t, schedule.KindRemote); q.Messages != 1 || !strings.Contains(q.LastError, "watchdog") && !strings.Contains(q.WaitingFor, "given up") {
			t.Errorf("after it was given up: %+v", q)
		}
		pass(15 * time.Second) // the quick retry of that message
		equal(t, "delivered", g.agent.got(), []string{"x a@x", "x b@x"})
		if n := g.Stalls(schedule.StallConnection); n != 2 {
			t.Errorf("%d stalls of connections, want 2: broken, given up", n)
		}
		close(a.free)
		pass(0)
		equal(t, "delivered in the end", g.agent.got(), []string{"x a@x", "x b@x"})
		if logs.FilterMessage("transaction_reported_late").Len() != 1 || logs.FilterMessage("queue_stalled").Len() != 2 {
			t.Errorf("logged %v", logs.All())
		}
		if g.store.len() != 0 {
			t.Errorf("%d messages are left", g.store.len())
		}
		if err := g.stop(); err != nil {
			t.Error(err)
		}
	})
}

const testStuck = 30 * time.Minute

// A node with such a delivery can be stopped; the message stays queued.
func TestStopWithWedgedDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		a := &wedged{fakeAgent: g.agent, hop: "x", first: 1, free: make(chan struct{})}
		g.start(func(c *Config) { c.Agent = a })
		g.send(1, "a@x")
		pass(time.Second)
		if err := g.stop(); err == nil {
			t.Error("the drain had nothing in flight")
		}
		if g.store.len() != 1 {
			t.Errorf("%d messages are left, want 1", g.store.len())
		}
		close(a.free)
	})
}
