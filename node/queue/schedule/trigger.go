package schedule

import (
	"maps"
	"slices"
	"strconv"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A remote-triggered connector sends only when the other side asks for the mail of a domain with ETRN, ATRN or TURN. One
// host may serve many domains, so the requested queues move from the closed link of their hop to an open link of their own.
// They move back when the last connection of that link ends.

// triggeredByETRN marks queues asked for by ETRN (RFC 1985): this node connects.
const triggeredByETRN = "etrn"

// triggeredOver marks queues asked for by ATRN or TURN: they go over that connection alone.
func triggeredOver(c ConnID) string { return strconv.FormatUint(uint64(c), 10) }

// triggeredFor reports whether the queue goes to the hop because the other side asked.
func (q *queue) triggeredFor(hop mail.Hop) bool { return q.trigger != "" && hop.Options.Remote }

// linkKey returns the key of the link that the queue would use for a hop.
func (q *queue) linkKey(hop mail.Hop) string {
	if q.triggeredFor(hop) {
		return hop.Key() + "|asked " + q.trigger
	}
	return hop.Key()
}

// Trigger handles ETRN (RFC 1985): it opens the links of the matching queues, and returns the names of those queues.
func (s *Scheduler) Trigger(match func(ondisk.Key, mail.Hop) bool, now int64) (names []string) {
	// An earlier request that never got a connection is over.
	for _, k := range slices.Sorted(maps.Keys(s.links)) {
		if l := s.links[k]; l != nil && l.triggered && len(l.conns) == 0 && l.forcedUntil <= now {
			s.endTrigger(l, now)
		}
	}
	var found []*queue
	for _, q := range s.queues.sorted() {
		if q.key.Held || s.frozen(q) || !match(q.key, q.hop) {
			continue
		}
		found = append(found, q)
		names = append(names, q.name)
		q.trigger = triggeredByETRN
		s.route(q, q.hop, now)
		q.link.forcedUntil = now + forcedFor
		s.endBackoff(q.link)
		s.force(q, now)
	}
	for _, q := range found {
		s.refresh(q, now)
	}
	return names
}

// endTrigger moves the queues of a triggered link back, to wait until they are asked for.
func (s *Scheduler) endTrigger(l *link, now int64) {
	if !l.triggered {
		return
	}
	for _, q := range s.queues.sorted() {
		if q.link != l {
			continue
		}
		q.trigger = ""
		s.route(q, q.hop, now)
		q.link.inherit(&l.history)
	}
}

// Adopt sends the mail of matching queues over a connection that the other side opened. It
// returns one EffectDial for each next hop of such queues; call Closed for each as usual.
func (s *Scheduler) Adopt(match func(ondisk.Key, mail.Hop) bool, now int64) []Effect {
	if s.closed {
		return nil
	}
	over := map[string]ConnID{} // by hop
	var out []Effect
	for _, q := range s.queues.sorted() {
		if q.key.Held || s.frozen(q) || len(q.refs) == 0 || !match(q.key, q.hop) {
			continue
		}
		id, open := over[q.hop.Key()]
		if !open {
			s.nextID++
			id = s.nextID
			over[q.hop.Key()] = id
		}
		q.trigger = triggeredOver(id)
		s.route(q, q.hop, now)
		l := q.link
		if !open {
			c := &conn{id: id, link: l, alive: now, handedOver: true}
			c.timer = timer{index: -1, conn: c}
			s.addConn(c)
			l.forcedUntil = now + forcedFor
			l.lastTry = now
			s.endBackoff(l)
			out = append(out, Effect{Kind: EffectDial, Conn: c.id, Hop: l.hop})
		}
		s.force(q, now)
		s.refresh(q, now)
	}
	return out
}

// Offers reports whether a matching queue has mail to send.
func (s *Scheduler) Offers(match func(ondisk.Key, mail.Hop) bool) bool {
	for _, q := range s.queues {
		stopped := s.closed || q.key.Held || s.frozen(q)
		if !stopped && len(q.refs) > 0 && match(q.key, q.hop) {
			return true
		}
	}
	return false
}

// Withheld reports whether a matching queue with mail is stopped by an administrator.
func (s *Scheduler) Withheld(match func(ondisk.Key, mail.Hop) bool) bool {
	for _, q := range s.queues {
		hasMail := len(q.refs) > 0 || q.more || q.filling
		if hasMail && s.stoppedWhole(q) && match(q.key, q.hop) {
			return true
		}
	}
	return false
}
