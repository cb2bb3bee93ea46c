package schedule

import (
	"container/list"
	"math"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// Many events make deferred mail due: a recovery, a route change, a probe, an accepted message. Each is right alone, and together they
// would flood a failing host. So they all pass one gate, as with gRPC's retry throttling. The gate only forbids attempts.
//
// A next hop earns a token with each message that it accepts, and another every ten seconds. An early attempt needs a token, and
// costs it if it fails. An attempt is early if its message was deferred, and neither its scheduled retry nor an administrator asks
// for it. reconnect.go spends the same tokens on logins.

// retryBudget has the tokens of a next hop. The zero value is full.
type retryBudget struct {
	tokens health.Tokens
	reconnects
	withheld list.List // the entries that wait for a token, in their order
	timer    timer     // brings the next token, while there are such entries
}

// refill forgets the failures of a next hop, because an administrator has acted or the clock has stepped.
func (t *timers) refill(b *retryBudget, now int64) {
	b.tokens, b.reconnects = 0, reconnects{}
	if b.withheld.Len() > 0 {
		t.set(&b.timer, now)
	}
}

// budget is shared by the links of a judged connector, so it outlasts a route that flips.
func (l *link) budget() *retryBudget { return &l.addresses.budget }

// spareTokens returns how many more early attempts may begin. A full budget sets no limit, so a backlog leaves at full speed.
func (l *link) spareTokens(now int64) int {
	n := l.budget().tokens.Left(now)
	if n == health.MostTokens || !l.timed() {
		return math.MaxInt
	}
	for c := range l.siblings {
		for i := range c.underway {
			if c.underway[i].early {
				n--
			}
		}
	}
	return n
}

// settleTokens counts the end of a transaction.
func (s *Scheduler) settleTokens(c *conn, a *Attempt, now int64) {
	t, b := c.transactionOf(a.Parts[0].Ref.ID), c.link.budget()
	switch {
	case t == nil:
		return
	case firstDelivered(a.Outcomes) >= 0:
		b.tokens.Earn()
		b.accepted()
		c.session.accepted = true
	case t.early && slices.ContainsFunc(a.Outcomes, func(o mail.Outcome) bool { return o.Result == mail.Deferred }):
		b.tokens.Spend(now)
	}
	c.session.endedByRetry = !t.entry.isUntried() && !t.entry.isNew()
}

// earlyUntil returns when the scheduled retry of an entry is due (Unix ms), or 0 if an attempt now would not be early.
func (p *policies) earlyUntil(e *entry, now int64) int64 {
	q, at := e.queue, int64(0)
	switch {
	case e.From > 0 || e.isUnderWay():
	case e.Attempts > 0 && e.Failed != 0 && e.Failed >= q.forcedAt:
		at = p.retriesOf(q).scheduled(e.Ref, now)
	case e.hasComeBack() && q.link.outside() && e.Due >= q.forcedAt: // a trip to another node has made it forget its failures
		at = min(e.Due, now) + q.link.by.Retry.First.Milliseconds()
	}
	if at <= now {
		return 0
	}
	return at
}

// withholding is the place of an entry among those that wait for a token. It waits no longer than for its scheduled retry.
type withholding struct {
	budget *retryBudget
	place  *list.Element
	until  int64 // Unix ms
}

// withhold lets a due entry wait if its attempt would be early and has no token. It reports whether it did.
func (s *Scheduler) withhold(e *entry, now int64) bool {
	until := s.earlyUntil(e, now)
	if until == 0 || e.queue.link.spareTokens(now) > 0 {
		return false
	}
	b := e.queue.link.budget()
	e.endWithholding()
	e.withheld = &withholding{b, b.withheld.PushBack(e), until}
	e.queue.withheld++
	e.move(e.ownAt)
	s.timers.setSooner(&b.timer, b.tokens.At(b.tokens.Left(now)+1))
	return true
}

// endWithholding leaves it to the caller to move the entry in its window, or out of it.
func (e *entry) endWithholding() {
	if w := e.withheld; w != nil {
		w.budget.withheld.Remove(w.place)
		e.withheld = nil
		e.queue.withheld--
	}
}

// grantTokens makes as many withheld entries due as a budget has spare tokens.
func (s *Scheduler) grantTokens(b *retryBudget, now int64) {
	if b.withheld.Len() == 0 {
		return
	}
	first := func() *entry { return b.withheld.Front().Value.(*entry) }
	for range min(first().queue.link.spareTokens(now), b.withheld.Len()) {
		if b.withheld.Len() > 0 { // refresh may have dropped entries
			e := first()
			e.reset(e.ownAt)
			s.refresh(e.queue, now)
		}
	}
	if b.withheld.Len() > 0 {
		s.timers.set(&b.timer, max(b.tokens.At(b.tokens.Left(now)+1), now+firstRetry))
	}
}

// releaseWithheld makes the withheld entries of a queue due, because the budget that they wait for no longer applies.
func (q *queue) releaseWithheld() {
	if q.withheld == 0 {
		return
	}
	for _, e := range slices.Clone(q.window.all()) {
		if e.withheld != nil {
			e.reset(e.ownAt)
		}
	}
}

// force makes a queue's deferred entries due whatever the budget, because an administrator or the other side has asked for them.
func (s *Scheduler) force(q *queue, now int64) {
	q.forcedAt = now
	q.releaseWithheld()
	q.retryNow(now)
	s.timers.refill(q.link.budget(), now)
}

// budgetText says what such mail waits for.
const budgetText = "the retry budget of the next hop"
