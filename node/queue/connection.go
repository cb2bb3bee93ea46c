package queue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// connection feeds transactions to one connection of the Agent, and receives their outcomes. It implements mail.Feed.
type connection struct {
	c             *Config
	log           *zap.Logger
	dispatcher    *dispatcher
	controlRecord *controlRecord
	quarantine    *quarantine
	settler       *settler

	id    schedule.ConnID
	hop   mail.Hop
	wake  chan bool // true means call Next again, false means close
	ctx   context.Context
	abort context.CancelCauseFunc // breaks the connection

	counted bool        // it is counted in dispatcher.wg
	beat    atomic.Bool // content was read since the watchdog's last check; a flag, because a clock step would falsify a time

	mu   sync.Mutex
	open map[*mail.Transaction]*delivery
	dead bool // conclude has run, so later calls of the agent are ignored
	// panicked is the agent's panic, if there was one.
	panicked error
}

// connect creates the connection for an EffectDial.
func (se *settler) connect(dial schedule.Effect) *connection {
	f := &connection{
		c: se.c, log: se.log, dispatcher: se.dispatcher, controlRecord: se.controlRecord, quarantine: se.quarantine, settler: se,
		id: dial.Conn, hop: dial.Hop, wake: make(chan bool, 1), open: map[*mail.Transaction]*delivery{},
	}
	f.ctx, f.abort = context.WithCancelCause(se.dispatcher.serving)
	return f
}

// delivery is a transaction, and the queue entries that it consists of.
type delivery struct {
	mail.Transaction
	parts    []part
	planned  int    // the number of targets in the plan
	admitted bool   // it counts against the limits of an account
	serial   uint64 // numbers the transactions in the order in which they began
	transfer mail.Transfer
	client   quota.Identity // set if it was admitted
	mailbox  mailboxGate
	// connecting is how long it has waited for its connection to open.
	connecting time.Duration
	// owesReceipt says that its receipt is left to a later commit; see receipt.go.
	owesReceipt bool
}

// part is one entry of a transaction. Its targets are Targets[from:to], and plan has their indexes in the message's plan.
type part struct {
	queue    string
	ref      schedule.Ref
	from, to int
	plan     []int
	// earlier and later are the entry's other targets, if its attempt takes several transactions.
	earlier, later []int
	// failedIn is the entry in which its failed targets wait for the end of their round, or nil.
	failedIn *schedule.Taken
	schedule.Fate
}

// serve runs the connection until it ends.
func (f *connection) serve(verdict *mail.Outcome) {
	defer f.abort(nil)
	var end schedule.Ending
	if verdict != nil {
		f.applyVerdict(*verdict)
	} else {
		end = f.ending(f.guarded())
	}
	f.conclude(end)
}

// conclude reports the end of the connection to the scheduler. It is called when the agent returns or is abandoned, and only
// the first call counts.
func (f *connection) conclude(end schedule.Ending) {
	f.mu.Lock()
	late := f.dead
	f.dead = true
	f.mu.Unlock()
	if late {
		return
	}
	f.reclaim(end.Err)
	f.dispatcher.do(func(now int64) {
		delete(f.dispatcher.connections, f.id)
		f.dispatcher.sched.Closed(f.id, end, now)
	})
	if f.counted {
		f.dispatcher.wg.Done()
	}
}

