package gossip

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// Runner is one node's part in the gossip. Its methods are safe for concurrent use.
type Runner struct {
	linkstatev1.UnimplementedGossipServiceServer

	conf     Config
	log      *zap.Logger
	protocol uint32 // highest that this node speaks
	started  int64  // in nanoseconds since 1970

	table atomic.Pointer[linkstate.Table]

	mu         sync.Mutex
	machine    *linkstate.Machine
	neighbours map[linkstate.GUID]*neighbour
	addresses  map[mail.GUID]string
	carriers   map[mail.GUID]Carrier
	failures   map[mail.GUID]string // the latest failure of each own connector that is down, at full length
	verdicts   map[mail.GUID]string // the same for the reason of each that is degraded
	keepalive  time.Duration
	running    context.Context // nil before Run and after it
	// sessions counts goroutines that Run has to wait for; Add only under mu and
	// while running.
	sessions sync.WaitGroup

	changed chan struct{} // one slot each: the latest state is read when served
	persist chan struct{}
	retimed chan struct{}
	probes  chan struct{} // one slot for each probe that runs

	subscribers subscribers
	sent        sent
	spools      spools
	checkpoints checkpoints
	clones      clones
}

// New builds a runner and restores the persisted table, so that Table answers
// from yesterday's map at once. A state file that cannot be read is set aside,
// not an error: the neighbours know more than it did.
func New(c Config) (*Runner, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	r := &Runner{
		conf:       c,
		log:        c.Logger,
		protocol:   linkstate.Protocol,
		started:    c.Now().UnixNano(),
		machine:    c.machine(),
		neighbours: make(map[linkstate.GUID]*neighbour),
		failures:   make(map[mail.GUID]string),
		verdicts:   make(map[mail.GUID]string),
		keepalive:  linkstate.DefaultKeepalive,
		changed:    make(chan struct{}, 1),
		persist:    make(chan struct{}, 1),
		retimed:    make(chan struct{}, 1),
		probes:     make(chan struct{}, maxProbes),
	}
	saved, err := loadState(c.StatePath)
	if err != nil {
		r.log.Warn("linkstate_restore_failed", zap.String("path", c.StatePath), zap.Error(err))
		if err := setAside(c.StatePath); err != nil {
			return nil, fmt.Errorf("link state file %s is damaged and cannot be set aside: %w", c.StatePath, err)
		}
	}
	r.spools.own = c.Spool
	r.spools.restore(saved.waiting)
	r.checkpoints.own = c.History
	r.checkpoints.restore(saved.checkpoints)
	now := c.Now()
	r.perform(r.machine.Restore(saved.records, max(now.Sub(saved.at), 0), now))
	r.table.Store(r.machine.Table())
	return r, nil
}

// ErrStopped: the runner is not running (any more).
var ErrStopped = errors.New("gossip is not running")

// Run gossips until the context ends, then closes all streams and saves the
// table. It may be called once.
func (r *Runner) Run(ctx context.Context) error {
	r.mu.Lock()
	r.running = ctx
	for _, n := range r.neighbours {
		r.startDialer(n)
	}
	r.mu.Unlock()

	stopServing := r.serve()
	var loops sync.WaitGroup
	loops.Go(func() { r.notifyLoop(ctx) })
	loops.Go(func() { r.persistLoop(ctx) })
	r.tickLoop(ctx)

	r.mu.Lock()
	r.running = nil
	for _, n := range r.neighbours {
		n.stop(ErrStopped)
	}
	r.mu.Unlock()
	err := stopServing()
	r.sessions.Wait()
	loops.Wait()
	return errors.Join(err, r.save())
}

// step runs one input through the machine and performs what comes of it.
func (r *Runner) step(input func(m *linkstate.Machine, now time.Time) []linkstate.Effect) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stepLocked(input)
}

func (r *Runner) stepLocked(input func(m *linkstate.Machine, now time.Time) []linkstate.Effect) {
	r.perform(input(r.machine, r.conf.Now()))
}

// perform is called with mu held.
func (r *Runner) perform(effects []linkstate.Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case linkstate.Connect:
			r.addNeighbour(e.Peer)
		case linkstate.Disconnect:
			r.removeNeighbour(e.Peer)
		case linkstate.Reset:
			if n := r.neighbours[e.Peer]; n != nil {
				n.drop(errors.New(e.Reason), r.conf.Now())
			}
		case linkstate.Send:
			if n := r.neighbours[e.Peer]; n != nil && n.session != nil {
				n.session.out.put(e.Frame)
			}
		case linkstate.Probe:
			r.startProbe(e)
		case linkstate.Diverged:
			r.noteDivergence(e)
		case linkstate.Woke:
			r.log.Warn("node_stood_still", zap.Duration("for", e.After.Round(time.Millisecond)), zap.String("cure",
				"the process was stopped, or its host suspended or starved; others may have declared this server down meanwhile"))
		case linkstate.Changed:
			r.table.Store(r.machine.Table())
			pace.Wake(r.changed)
		case linkstate.Persist:
			pace.Wake(r.persist)
		}
	}
}

