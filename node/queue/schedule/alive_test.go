package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// branch is a scheduler with a message on its way to a node, over a connector.
type branch struct {
	*Scheduler
	hop  mail.Hop
	conn ConnID
	now  int64
	seen map[EffectKind]int
}

func newBranch(t *testing.T, size int64) *branch {
	b := &branch{Scheduler: NewScheduler(alone(Limits{}, testPolicy)), now: epoch, seen: map[EffectKind]int{}}
	b.hop = mail.Hop{Kind: mail.HopNode, Name: "branch-1", Server: mail.GUID{1}, Connector: mail.GUID{2}}
	put(b.Scheduler, keyFor(1), b.hop, 1, b.now)
	b.conn = dialOf(t, b.Scheduler)
	b.Take(b.conn, b.now)
	b.Sized(keyFor(1).Name(), mail.ID{1}, size, b.now)
	b.Effects()
	return b
}

// pass reports the same progress four times a second.
func (b *branch) pass(d time.Duration, p mail.TransferProgress, each func()) {
	p.Message, p.Unacked = mail.ID{1}, true
	for end := b.now + d.Milliseconds(); b.now < end; {
		b.now += 250
		if c := b.conns[b.conn]; c != nil && !c.broken && b.Progressed(b.conn, p, b.now) {
			b.seen[EffectBreak]++
		}
		each()
		b.Tick(b.now)
		for _, e := range b.Effects() {
			b.seen[e.Kind]++
			if e.Kind == EffectDial {
				b.conn = e.Conn
			}
		}
	}
}

func idle() {}

func TestOnlyATransferToANodeProvesIt(t *testing.T) {
	b := newBranch(t, 20e6)
	b.pass(time.Minute, mail.TransferProgress{Size: 20e6, Acked: 1e6, Moved: true}, idle)
	if !b.Moves(b.hop, b.now) || b.seen[EffectSilent] > 0 {
		t.Errorf("a transfer that moves proves nothing: %v", b.seen)
	}
	receives := func() { b.Receives(b.hop.Server, b.now) }
	b.pass(10*time.Second, mail.TransferProgress{Size: 20e6, Acked: 1e6}, receives)
	if b.Moves(b.hop, b.now) || b.seen[EffectVerdict] > 0 || b.Delay(b.hop, b.now) != fullBuffer {
		t.Errorf("a transfer from the node proves too much, or gives no time: %v", b.seen)
	}
	b.pass(10*time.Second, mail.TransferProgress{Size: 20e6, Acked: 1e6}, receives)
	if b.seen[EffectVerdict] != 1 {
		t.Errorf("a transfer from the node hides that the way there is dead: %v", b.seen)
	}
}

func TestABrokenTransferProvesNothing(t *testing.T) {
	b := newBranch(t, 20e6)
	b.pass(time.Second, mail.TransferProgress{Size: 20e6, Acked: 1e6, Moved: true}, idle)
	b.Return(keyFor(1).Name(), mail.ID{1}, false, b.now)
	b.Closed(b.conn, Ending{Err: "refused", Refusal: new(mail.Defer(mail.StatusNoAnswer, "refused"))}, b.now)
	if failed := slices.ContainsFunc(b.Effects(), func(e Effect) bool { return e.Kind == EffectLink && !e.OK }); !failed || b.Moves(b.hop, b.now) {
		t.Error("link state does not learn of the closed port")
	}
}

func TestWhatBreaksAStalledTransfer(t *testing.T) {
	down := func(b *branch) { b.Doubt(func(mail.Hop) string { return "down" }, b.now) }
	reached := func(b *branch) { b.Reached(b.hop.Server, b.now) }
	for name, c := range map[string]struct {
		size      int64
		resumable bool
		event     func(*branch)
		breaks    int
	}{
		"a scan, and nothing happens":              {20e6, true, func(*branch) {}, 0},
		"a scan, and the only link is down":        {20e6, true, down, 0},
		"a letter, and the only link is down":      {1000, false, down, 1},
		"a scan that can go on, and a probe":       {20e6, true, reached, 1},
		"a scan that must begin anew, and a probe": {20e6, false, reached, 0},
		"a letter, and a probe":                    {1000, false, reached, 1},
		"a scan, and another node takes over": {20e6, false, func(b *branch) {
			b.RouteQueue(keyFor(1).Name(), mail.Hop{Kind: mail.HopNode, Name: "branch-2", Server: mail.GUID{3}}, b.now)
			down(b)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBranch(t, c.size)
			stalled := mail.TransferProgress{Size: c.size, Resumable: c.resumable}
			b.pass(12*time.Second, stalled, idle)
			c.event(b)
			b.pass(12*time.Second, stalled, idle)
			if b.seen[EffectBreak] != c.breaks {
				t.Errorf("%d breaks, want %d", b.seen[EffectBreak], c.breaks)
			}
		})
	}
}

// A path that passes probes and no content must not be dialled without end.
func TestAConnectionIsNotReplacedInVain(t *testing.T) {
	b := newBranch(t, 1000)
	for range 3 {
		old := b.conn
		b.pass(10*time.Second, mail.TransferProgress{Size: 1000}, idle)
		b.Reached(b.hop.Server, b.now)
		if b.conns[old].broken {
			b.Return(keyFor(1).Name(), mail.ID{1}, false, b.now)
			b.Closed(old, Ending{Err: "given up"}, b.now)
			b.pass(time.Second/4, mail.TransferProgress{}, idle)
			b.Take(b.conn, b.now)
		}
	}
	if b.seen[EffectBreak] != 1 || b.seen[EffectDial] != 1 {
		t.Errorf("%d breaks and %d new connections, want one of each", b.seen[EffectBreak], b.seen[EffectDial])
	}
}

func TestTheTimeToOpenFollowsTheLine(t *testing.T) {
	for roundTrip, degraded := range map[time.Duration]bool{0: true, 3 * time.Second: false} {
		b := &branch{Scheduler: NewScheduler(alone(Limits{}, testPolicy)), now: epoch, seen: map[EffectKind]int{}}
		put(b.Scheduler, keyFor(1), mail.Hop{Kind: mail.HopNode, Name: "n", Connector: mail.GUID{2}}, 1, b.now)
		b.Measured(dialOf(t, b.Scheduler), roundTrip, b.now)
		b.pass(mail.OpeningTrips*3*time.Second, mail.TransferProgress{}, idle)
		if got := b.seen[EffectVerdict] > 0; got != degraded {
			t.Errorf("with a round trip of %v, degraded is %v", roundTrip, got)
		}
	}
}