// guarded runs the agent. A panic in it ends this connection, not the process.
func (f *connection) guarded() (err error) {
	defer func() {
		if p := recover(); p != nil {
			f.log.Error("agent_panic", zap.String("next_hop", f.hop.Name), zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
			f.mu.Lock()
			f.panicked = &panicError{"delivery", p}
			f.mu.Unlock()
			err = fmt.Errorf("internal error: %v", p)
		}
	}()
	f.log.Debug("delivery_started", zap.String("next_hop", f.hop.Name), zap.String("connector", f.hop.ConnectorName))
	err = f.c.Agent.Serve(mail.WithOpening(f.ctx, f), f.hop, f)
	f.log.Debug("delivery_ended", zap.String("next_hop", f.hop.Name), zap.String("connector", f.hop.ConnectorName), zap.Error(err))
	return err
}

func (f *connection) ending(err error) schedule.Ending {
	if err == nil {
		return schedule.Ending{}
	}
	var reject *RejectError
	if errors.As(err, &reject) && !f.hop.ByHand {
		o := reject.Outcome
		o.Result = mail.Failed
		return schedule.Ending{Verdict: &o}
	}
	end := schedule.Ending{Err: err.Error()}
	var refused interface{ Refusal() *mail.Outcome }
	if errors.As(err, &refused) {
		end.Refusal = refused.Refusal()
	}
	var curable interface {
		Fix() (steps, command string)
	}
	if errors.As(err, &curable) {
		end.Cure, end.Command = curable.Fix()
	}
	return end
}

// applyVerdict gives all mail for this next hop the same outcome, without connecting.
func (f *connection) applyVerdict(o mail.Outcome) {
	for t := f.Next(); t != nil; t = f.Next() {
		out := make([]mail.Outcome, len(t.Targets))
		for i := range out {
			out[i] = o
		}
		f.Done(t, out)
	}
}

// reclaim defers the transactions that the agent took and never reported.
func (f *connection) reclaim(why string) {
	f.mu.Lock()
	left := slices.Collect(maps.Keys(f.open))
	panicked := f.panicked
	f.mu.Unlock()
	for _, t := range left {
		if panicked != nil {
			f.abandon(t, f.controlRecord.countCrash(t.Envelope.ID, panicked))
			continue
		}
		f.log.Error("transaction_unreported", zap.Stringer("id", t.Envelope.ID), zap.String("next_hop", f.hop.Name))
		out := make([]mail.Outcome, len(t.Targets))
		for i := range out {
			out[i] = mail.Defer(mail.StatusDropped, "the connection ended without an outcome: "+why)
		}
		f.Done(t, out)
	}
}

// abandon handles a transaction during which the agent panicked. The message waits for crashWait, so that it does not crash
// another connection at once. After maxCrashes it is quarantined.
func (f *connection) abandon(t *mail.Transaction, err error) {
	f.mu.Lock()
	d := f.open[t]
	delete(f.open, t)
	f.mu.Unlock()
	switch {
	case d == nil:
	case errors.Is(err, errCrashed):
		f.quarantine.unreadable(d.taken(), d.Envelope, err)
	default:
		f.postpone(d, err.Error(), crashWait)
	}
}

func (f *connection) Next() *mail.Transaction {
	for {
		var taken []schedule.Taken
		var paced, limited, byMailbox bool
		var serial uint64
		var classes classifier
		f.dispatcher.do(func(now int64) {
			s := f.dispatcher.sched
			classes = f.dispatcher.routedClassifier(now)
			taken = s.Take(f.id, now)
			paced = s.Paced(f.id)
			limited = s.Limited(f.id)
			byMailbox = limited && s.TakeMailboxTurn(f.id, taken, now)
			serial = s.Serial()
		})
		if taken == nil {
			return nil
		}
		d, err := f.settler.assemble(taken)
		if err != nil {
			f.quarantine.unreadable(taken, nil, err)
			continue
		}
		if !f.checkBlock(d) {
			continue
		}
		if !f.checkSender(d, classes.senders) || !f.checkRules(d, classes.rules) || !f.checkSize(d) || !f.checkNotice(d) {
			continue
		}
		if taken[0].Ref.Size == 0 && !f.sized(d) {
			continue
		}
		if limited && !f.admit(d, byMailbox) {
			if byMailbox { // another mailbox may have room
				continue
			}
			return nil
		}
		d.Watcher, d.Transfer, d.Redial, d.serial = f, &d.transfer, taken[0].Redial, serial
		d.connecting = time.Duration(taken[0].Connecting) * time.Millisecond
		if d.Envelope.Size > mail.SizeAlwaysTaken && (f.hop.Kind == mail.HopNode || f.hop.Options.Joins) {
			f.dispatcher.do(func(int64) { d.Long = f.dispatcher.sched.IsLong(f.id, d.Envelope.ID) })
		}
		if f.hop.Rules != "" { // for the bounces of later hosts
			d.Envelope = headerOnly(d.Envelope)
		}
		if paced {
			d.Pacer = f
		}
		if !f.begin(d) {
			return nil
		}
		return &d.Transaction
	}
}

// giveBack returns the entries of a transaction to their queues, and has an action move the misplaced ones.
func (f *connection) giveBack(d *delivery, misplaced []part, move *Action) {
	f.dispatcher.do(func(now int64) {
		for _, p := range misplaced {
			f.dispatcher.sched.Act(p.queue, p.ref, move, now)
		}
		for _, p := range d.parts {
			f.dispatcher.sched.Return(p.queue, p.ref.ID, false, now)
		}
	})
}

// postpone returns the entries of a transaction to their queues for a while, without an attempt.
func (f *connection) postpone(d *delivery, why string, wait time.Duration) {
	f.dispatcher.do(func(now int64) {
		for _, p := range d.parts {
			f.dispatcher.sched.Postpone(p.queue, p.ref.ID, why, now+wait.Milliseconds(), now)
		}
	})
}

// sized tells the scheduler the size of a message that it knew only from its queue on disk. It returns false, and gives the
// entries back, if the message has to wait for the end of another large one.
func (f *connection) sized(d *delivery) (goes bool) {
	f.dispatcher.do(func(now int64) {
		s := f.dispatcher.sched
		if goes = s.Sized(d.parts[0].queue, d.parts[0].ref.ID, d.Envelope.Size, now); !goes {
			for _, p := range d.parts {
				s.Return(p.queue, p.ref.ID, false, now)
			}
		}
	})
	return goes
}

// begin registers a transaction with the connection. If the connection was concluded
// meanwhile, the entries go back to their queues.
func (f *connection) begin(d *delivery) bool {
	if c, ok := d.Content.(*content); ok {
		c.beat = func() { f.beat.Store(true) }
	}
	f.mu.Lock()
	dead := f.dead
	if !dead {
		f.open[&d.Transaction] = d
	}
	f.mu.Unlock()
	if !dead {
		return true
	}
	f.giveBack(d, nil, nil)
	return false
}

func (f *connection) Wait(d time.Duration) bool {
	rest := schedule.RestClose
	f.dispatcher.do(func(now int64) { rest = f.dispatcher.sched.Idle(f.id, now) })
	if rest != schedule.RestSleep {
		return rest == schedule.RestAgain
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case more := <-f.wake:
		return more
	case <-timer.C:
	}
	promised := false
	f.dispatcher.do(func(int64) { promised = f.dispatcher.sched.Unidle(f.id) })
	if promised {
		return <-f.wake
	}
	return false
}

func (f *connection) Progressed(p mail.TransferProgress) (giveUp bool) {
	f.dispatcher.do(func(now int64) { giveUp = f.dispatcher.sched.Progressed(f.id, p, now) })
	return giveUp
}

func (f *connection) Delay() time.Duration { return f.dispatcher.Delay(f.hop) }

func (f *connection) Measured(roundTrip time.Duration) {
	f.dispatcher.do(func(now int64) { f.dispatcher.sched.Measured(f.id, roundTrip, now) })
}

func (f *connection) Waiting(owed time.Duration) {
	f.dispatcher.do(func(now int64) { f.dispatcher.sched.Waiting(f.id, owed, now) })
}

func (f *connection) Resolved(list []mail.HostAddress) (chooses bool) {
	f.dispatcher.do(func(now int64) { chooses = f.dispatcher.sched.Resolved(f.id, list, now) })
	return chooses
}

func (f *connection) NextAddress(failure *mail.Outcome) (index int) {
	f.dispatcher.do(func(now int64) { index = f.dispatcher.sched.NextAddress(f.id, failure, now) })
	return index
}

func (f *connection) Stalled(reason string) {
	f.dispatcher.do(func(int64) { f.dispatcher.sched.Stalled(f.id, reason) })
}

func (f *connection) Done(t *mail.Transaction, outcomes []mail.Outcome) {
	f.mu.Lock()
	d := f.open[t]
	delete(f.open, t)
	dead := f.dead
	f.mu.Unlock()
	if d == nil && dead {
		f.log.Warn("transaction_reported_late", zap.Stringer("id", t.Envelope.ID), zap.String("next_hop", f.hop.Name))
		return
	}
	if d == nil {
		f.log.Error("transaction_reported_twice", zap.Stringer("id", t.Envelope.ID), zap.String("next_hop", f.hop.Name))
		return
	}
	if len(outcomes) != len(t.Targets) {
		f.log.Error("outcomes_miscounted", zap.Stringer("id", t.Envelope.ID), zap.String("next_hop", f.hop.Name),
			zap.Int("targets", len(t.Targets)), zap.Int("outcomes", len(outcomes)))
		// The outcomes cannot be matched to the targets, so the only safe choice is to defer all.
		outcomes = make([]mail.Outcome, len(t.Targets))
		for i := range outcomes {
			outcomes[i] = mail.Defer(mail.Status{Class: 4, Subject: 3}, "internal error: the outcomes of the delivery were miscounted")
		}
	}
	if d.admitted {
		f.spend(d.client, outcomes)
	}
	if !f.leaveForMailbox(d, outcomes) {
		f.settler.finish(d, outcomes, f)
	}
}

// assemble builds one transaction from the entries of a message.
func (se *settler) assemble(taken []schedule.Taken) (*delivery, error) {
	id := taken[0].Ref.ID
	m, err := se.load(id)
	if err != nil {
		return nil, err
	}
	d := &delivery{parts: make([]part, 0, len(taken)), planned: len(m.targets)}
	d.Envelope = aged(m.env, taken[0].Ref)
	if told(taken) != m.env.Notified {
		later := *d.Envelope
		later.Notified = !later.Notified
		d.Envelope = &later
	}
	if taken[0].Ref.Exempt {
		d.Envelope = se.c.thawed(d.Envelope)
	}
	d.Content = &content{store: se.c.Store, id: spool.ID(id), size: m.env.Size}
	d.Released = !slices.ContainsFunc(taken, func(t schedule.Taken) bool { return !t.Ref.Released })
	d.Excused = !slices.ContainsFunc(taken, func(t schedule.Taken) bool { return !t.Ref.Excused && !t.Ref.Released })
	for _, t := range taken {
		d.ReadMarks = append(d.ReadMarks, t.ReadMarks...)
		p := part{queue: t.Queue, ref: t.Ref, from: len(d.Targets)}
		if p.plan, err = targetsOf(t.Ref, len(m.targets)); err != nil {
			return nil, err
		}
		if done, _ := slices.BinarySearch(p.plan, int(p.ref.From)); done < len(p.plan) {
			p.earlier, p.plan = p.plan[:done], p.plan[done:]
		}
		if len(taken) == 1 && len(p.plan) == len(m.targets) {
			d.Targets = m.targets
		} else {
			for _, i := range p.plan {
				d.Targets = append(d.Targets, m.targets[i])
			}
		}
		p.to = len(d.Targets)
		d.Attempt = max(d.Attempt, t.Ref.Attempts+1)
		d.parts = append(d.parts, p)
	}
	return d, nil
}

// aged returns the envelope with its creation time moved by the time that the message was frozen, so that the next server
// does not count that time either.
func aged(env *mail.Envelope, ref schedule.Ref) *mail.Envelope {
	env = withQuarantine(env, "") // a message that is being sent has left quarantine
	began := time.UnixMilli(ref.Created)
	if ref.Created <= env.Begins().UnixMilli() {
		return env
	}
	later := *env
	later.Created = began
	return &later
}

// told reports whether the delay notice was sent for all entries, so that the next server sends none.
func told(taken []schedule.Taken) bool {
	return !slices.ContainsFunc(taken, func(t schedule.Taken) bool { return !t.Ref.Notified })
}

// targetsOf returns the indexes of an entry's targets in a plan of n targets.
func targetsOf(ref schedule.Ref, n int) ([]int, error) {
	t, err := ondisk.DecodeTag(ref.Tag, true)
	if err != nil {
		return nil, err
	}
	if t.Targets == nil {
		t.Targets = make([]int, n)
		for i := range t.Targets {
			t.Targets[i] = i
		}
	}
	if k := len(t.Targets); k == 0 || t.Targets[k-1] >= n {
		return nil, ondisk.ErrTag
	}
	return t.Targets, nil
}

const (
	poisonWait = time.Hour        // retry of a message that can be neither handled nor quarantined
	diskWait   = 10 * time.Second // retry while the spool cannot be read or written
)
