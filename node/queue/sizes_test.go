package queue

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// A limit that is added tells apart what waits already: with a class of its own, a message
// that is too large stays, and the small ones go. That holds over a restart, for what
// is on disk only, and for what is frozen.
func TestSizeLimitMeetsWhatWaits(t *testing.T) {
	for name, before := range map[string][]int64{"no limit before": nil, "a greater one": {1 << 20}, "a smaller one": {10}} {
		for _, restart := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var limits atomic.Pointer[[]int64]
					limits.Store(&before)
					config := func(c *Config) {
						c.SizeLimits = func() []int64 { return *limits.Load() }
						c.Limits = schedule.Limits{Window: 2}
					}
					g := newRig()
					away(g)
					g.start(noNotice, config)
					for i, size := range []int64{100, 5000, 200, 6000, 300, 7000} {
						env := envelope(i+1, "b@x", "c@x")
						env.Size = size
						g.store.accept(env)
						g.Enqueue(env.ID, env)
					}
					synctest.Wait()
					id := mail.ID{}
					if list, err := g.Messages("", 0); err != nil {
						t.Fatal(err)
					} else {
						id = list[1].ID
					}
					g.act(t, Selection{IDs: []mail.ID{id}}, byHand)
					after := append([]int64{1000}, before...)
					if len(before) > 0 && before[0] < 1000 {
						after = []int64{before[0], 1000}
					}
					limits.Store(&after)
					if restart {
						g.stop()
						g = g.again()
						away(g)
						g.start(noNotice, config)
					} else {
						g.router.set("SMTP:nobody", mail.Hop{}) // the map changes
					}
					pass(time.Second)
					small := int64(0)
					for _, q := range g.List() {
						if q.Messages == 0 {
							continue
						}
						k, err := ondisk.ParseName(q.Name)
						if err != nil {
							t.Fatal(err)
						}
						if k.Class.Size <= 1000 {
							small += q.Messages
						}
						list, err := g.Messages(q.ID, 0)
						if err != nil {
							t.Fatal(err)
						}
						for _, m := range list {
							if (m.Size <= 1000) != (k.Class.Size <= 1000) || m.ID == id && m.Hold != ondisk.HoldByHand {
								t.Errorf("%d octets in class %d: %+v", m.Size, k.Class.Size, m)
							}
						}
					}
					if small != 3 {
						t.Errorf("%d are small", small)
					}
					if n := g.seen("REDIRECT"); n != 0 {
						t.Errorf("%d events", n)
					}
					g.stop()
				})
			})
		}
	}
}

// limitedRouter has no route for the domain x above a size limit.
type limitedRouter struct {
	*fakeRouter
	limit *atomic.Int64
}

func (r limitedRouter) Hop(d mail.Destination, c mail.Class, visited []mail.GUID) mail.Hop {
	if d.Domain == "x" && c.Size > r.limit.Load() {
		return mail.Hop{Kind: mail.HopFail, Name: "no route", Status: mail.StatusTooLarge, Reason: "too large"}
	}
	return r.fakeRouter.Hop(d, c, visited)
}

func TestLowerSizeLimitStopsOnlyLargeMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limit atomic.Int64
		limit.Store(50 << 20)
		g := newRig()
		away(g)
		g.start(noNotice, func(c *Config) {
			c.Router = limitedRouter{g.router, &limit}
			c.SizeLimits = func() []int64 { return []int64{limit.Load()} }
		})
		defer g.stop()
		for i := range 200 {
			g.send(i, "b@x")
		}
		large := envelope(200, "b@x")
		large.Size = 2 << 20
		g.store.accept(large)
		g.Enqueue(large.ID, large)
		pass(time.Second)
		limit.Store(1 << 20)
		g.router.set("SMTP:nobody", mail.Hop{}) // the map changes
		pass(time.Second)
		g.agent.mu.Lock()
		g.agent.dial = nil
		g.agent.mu.Unlock()
		pass(testPolicy.Expiration / 2)
		if sent, bounced := len(g.agent.got()), g.seen("FAIL"); sent != 200 || bounced != 0 {
			t.Errorf("%d messages were sent and %d have bounced, want the large one to wait", sent, bounced)
		}
		pass(testPolicy.Expiration)
		equal(t, "reports", g.reporter.got(), []string{"failure to a@here: b@x 5.2.3"})
	})
}
