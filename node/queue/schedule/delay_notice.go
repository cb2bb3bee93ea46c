package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A delay notice that was stuck may have been stuck behind the same failure as its message. When a connection takes it, it
// therefore waits for the message's next attempt, and the caller drops it if the message leaves.
//
// The notice waits in a queue for deferred delivery, where it takes no turn and no room in a window from other mail. It is
// released from time to time, and the caller then asks again. Nothing else is stored. After a restart the wait begins again,
// which is right, because the route may have recovered meanwhile.

const (
	// stuckAfter is the age (ms) at which a notice counts as stuck without any failure, as behind a daily limit or a schedule.
	stuckAfter = 5 * minute
	// The pause between two checks of a waiting notice (ms) is a fraction of its wait so far, within these bounds.
	shortestNoticePause = firstRetry
	longestNoticePause  = 5 * minute
	noticePauseShare    = 8
	// maxNoticeRestarts keeps a route that fails again and again from stranding a notice.
	maxNoticeRestarts = 3
)

// NoticeWaitText says in listings what the notices wait for.
const NoticeWaitText = "the next attempt of the message that the delay notice is about"

// noticeKey identifies an entry of a notice in all queues through which it passes.
type noticeKey struct {
	id mail.ID
	to mail.Destination
}

func noticeKeyOf(q *queue, id mail.ID) noticeKey {
	to := q.key.Destination
	to.Connector = mail.GUID{} // a redirection changes it
	return noticeKey{id, to}
}

// noticeWait is the wait of a notice before one of its own attempts. Its times are Unix ms.
type noticeWait struct {
	began int64
	// since is the time from which the notice's route may be working. Only later attempts of the message count.
	since    int64
	restarts int
	// recovered says that the route was known to work at since. An open connection does not show that if the host defers messages.
	recovered bool
	// link is the key of the notice's link, and connector is the name of its connector, if it has one.
	link, connector string
	toSmartHost     bool
}

// sharesRoute reports whether a queue has the link or the connector of the notice.
func (w *noticeWait) sharesRoute(q *queue) bool {
	return q.link.key == w.link || w.connector != "" && q.hop.ConnectorName == w.connector
}

// HoldsNotices reports whether delay notices wait in a queue. No other system mail has deferred delivery.
func HoldsNotices(k ondisk.Key) bool { return k.Held && k.Class.System }

// noteBlocked records that a failure or a freeze keeps the mail of a queue from leaving.
func (q *queue) noteBlocked(now int64) {
	if !q.link.serving(now) && !q.link.closed(now) {
		q.blockedAt = now
	}
}

// NoticeWaits returns when a delay notice in flight is to be checked again (Unix ms), or 0 if it may be sent. message has the
// entries with the recipients that the notice names.
func (s *Scheduler) NoticeWaits(notice Taken, message []Taken, now int64) (until int64) {
	e := s.queues.inFlight(notice.Queue, notice.Ref.ID)
	if e == nil {
		return 0
	}
	if !HoldsNotices(e.queue.key) {
		s.beginNoticeWait(e, message, now)
	}
	w := s.noticeWaits[noticeKeyOf(e.queue, e.ID)]
	if w == nil {
		return 0
	}
	w.began, w.since = min(w.began, now), min(w.since, now) // the clock may have been set back
	i := slices.IndexFunc(message, func(m Taken) bool { return s.awaitsAttempt(e, w, m, now) })
	if i < 0 {
		return 0
	}
	due := w.since
	if q := s.queues[message[i].Queue]; q != nil {
		due = max(due, s.ready(q, message[i].Ref, now))
	}
	// The notice follows a failed attempt closely. If the host recovered between the two, the notice would arrive first.
	if due > now {
		return min(now+noticePause(now-w.since), due+shortestNoticePause)
	}
	return now + noticePause(now-due)
}

func noticePause(waited int64) int64 {
	return min(max(waited/noticePauseShare, shortestNoticePause), longestNoticePause)
}

