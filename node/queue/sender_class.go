package queue

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A queue's class names the entries of the connectors' senders that match its mail. When those lists change, the queue gets its
// new route at once, which may lead to another tenant. checkSender keeps the promise that no message is sent or bounced there.
// rematchLoop moves the mail that no connection takes, so that it does not wait for the wrong host.

// Reservations are the connectors' senders in one routing table. The zero value has none.
type Reservations struct {
	// Version is equal for equal lists.
	Version uint64
	// Match returns the Sender that a queued message has by these lists. With an error, it returns queued.
	Match func(env *mail.Envelope, queued mail.Sender) (mail.Sender, error)
}

func (r Reservations) match(env *mail.Envelope, queued mail.Sender) (mail.Sender, error) {
	if r.Match == nil {
		return queued, nil
	}
	return r.Match(env, queued)
}

// classOf returns the class that a message in a queue should have. With an error, that is the queue's class.
func (r Reservations) classOf(env *mail.Envelope, k ondisk.Key) (class mail.Class, err error) {
	class = k.Class
	if k.Destination.Place == mail.PlaceForeign {
		class.Sender, err = r.match(env, class.Sender)
	}
	return class, err
}

// rematched gives a recipient that has yet to move the route that it will take, so that no rule acts on the wrong route.
func (c *Config) rematched(it Item) Item {
	if class, _ := c.Reservations().classOf(it.Envelope, it.Key); class != it.Key.Class {
		it.Key.Class = class
		it.Hop = c.hop(it.Key)
		it.Queue.NextHop, it.Queue.Connector = it.Hop.Name, it.Hop.ConnectorName
	}
	return it
}

// routedReservations returns the reservations by which all queues are routed. It reroutes them if rerouteLoop has not seen the
// newest table yet. The caller holds mu.
func (d *dispatcher) routedReservations(now int64) Reservations {
	for {
		if r := d.c.Reservations(); r.Version == d.routedBy {
			return r
		}
		d.reroute(now)
	}
}

// checkSender reports whether a message is in the right queues for its sender. Otherwise it gives the entries back, and
// has the misplaced ones moved.
func (f *connection) checkSender(d *delivery, r Reservations) bool {
	if r.Match == nil {
		return true
	}
	var misplaced []part
	var failure error
	for _, p := range d.parts {
		key, _ := ondisk.ParseName(p.queue) // the scheduler has made the name
		if class, err := r.classOf(d.Envelope, key); err != nil {
			failure = err
		} else if class != key.Class {
			misplaced = append(misplaced, p)
		}
	}
	if failure == nil && misplaced == nil {
		return true
	}
	f.dispatcher.do(func(now int64) {
		s := f.dispatcher.sched
		for _, p := range misplaced {
			s.Act(p.queue, p.ref, f.settler.rematchAction(), now)
		}
		for _, p := range d.parts {
			if failure != nil {
				s.Postpone(p.queue, p.ref.ID, failure.Error(), now+diskWait.Milliseconds(), now)
			} else {
				s.Return(p.queue, p.ref.ID, false, now)
			}
		}
	})
	return false
}

// rematchAction moves an entry to the queue for its sender. Mail stays in a frozen queue, because leaving it would be a thaw.
func (se *settler) rematchAction() *Action {
	return &Action{Verb: verbClass, class: func(env *mail.Envelope, k ondisk.Key) mail.Class {
		if _, frozen := se.controlRecord.current().Frozen[k.Name()]; frozen {
			return k.Class
		}
		class, _ := se.c.Reservations().classOf(env, k) // checkSender reports the error
		return class
	}}
}

// rematchRetry is long, because each attempt reads all queued mail.
const rematchRetry = 5 * time.Minute

// rematchLoop matches all queued mail again after a start, a change of the reservations, and the thaw of a queue.
func (r *Runner) rematchLoop(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.rematch:
		case <-retry:
		}
		retry = nil
		if err := r.rematchAll(ctx); err != nil && ctx.Err() == nil {
			r.log.Error("senders_not_applied", zap.Error(err))
			retry = time.After(rematchRetry)
		}
	}
}

func (r *Runner) rematchAll(ctx context.Context) error {
	r.ruleSet.mu.Lock() // Plans that have used older reservations are in their queues once this lock is free.
	reserved := r.c.Reservations().Match != nil
	r.ruleSet.mu.Unlock()
	if !reserved {
		return nil
	}
	var failure atomic.Pointer[error]
	misplaced := func(it Item) bool {
		class, err := r.c.Reservations().classOf(it.Envelope, it.Key)
		if err != nil {
			failure.Store(&err)
		}
		return class != it.Key.Class
	}
	tally, err := r.Act(ctx, Selection{ByRule: true, Match: misplaced}, *r.rematchAction(), false)
	if tally.Messages > 0 {
		r.log.Info("senders_applied", zap.Int("messages", tally.Messages))
	}
	if lookup := failure.Load(); lookup != nil {
		err = errors.Join(err, *lookup)
	}
	for reason := range tally.Refused {
		return errors.Join(err, errors.New(reason))
	}
	return err
}
