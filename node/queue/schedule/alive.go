package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// A transfer that is being acknowledged proves that the node at its other end lives, in whichever direction it runs. Such a
// transfer fills a thin line, so that other connections wait in the router's buffer. Their timeouts then say nothing about the link.

// Carries records that a long transfer to or from a node has moved.
func (cs *connections) Carries(node mail.GUID, now int64) {
	cs.carried[node] = now
	for _, j := range cs.judges {
		if j.hop.Kind == mail.HopNode && j.hop.Server == node {
			j.Moved(now)
		}
	}
}

// Moves reports whether a long transfer to or from the node of a hop has moved so recently that it has not stalled.
func (cs *connections) Moves(h mail.Hop, now int64) bool {
	at, known := cs.carried[h.Server]
	return h.Kind == mail.HopNode && known && span(now-at) < cs.estimates.of(h).lineLimit()
}

// crowdedOut reports whether a connection has got no answer only because a transfer fills the line.
func (cs *connections) crowdedOut(l *link, end Ending, now int64) bool {
	o := end.Refusal
	return o != nil && o.Reply == nil && l.setbackOf(o) == ownTrouble && cs.Moves(l.hop, now)
}

// Reached records that a probe has opened a connection to a node. A transfer to that node which has stalled then has a better way,
// because TCP waits ever longer after an outage, and for good if a router has forgotten the connection. A long transfer that would
// have to begin anew is left alone.
func (cs *connections) Reached(node mail.GUID, now int64) {
	for _, id := range slices.Sorted(maps.Keys(cs.conns)) {
		c := cs.conns[id]
		if c.broken || c.link.hop.Kind != mail.HopNode || c.link.hop.Server != node {
			continue
		}
		if what, since, limit := c.waits(); what == forLine && now >= since+limit && (!c.isBulky() || c.underway[0].progress.Resumable) {
			c.replaced = true
			cs.breakOff(c, "the transfer has stalled, and a new connection gets through")
		}
	}
}

// isBulky reports whether the oldest message of a connection has octets that count.
func (c *conn) isBulky() bool { return len(c.underway) > 0 && bulk(c.underway[0].entry.Size) > 0 }

// waitsOut reports whether a stalled transfer should outlast the outage of its line, because its message has no other way.
func (c *conn) waitsOut(what wait, now int64) bool {
	if what != forLine || !c.isBulky() {
		return false
	}
	to := c.underway[0].entry.queue.link
	return to.hop.Server == c.link.hop.Server || !to.serving(now) || to.hop.Kind == mail.HopFail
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
func (cs *connections) Measured(id ConnID, roundTrip time.Duration) {
	if c := cs.conns[id]; c != nil {
		c.roundTrip = min(roundTrip, slowestStandard)
	}
}

// Delay returns the longest round trip that the line of a connection has had lately.
func (cs *connections) Delay(id ConnID) time.Duration {
	if c := cs.conns[id]; c != nil {
		return c.link.estimate.delay
	}
	return 0
}
