package queue

import (
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

var shopHop = mail.Hop{Kind: mail.HopSmartHost, Name: "shop", Hosts: []string{"shop"}}

// reserveAll matches every sender, unless the lookup fails.
func reserveAll(failing *atomic.Bool) func(*Config) {
	match := func(_ *mail.Envelope, queued mail.Sender) (mail.Sender, error) {
		if failing.Load() {
			return queued, errors.New("the catalog cannot be read")
		}
		return mail.RematchedSender(nil, []uint64{7}), nil
	}
	return func(c *Config) {
		c.Reservations = func() Reservations { return Reservations{Version: 1, Match: match} }
	}
}

func TestMailWaitsWhileItsSenderCannotBeMatched(t *testing.T) {
	for name, dialError := range map[string]error{"the old route works": nil, "the old route is down": errAway} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := deferring().start()
				g.send(1, "a@x")
				pass(time.Second)
				g.stop()

				var failing atomic.Bool
				failing.Store(true)
				g = g.again()
				g.router.set("SMTP:x~", shopHop)
				g.agent.dial = func(h mail.Hop) error {
					if h.Name == shopHop.Name {
						return nil
					}
					return dialError
				}
				g.start(reserveAll(&failing))
				defer g.stop()
				pass(20 * time.Minute)
				equal(t, "while the lookup fails", g.agent.got(), nil)
				failing.Store(false)
				pass(10 * time.Minute)
				equal(t, "afterwards", g.agent.got(), []string{"shop a@x"})
				equal(t, "reports", g.reporter.got(), nil)
			})
		})
	}
}

// The owner has failed before it saw the new senders, so its progress has the old result.
func TestTakeoverFollowsChangedSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner := deferring().start()
		defer owner.stop()
		env := owner.send(1, "a@x")
		pass(time.Second)
		note := NoteOf("ada", "why", time.Now())
		sent := []string{"shop a@x"}
		for name, c := range map[string]struct {
			orders controlData
			want   []string
		}{
			"nothing is frozen":       {controlData{}, sent},
			"the old queue is frozen": {controlData{Frozen: map[string]ondisk.Note{queueTo("x"): note}}, nil},
			"the new route is frozen": {controlData{Patterns: []schedule.FreezePattern{{Pattern: schedule.QueuePattern{NextHop: "shop"}, Note: note}}}, nil},
		} {
			g := newRig()
			g.router.set("SMTP:x~", shopHop)
			g.start(reserveAll(new(atomic.Bool)))
			g.adopt(env, owner.progress(env.ID), must(json.Marshal(c.orders)))
			pass(time.Minute)
			equal(t, name, g.agent.got(), c.want)
			g.act(t, Selection{}, letGo)
			pass(time.Second)
			equal(t, name+", after a thaw", g.agent.got(), sent)
			g.stop()
		}
	})
}