// beginNoticeWait starts the wait of a stuck notice that a connection has taken. It restarts the wait if the message's
// attempt may have come before the recovery.
func (s *Scheduler) beginNoticeWait(e *entry, message []Taken, now int64) {
	q, key := e.queue, noticeKeyOf(e.queue, e.ID)
	blockedAt := max(q.blockedAt, q.link.failedAt)
	recovered := blockedAt >= e.stuckSince() || q.link.deliveredAt > e.stuckSince()
	w := s.noticeWaits[key]
	prompt := e.isNew() && e.Created > max(blockedAt, s.began, now-stuckAfter)
	if w == nil && prompt && !slices.ContainsFunc(message, func(m Taken) bool { return s.dueInOutage(q.link, m, now) }) {
		return
	}
	switch {
	case w == nil || e.Failed >= w.since:
		w = &noticeWait{began: now}
	case w.restarts < maxNoticeRestarts && (blockedAt > w.since || recovered && !w.recovered):
		w.restarts++
	default:
		return
	}
	w.since, w.recovered = now, recovered
	w.link, w.connector, w.toSmartHost = q.link.key, q.hop.ConnectorName, q.hop.Kind == mail.HopSmartHost
	if s.noticeWaits == nil {
		s.noticeWaits = map[noticeKey]*noticeWait{}
	}
	s.noticeWaits[key] = w
}

// dueInOutage reports whether an entry was due for its notice before a recovery. l is the notice's link. The end of a long queue
// is read from disk only after the recovery, so its notices are written late and have never been stuck themselves.
func (s *Scheduler) dueInOutage(l *link, m Taken, now int64) bool {
	q := s.queues[m.Queue]
	if q == nil {
		return false
	}
	blockedAt := l.failedAt
	if q.link == l {
		blockedAt = max(blockedAt, q.blockedAt, s.began)
	} else if q.link.serving(now) { // a notice that is on time does not wait for a dial to a host that may still be down
		blockedAt = max(blockedAt, min(max(q.blockedAt, q.link.failedAt), now-minute))
	}
	return s.policyOf(q).NoticeDue(m.Ref.Created, blockedAt)
}

// stuckSince is when an entry was last deferred, or else created (Unix ms).
func (e *entry) stuckSince() int64 { return max(e.Created, e.Failed) }

// awaitsAttempt reports whether a notice has to wait for an entry of its message.
func (s *Scheduler) awaitsAttempt(notice *entry, w *noticeWait, m Taken, now int64) bool {
	q := s.queues[m.Queue]
	if q == nil { // the entry has just left the queue, or the node is starting
		return now < w.since+stuckAfter
	}
	l := q.link
	attempted := m.Ref.Failed >= w.since || l.failures > 0 && l.failedAt >= w.since
	switch {
	case s.queues.inFlight(m.Queue, m.Ref.ID) != nil:
		return now < w.since+longestWait
	case s.frozen(q) || q.key.Held || l.closed(now):
		return false
	case now < w.began+day && s.refusesBoth(notice, w, q, m.Ref.ID):
		return true
	case attempted:
		return false
	case w.sharesRoute(q) && l.serving(now) && s.ready(q, m.Ref, now) <= now:
		// Only other mail or a limit is in its way. On another route, that backlog may have nothing to do with the notice's failure.
		return now < w.since+longestWait
	}
	return now < w.since+l.by.Retry.quiet()
}

// refusesBoth reports whether a smart host still refuses a notice and its message for the same cause. Only the message then
// tests the host, or the notice could be the first mail to pass.
func (s *Scheduler) refusesBoth(notice *entry, w *noticeWait, q *queue, message mail.ID) bool {
	if !w.toSmartHost || !hold.OverConnector(&q.hop, w.connector) || q.link.deliveredAt > notice.stuckSince() {
		return false
	}
	return s.holds.HoldsBoth(w.connector, notice.forHolds(), hold.Entry{Queue: q.name, Message: message})
}

// Decline takes an entry from its connection, which will not send it. The entry stays in flight until its result is written.
// Its turn in a sending rate, and its role as the probe of a hold, pass to the next message.
func (s *Scheduler) Decline(t Taken, now int64) {
	e := s.queues.inFlight(t.Queue, t.Ref.ID)
	if e == nil || s.conns[e.conn] == nil {
		return
	}
	s.conns[e.conn].paid = true
	s.land(e, now)
	e.conn = 0
	s.holds.Declined(e.forHolds(), now)
}
