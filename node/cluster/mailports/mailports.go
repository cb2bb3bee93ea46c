// Package mailports finds the nodes that link state calls alive but that accept no mail
// connections from this node: their listener is not open, or a firewall blocks the mail port
// alone. Routing prefers other bridgeheads to such a node. A [Watcher] probes the node until it
// answers, so that the mail that waits for it is tried at once.
package mailports

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

// Watcher keeps the state of other nodes' mail ports. Set its four functions before the first
// call of [Watcher.Result] or [Watcher.Look].
type Watcher struct {
	// Hop returns the way to a node, or false if no mail should go there now.
	Hop func(node, connector mail.GUID) (mail.Hop, bool)
	// Probe connects to a node and returns nil if it would accept mail. It must bound its own time.
	Probe func(context.Context, mail.Hop) error
	// Changed is called when a port has closed or opened.
	Changed func()
	// Answers is called when a closed node accepts connections again.
	Answers func(node mail.GUID)

	mu    sync.Mutex
	ports map[mail.GUID]*mailPort
	slots chan struct{} // limits the probes that run at once
	wg    sync.WaitGroup
}

type mailPort struct {
	closed  bool
	watched bool      // a goroutine probes it
	since   time.Time // when the trouble began
	over    time.Time // when it last ended

	failed time.Time // when a connection last failed
	reason string    // why it failed
	// closedSince is when the node was first seen closed while it was alive and not drained.
	// It is zero at all other times.
	closedSince time.Time
}

const (
	// The pause between two probes is a quarter of the time that the trouble has lasted,
	// within these bounds.
	firstPause, lastPause = time.Second, time.Minute
	// Trouble that returns within relapse continues the earlier trouble. Otherwise a node
	// that accepts connections but no mail would be tried every second.
	relapse = time.Minute
	// portProbes is how many nodes are probed at a time.
	portProbes = 64
	// faultAfter is how long a live node may refuse connections before that counts as a fault.
	// Every node refuses them for a moment while it starts or stops.
	faultAfter = 30 * time.Second
)

// New returns a Watcher that takes all ports to be open.
func New() *Watcher {
	return &Watcher{ports: make(map[mail.GUID]*mailPort), slots: make(chan struct{}, portProbes)}
}

// Result records whether a mail connection to a node succeeded. A failure starts the probes.
func (w *Watcher) Result(ctx context.Context, hop mail.Hop, ok bool, reason string) {
	w.set(hop.Server, ok, true, reason)
	if !ok {
		w.watch(ctx, hop, false)
	}
}

// Look probes a node at once. It is for a node that has gone silent on an open connection.
func (w *Watcher) Look(ctx context.Context, hop mail.Hop) { w.watch(ctx, hop, true) }

// set records whether a node accepts connections. If no mail is wanted there, the port counts
// as open although the node has not answered.
func (w *Watcher) set(node mail.GUID, ok, wanted bool, reason string) {
	w.mu.Lock()
	p := w.ports[node]
	if p == nil {
		p = new(mailPort)
		if !ok {
			w.ports[node] = p
		}
	}
	news := p.closed == ok
	if news {
		p.begin(time.Now())
		p.closed = !ok
		p.closedSince = time.Time{}
	}
	if !ok {
		p.failed = time.Now()
		p.reason = reason
	}
	w.mu.Unlock()
	if news {
		w.Changed()
	}
	if news && ok && wanted {
		w.Answers(node)
	}
}

// begin notes the time at which trouble begins or ends. The caller holds Watcher.mu.
func (p *mailPort) begin(now time.Time) {
	switch {
	case p.closed:
		p.over = now
	case !p.watched && now.Sub(p.over) >= relapse:
		p.since = now
	}
}

// watch probes a node until it answers, unless a goroutine does that already.
func (w *Watcher) watch(ctx context.Context, hop mail.Hop, atOnce bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.ports[hop.Server]
	if p == nil {
		p = new(mailPort)
		w.ports[hop.Server] = p
	}
	if p.watched {
		return
	}
	if !p.closed {
		p.begin(time.Now())
	}
	p.watched = true
	since := p.since
	w.wg.Go(func() {
		for ; ctx.Err() == nil; atOnce = false {
			if !atOnce {
				if !pace.Sleep(ctx, min(max(time.Since(since)/4, firstPause), lastPause)) {
					return
				}
			}
			if w.probed(ctx, hop, p) {
				return
			}
		}
	})
}

// probed probes a node once, and reports whether the probes can stop.
func (w *Watcher) probed(ctx context.Context, hop mail.Hop, p *mailPort) bool {
	to, wanted := w.Hop(hop.Server, hop.Connector)
	var err error
	if wanted {
		w.slots <- struct{}{}
		err = w.Probe(ctx, to)
		<-w.slots
	}
	if ctx.Err() != nil {
		return true
	}
	if err != nil {
		w.set(hop.Server, false, wanted, err.Error())
		return false
	}
	w.mu.Lock()
	p.watched = false
	w.mu.Unlock()
	w.set(hop.Server, true, wanted, "")
	return true
}

// Mark returns the topology with each live but closed server marked as unheard. It does not
// change its argument.
func (w *Watcher) Mark(top routing.Topology) routing.Topology {
	w.mu.Lock()
	defer w.mu.Unlock()
	shared := true
	for i := range top.Servers {
		s := &top.Servers[i]
		p := w.ports[mail.GUID(s.GUID)]
		if p == nil || !p.closed {
			continue
		}
		if !s.Up || s.Drain != routing.DrainNone {
			p.closedSince = time.Time{}
		} else if p.closedSince.IsZero() {
			p.closedSince = time.Now()
		}
		if !s.Up {
			continue
		}
		if shared {
			top.Servers = slices.Clone(top.Servers)
			shared = false
			s = &top.Servers[i]
		}
		s.Unheard = true
		s.Reason = "takes no mail connections from here"
	}
	return top
}

// Fault says since when a live node has refused mail connections, and why the last one failed.
type Fault struct {
	Since  time.Time
	Reason string
}

// Faults returns the live nodes that have refused connections for faultAfter. The time is
// measured up to the last failure, so a node that returns after a long absence must fail again
// before it is listed.
func (w *Watcher) Faults() map[mail.GUID]Fault {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := make(map[mail.GUID]Fault)
	for node, p := range w.ports {
		if p.closed && !p.closedSince.IsZero() && p.failed.Sub(p.closedSince) >= faultAfter {
			all[node] = Fault{p.closedSince, p.reason}
		}
	}
	return all
}

// Wait returns when all probes have ended. They end with their context.
func (w *Watcher) Wait() { w.wg.Wait() }
