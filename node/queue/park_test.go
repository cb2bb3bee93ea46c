package queue

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestAParkedMessageStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring()
		defer g.start().stop()
		ceded, freed := g.send(1, "open@x", "open@y").ID, g.send(2, "open@x").ID
		pass(time.Second)
		if !g.Park(t.Context(), ceded) || !g.Park(t.Context(), freed) {
			t.Fatal("waiting mail cannot be parked")
		}
		attempts := g.seen("DEFER")
		pass(40 * time.Minute)
		if err := g.Relinquish(t.Context(), []mail.ID{ceded}, "heir"); err != nil {
			t.Error(err)
		}
		pass(time.Second)
		if g.seen("DEFER") != attempts || g.seen("TAKEOVER") != 1 {
			t.Errorf("events of parked mail: %q", g.events)
		}
		g.Unpark(ceded)
		g.Unpark(freed)
		pass(time.Second)
		if g.seen("DEFER") != attempts+1 {
			t.Errorf("events after the parking: %q", g.events)
		}
	})
}

func TestParkingGivesWayToALongAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring()
		answer := g.agent.answer
		g.agent.answer = func(h mail.Hop, tr *mail.Transaction, to mail.Target) mail.Outcome {
			<-time.After(time.Minute)
			return answer(h, tr, to)
		}
		defer g.start().stop()
		id := g.send(1, "open@x").ID
		pass(time.Second)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if g.Park(short, id) {
			t.Error("a message was parked while it was being sent")
		}
		pass(time.Minute)
		if !g.Park(t.Context(), id) { // it stays parked, which must not keep the queues from stopping
			t.Error("the failed parking has left the message in flight")
		}
	})
}
