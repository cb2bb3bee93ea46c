package schedule

import "github.com/postroad/postroad/node/mail"

// No message expires untried on a route that is up. A message is late if it reaches a route with its lifetime used up, for
// example because another node kept it longer, or because it was held for a provider and then redirected. A late message
// gets a grace period. A message that is only waiting for its turn on a working link also outlives its lifetime, until its
// next attempt.

// longestWait bounds how long (ms) mail outlives its lifetime, so that senders get a bounce if a backlog never shrinks.
const longestWait = 7 * day

// Grace is how long (ms) late mail is tried. It is never longer than the lifetime itself.
func (c RetryPolicy) Grace() int64 { return min(startGrace, c.Expiration.Milliseconds()) }

// late reports whether too little of an entry's lifetime is left for a fair attempt. The threshold is half the grace, so
// that new mail is never late, however short its lifetime. Mail that bounces between nodes is never late either, or it would
// not expire anywhere.
func (d *deadlines) late(e *entry, now int64) bool {
	if k := e.queue.key; k.Held || k.Hold != "" || e.Returned() {
		return false
	}
	c := d.policyOf(e.queue)
	return d.created(e)+c.Expiration.Milliseconds() < now+c.Grace()/2
}

// spareLate gives a late entry its grace, counted from the next opening of its link.
func (d *deadlines) spareLate(e *entry, now int64) {
	if !d.late(e, now) {
		return
	}
	e.sparedUntil = max(e.sparedUntil, e.queue.nextChance(now)+d.policyOf(e.queue).Grace())
	e.lastTurn = false
}

// nextChance returns when the queue's link next opens, or now if it is open or never opens.
func (q *queue) nextChance(now int64) int64 {
	if from, ok := q.link.opening(now).Chance(now); ok {
		return from
	}
	return now
}

// spareRerouted retries the late entries of a queue that has just moved to another link. shorter means that the lifetime is
// shorter there, so that entries on disk may be late too.
func (d *deadlines) spareRerouted(q *queue, shorter bool, now int64) {
	retry := shorter && q.more
	for _, e := range q.refs {
		if e.state != reserved && d.late(e, now) && d.mayWait(e, now) {
			d.spareLate(e, now)
			retry = true
		}
	}
	if retry {
		q.retryNow(now)
	}
}

// mayWait reports whether an entry is within longestWait.
func (d *deadlines) mayWait(e *entry, now int64) bool {
	return now < max(d.lifetimeEnd(e), e.Due)+longestWait
}

// working reports whether the route of a queue is up. A link in its glitch retries still counts as up.
func (p *policies) working(q *queue) bool {
	l := q.link
	if k := l.hop.Kind; k == mail.HopUnreachable || k == mail.HopHeld || k == mail.HopFrozen {
		return false
	}
	_, glitches := l.by.Retry.linkWait(l.hop.Options, l.failures)
	return l.failures <= glitches && p.holds.AlarmOf(q.forHolds()) == nil
}

// spareDue extends the life of an expired entry that is due on a working route, and reports whether the entry then needs
// neither a bounce nor a delay notice. On a link that its schedule has closed, only mail that arrived late is spared.
func (d *deadlines) spareDue(e *entry, now int64) bool {
	l := e.queue.link
	c := d.policyOf(e.queue)
	from, opens := l.opening(now).Chance(now)
	cameLate := e.sparedUntil != 0 || e.Failed == 0 && d.late(e, e.Due)
	// The surplus of a limited client gets no delay notices, because they would use up the reserve.
	spared := now >= d.end(e) || e.surplus()
	if e.ownAt > now || !spared || !d.mayWait(e, now) || !opens {
		return false
	}
	if l.closed(now) && !cameLate && now >= d.end(e) {
		return false
	}
	// On a slow link, deferred mail is nearly always due. If each turn gave it a new grace, it would never expire.
	e.sparedUntil = from + c.Grace()
	e.lastTurn = e.Failed != 0
	return d.overdue(e) > now && (e.Notified || e.surplus() || !c.NoticeDue(d.created(e), now))
}

// SparedUntil returns the time before which a failed attempt does not bounce an entry (Unix ms).
func (m *entries) SparedUntil(queue string, ref Ref) int64 {
	switch e := m.queues.inFlight(queue, ref.ID); {
	case e == nil:
		return 0
	case e.lastTurn:
		return e.queue.reprieve.until()
	default:
		return max(e.sparedUntil, e.queue.reprieve.until())
	}
}
