package queue

import (
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

const (
	// A message that was refused from every bridgehead starts another round after nextRound, because the cause may have been
	// removed at only one of them.
	nextRound = 24 * time.Hour
	// roundHops ends the rounds before the message has so many Received fields that it looks like a loop.
	roundHops = 12
)

// handOver moves an entry that a smart host has refused to a queue whose key records the refusal. Routing sends that queue
// to another bridgehead whenever one is available. The result is nil if the entry was quarantined instead.
func (se *settler) handOver(s *settled, d *delivery, p part, hop mail.Hop, now time.Time) *settled {
	if s == nil || p.Held.Why == "" || se.c.Refused == nil {
		return s
	}
	staysWhole := s.next != nil && s.to == "" && len(p.later) == 0
	if !staysWhole {
		return s
	}
	key, err := ondisk.ParseName(p.queue)
	t, tagErr := ondisk.DecodeTag(s.next.Tag, true)
	if err != nil || tagErr != nil {
		return s
	}
	anew := now.Sub(d.Envelope.Received) >= nextRound && d.Envelope.Hops < roundHops
	if visited, ok := se.c.Refused(hop.Connector, key.Visited, anew); ok && p.Held.OfServer {
		key.Visited = ondisk.KeyOf(key.Destination, key.Class, visited).Visited
	}
	due := s.next.Due
	if !se.c.hop(key).RefusedFrom.IsZero() { // the wait was meant for the smart host
		t.Failed = 0
		due = now.UnixMilli()
	}
	if key.Name() == p.queue {
		s.requeue(t, due)
		return s
	}
	return se.moveInstead(s, p, key, t, due)
}

// moveInstead changes a result so that its entry is requeued in another queue. It returns nil if the entry was quarantined instead.
func (se *settler) moveInstead(s *settled, p part, key ondisk.Key, t ondisk.Tag, due int64) *settled {
	moved := se.move(p.queue, p.ref, key, t, due)
	if moved == nil {
		return nil
	}
	s.to = moved.to
	s.next = moved.next
	s.commit.Requeue = moved.commit.Requeue
	return s
}
