package secondcopy

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
)

// A node that leaves the organisation copies all its mail to a node that stays, whatever the mode, and then asks that
// keeper to take it over. A takeover carries everything that is known of a message, and survives a crash of either side.
// SMTP would carry neither holds nor freezes. A plain drain hands nothing over, because it often only precedes a reboot.

const (
	// ownTurn is the time that the queues get to deliver mail themselves: after the node has begun to leave, and between
	// two rounds that have handed nothing over. It also bounds the wait for an attempt that is under way.
	ownTurn = time.Second
	// handoverPatience is how long messages stand still for a keeper that may have taken them, and has gone away.
	// It must be shorter than the time after which the queues' watchdog takes them back.
	handoverPatience = 15 * time.Minute
)

func (o *owner) handOverWhileLeaving(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.leaves:
		}
		for pause := ownTurn; pace.Sleep(ctx, pause) && o.settings.Load().leaving; {
			pause = ownTurn
			if begun := o.beginHandovers(ctx); len(begun) > 0 {
				o.awaitHandovers(ctx, begun)
				pause = 0
			}
		}
	}
}

// beginHandovers parks some messages and asks their keepers to take them.
func (o *owner) beginHandovers(ctx context.Context) (begun []mail.ID) {
	var ids []mail.ID
	o.change(func() { ids = o.core.ToHandOver(page) })
	ctx, cancel := context.WithTimeout(ctx, ownTurn)
	defer cancel()
	var all sync.WaitGroup
	for _, id := range ids {
		all.Go(func() {
			if !o.c.Park(ctx, id) {
				return
			}
			asked := false
			o.change(func() {
				if asked = o.settings.Load().leaving && o.core.HandOver(id); asked {
					begun = append(begun, id)
				}
			})
			if !asked {
				o.c.Unpark(id)
			}
		})
	}
	all.Wait()
	return begun
}

// awaitHandovers returns when the result of each handover is known. When ctx ends, the messages stay parked, because
// their keeper may have them. The next start asks it.
func (o *owner) awaitHandovers(ctx context.Context, open []mail.ID) {
	for deadline := time.Now().Add(handoverPatience); len(open) > 0 && pace.Sleep(ctx, newsEvery); {
		if time.Now().After(deadline) {
			o.giveUpHandovers(open)
		}
		open = slices.DeleteFunc(open, func(id mail.ID) (over bool) {
			o.change(func() { over = !o.core.Handing(id) })
			if over {
				o.c.Unpark(id) // The message is still here if the keeper has lost its copy.
			}
			return over
		})
	}
}

func (o *owner) giveUpHandovers(ids []mail.ID) {
	o.c.Logger.Warn("handover_unanswered", zap.Int("messages", len(ids)),
		zap.String("cure", "start the node that was to take the messages; if it has taken them already, they are sent twice"))
	o.change(func() {
		for _, id := range ids {
			o.core.GiveUpHandover(id)
		}
	})
}
