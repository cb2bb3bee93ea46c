package schedule

import "cmp"

// An attempt can take minutes to fail, so listings show the previous error meanwhile. No delivery depends on the texts.

// history has the latest events of a link. Its times are Unix ms.
type history struct {
	lastErr     string
	lastHost    string // the host that answered last
	lastTry     int64  // when it last dialled
	arrivedAt   int64  // when new mail last came
	deliveredAt int64  // when its host last accepted a message
}

func (h *history) hasMailSinceDial() bool { return h.arrivedAt > h.lastTry }

// inherit takes over the last attempt of the link from which a queue returns, for listings.
func (h *history) inherit(from *history) {
	h.lastErr, h.lastHost, h.lastTry = from.lastErr, from.lastHost, max(h.lastTry, from.lastTry)
}

func (h *history) shift(by int64) { shiftTimes(by, &h.lastTry, &h.arrivedAt, &h.deliveredAt) }

// lastErrorLead separates what mail waits for from the error that has caused the wait.
const lastErrorLead = "; last error: "

// currentError returns the error of the latest attempt or probe, or "" if a success has followed it.
func (q *queue) currentError() string {
	l := q.link
	switch {
	case len(q.refs) == 0:
		return ""
	case l.lastErr != "":
		return l.lastErr
	case q.deferring:
		return q.lastErr
	case l.judged != nil:
		return l.judged.lastErr
	}
	return ""
}

// noteFailure keeps the error that a queue's mail has met. An empty one changes nothing.
func (q *queue) noteFailure(err string, now int64) {
	if err != "" {
		q.failure, q.failedAt = err, now
	}
}

// standingError returns the error that an attempt in progress has not yet disproved. It lasts until the next hop accepts a message, even
// on a new route. A link that has just delivered mail has none, because one deferral in a moving backlog is no outage.
func (q *queue) standingError(now int64) string {
	l := q.link
	switch {
	case now-l.deliveredAt < minute:
		return ""
	case q.failedAt > l.deliveredAt || l.lastErr != "":
		return cmp.Or(q.currentError(), q.failure)
	}
	return ""
}

// attempting reports whether the link has a connection, or waits for the one that tests its connector.
func (l *link) attempting(now int64) bool {
	gated := l.judged != nil && l.judged.gated
	return len(l.conns) > 0 || l.backlog > 0 && gated || l.awaitsToken(now)
}

// withLastError describes an attempt that follows a failure. activity is what the attempt waits for, and may be empty.
func withLastError(activity, err string) string {
	return cmp.Or(activity, "the attempt in progress") + lastErrorLead + err
}

// forgetProbeError records that the host has answered a mail connection, which is newer than any probe.
func (l *link) forgetProbeError() {
	if l.judged != nil {
		l.judged.lastErr = ""
	}
}
