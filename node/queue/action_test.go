package queue

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/store/spool"
)

// What an action tells stays as it was told, though an order for a message in flight
// comes to its end later, and to a bad one.
func TestTallyIsTheCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		g.start()
		g.send(1, "b@x")
		synctest.Wait()
		gate := make(chan struct{})
		g.agent.mu.Lock()
		g.agent.dial = nil
		g.agent.mu.Unlock()
		g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome {
			<-gate
			return mail.Defer(mail.StatusNotTaken, "later")
		}
		g.send(2, "c@y")
		synctest.Wait()
		g.reporter.mu.Lock()
		g.reporter.err = errors.New("no room")
		g.reporter.mu.Unlock()
		tally, err := g.Act(context.Background(), Selection{}, withReport, false)
		if err != nil || tally.InFlight != 1 || len(tally.Refused) != 1 {
			t.Fatalf("%+v, %v", tally, err)
		}
		g.reporter.mu.Lock()
		g.reporter.err = errors.New("no room at all")
		g.reporter.mu.Unlock()
		close(gate)
		synctest.Wait()
		if len(tally.Refused) != 1 {
			t.Errorf("it changed behind its reader: %v", tally.Refused)
		}
		g.stop()
	})
}

// An order by filter reads each message once, wherever it is, and meets the same ones where
// they cannot be read in a row.
func TestOrderForSomeOfMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		for d := range 5 {
			g.router.set(fmt.Sprintf("SMTP:d%d.example", d), mail.Hop{Kind: mail.HopUnreachable})
		}
		g.start()
		const messages = 1200 // in 2400 places
		waitingMail(t, g, messages)
		var loads, walks atomic.Int64
		g.store.fail = func(call string) error {
			switch call {
			case "load":
				loads.Add(1)
			case "walk":
				walks.Add(1)
			}
			return nil
		}
		act := func(verb Verb, match func(Item) bool) Tally {
			tally, err := g.Act(t.Context(), Selection{Match: match}, Action{Verb: verb, Hold: ondisk.HoldByHand}, false)
			if err != nil || len(tally.Refused) > 0 {
				t.Fatal(tally, err)
			}
			return tally
		}
		one := func(it Item) bool { return it.Envelope.From.Local == "s40" }
		if got := act(VerbFreeze, one); got.Messages != 1 || loads.Load() > messages+10 {
			t.Errorf("%d messages frozen, %d read for it", got.Messages, loads.Load())
		}
		if got := act(VerbFreeze, nil); got.Messages != messages-1 || walks.Load() == 0 {
			t.Errorf("%d messages frozen, %d walks", got.Messages, walks.Load())
		}
		walks.Store(0)
		g.store.fail = func(call string) error {
			if call == "walk" && walks.Add(1) == 1 {
				return spool.ErrCorrupt
			}
			return nil
		}
		if got := act(VerbThaw, nil); got.Messages != messages || walks.Load() != 1 {
			t.Errorf("%d messages thawed, %d walks", got.Messages, walks.Load())
		}
		g.stop()
	})
}
