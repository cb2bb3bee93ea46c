package queue

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// A frozen pattern stops queues that come later, over a kill too, leaves the others
// alone, and ends with its thaw only.
func TestStandingFreeze(t *testing.T) {
	for name, like := range map[string]schedule.QueuePattern{
		"destination": {Destination: "*.shop.example"},
		"as listed":   {Destination: "SMTP:a.shop.example"},
		"next hop":    {NextHop: "a.shop.*"},
		"both":        {NextHop: "a.shop.*", Destination: "a.shop.example"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig().start()
				if changed, err := g.FreezeMatching(like, NoteOf("ada", "ill", time.Now())); !changed || err != nil {
					t.Fatal(changed, err)
				}
				if changed, err := g.FreezeMatching(like, NoteOf("ada", "ill", time.Now())); changed || err != nil {
					t.Fatal(changed, err)
				}
				g.send(1, "b@a.shop.example", "c@y")
				env := envelope(2, "d@a.shop.example")
				env.Priority = mail.PriorityHigh
				g.store.accept(env)
				g.Enqueue(env.ID, env)
				pass(time.Minute)
				equal(t, "delivered", g.agent.got(), []string{"y c@y"})
				g2 := g.killed()
				g.stop()
				g2.start()
				pass(time.Minute)
				equal(t, "after a kill", g2.agent.got(), nil)
				st := g2.FreezePatterns()
				if len(st) != 1 || st[0].Pattern != like || st[0].Queues != 2 || st[0].Messages != 2 {
					t.Errorf("%+v", st)
				}
				id, _ := g2.idOf(t, "a.shop.example")
				q := g2.byID(t, id)
				want := "`queue thaw " + like.Flags() + "`: frozen by ada: ill; messages do not expire meanwhile"
				if q.State != schedule.Frozen || q.Whole || q.Pattern != like.String() || q.WaitingFor != want || g2.Retry([]string{id}, false).Links != 0 {
					t.Errorf("%+v, want %q", q, want)
				}
				if found, err := g2.ThawMatching(schedule.QueuePattern{Destination: "x"}); found || err != nil {
					t.Error(found, err)
				}
				if found, err := g2.ThawMatching(like); !found || err != nil {
					t.Error(found, err)
				}
				pass(time.Minute)
				equal(t, "thawed", sorted(g2.agent.got()), []string{"a.shop.example b@a.shop.example", "a.shop.example d@a.shop.example"})
				g2.stop()
			})
		})
	}
}

// A queue that the map leads over a frozen next hop stops, and goes when it is led away.
func TestStandingFreezeFollowsTheMap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		over := mail.Hop{Kind: mail.HopSmartHost, Name: "ill", Hosts: []string{"ill:25"}}
		g.router.hops = map[string]mail.Hop{"SMTP:x": over}
		g.start()
		if _, err := g.FreezeMatching(schedule.QueuePattern{NextHop: "ill"}, ondisk.Note{At: 1}); err != nil {
			t.Fatal(err)
		}
		g.send(1, "b@x")
		pass(time.Minute)
		equal(t, "delivered", g.agent.got(), nil)
		g.router.set("SMTP:x", mail.Hop{Kind: mail.HopMX, Name: "well", Domain: "x"})
		pass(time.Minute)
		equal(t, "led away", g.agent.got(), []string{"well b@x"})
		g.router.set("SMTP:x", over)
		g.send(2, "c@x")
		pass(time.Minute)
		equal(t, "led back", g.agent.got(), []string{"well b@x"})
		g.stop()
	})
}

