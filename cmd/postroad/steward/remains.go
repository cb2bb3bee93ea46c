package steward

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

const (
	// copyPatience is how long a stopping pod waits for one more of its messages to get a second copy.
	copyPatience = 20 * time.Second
	// backWithin is how long a pod may be away before doctor warns of its mail. A restart takes less.
	backWithin = time.Minute
	// failedCounted bounds the failed mail that is counted, because the node reads each message for that.
	failedCounted = 100
)

// remains is the mail that a pod has left on its volume.
type remains struct {
	Waiting int64 `json:"waiting,omitempty"`
	// Uncopied counts the waiting messages that have no second copy.
	Uncopied int64 `json:"uncopied,omitempty"`
	// Failed is counted only for a surplus pod, and only up to failedCounted.
	Failed int       `json:"failed,omitempty"`
	At     time.Time `json:"at"`
}

// stock is the last word of the pod's node on its mail.
type stock struct {
	remains
	hasKeeper bool
	// due counts the uncopied messages for which the settings ask for a copy.
	due int64
	// fell is when due last fell, or was first known.
	fell time.Time
}

// note takes a new status of the node. A copy counts even if its keeper has stopped, because it is on that pod's volume.
func (k *stock) note(node *nodev1.StatusResponse, now time.Time) {
	copies := node.GetSecondCopy()
	var kept int64
	for _, keeper := range copies.GetKeepers() {
		kept += keeper.GetCopies()
	}
	due := copies.GetCopied() + copies.GetWithout() - kept
	if k.fell.IsZero() || due < k.due {
		k.fell = now
	}
	k.due = due
	k.Waiting = node.GetQueued()
	k.Uncopied = max(0, k.Waiting-kept)
	k.At = now.UTC()
	k.hasKeeper = copies.GetAvailable()
}

// awaitsCopies reports whether more of the pod's mail may get second copies if the pod runs on.
func (s *steward) awaitsCopies(now time.Time) bool {
	mayGetKeeper := s.stock.hasKeeper || s.replicas > 1
	return s.stock.due > 0 && mayGetKeeper && now.Sub(s.stock.fell) < copyPatience
}

// takeStock asks the pod's node for its mail. If the node does not answer, its last word stays.
func (s *steward) takeStock(ctx context.Context) {
	if s.admin == nil {
		return
	}
	conn, err := dialNode(s.adminAddress(s.self), s.admin)
	if err != nil {
		return
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if node, err := nodev1.NewNodeServiceClient(conn).Status(ctx, &nodev1.StatusRequest{}); err == nil {
		s.stock.note(node, time.Now())
	}
	if !s.leaving() {
		s.stock.Failed = 0
		return
	}
	failed, err := queuev1.NewQueueServiceClient(conn).Messages(ctx, &queuev1.MessagesRequest{Queue: mail.QueueFailed, Limit: failedCounted})
	if err == nil && len(failed.GetMissing()) == 0 {
		s.stock.Failed = len(failed.GetMessages())
	}
}

// noteRemains tells the log, and through the roster the doctor of the other pods, which mail stays on the volume.
func (s *steward) noteRemains(ctx context.Context, left remains) error {
	if left.Waiting == 0 && left.Failed == 0 {
		return nil
	}
	s.say("%s", s.describe(s.self, left))
	return s.update(ctx, func(r *roster) {
		if r.Remains == nil {
			r.Remains = map[int]remains{}
		}
		r.Remains[s.self] = left
	})
}

// describe says in one sentence which mail a pod has left on its volume.
func (r release) describe(ordinal int, left remains) string {
	what := syntax.Count(left.Waiting, "waiting message")
	if left.Uncopied > 0 {
		what += fmt.Sprintf(" (%d without a second copy)", left.Uncopied)
	}
	failed := syntax.Count(left.Failed, "failed message")
	if left.Failed >= failedCounted {
		failed = "at least " + failed
	}
	switch {
	case left.Waiting == 0:
		what = failed
	case left.Failed > 0:
		what += " and " + failed
	}
	return fmt.Sprintf("At %s, the pod %s left %s on the volume %s.", left.At.Format(time.RFC3339), r.pod(ordinal), what, r.claim(ordinal))
}

// withRemains adds to a text what a pod has left on its volume, if that is known.
func (s *steward) withRemains(text string, ordinal int) string {
	if left, known := s.charter.Remains[ordinal]; known {
		return text + " " + s.describe(ordinal, left)
	}
	return text
}

// warnOfRemains returns doctor's warnings about mail that exists only on the volume of a stopped pod.
// A surplus pod that has yet to leave gets none, because its recall is reported.
func (r release) warnOfRemains(all roster, replicas int, now time.Time) (found []container.Trouble) {
	for _, n := range slices.Sorted(maps.Keys(all.Remains)) {
		left := all.Remains[n]
		var cure string
		switch _, seated := all.Seats[n]; {
		case !seated && now.Sub(left.At) < lossShownFor:
			cure = fmt.Sprintf("No other pod has taken that mail. To list it or to send it again, keep the volume and raise replicas to %d. "+
				"The warning ends after a day.", n+1)
		case seated && n < replicas && left.Uncopied > 0 && now.Sub(left.At) >= backWithin:
			cure = "Keep that volume. The mail is sent when the pod runs again, and `kubectl describe pod " + r.pod(n) + "` says why it does not."
		default:
			continue
		}
		found = append(found, container.Trouble{Text: r.describe(n, left), Cure: cure, Past: true})
	}
	return found
}
