package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/queue/schedule"
)

// reportsOf returns the sorted reports of one kind, without their status.
func reportsOf(g *rig, kind string) (list []string) {
	for _, r := range g.reporter.got() {
		if rest, ok := strings.CutPrefix(r, kind+" to a@here: "); ok {
			list = append(list, strings.Fields(rest)[0])
		}
	}
	slices.Sort(list)
	return list
}

// The queue is many times longer than its window, and its mail is many lifetimes old.
func TestAFrozenQueueWarnsEachSenderAndKeepsAllMail(t *testing.T) {
	small := func(c *Config) { c.Limits = schedule.Limits{Window: 8} }
	pattern := schedule.QueuePattern{Destination: "x"}
	stops := map[string]struct{ freeze, thaw func(*rig) error }{
		"pattern": {
			func(g *rig) error { _, err := g.FreezeMatching(pattern, NoteOf("ada", "", time.Now())); return err },
			func(g *rig) error { _, err := g.ThawMatching(pattern); return err },
		},
		"outbound": {
			func(g *rig) error { note := NoteOf("ada", "", time.Now()); return g.SetOutbound(&note) },
			func(g *rig) error { return g.SetOutbound(nil) },
		},
	}
	for name, stop := range stops {
		for _, outage := range []time.Duration{0, testPolicy.Expiration - time.Hour, testPolicy.Expiration + time.Hour} {
			t.Run(fmt.Sprint(name, ", then an outage of ", outage), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newRig().start(small)
					if err := stop.freeze(g); err != nil {
						t.Fatal(err)
					}
					var all []string
					for n := range 100 {
						all = append(all, fmt.Sprintf("b%02d@x", n))
						g.send(n+1, all[n])
						pass(time.Duration(n%3) * 10 * time.Minute)
					}
					pass(testPolicy.DelayNotice + 10*time.Minute)
					equal(t, "delay notices", reportsOf(g, "delay"), all)

					pass(10 * 24 * time.Hour)
					equal(t, "bounces", reportsOf(g, "failure"), nil)
					restarted := g.killed()
					g.stop()
					g = restarted
					away(g)
					g.start(small)
					defer g.stop()
					pass(time.Hour)
					if err := stop.thaw(g); err != nil {
						t.Fatal(err)
					}
					pass(outage)
					g.agent.mu.Lock()
					g.agent.dial = nil
					g.agent.mu.Unlock()
					pass(time.Hour)

					equal(t, "further delay notices", reportsOf(g, "delay"), nil)
					if outage > testPolicy.Expiration {
						equal(t, "bounces", reportsOf(g, "failure"), all)
					} else if got := g.agent.got(); len(got) != len(all) {
						t.Errorf("delivered %q, and bounced %q", got, reportsOf(g, "failure"))
					}
				})
			})
		}
	}
}

// A short freeze must not keep a sender waiting for another lifetime.
func TestAShortFreezeDelaysTheBounceBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		g.start()
		defer g.stop()
		g.send(1, "b@x")
		pass(testPolicy.Expiration - 10*time.Minute)
		note := NoteOf("ada", "", time.Now())
		if err := g.SetOutbound(&note); err != nil {
			t.Fatal(err)
		}
		pass(30 * time.Minute)
		if err := g.SetOutbound(nil); err != nil {
			t.Fatal(err)
		}
		pass(29 * time.Minute)
		equal(t, "early bounces", reportsOf(g, "failure"), nil)
		pass(10 * time.Minute)
		equal(t, "bounces", reportsOf(g, "failure"), []string{"b@x"})
	})
}
