package queue

import (
	"slices"

	"github.com/postroad/postroad/node/queue/schedule"
)

// Forced counts what Retry touches.
type Forced struct {
	Links    int   // that waited for their next try, their schedule, or to be asked
	Queues   int   // that wait
	Messages int64 // in them; of [IDPoison], those that are tried again
}

// Retry makes queues try now, by their IDs; nil means all that wait after a failure. Queues
// that are named are sent even while their connector is closed. It also repeats directory
// lookups and retries quarantined messages of [schedule.IDPoison]. Frozen queues stay frozen.
// With dry, it only counts.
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
		f.Queues, f.Messages = len(waited), r.weigh(waited)
	})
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
		f.Queues, f.Messages = f.Queues+1, f.Messages+int64(messages)
	}
}

// retryLookups repeats directory lookups now, and returns for how many messages.
func (r *Runner) retryLookups(dry bool) (n int) {
	return r.intake.retryNow(dry, r.c.now())
}
