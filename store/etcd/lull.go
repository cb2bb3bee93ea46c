package etcd

import (
	"context"
	"time"

	"github.com/postroad/postroad/internal/pace"
)

// longestRest is how long a question about a key is put off at most.
const longestRest = 5 * time.Minute

// lull is the watch's last word on etcd's revision. While that revision stays, no key has changed,
// and a question about a key would only cost octets on the line.
type lull struct {
	revision int64
	heard    time.Time
}

// quietRevision is the revision that the watch has just confirmed. It is 0 if there is no watch, or
// if the watch's answer is overdue.
func (d *Directory) quietRevision() int64 {
	l := d.lull.Load()
	if l == nil || time.Since(l.heard) > d.beatEvery()*3/2 {
		return 0
	}
	return l.revision
}

// rest pauses between two questions, and reports whether ctx goes on. The pause lasts for least. It
// goes on up to most while etcd is known to stay at the revision of the last answer.
func (d *Directory) rest(ctx context.Context, revision int64, least, most time.Duration) bool {
	began := time.Now()
	for pause := least; pace.Sleep(ctx, max(pace.Aligned(pause), 0)); pause = min(least, time.Second) {
		if revision == 0 || revision != d.quietRevision() || time.Since(began) >= most {
			return true
		}
	}
	return false
}
