package queue

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// dispatcher gives the scheduler its inputs and performs its effects. It owns the
// connections and the clock.
type dispatcher struct {
	c      *Config
	log    *zap.Logger
	intake *intake // is told of clock steps

	// The settler supplies connect, which creates a connection, and settle, which performs the effects on one entry.
	connect func(schedule.Effect) *connection
	settle  func(schedule.Effect)
	load    func(mail.ID) (*message, error) // reads a message once for all its queues

	mu          sync.Mutex // guards the fields below
	sched       *schedule.Scheduler
	connections map[schedule.ConnID]*connection
	links       []schedule.Effect // EffectLink, EffectSilent and EffectVerdict, to be reported in order
	armed       int64             // when clockLoop will next call Tick, or 0
	seen        observed
	rounds      rounds
	slowdowns   int64 // see Throttling
	paced       time.Duration
	routedBy    [2]uint64 // the version of the classifier at the last reroute

	quiet *sync.Cond // broadcast after each input; Drain waits for it
	watch watch

	// These channels wake clockLoop, tellLoop, rerouteLoop, sizesLoop and rematchLoop. Each buffers one signal.
	ring, told, rerouted, sized, rematch chan struct{}

	disk    chan struct{} // a semaphore of size diskReaders
	alarmed chan struct{} // an alarm has begun or ended
	wg      sync.WaitGroup
	// Cancelling serving breaks all connections.
	serving context.Context
	abort   context.CancelFunc
	// draining is cancelled by Drain, which ends all waits for bandwidth.
	draining   context.Context
	beginDrain context.CancelFunc
}

// diskReaders bounds the goroutines that read the spool for effects.
const diskReaders = 8

func newDispatcher(c *Config, in *intake) *dispatcher {
	d := &dispatcher{
		c: c, log: c.Logger, intake: in,
		sched: schedule.NewScheduler(c.senders()), connections: map[schedule.ConnID]*connection{},
		ring: make(chan struct{}, 1), told: make(chan struct{}, 1), rerouted: make(chan struct{}, 1), sized: make(chan struct{}, 1),
		disk: make(chan struct{}, diskReaders), alarmed: make(chan struct{}, 1), rematch: make(chan struct{}, 1),
	}
	d.rounds = rounds{open: map[roundKey]*round{}, changed: map[roundKey]*round{}, wake: make(chan struct{}, 1)}
	d.sched.Routes = schedule.Routes{Hop: c.hop, Backups: c.Backups}
	d.quiet = sync.NewCond(&d.mu)
	d.seen.began = time.Now()
	d.seen.said = c.now()
	d.serving, d.abort = context.WithCancel(context.Background())
	d.draining, d.beginDrain = context.WithCancel(context.Background())
	return d
}

// do calls input with the lock held and the current time, and then performs the scheduler's effects.
func (d *dispatcher) do(input func(now int64)) {
	d.mu.Lock()
	now, by := d.checkClock()
	input(now)
	d.quiet.Broadcast()
	d.release()
	if by != 0 {
		d.intake.clockStep(by, now)
	}
}

// queues lists the queues of the scheduler, by name.
func (d *dispatcher) queues() []schedule.Info {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.List(d.c.now())
}

