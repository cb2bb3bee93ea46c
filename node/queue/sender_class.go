package queue

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/mailrule"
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

// classifier has the parts of one routing table on which the class of queued mail depends, apart from its size.
type classifier struct {
	senders Reservations
	rules   mailrule.Requirements
}

func (c *Config) classifier() classifier { return classifier{c.Reservations(), c.Requirements()} }

func (cl classifier) version() [2]uint64 { return [2]uint64{cl.senders.Version, cl.rules.Version} }

// classOf is like [Reservations.classOf] for one recipient, whose require rules it names too.
func (cl classifier) classOf(it Item) (mail.Class, error) {
	class, err := cl.senders.classOf(it.Envelope, it.Key)
	class.Rules = requiredIn(it.Key, cl.rules, it.Envelope, it.Target, it.details)
	return class, err
}

// rematched gives a recipient that has yet to move the route that it will take, so that no rule acts on the wrong route.
func (c *Config) rematched(it Item) Item {
	if class, _ := c.classifier().classOf(it); class != it.Key.Class {
		it.Key.Class = class
		it.Hop = c.hop(it.Key)
		it.Queue.NextHop, it.Queue.Connector = it.Hop.Name, it.Hop.ConnectorName
	}
	return it
}

// routedClassifier returns the classifier by which all queues are routed. It reroutes them if rerouteLoop has not seen the
// newest table yet. The caller holds mu.
func (d *dispatcher) routedClassifier(now int64) classifier {
	for {
		if cl := d.c.classifier(); cl.version() == d.routedBy {
			return cl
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
	switch {
	case failure != nil:
		f.postpone(d, failure.Error(), diskWait)
	case misplaced != nil:
		f.giveBack(d, misplaced, f.settler.rematchAction())
	default:
		return true
	}
	return false
}

// rematchAction moves recipients to the queue for their sender and their require rules. Mail stays in a frozen queue, because
// leaving it would be a thaw.
func (se *settler) rematchAction() *Action {
	return &Action{Verb: verbClass, class: func(it Item) mail.Class {
		if _, frozen := se.controlRecord.current().Frozen[it.Key.Name()]; frozen {
			return it.Key.Class
		}
		class, _ := se.c.classifier().classOf(it) // checkSender reports the error
		return class
	}}
}

// rematchRetry is long, because each attempt reads all queued mail.
const rematchRetry = 5 * time.Minute

// rematchLoop matches all queued mail again after a start, a change of the classifier, and the thaw of a queue.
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
	r.ruleSet.mu.Lock() // Plans that have used an older classifier are in their queues once this lock is free.
	cl := r.c.classifier()
	r.ruleSet.mu.Unlock()
	hadRules := r.controlRecord.current().Requirements
	if cl.senders.Match == nil && cl.rules.Version == 0 && hadRules == 0 {
		return nil
	}
	if cl.rules.Version != hadRules { // first, because the keeper of the second copies compares it with its own
		r.controlRecord.mu.Lock()
		err := r.controlRecord.update(func(d *controlData) { d.Requirements = cl.rules.Version })
		r.controlRecord.mu.Unlock()
		if err != nil {
			return err
		}
	}
	// A pass takes the recipients of one class out of each entry.
	for {
		if moved, err := r.rematchOnce(ctx); moved == 0 || err != nil {
			return err
		}
	}
}

func (r *Runner) rematchOnce(ctx context.Context) (moved int, _ error) {
	var failure atomic.Pointer[error]
	misplaced := func(it Item) bool {
		class, err := r.c.classifier().classOf(it)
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
		return tally.Messages, errors.Join(err, errors.New(reason))
	}
	return tally.Messages, err
}
