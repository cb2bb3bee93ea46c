package linkstate

import (
	"fmt"
	"slices"
	"time"
)

// peer is one neighbour.
type peer struct {
	server  GUID
	inGroup bool
	// watched says that this server accuses the peer when it falls silent. See the package comment.
	watched bool

	connected bool
	met       bool      // tables were compared on this stream
	protocol  uint32    // the highest version that the peer speaks
	heard     time.Time // when the last frame arrived, or when the watch began
	everHeard bool
	sent      time.Time // when the last keep-alive was sent

	// suspectSince is when this server learned that the peer is Suspect, or zero. Down follows after
	// RefuteWithin.
	suspectSince time.Time
	// refuted counts the accusations that the peer has refuted while it was unreachable from here. Each
	// doubles the wait before the next one, so that two servers that cannot reach each other do not flood
	// the organisation.
	refuted int

	pending []*Record // to be sent at the end of the step
	wants   []GUID    // to be asked for at the end of the step
	known   known

	// theirs and ours are the hashes of both tables at the peer's last keep-alive. compared is the pair of
	// hashes for which a digest was already sent.
	theirs, ours Hash
	compared     [2]Hash

	// difference is the exclusive or of both hashes, which stays the same while the same records differ.
	// since is when it first had this value, and diverged says that Diverged was emitted.
	difference Hash
	since      time.Time
	diverged   bool
}

// Patience before a watched server is suspected.
const (
	// bootPatience multiplies SuspectAfter for a server never heard in this run:
	// nodes of a cluster do not all start in the same second.
	bootPatience = 3
	// maxRefuted bounds the doubling at 2^4 times SuspectAfter: a real death must
	// still be noticed when nobody else can.
	maxRefuted = 4
)

func (m *Machine) peer(server GUID) *peer {
	i, ok := slices.BinarySearchFunc(m.peers, server, func(p *peer, g GUID) int { return p.server.Compare(g) })
	if !ok {
		return nil
	}
	return m.peers[i]
}

// PeerUp reports that an authenticated stream to a server is open. protocol is the highest version that
// the server speaks. A server that is no neighbour is refused with a Disconnect.
func (m *Machine) PeerUp(server GUID, protocol uint32, now time.Time) []Effect {
	p := m.peer(server)
	if p == nil {
		m.emit(Disconnect{server})
		return m.flush()
	}
	p.connected = true
	p.heard = now
	p.everHeard = true
	p.sent = now
	p.protocol = protocol
	p.known = known{}
	p.refuted = 0
	p.met = false
	if w := m.watchedGroup(m.groups[server]); w != nil {
		w.refuted = 0
	}
	p.theirs = Hash{}
	p.ours = Hash{}
	p.compared = [2]Hash{}
	if m.conf.Self.Compare(server) > 0 {
		p.met = true
		m.emit(Send{server, &Digest{Hash: m.table.Digest()}})
	}
	for _, l := range m.links {
		m.remoteReached(l, server, now)
	}
	return m.flush()
}

// PeerLost reports that a stream has broken. That does not prove the peer dead, but the connectors that
// lead to it are probed at once.
func (m *Machine) PeerLost(server GUID, now time.Time) []Effect {
	if p := m.peer(server); p != nil && p.connected {
		m.lose(p, now)
	}
	return m.flush()
}

func (m *Machine) lose(p *peer, now time.Time) {
	p.connected = false
	p.pending = p.pending[:0]
	p.wants = p.wants[:0]
	p.known = known{}
	m.agree(p)
	for _, l := range m.links {
		m.remoteLost(l, p.server, now)
	}
}

func (m *Machine) tickPeer(p *peer, now time.Time) {
	silence := now.Sub(p.heard)
	if p.connected && silence >= m.timings.SuspectAfter {
		m.lose(p, now)
		m.emit(Reset{p.server, fmt.Sprintf("nothing heard for %v", silence.Round(time.Millisecond))})
	}
	if p.connected && now.Sub(p.sent) >= m.timings.Keepalive {
		p.sent = now
		m.emit(Send{p.server, &Keepalive{Hash: m.table.Digest()}})
	}
	if p.watched && !p.connected {
		m.judge(p, silence, now)
	}
}

// judge accuses a watched peer that has been silent for too long, first as Suspect and then as Down.
func (m *Machine) judge(p *peer, silence time.Duration, now time.Time) {
	patience := m.timings.SuspectAfter << p.refuted
	if !p.everHeard {
		patience *= bootPatience
	}
	if silence < patience {
		return
	}
	switch r := m.table.Get(p.server); {
	case r == nil:
		// The server has no record yet. Incarnation 0 loses against any record that it will publish.
		m.accuse(&Record{Server: p.server}, Suspect, now)
	case r.Status == Alive:
		m.accuse(r, Suspect, now)
	case r.Status == Suspect && now.Sub(later(p.suspectSince, m.woke)) >= m.timings.RefuteWithin:
		m.accuse(r, Down, now)
	}
}

func (m *Machine) accuse(of *Record, s Status, now time.Time) {
	r := *of
	r.Status = s
	r.Accuser = m.conf.Self
	r.Since = now.UnixMilli()
	m.put(&r, now)
	if p := m.peer(of.Server); p != nil {
		p.suspectSince = now
	}
	m.flood(&r, m.conf.Self)
}

// noteStatus updates the timers of a watched server or group from a record that has just arrived.
func (m *Machine) noteStatus(before, after *Record, now time.Time) {
	m.noteGroup(before, after, now)
	p := m.peer(after.Server)
	if p == nil {
		return
	}
	alreadySuspect := before != nil && before.Status == Suspect && before.Incarnation == after.Incarnation
	switch {
	case after.Status == Suspect && !alreadySuspect:
		p.suspectSince = now
	case after.Status == Alive && !p.connected && before != nil && after.Incarnation > before.Incarnation:
		// Another server has heard from the peer, so it is alive although this server cannot reach it.
		if before.Status != Alive {
			p.refuted = min(p.refuted+1, maxRefuted)
		}
		p.heard = now
	}
}