// release unlocks mu and performs the effects. One goroutine reports links, so that a later
// report cannot overtake an earlier one.
func (d *dispatcher) release() {
	effects := d.sched.Effects()
	kept := effects[:0]
	for _, e := range effects {
		switch e.Kind {
		case schedule.EffectTrial:
			trial := e // a closure over e would put every effect on the heap
			d.wg.Go(func() { d.try(trial) })
		case schedule.EffectLink, schedule.EffectSilent, schedule.EffectVerdict:
			d.links = append(d.links, e)
			pace.Wake(d.told)
		case schedule.EffectReroute:
			pace.Wake(d.rerouted)
		case schedule.EffectSpeed:
			d.noteSpeed(e)
		case schedule.EffectAlarm:
			d.noteAlarm(e)
		case schedule.EffectDial, schedule.EffectLookUp:
			f := d.connect(e)
			f.counted = true
			d.connections[e.Conn] = f
			d.wg.Add(1) // conclude calls Done, because the agent may never return
			if e.Kind == schedule.EffectLookUp {
				go f.lookUp()
			} else {
				go f.serve(e.Verdict)
			}
		case schedule.EffectAbandon:
			if f := d.connections[e.Conn]; f != nil {
				reason := e.Reason // a closure over e would put every effect on the heap
				d.wg.Go(func() { f.conclude(schedule.Ending{Err: reason}) })
			}
		case schedule.EffectWake, schedule.EffectHangUp:
			if f := d.connections[e.Conn]; f != nil {
				f.wake <- e.Kind == schedule.EffectWake // never blocks, because each Idle causes at most one effect
			}
		case schedule.EffectBreak:
			if f := d.connections[e.Conn]; f != nil {
				d.log.Warn("connection_given_up", zap.String("next_hop", e.Hop.Name), zap.String("reason", e.Reason))
				f.abort(errors.New(e.Reason))
			}
		case schedule.EffectReport:
			d.rounds.touch(e.Ref.ID, true)
		case schedule.EffectVoid:
			e.Action.(*Action).settled(Result{Void: true})
		default:
			kept = append(kept, e)
		}
	}
	if next := d.sched.Next(); next != 0 && (d.armed == 0 || next < d.armed) {
		d.armed = next
		pace.Wake(d.ring)
	}
	for _, e := range kept {
		d.wg.Go(func() { d.fetch(e) }) // under the lock, so that a shutdown waits for it; see background
	}
	d.mu.Unlock()
}

// background runs f in a goroutine that the shutdown waits for. It returns false if the
// shutdown has begun.
func (d *dispatcher) background(f func()) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sched.Closing() {
		return false
	}
	d.wg.Go(f)
	return true
}

// fetch performs the effects that read the spool.
func (d *dispatcher) fetch(e schedule.Effect) {
	d.withDisk(func() {
		if e.Kind == schedule.EffectFill {
			d.fill(e)
		} else {
			d.settle(e)
		}
	})
}

// withDisk runs f as one of the diskReaders.
func (d *dispatcher) withDisk(f func()) {
	d.disk <- struct{}{}
	defer func() { <-d.disk }()
	f()
}

func (d *dispatcher) fill(e schedule.Effect) {
	after := spool.Position{Due: e.After.Due, ID: spool.ID(e.After.ID)}
	list, err := d.c.Store.Entries(e.Queue, after, e.Limit)
	if err != nil {
		d.log.Error("queue_unreadable", zap.String("queue", e.Queue), zap.Error(err))
		d.do(func(now int64) {
			if !d.sched.Stale(e) {
				d.sched.FillFailed(e.Queue, now, fillRetry.Milliseconds())
			}
		})
		return
	}
	refs := make([]schedule.Ref, 0, len(list))
	var hop *mail.Hop
	if e.Clients {
		hop = d.mailboxHop(e.Queue)
	}
	for _, q := range list {
		ref := schedule.Ref{ID: mail.ID(q.ID), Due: q.Due, Tag: q.Tag, Created: mail.ID(q.ID).Time().UnixMilli()}
		// An entry whose tag cannot be read takes its turn and is quarantined then.
		if t, err := ondisk.DecodeTag(q.Tag, false); err == nil {
			ref = schedule.RefOf(ref.ID, ref.Due, t, ref.Tag)
		}
		if e.Clients {
			ref.Client, ref.Size = d.laneAndSize(q, hop)
		} else if len(refs) < e.FirstClients && q.Due <= d.c.now() {
			if m, err := d.load(ref.ID); err == nil { // an unreadable message is quarantined in its turn
				ref.Client, ref.Size = quota.ClientOf(m.env), m.env.Size
			}
		}
		refs = append(refs, ref)
	}
	d.do(func(now int64) {
		if !d.sched.Stale(e) {
			d.sched.Filled(e.Queue, refs, len(list) < e.Limit, now)
		}
	})
}

// clientAndSize reads the envelope of a stored message. An unreadable message takes its turn and is quarantined then.
func (d *dispatcher) clientAndSize(e spool.QueueEntry) (quota.Client, int64) {
	if t, err := ondisk.DecodeTag(e.Tag, false); err == nil && t.Multi { // its other queues ask too, so it is worth caching
		if m, err := d.load(mail.ID(e.ID)); err == nil {
			return quota.ClientOf(m.env), m.env.Size
		}
	}
	st, err := d.c.Store.Load(e.ID)
	if err != nil {
		return quota.NoClient, 0
	}
	return storedClientAndSize(st)
}

