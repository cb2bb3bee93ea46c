package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// A long transfer fills a thin line, so that other connections wait in the router's buffer. While a node acknowledges such a transfer,
// it lives and takes mail, whatever happens to those connections. A transfer from that node says nothing about the way there, and only
// gives them more time.

const (
	// fullBuffer is the round trip that is assumed while a node sends a long transfer. Mobile and satellite lines buffer that much.
	fullBuffer = 3 * time.Second
	// crowdedRetry is the wait (ms) of a link whose connection has not got past a transfer.
	crowdedRetry = 5000
)

// traffic has the times (Unix ms) at which long transfers to and from a node last moved.
type traffic struct{ out, in int64 }

// sends records that a node has acknowledged more of a long transfer.
func (cs *connections) sends(c *conn, now int64) {
	node := c.link.hop.Server
	cs.traffic[node], c.carriedLong = traffic{now, cs.traffic[node].in}, true
}

// endsProof must follow when a connection has failed. Its transfer then proves nothing any more.
func (cs *connections) endsProof(c *conn) {
	if c.carriedLong {
		node := c.link.hop.Server
		cs.traffic[node] = traffic{in: cs.traffic[node].in}
	}
}

// Receives records that more of a long transfer from a node has arrived. It must be called about every second.
func (cs *connections) Receives(node mail.GUID, now int64) {
	cs.traffic[node] = traffic{cs.traffic[node].out, now}
}

// Moves reports whether a long transfer to the node of a hop has moved so recently that it has not stalled.
func (cs *connections) Moves(h mail.Hop, now int64) bool {
	at := cs.traffic[h.Server].out
	return h.Kind == mail.HopNode && at != 0 && span(now-at) < cs.estimates.of(h).ackLimit()
}

// crowding is the time that a transfer from the node of a hop may add to each round trip.
func (cs *connections) crowding(h mail.Hop, now int64) time.Duration {
	at := cs.traffic[h.Server].in
	if h.Kind != mail.HopNode || at == 0 || span(now-at) >= cs.estimates.of(h).ackLimit()+time.Second {
		return 0
	}
	return fullBuffer
}

// Delay returns the longest round trip that a new connection over a hop should expect.
func (cs *connections) Delay(h mail.Hop, now int64) time.Duration {
	if h.Kind != mail.HopNode {
		return 0
	}
	return max(cs.estimates.of(h).delay, cs.crowding(h, now))
}

// crowdedOut reports whether a connection has got no answer while a transfer fills the line.
func (cs *connections) crowdedOut(l *link, end Ending, f fault, now int64) bool {
	return f.culprit == codes.TheHost && end.Refusal.Reply == nil && cs.Moves(l.hop, now)
}

// replacement records that a link's stalled connections were broken in favour of new ones. The zero value is none.
type replacement struct {
	at    int64 // Unix ms; 0 again once mail has got further
	after int64 // how many octets they had carried
}

func (r *replacement) begin(acked, now int64) { r.at, r.after = now, max(r.after, acked) }

func (r *replacement) progressed(acked int64) {
	if acked > r.after+smallMessage {
		r.at = 0
	}
}

// wasInVain reports whether the new connections of an earlier replacement have got no further.
func (r *replacement) wasInVain(now int64) bool { return r.at != 0 && r.at != now }

// Reached records that a probe has opened a connection to a node. A transfer to that node which has stalled then has a better way,
// because TCP waits ever longer after an outage, and for good if a router has forgotten the connection. A long transfer that would
// have to begin anew is left alone, and so is a link on which the last new connection got no further.
func (cs *connections) Reached(node mail.GUID, now int64) {
	for _, id := range slices.Sorted(maps.Keys(cs.conns)) {
		c := cs.conns[id]
		l := c.link
		if c.broken || l.hop.Kind != mail.HopNode || l.hop.Server != node || l.replacement.wasInVain(now) {
			continue
		}
		if what, since, limit := cs.waitOf(c, now); what == forAck && now >= since+limit && (!c.isBulky() || c.underway[0].progress.Resumable) {
			c.replaced = true
			l.replacement.begin(c.underway[0].progress.Acked, now)
			cs.breakOff(c, "the transfer has stalled, and a new connection gets through")
		}
	}
}

// waitOf is like c.waits, with more time while a transfer from the peer may fill the line.
func (cs *connections) waitOf(c *conn, now int64) (what wait, since, limit int64) {
	what, since, limit = c.waits()
	return what, since, limit + 4*cs.crowding(c.link.hop, now).Milliseconds()
}

// waitsOut reports whether a stalled transfer should outlast the outage of its line, because its message has no other way.
func (c *conn) waitsOut(what wait, now int64) bool {
	if what != forAck || !c.isBulky() {
		return false
	}
	to := c.underway[0].entry.queue.link
	return to.hop.Server == c.link.hop.Server || !to.serving(now)
}

// IsLong reports whether a message that a connection has just taken should be able to go on after a break.
func (cs *connections) IsLong(id ConnID, message mail.ID) bool {
	c := cs.conns[id]
	if c == nil {
		return false
	}
	t := c.transactionOf(message)
	return t != nil && bulk(t.entry.Size) > 0 && (t.entry.tried() || c.link.isLarge(t.entry))
}

// Measured records the round trip of a connection that is being opened.
func (cs *connections) Measured(id ConnID, roundTrip time.Duration, now int64) {
	c := cs.conns[id]
	if c == nil {
		return
	}
	c.roundTrip = min(roundTrip, slowestStandard)
	if cs.crowding(c.link.hop, now) > 0 { // so a queue explains it, and not a lost packet
		c.link.estimate.noteDelay(mail.Line{Sent: 1, Delay: roundTrip})
	}
}

// Waiting records that the host of a connection that is being opened has acknowledged all packets, and has owed a reply for so long.
func (cs *connections) Waiting(id ConnID, owed time.Duration, now int64) {
	if c := cs.conns[id]; c != nil {
		c.awaitReply(owed, now)
	}
}