func (r *Runner) tickLoop(ctx context.Context) {
	for {
		r.mu.Lock()
		interval := r.machine.TickInterval()
		r.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-r.retimed:
		case <-time.After(pace.Aligned(interval)):
			r.step((*linkstate.Machine).Tick)
		}
	}
}

// Table is the newest snapshot; never nil.
func (r *Runner) Table() *linkstate.Table { return r.table.Load() }

// SetMembers takes over what the directory says: the servers and connectors,
// the timings, and at which "host:port" each server's gossip is reached.
func (r *Runner) SetMembers(m linkstate.Members, t linkstate.Timings, addresses map[mail.GUID]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addresses = addresses
	r.keepalive = t.Keepalive
	if r.keepalive <= 0 {
		r.keepalive = linkstate.DefaultKeepalive
	}
	r.stepLocked(func(machine *linkstate.Machine, now time.Time) []linkstate.Effect {
		return machine.Configure(m, t, now)
	})
	for guid, n := range r.neighbours {
		n.setAddress(addresses[mail.GUID(guid)])
	}
	pace.Wake(r.retimed)
}

// ReportLink tells what became of a connection that was made for mail over a
// connector. reason says what failed; the organisation gets the gist of it, the log
// all, when the connector goes down for it.
func (r *Runner) ReportLink(connector mail.GUID, ok bool, reason string) {
	r.report(connector, ok, reason, (*linkstate.Machine).LinkResult)
}

// LookAtLink has a connector probed now, as something speaks against it, or for it
// again, that is no proof.
func (r *Runner) LookAtLink(connector mail.GUID) {
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect {
		return m.Look(linkstate.GUID(connector), now)
	})
}

// result is an input of the machine that says what became of a connection.
type result func(m *linkstate.Machine, connector linkstate.GUID, ok bool, reason string, now time.Time) []linkstate.Effect

func (r *Runner) report(connector mail.GUID, ok bool, reason string, as result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.isDown(connector)
	r.stepLocked(func(m *linkstate.Machine, now time.Time) []linkstate.Effect {
		return as(m, linkstate.GUID(connector), ok, reason, now)
	})
	switch {
	case !r.isDown(connector):
		delete(r.failures, connector)
	case !ok:
		r.failures[connector] = wholeReason(reason)
		if !before {
			r.log.Warn("connector_failed", r.connector(linkstate.GUID(connector)), zap.String("reason", reason))
		}
	}
}

// isDown: this server says so; mu is held.
func (r *Runner) isDown(connector mail.GUID) bool {
	s, _ := r.machine.Table().Get(linkstate.GUID(r.conf.Self)).Connector(linkstate.GUID(connector))
	return s.IsDown()
}

// SetWaiting names the connectors that wait now, for their schedule to open or for
// the far end to call; all others are open. A connector that waits is not probed,
// and not down for it.
func (r *Runner) SetWaiting(connectors []mail.GUID) {
	list := make([]linkstate.GUID, len(connectors))
	for i, c := range connectors {
		list[i] = linkstate.GUID(c)
	}
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect { return m.SetWaiting(list, now) })
}

// SetMaxSize publishes the size limit that the smart hosts of a connector announce.
func (r *Runner) SetMaxSize(connector mail.GUID, size int64) {
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect {
		return m.SetMaxSize(linkstate.GUID(connector), size, now)
	})
}

// SetDegraded publishes this server's verdict on the link of a connector.
func (r *Runner) SetDegraded(connector mail.GUID, cause linkstate.Degradation, reason string) {
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect {
		delete(r.verdicts, connector)
		if cause != linkstate.Sound {
			r.verdicts[connector] = wholeReason(reason)
		}
		return m.SetDegraded(linkstate.GUID(connector), cause, reason, now)
	})
}

// SetHolds publishes the connectors whose mail this server keeps for longer than usual.
func (r *Runner) SetHolds(connectors []linkstate.GUID) {
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect { return m.SetHolds(connectors, now) })
}

// SetDrain publishes how far this server withdraws from transport.
func (r *Runner) SetDrain(d linkstate.Drain) {
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect { return m.SetDrain(d, now) })
}

// SetSlowDisk publishes whether this server's disk is slow.
func (r *Runner) SetSlowDisk(slow bool) {
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect { return m.SetSlowDisk(slow, now) })
}

// SetRefusal publishes why this server takes no mail for now; an empty reason says that it does.
func (r *Runner) SetRefusal(reason string) {
	r.step(func(m *linkstate.Machine, now time.Time) []linkstate.Effect { return m.SetRefusal(reason, now) })
}