// The local queue and deferred delivery are frozen though there are none at the moment.
func TestStandingFreezeOfKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig().start()
		for _, id := range []string{schedule.IDLocal, schedule.IDDeferred} {
			if _, err := g.FreezeMatching(schedule.QueuePattern{Kind: id}, NoteOf("ada", "", time.Now())); err != nil {
				t.Fatal(err)
			}
			if q := g.byID(t, id); q.State != schedule.Frozen || q.WaitingFor != "`queue thaw "+id+"`: frozen by ada" {
				t.Errorf("%+v", q)
			}
		}
		held := envelope(1, "b@x")
		held.HoldUntil = time.Now().Add(time.Minute)
		g.store.accept(held)
		g.Enqueue(held.ID, held)
		g.send(2, "a@here")
		g.send(3, "c@x")
		pass(30 * time.Minute)
		equal(t, "delivered", g.agent.got(), []string{"x c@x"})
		for _, id := range []string{schedule.IDLocal, schedule.IDDeferred} {
			if found, err := g.ThawMatching(schedule.QueuePattern{Kind: id}); !found || err != nil {
				t.Error(found, err)
			}
		}
		pass(time.Minute)
		equal(t, "thawed", sorted(g.agent.got()), []string{"local delivery a@here", "x b@x", "x c@x"})
		if _, err := g.FreezeMatching(schedule.QueuePattern{}, ondisk.Note{}); !errors.Is(err, errEmptyPattern) {
			t.Error(err)
		}
		g.stop()
	})
}

func sorted(list []string) []string { return slices.Sorted(slices.Values(list)) }

// unstarted orders come before the runner has read from the disk what stands.
var unstarted = map[string]func(*Runner) error{
	"stages": func(r *Runner) error {
		_, err := r.FreezeStages([]string{schedule.IDPreSubmission}, ondisk.Note{})
		return err
	},
	"queues": func(r *Runner) error {
		_, err := r.FreezeQueues([]string{keyFor(2).Name()}, ondisk.Note{})
		return err
	},
	"like": func(r *Runner) error {
		_, err := r.FreezeMatching(schedule.QueuePattern{NextHop: "y"}, ondisk.Note{})
		return err
	},
	"outbound": func(r *Runner) error { return r.SetOutbound(&ondisk.Note{}) },
	"thaw":     func(r *Runner) error { _, err := r.ThawQueues([]string{keyFor(1).Name()}); return err },
	"one like": func(r *Runner) error { _, err := r.ThawMatching(schedule.QueuePattern{NextHop: "y"}); return err },
	"routed":   func(r *Runner) error { _, err := r.ThawStages([]string{schedule.IDPreSubmission}); return err },
	"act": func(r *Runner) error {
		_, err := r.Act(context.Background(), Selection{}, Action{Verb: VerbThaw}, false)
		return err
	},
}

// Such an order adds to what stands, and does not replace it.
func TestOrdersBeforeTheStart(t *testing.T) {
	for name, order := range unstarted {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				g.store.control, _ = json.Marshal(controlData{Frozen: map[string]ondisk.Note{keyFor(1).Name(): {}, keyFor(3).Name(): {}}})
				r := New(g.config())
				ordered, ended := make(chan error, 1), make(chan error, 1)
				go func() { ordered <- order(r) }()
				synctest.Wait()
				ctx, cancel := context.WithCancel(t.Context())
				go func() { ended <- r.Run(ctx) }()
				if err := <-ordered; err != nil {
					t.Error(err)
				}
				cancel()
				if err := <-ended; err != nil {
					t.Error(err)
				}
				var left controlData
				if err := json.Unmarshal(g.store.control, &left); err != nil {
					t.Fatal(err)
				}
				if _, ok := left.Frozen[keyFor(3).Name()]; !ok {
					t.Errorf("kept: %s", g.store.control)
				}
			})
		})
	}
}

// Where what stands cannot be read, nothing is written over it.
func TestOrdersOverUnreadOnes(t *testing.T) {
	for name, order := range unstarted {
		t.Run(name, func(t *testing.T) {
			g := newRig()
			g.store.control = []byte("{")
			r := New(g.config())
			failed := r.Run(t.Context())
			if failed == nil {
				t.Fatal("it starts")
			}
			err := order(r)
			if err != nil && !errors.Is(err, failed) {
				t.Error(err)
			}
			if got := string(g.store.control); got != "{" {
				t.Errorf("kept: %s", got)
			}
		})
	}
}

func keyFor(d int) ondisk.Key {
	return ondisk.KeyOf(mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: "d" + strconv.Itoa(d)}, mail.Class{}, nil)
}
