package queue

import (
	"slices"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/queue/schedule"
)

// Forced counts the links, queues and messages that Retry affects.
type Forced struct {
	Links    int   // links that were waiting for a retry, a schedule or ETRN
	Queues   int   // queues that were waiting
	Messages int64 // messages in those queues
}

// Retry retries the queues with these IDs now. nil means all queues that wait after a failure. Named queues are sent even
// while their connector is closed. Retry also repeats directory lookups, and releases the messages of [schedule.IDPoison] if
// that is named. Frozen queues stay frozen. With dry, it only counts.
func (r *Runner) Retry(ids []string, dry bool) (f Forced) {
	var names []string
	if ids != nil {
		names, _ = r.QueueNames(ids)
		if names == nil {
			names = []string{}
		}
	}
	r.do(func(now int64) {
		var waited []string
		f.Links, waited = r.sched.Retry(names, dry, now)
		f.Queues = len(waited)
		f.Messages = r.weigh(waited)
	})
	pace.Wake(r.rerouted)
	if slices.Contains(ids, schedule.IDPoison) {
		f.add(r.retryCrashed(dry))
	}
	if ids == nil || slices.Contains(ids, schedule.IDDirectory) {
		f.add(r.retryLookups(dry))
	}
	return f
}

func (f *Forced) add(messages int) {
	if messages > 0 {
		f.Queues = f.Queues + 1
		f.Messages = f.Messages + int64(messages)
	}
}

// retryLookups repeats directory lookups now, and returns for how many messages.
func (r *Runner) retryLookups(dry bool) (n int) {
	return r.intake.retryNow(dry, r.c.now())
}
