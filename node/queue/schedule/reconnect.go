package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// A host that ends each session with 421 would cost a login for every message of a backlog. So a session that is lost, which is one
// that ends without an accepted message, costs a token of the retry budget. For a while, each connection then needs a token too.
// Mail that the host would accept must not wait behind the rest, so the newest untried message and the usual order take turns.

// reconnects is what a retry budget remembers of lost sessions. Its times are Unix ms, and count for health.RefillTime.
type reconnects struct {
	// lostAt is when a session was last lost, and newMailLostAt leaves out those that a retry has ended.
	lostAt, newMailLostAt int64
	// Mail takes turns until the host has accepted turnsFor more messages.
	turnsFor    int
	newestNext  bool
	failingOver []*entry // have ended a session, and go on at another address
}

func (r *reconnects) accepted() { r.turnsFor, r.newestNext = max(r.turnsFor-1, 0), true }

func recent(at, now int64) bool { return at != 0 && now < at+health.RefillTime }

// session is what a connection has done since it last logged in.
type session struct {
	used, accepted bool
	endedByRetry   bool // its latest message had failed before
	reopened       bool // the session before it was lost
}

// loseSession records the end of a session that has failed, unless it has got a message accepted.
func (c *conn) loseSession(now int64) {
	if !c.hasAddress() || c.session.accepted {
		return
	}
	b := c.link.budget()
	b.tokens.Spend(now)
	b.lostAt = now
	if !c.session.endedByRetry {
		b.newMailLostAt = now
	}
	if c.replaced { // otherwise it has asked us to wait, and another address would evade that
		c.at.Logins.Spend(now)
	}
	keepsFailing := b.tokens.Left(now) == 0 || !c.replaced && c.link.failures > 0
	if keepsFailing && c.session.used {
		b.turnsFor = health.MostTokens
	}
}

// wasEndedByHost reports whether the host has closed or broken a connection. Timeouts pace themselves, and so does the backoff of a link
// that reaches nobody.
func (c *conn) wasEndedByHost(end Ending) bool {
	o := end.Refusal
	return o != nil && Broken(*o) && o.Status != mail.StatusNoAnswer && !o.TimedOut && !c.broken
}

// isSpared reports whether a message, which may be nil, prefers other addresses because this one has lost too many sessions. New mail
// does only if its own queue is failing, or one broken domain would send all mail to a later host.
func (a address) isSpared(e *entry, now int64) bool {
	return e != nil && a.Logins.Left(now) == 0 && (!e.isNew() || recent(e.queue.failedAt, now))
}

// beginSession records a login. A connection logs in again for another address, or if its host has asked for that.
func (c *conn) beginSession(now int64) {
	lost := c.session.used && !c.session.accepted
	if lost {
		c.link.budget().tokens.Spend(now)
		c.at.Logins.Spend(now)
	}
	c.session = session{reopened: lost}
}

// leaveIfWasteful closes a connection that goes from one failing address to the next, and has no token for its next login.
func (c *conn) leaveIfWasteful(now int64) {
	if s := c.session; s.reopened && !s.accepted && !c.leaving && c.link.budget().tokens.Left(now) == 0 {
		c.leave()
		c.loseSession(now)
	}
}

// reservedTokens are not for further connections. A host that limits the rate ends them all at once, and the mail should then go on
// after a second.
const reservedTokens = 7

// reconnectAt returns from when the budget allows a link one more connection (Unix ms), or 0.
func (l *link) reconnectAt(now int64) int64 {
	b := l.budget()
	if !recent(b.lostAt, now) || l.verdict != nil || l.nextFailingOver() != nil || l.hasWelcomeMail(now) {
		return 0
	}
	needed := 1
	if len(l.conns) > 0 {
		needed += reservedTokens
	}
	for c := range l.siblings {
		if !c.worked { // it may still cost its token
			needed++
		}
	}
	if needed > health.MostTokens {
		return b.lostAt + health.RefillTime
	}
	return max(b.lostAt+firstRetry, b.tokens.At(needed))
}

// awaitsToken reports whether the budget keeps the due mail of a link from a connection.
func (l *link) awaitsToken(now int64) bool {
	return l.backlog > 0 && len(l.conns) == 0 && now < l.reconnectAt(now)
}

// hasWelcomeMail reports whether mail has come since the last dial, for a host at which only retries have failed.
func (l *link) hasWelcomeMail(now int64) bool {
	return l.hasMailSinceDial() && !recent(l.budget().newMailLostAt, now)
}

// refusesLogins reports whether even new mail would have to wait for a token.
func (b *retryBudget) refusesLogins(now int64) bool {
	return recent(b.newMailLostAt, now) && b.tokens.Left(now) == 0
}

// noteFailover lets the next connection of an entry pass the budget, because it leads to another address.
func (b *retryBudget) noteFailover(e *entry) {
	b.failingOver = append(slices.DeleteFunc(b.failingOver, (*entry).hasEndedAttempt), e)
}

func (e *entry) hasEndedAttempt() bool { return e.queue.refs[e.ID] != e || !e.isUnderWay() }

func (e *entry) failsOverOn(l *link) bool {
	return e.state == waiting && e.queue.link == l && !e.hasEndedAttempt()
}

// nextFailingOver returns such an entry for which no connection has been dialled yet, or nil.
func (l *link) nextFailingOver() *entry {
	for _, e := range l.budget().failingOver {
		if e.failsOverOn(l) {
			return e
		}
	}
	return nil
}

// claimFailover gives a new connection the entry for which the budget has let it pass.
func (c *conn) claimFailover() {
	if c.meantFor = c.link.nextFailingOver(); c.meantFor != nil {
		b := c.link.budget()
		b.failingOver = slices.DeleteFunc(b.failingOver, func(e *entry) bool { return e == c.meantFor })
	}
}

// outOfTurn returns the entry that a connection takes before all others, or nil.
func (c *conn) outOfTurn(now int64) *entry {
	l, b, e := c.link, c.link.budget(), c.meantFor
	if e != nil && e.failsOverOn(l) && e.at <= now {
		return e
	}
	if b.turnsFor == 0 || c.session.used && !c.session.accepted {
		return nil
	}
	if b.newestNext || !recent(b.newMailLostAt, now) {
		if e = l.newestUntried(now); e != nil {
			b.newestNext = false
			return e
		}
	}
	b.newestNext = true
	return nil
}

// keepNewest holds the latest arrivals of a long queue in memory, or they would get no turn before all older mail.
func (s *Scheduler) keepNewest(e *entry, now int64) {
	q := e.queue
	s.place(e, s.ready(q, e.Ref, now), now)
	if q.newest = append(q.newest, e); len(q.newest) <= s.least {
		return
	}
	oldest := q.newest[0]
	q.newest = slices.Delete(q.newest, 0, 1)
	if oldest.isKeptAsNewest() {
		s.withdraw(oldest)
		s.leaveOnDisk(oldest)
	}
}

// waitingInOrder counts the entries of the window, without those that keepNewest has let in.
func (q *queue) waitingInOrder() int {
	n := q.window.len()
	for _, e := range q.newest {
		if e.isKeptAsNewest() {
			n--
		}
	}
	return n
}

func (e *entry) isKeptAsNewest() bool {
	return e.queue.refs[e.ID] == e && e.state == waiting && e.liesBeyondCursor()
}

// isUntried reports whether an entry has not failed at its present connector.
func (e *entry) isUntried() bool { return e.Failed == 0 && e.broken == 0 && !e.isUnderWay() }
