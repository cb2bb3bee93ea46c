package queue

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

// came is a message that another node hands over, when it has been here that often before.
func (g *rig) came(n, returns int, rcpts ...string) *mail.Envelope {
	env := envelope(n, rcpts...)
	env.FromNode = mail.GUID{7}
	env.Returns = returns
	g.store.accept(env)
	g.Enqueue(env.ID, env)
	return env
}

// A message turns round at once where a line is cut. One that goes on coming back waits,
// longer each time; what is for mailboxes here never does, nor what comes from outside.
func TestMailThatComesBackWaits(t *testing.T) {
	if d := schedule.ReturnDelay(math.MaxInt32); d != time.Hour {
		t.Errorf("the longest delay is %s", d)
	}
	for _, c := range []struct {
		returns int
		waits   time.Duration
	}{{0, 0}, {1, 0}, {2, time.Second}, {3, 3 * time.Second}, {11, 55 * time.Second}, {50, 1225 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig().start()
			defer g.stop()
			g.came(1, c.returns, "b@x", "c@here")
			env := envelope(2, "d@x")
			env.Returns = c.returns
			g.store.accept(env)
			g.Enqueue(env.ID, env)
			synctest.Wait()
			want := []string{"local delivery c@here", "x d@x"}
			if c.waits > 0 {
				equal(t, "delivered at once", g.agent.got(), want)
				pass(c.waits - time.Millisecond)
				equal(t, "delivered while it waits", g.agent.got(), want)
				pass(time.Millisecond)
			}
			want = append(want, "x b@x")
			slices.Sort(want)
			equal(t, "delivered", g.agent.got(), want)
		})
	}
}

// Whoever looks at the queue is told why a message waits, a restart does not shorten it, and
// an administrator may.
func TestReturnDelayIsShownAndKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig().start()
		id := g.came(1, 5, "b@x").ID
		synctest.Wait()
		const until = "2000-01-01 00:00:10Z"
		q := g.queue(t, schedule.KindRemote)
		if want := "mail that came back, at " + until + ": other nodes send it back"; q.State != schedule.Retry || q.WaitingFor != want {
			t.Errorf("%s, waits for %q, want %q", q.State, q.WaitingFor, want)
		}
		if o := g.outlook(t, id); len(o.Blocks) != 1 || o.Blocks[0].Kind != schedule.BlockRetry || schedule.TimeText(o.Leaves.UnixMilli()) != until {
			t.Errorf("forecast %+v", o)
		}
		if err := g.stop(); err != nil {
			t.Fatal(err)
		}
		g = g.again().start()
		pass(9 * time.Second)
		equal(t, "delivered after the restart", g.agent.got(), nil)
		g.Retry(nil, false)
		synctest.Wait()
		equal(t, "delivered", g.agent.got(), []string{"x b@x"})
		g.stop()
	})
}

// Whose mail is late for that reason is told so.
func TestReturnedMailIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig().start()
		defer g.stop()
		env := envelope(1, "b@x")
		env.FromNode = mail.GUID{7}
		env.Returns = 50
		env.Created = env.Created.Add(-testPolicy.DelayNotice)
		g.store.accept(env)
		g.Enqueue(env.ID, env)
		pass(30 * time.Minute)
		if o, ok := g.reporter.outcome("delay b@x"); !ok || o.Status != mail.StatusHopCount || !strings.Contains(o.Text, "other nodes send it back") {
			t.Errorf("%v, %s %q", ok, o.Status, o.Text)
		}
	})
}
