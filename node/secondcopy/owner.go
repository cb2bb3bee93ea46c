package secondcopy

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/secondcopy/custody"
	"github.com/postroad/postroad/store/spool"
)

// owner gets this node's messages copied to keepers.
type owner struct {
	c            *Config
	settings     atomic.Pointer[settings]
	used         atomic.Bool  // copies have been in use since startup; until then, mail passes without locking mu
	orders       atomic.Int64 // counts changes of the orders
	modesChanged chan struct{}
	newPeer      chan struct{}
	leaves       chan struct{} // This wakes the handover of waiting mail.
	leavesFailed chan struct{} // This wakes the handover of failed mail.

	acceptedWithout, refused atomic.Int64

	mu        sync.Mutex
	core      *custody.Owner
	peers     map[mail.GUID]*peer
	waiting   map[mail.ID]*awaited
	lastCheck time.Time
}

// awaited is a message whose SMTP client waits for the copy. Its envelope is kept here to save a read from the spool.
type awaited struct {
	answer        chan struct{} // closed when the copy is stored or cannot be made
	envelope      []byte
	virtualServer mail.GUID
}

// peer is the connection state of one keeper. owner.mu guards it.
type peer struct {
	server       mail.GUID
	wake, redial chan struct{}
	called       bool // keepCalling has been started
	alive        bool // according to link state
	mayHoldMail  bool // it may hold copies or takeovers of this node's mail
	problem      string
	failed       bool // a call has failed since the last successful one
	// mustRelist is set when the keeper may have taken mail over since the current call began.
	mustRelist bool
	// expected is the time until which delivery waits for the keeper's first list, even if the keeper is unreachable.
	expected time.Time
	relists  int // see maxRelists
	hangUp   context.CancelCauseFunc
}

// bootsWithin is how much later than this node a keeper may start, as after a power cut.
const bootsWithin = 15 * time.Second

// pausesDelivery reports whether delivery must wait for this keeper. mu must be locked.
func (o *owner) pausesDelivery(p *peer) bool {
	return p.mustRelist || o.core.Unclaimed() && time.Now().Before(p.expected)
}

func openOwner(c *Config) *owner {
	o := &owner{
		c: c, modesChanged: make(chan struct{}, 1), newPeer: make(chan struct{}, 1), leaves: make(chan struct{}, 1), leavesFailed: make(chan struct{}, 1),
		core: custody.NewOwner(), peers: map[mail.GUID]*peer{}, waiting: map[mail.ID]*awaited{},
	}
	// An error is harmless: a keeper whose note is unreadable calls Remind.
	_ = c.Spool.ScanNotes(noteKeeper, "", func(n spool.Note) bool {
		if g, ok := strings.CutPrefix(n.Key, noteKeeper); ok {
			p := o.ensurePeer(sixteen([]byte(g)))
			p.mayHoldMail = true
			p.expected = time.Now().Add(bootsWithin)
		}
		return true
	})
	o.Configure(c.Directory())
	if o.Wanted() {
		o.reviewAll(context.Background(), custody.Found)
	}
	return o
}

// change runs f under mu. It then wakes the chosen keeper's stream if there is mail to copy, or
// releases all waiting clients if no keeper is available.
func (o *owner) change(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
	if p := o.peers[o.core.Chosen()]; p != nil {
		if o.core.Queued() {
			pace.Wake(p.wake)
		}
	} else if !o.core.Available() {
		for id := range o.waiting {
			o.answer(id)
		}
	}
}

// answer releases the client that waits for a message's copy. mu must be locked.
func (o *owner) answer(id mail.ID) {
	if c := o.waiting[id]; c != nil {
		close(c.answer)
		delete(o.waiting, id)
	}
}

// answerIfKept calls answer if the message has a copy.
func (o *owner) answerIfKept(id mail.ID) {
	if keeper, _ := o.core.KeeperOf(id); !keeper.IsZero() {
		o.answer(id)
	}
}

// ensurePeer returns the peer for a server. It creates a missing peer, which run then calls. mu must be locked.
func (o *owner) ensurePeer(server mail.GUID) *peer {
	if p := o.peers[server]; p != nil {
		return p
	}
	o.used.Store(true)
	o.core.Ask(server, time.Now())
	o.peers[server] = &peer{
		server: server, wake: make(chan struct{}, 1), redial: make(chan struct{}, 1), problem: "it is being called", hangUp: func(error) {},
	}
	pace.Wake(o.newPeer)
	return o.peers[server]
}

// heardOf cuts short the wait to reconnect to a server that has just connected to this node.
func (o *owner) heardOf(server mail.GUID) {
	o.change(func() {
		if p := o.peers[server]; p != nil {
			pace.Wake(p.redial)
		}
	})
}

// run starts the calls and drives the core's clock. When ctx ends, it briefly keeps the streams open for the last news.
func (o *owner) run(ctx context.Context) {
	streams, closeStreams := context.WithCancel(context.WithoutCancel(ctx))
	var calls sync.WaitGroup
	defer calls.Wait()
	defer closeStreams()
	for lacking, inUse := false, true; pace.Doze(ctx, tickPause(inUse), o.newPeer); {
		was := lacking
		o.change(func() {
			o.checkPeers()
			o.core.Tick(time.Now())
			lacking = o.Wanted() && o.core.Chosen().IsZero() && (was || !o.core.Available())
			inUse = o.Wanted() || len(o.peers) > 0
			for _, p := range o.peers {
				if !p.called {
					p.called = true
					calls.Go(func() { o.keepCalling(streams, p) })
				}
			}
		})
		if lacking && !was {
			o.c.Logger.Error("second_copy_unavailable", zap.String("cure", "postroadctl node list says why no server takes copies"))
		} else if was && !lacking && o.Wanted() {
			o.c.Logger.Info("second_copy_available")
		}
	}
	for end := time.Now().Add(custody.Stall); !o.allTold() && time.Now().Before(end); {
		time.Sleep(newsEvery)
	}
	if o.Wanted() {
		time.Sleep(newsEvery) // lets changed orders and a half-built request go out
	}
}

func (o *owner) allTold() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for g := range o.peers {
		if s := o.core.KeeperState(g); s.Listed && s.Unanswered+s.Pending > 0 {
			return false
		}
	}
	return true
}

// checkPeers demands a new list from each keeper that may have taken this node for dead: this process was suspended,
// or the keeper has become reachable again. It reports whether delivery must wait. mu must be locked.
func (o *owner) checkPeers() (paused bool) {
	now := time.Now().Round(0) // uses the wall clock, because the monotonic clock stops while the machine is suspended
	stoodStill := !o.lastCheck.IsZero() && now.Sub(o.lastCheck) > deadAfter/2
	o.lastCheck = now
	for g, p := range o.peers {
		was := p.alive
		p.alive = o.c.Alive(g)
		if stoodStill {
			p.hangUp(errStoodStill)
		}
		cameBack := p.alive && !was
		if stoodStill || cameBack && !o.core.KeeperState(g).Listed {
			p.mustRelist = true
			pace.Wake(p.redial)
		}
		paused = paused || o.pausesDelivery(p)
	}
	return paused || o.core.Paused()
}

// AwaitKeepers blocks until this node may deliver: each keeper has listed its takeovers or is unreachable.
func (o *owner) AwaitKeepers(ctx context.Context) error {
	for paused := o.used.Load(); paused; {
		o.change(func() { paused = o.checkPeers() })
		if paused && !pace.Sleep(ctx, 10*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}
