package queue

import (
	"time"

	"github.com/postroad/postroad/node/queue/ondisk"
)

// failOver requeues an entry in the queue that its fate names. The result is nil if the entry was quarantined instead.
func (se *settler) failOver(s *settled, p part, now time.Time) *settled {
	if s == nil || s.next == nil || s.to != "" {
		return s
	}
	t, err := ondisk.DecodeTag(s.next.Tag, true)
	if err != nil {
		return s
	}
	if p.ref.Attempts > 0 && p.ref.Failed == 0 { // the attempt was counted at an earlier exit
		t.Attempts = p.ref.Attempts
	}
	due := s.next.Due
	if p.AtOnce {
		t.Failed, due = 0, min(p.ref.Due, now.UnixMilli())
	}
	if p.MovesTo.Name() == p.queue {
		s.requeue(t, due)
	} else if s = se.moveInstead(s, p, *p.MovesTo, t, due); s == nil {
		return nil
	}
	s.next.Troubled = p.Troubled && !p.AtOnce
	return s
}
