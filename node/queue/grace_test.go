package queue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// Mail that has outlived its time where nobody could send it is tried before it is given up.
func TestOldMailIsTriedWhenItResumes(t *testing.T) {
	const weekend = 72 * time.Hour
	released := func(call string) func(*testing.T, *rig, *brittle) {
		return func(t *testing.T, g *rig, s *brittle) {
			env := envelope(1, "b@x")
			s.mu.Lock()
			s.bad[spool.ID(env.ID)] = call
			s.mu.Unlock()
			g.store.accept(env)
			g.Enqueue(env.ID, nil)
			pass(weekend)
			s.repair()
			if err := g.Release(env.ID); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, resume := range map[string]func(*testing.T, *rig, *brittle){
		"released":                released("body"),
		"released without a plan": released("load"),
		"taken over": func(_ *testing.T, g *rig, _ *brittle) {
			env := envelope(1, "b@x")
			pass(weekend)
			g.adopt(env, nil, nil)
		},
	} {
		for host, away := range map[string]bool{"there": false, "away": true} {
			t.Run(name+", the host is "+host, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newRig()
					start := time.Now()
					s := &brittle{fakeStore: g.store, bad: map[spool.ID]string{}}
					g.agent.answer = openingFirst
					g.agent.dial = func(hop mail.Hop) error {
						time.Sleep(time.Second)
						if away && hop.Name == "x" && time.Since(start) > weekend {
							return errAway
						}
						return nil
					}
					g.start(func(c *Config) { c.Store = s })
					defer g.stop()
					resume(t, g, s)
					pass(14 * time.Minute)
					equal(t, "reports", g.reporter.got(), nil)
					if away {
						pass(2 * time.Minute)
						equal(t, "reports", g.reporter.got(), []string{"failure to a@here: b@x 4.4.7"})
					} else {
						equal(t, "delivered", g.agent.got(), []string{"x b@x"})
					}
				})
			})
		}
	}
}
