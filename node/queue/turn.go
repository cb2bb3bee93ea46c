package queue

import (
	"context"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// Withheld reports whether a matching queue has mail that an administrator has stopped, so that ETRN, ATRN and TURN do not get it.
func (d *dispatcher) Withheld(match func(ondisk.Key, mail.Hop) bool) (is bool) {
	d.do(func(int64) { is = d.sched.Withheld(match) })
	return is
}

// Offers reports whether mail waits in the queues that match.
func (d *dispatcher) Offers(match func(ondisk.Key, mail.Hop) bool) (ok bool) {
	d.do(func(int64) { ok = d.sched.Offers(match) })
	return ok
}

// HandOver sends the queues that match over a connection that is already open (ATRN, TURN). It
// returns when serve does; serve is not called if nothing waits.
func (d *dispatcher) HandOver(ctx context.Context, match func(ondisk.Key, mail.Hop) bool, serve func(context.Context, mail.Hop, mail.Feed) error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h := &handover{of: map[*mail.Transaction]*connection{}}
	d.do(func(now int64) {
		for _, e := range d.sched.Adopt(match, now) {
			f := d.connect(e)
			d.connections[e.Conn] = f
			f.counted = true
			d.wg.Add(1) // safe against Wait, because a closed scheduler adopts nothing
			h.connections = append(h.connections, f)
		}
	})
	if len(h.connections) == 0 {
		return
	}
	for _, f := range h.connections {
		// Breaking any of the links ends the connection that they share.
		defer context.AfterFunc(f.ctx, cancel)()
	}
	end := schedule.Ending{}
	if err := serve(ctx, h.connections[0].hop, h); err != nil {
		end.Err = err.Error()
	}
	for _, f := range h.connections {
		f.conclude(end)
		f.abort(nil)
	}
}

// handover serves several links over one connection, one after the other. It does not wait for more mail, because the client
// wants to disconnect.
type handover struct {
	connections []*connection

	mu sync.Mutex
	of map[*mail.Transaction]*connection
}

func (h *handover) Next() *mail.Transaction {
	for _, f := range h.connections {
		if t := f.Next(); t != nil {
			h.mu.Lock()
			h.of[t] = f
			h.mu.Unlock()
			return t
		}
	}
	return nil
}

func (h *handover) Wait(time.Duration) bool { return false }

func (h *handover) Done(t *mail.Transaction, outcomes []mail.Outcome) {
	h.mu.Lock()
	f := h.of[t]
	delete(h.of, t)
	h.mu.Unlock()
	f.Done(t, outcomes)
}