func storedClientAndSize(st spool.Stored) (quota.Client, int64) {
	env, err := codec.DecodeEnvelope(st.Envelope)
	if err != nil {
		return quota.NoClient, 0
	}
	return quota.ClientOf(env), env.Size
}

const fillRetry = 10 * time.Second

// Connections counts the connections to other hosts.
func (d *dispatcher) Connections() schedule.Connections {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.Connections()
}

// retryPolicy returns the retry policy for a hop.
func (d *dispatcher) retryPolicy(h mail.Hop) schedule.RetryPolicy {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.RetryPolicy(h)
}

// isRouted reports whether a queue exists and has a route. That is much cheaper than asking routing for each message.
func (d *dispatcher) isRouted(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.IsRouted(name)
}

// SetSenders changes retry policies and limits; see [schedule.Scheduler.SetSenders].
func (d *dispatcher) SetSenders(all schedule.Senders) {
	d.do(func(now int64) { d.sched.SetSenders(all, now) })
}

// clockLoop calls Tick when the scheduler asked for it.
func (d *dispatcher) clockLoop(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		d.mu.Lock()
		next := d.sched.Next()
		d.armed = next
		d.mu.Unlock()
		wait := time.Hour
		if next != 0 {
			wait = time.Duration(next-d.c.now()) * time.Millisecond
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return
		case <-d.ring:
		case <-timer.C:
			d.do(d.sched.Tick)
		}
	}
}

// reroute gives each queue its hop in the current routing table. The caller holds mu.
func (d *dispatcher) reroute(now int64) {
	if version := d.c.classifier().version(); version != d.routedBy {
		d.routedBy = version
		pace.Wake(d.rematch)
	}
	moved := d.sched.Reroute(d.c.hop, now)
	d.sched.Doubt(d.c.Router.Gone, now)
	if moved > 0 {
		d.log.Info("queues_rerouted", zap.Int("queues", moved))
	}
}

// Answers records that a node accepts connections again, so that its mail is tried at once.
func (d *dispatcher) Answers(node mail.GUID) {
	d.do(func(now int64) {
		d.sched.Answers(func(h mail.Hop) bool { return h.Kind == mail.HopNode && h.Server == node }, now)
	})
}

// tellLoop reports links to the link state, in order.
func (d *dispatcher) tellLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.told:
		}
		d.mu.Lock()
		links := d.links
		d.links = nil
		d.mu.Unlock()
		for _, e := range links {
			if e.Kind == schedule.EffectVerdict {
				d.announce(e)
				continue
			}
			if e.Kind == schedule.EffectSilent {
				d.c.Silent(e.Hop)
				continue
			}
			if !e.OK {
				d.log.Warn("link_failed", zap.String("connector", e.Hop.ConnectorName), zap.String("next_hop", e.Hop.Name), zap.String("reason", e.Reason))
			}
			d.c.Links(e.Hop, e.OK, e.Reason)
		}
	}
}

// Drain stops sending and waits until nothing is in flight. If ctx ends first, its error is
// returned. Messages that are not in flight stay queued.
func (d *dispatcher) Drain(ctx context.Context) error {
	d.do(func(int64) { d.sched.Close() })
	d.beginDrain()
	stop := context.AfterFunc(ctx, d.wakeDrain)
	defer stop()
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.connections) > 0 || d.sched.InFlight() > 0 {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		d.quiet.Wait()
	}
	return nil
}

func (d *dispatcher) wakeDrain() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.quiet.Broadcast()
}

// Trigger sends the mail of the matching queues, even if their links wait for a schedule or for ETRN. It returns the number
// of those queues and of their messages.
func (d *dispatcher) Trigger(match func(ondisk.Key, mail.Hop) bool) (queues int, messages int64) {
	d.do(func(now int64) {
		names := d.sched.Trigger(match, now)
		queues = len(names)
		messages = d.weigh(names)
	})
	return queues, messages
}

// weigh counts the messages in queues, including those that are only on disk. Call it in the
// same step that opens the queues: a moment later their mail may be gone.
func (d *dispatcher) weigh(queues []string) (messages int64) {
	for _, name := range queues {
		messages += d.c.Store.Weigh(name).Entries
	}
	return messages
}

// observed is the last reading of the system clock and of the monotonic clock. Comparing them reveals a clock step.
type observed struct {
	began  time.Time // the origin of the monotonic readings
	said   int64     // the system clock, Unix ms
	passed int64     // the monotonic clock, ms since began
}

