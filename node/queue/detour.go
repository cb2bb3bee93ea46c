package queue

import (
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// goBack moves an entry to a queue that leads to the exit which it was to go round, and that takes no detour. The result is nil
// if the entry was quarantined instead.
func (se *settler) goBack(s *settled, p part, hop mail.Hop, now time.Time) *settled {
	if s == nil || s.next == nil || s.to != "" {
		return s
	}
	key, err := ondisk.ParseName(p.queue)
	t, tagErr := ondisk.DecodeTag(s.next.Tag, true)
	if err != nil || tagErr != nil {
		return s
	}
	t.Failed = 0                                             // the wait was meant for the spare
	if key = key.BackTo(hop.Around); key.Name() == p.queue { // a forced retry has sent it to the backup again
		pace.Wake(se.dispatcher.rerouted)
		return s
	}
	return se.moveInstead(s, p, key, t, now.UnixMilli())
}
