package queue

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// An order for a message that turns out to be damaged when it is carried out is refused,
// and its giver waits no longer: rules would never be looked at again.
func TestOrderForADamagedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		g.start()
		g.send(1, "b@x")
		synctest.Wait()
		g.store.mu.Lock()
		g.store.fail = func(call string) error {
			if call == "settle" {
				return spool.ErrCorrupt
			}
			return nil
		}
		g.store.mu.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		tally, err := g.Act(ctx, Selection{}, byHand, false)
		if took := time.Since(began); err != nil || took > time.Minute || tally.Messages != 0 || len(tally.Refused) != 1 {
			t.Errorf("after %s: %+v, %v", took, tally, err)
		}
		if len(g.store.Aside()) != 1 {
			t.Error("it is not set aside")
		}
		g.stop()
	})
}

func TestResultsOfATrickleShareSyncs(t *testing.T) {
	for name, c := range map[string]struct {
		messages     int
		gap          time.Duration
		fewest, most int // commits
		waiting      int // the most deliveries that a crash would repeat
	}{
		"a short burst":  {promptCommits, time.Millisecond, promptCommits, promptCommits, 0},
		"sparse mail":    {300, 2 * gatherTime, 300, 300, 0},
		"200 a second":   {1000, 5 * time.Millisecond, 250, 360, 5},
		"10000 a second": {1000, 100 * time.Microsecond, promptCommits, 170, gatherResults - 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig().start()
			defer g.stop()
			stored := func() (messages, commits int) {
				synctest.Wait()
				g.store.mu.Lock()
				defer g.store.mu.Unlock()
				return len(g.store.msgs), g.store.settles
			}
			for i := range c.messages {
				g.send(i+1, "b@x")
				if n, _ := stored(); n > c.waiting {
					t.Fatalf("%s: %d deliveries are not recorded, want at most %d", name, n, c.waiting)
				}
				time.Sleep(c.gap)
			}
			time.Sleep(gatherTime)
			if n, commits := stored(); n != 0 || commits < c.fewest || commits > c.most {
				t.Errorf("%s: %d messages are left after %d commits, want none after %d to %d", name, n, commits, c.fewest, c.most)
			}
		})
	}
}

// Only finished deliveries gather. An administrator waits for an order, and the scheduler for a
// deferred entry.
func TestAwaitedResultsDoNotGather(t *testing.T) {
	for name, c := range map[string]struct {
		result settled
		wait   time.Duration
	}{
		"a delivery": {settled{}, gatherTime},
		"an order":   {settled{done: func(error) {}}, 0},
		"a deferral": {settled{next: &schedule.Ref{}}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			cm := newCommitter(&Config{}, nil, nil, nil, nil)
			began := time.Now()
			cm.syncs.AllowN(began, promptCommits)
			cm.submit([]*settled{{}})
			go cm.submit([]*settled{&c.result})
			if batch := cm.nextBatch(t.Context()); len(batch) != 2 || time.Since(began) != c.wait {
				t.Errorf("%s: a commit of %d results begins after %s, want 2 after %s", name, len(batch), time.Since(began), c.wait)
			}
		})
	}
}