// checkClock returns the time, and tells the scheduler if the clock was set since the last
// call; by is the difference (ms). The caller holds mu.
func (d *dispatcher) checkClock() (now, by int64) {
	o := &d.seen
	now = d.c.now()
	passed := time.Since(o.began).Milliseconds()
	by = now - o.said - (passed - o.passed)
	o.said, o.passed = now, passed
	if max(by, -by) < schedule.MinClockStep {
		return now, 0
	}
	d.log.Warn("clock_jumped", zap.Duration("by", time.Duration(by)*time.Millisecond), zap.String("cure",
		"if the clock is wrong, set it: nothing is returned for the jump, but schedules, deferred delivery and the ends of rules follow the clock"))
	d.sched.ClockStep(by, now)
	d.armed = 0 // it was a time on the old clock, and could hide earlier timers
	return now, by
}

// ends returns when a message that began to age at begins expires, and the current time (Unix ms).
func (d *dispatcher) ends(begins int64, c schedule.RetryPolicy) (end, now int64) {
	d.do(func(at int64) {
		end = d.sched.Ends(begins, c)
		now = at
	})
	return end, now
}

// endsUnrouted is like ends for a message without a plan. A message that arrived late still gets its grace.
func (d *dispatcher) endsUnrouted(env *mail.Envelope, begins int64) (end, now int64) {
	c := d.retryPolicy(mail.Hop{}).Of(env.Priority, false)
	return d.ends(max(begins, env.Received.UnixMilli()+c.Grace()-c.Expiration.Milliseconds()), c)
}

// aged returns the current time (Unix ms), minus the forward clock steps that this process has seen since created.
func (d *dispatcher) aged(created int64) (at int64) {
	d.do(func(now int64) { at = now - d.sched.SteppedSince(created) })
	return at
}

// watchEvery is the interval of the watchdog.
const watchEvery = time.Minute

// slowCommit is the duration (ms) of a commit after which the watchdog assumes that entries in flight are waiting for it.
const slowCommit = int64(10 * time.Second / time.Millisecond)

// leaveAfter is how long a shutdown waits for broken connections to end.
const leaveAfter = 10 * time.Second

// watch has the counters of the watchdog.
type watch struct {
	commit                     atomic.Int64 // when the present commit began, Unix ms; 0: none
	connections, links, queues atomic.Int64
}

func (w *watch) count(k schedule.StallKind) *atomic.Int64 {
	switch k {
	case schedule.StallConnection:
		return &w.connections
	case schedule.StallLink:
		return &w.links
	}
	return &w.queues
}

// Stalls returns how many stalls of this kind the watchdog has restarted.
func (d *dispatcher) Stalls(k schedule.StallKind) int64 { return d.watch.count(k).Load() }

func (d *dispatcher) watchLoop(ctx context.Context) {
	pace.Every(ctx, watchEvery, d.checkStalls)
}

func (d *dispatcher) checkStalls() {
	began := d.watch.commit.Load()
	var found []schedule.Stall
	d.do(func(now int64) {
		for id, f := range d.connections {
			if f.beat.Swap(false) {
				d.sched.Heard(id, now)
			}
		}
		found = d.sched.Watch(began != 0 && now-began > slowCommit, now)
	})
	for _, s := range found {
		d.watch.count(s.Kind).Add(1)
		d.log.Error("queue_stalled", zap.String("kind", string(s.Kind)), zap.String("next_hop", s.NextHop), zap.String("queue", s.Queue),
			zap.String("reason", s.Reason), zap.String("cure", "it was restarted; if it comes again, report it with this log"))
	}
}

// awaitConnections waits for connections that were broken at shutdown, and gives up those that
// do not end: a node must be able to stop.
func (d *dispatcher) awaitConnections() {
	done := make(chan struct{})
	go func() { d.wg.Wait(); close(done) }()
	t := time.NewTimer(leaveAfter)
	defer t.Stop()
	select {
	case <-done:
		return
	case <-t.C:
	}
	d.mu.Lock()
	left := slices.Collect(maps.Values(d.connections))
	d.mu.Unlock()
	for _, f := range left {
		d.log.Error("connection_abandoned", zap.String("next_hop", f.hop.Name))
		f.conclude(schedule.Ending{Err: "the server stopped"})
	}
	<-done
}
