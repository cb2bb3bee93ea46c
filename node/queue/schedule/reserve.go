package schedule

import (
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/postroad/postroad/node/queue/quota"
)

// One program in a loop must not use up the daily quota of all other clients. The last tenth of a daily limit is therefore a
// reserve, which is closed to a client that has sent more than half of that limit. Such a client is the busiest, and never
// gets more than nine tenths. Its share ends where the reserve begins, so a whole tenth is left even if others have sent mail
// before it. The rule needs an exact count only of the sum, which all bridgeheads share whatever their version.
//
// Admit enforces the rule. A client limit then moves all waiting entries of the client to the time at which the share has room,
// so that no connection asks for them. Its lanes keep the rest on disk, and leave room in the window for other clients.
// Nothing is written to the spool, and the client limits are worked out from the counts again after a restart.

// clientLimit holds back the mail of one client. It is kept for a day after its end, because the backlog is still leaving then.
type clientLimit struct {
	at    *account // or the account of a mailbox
	who   quota.Identity
	until int64 // Unix ms
	next  int   // recipients of the transaction that did not fit
}

// flight is a transaction that Admit has allowed and that has no reply yet.
type flight struct {
	who quota.Identity
	quota.Use
}

// unreserved is the part of a daily limit that is open to every client. A limit below ten has no reserve.
func unreserved(limit int) int { return limit - limit/10 }

// entersReserve reports whether an amount of all mail reaches into the reserve of a limit.
func entersReserve(limit, all int) bool { return unreserved(limit) < limit && all > unreserved(limit) }

// beyondShare returns the daily limit whose reserve a client would use with these amounts of its own and of all mail.
func (a *account) beyondShare(own, all quota.Use) hindrance {
	switch {
	case entersReserve(a.MessagesPerDay, all.Messages) && 2*own.Messages > a.MessagesPerDay:
		return messagesUsedUp
	case entersReserve(a.RecipientsPerDay, all.Recipients) && 2*own.Recipients > a.RecipientsPerDay:
		return recipientsUsedUp
	}
	return unhindered
}

// atWorst returns the use after one more transaction, if every other bridgehead has just sent as much as this one.
func (a *account) atWorst(used, recent quota.Use, recipients int) quota.Use {
	next := quota.Use{Messages: 1, Recipients: a.piece(recipients)}
	unheard := recent.Plus(next)
	return used.Plus(next).Plus(quota.Use{Messages: (a.sharers - 1) * unheard.Messages, Recipients: (a.sharers - 1) * unheard.Recipients})
}

func (a *account) allAtWorst(recipients int, at int64) quota.Use {
	return a.atWorst(a.counts.Used(&a.Account, at-day), a.minute.Since(at-minute).Plus(a.flying), recipients)
}

// shareHindrance returns the limit whose reserve would stop a transaction of a client at that time, if no other starts before.
func (a *account) shareHindrance(who quota.Identity, recipients int, at int64) hindrance {
	if !a.Reserve {
		return unhindered
	}
	flying := a.flyingOf[who]
	used, _ := a.counts.UsedBy(&a.Account, who, at-day)
	_, recent := a.counts.UsedBy(&a.Account, who, at-minute)
	if used.Plus(flying).Messages == 0 {
		return unhindered // a client that has sent nothing is not the busiest, however many recipients it has
	}
	return a.beyondShare(a.atWorst(used.Plus(flying), recent.Plus(flying), recipients), a.allAtWorst(recipients, at))
}

// fly adds a transaction to those without a reply, or takes it out if its amounts are negative.
func (a *account) fly(who quota.Identity, u quota.Use) {
	a.flying = a.flying.Plus(u)
	a.flyingOf[who] = a.flyingOf[who].Plus(u)
	if a.flyingOf[who].Messages == 0 {
		delete(a.flyingOf, who)
	}
}

// limitClient records that a client's next transaction does not fit its share. reviewClientLimits must follow.
func (a *account) limitClient(who quota.Identity, recipients int) {
	if a.clientLimits[who.Client()] == nil {
		a.clientLimits[who.Client()] = &clientLimit{at: a}
	}
	r := a.clientLimits[who.Client()]
	r.who, r.next = who, recipients
}

// findClientLimits limits each client that has no room left in its share.
func (a *account) findClientLimits(now int64) {
	if all := a.allAtWorst(1, now); a.beyondShare(all, all) == unhindered {
		return
	}
	for _, who := range slices.Sorted(maps.Keys(a.counts.Clients(&a.Account))) {
		if a.clientLimits[who.Client()] == nil && a.shareHindrance(who, 1, now) != unhindered {
			a.limitClient(who, 1)
		}
	}
}

// reviewClientLimits must follow each change of an account's limits or use. It moves the mail of limited clients to the
// time at which their share has room.
func (s *Scheduler) reviewClientLimits(st *site, now int64) {
	if !st.account.updateClientLimits(now) {
		return
	}
	for _, q := range s.queues.sorted() {
		if q.account == st {
			q.followClientLimits()
			s.refresh(q, now)
		}
	}
}

func (a *account) updateClientLimits(now int64) (changed bool) {
	if a.Reserve {
		a.findClientLimits(now)
	}
	for client, r := range a.clientLimits {
		was := r.until
		fits := func(ms int) bool { return a.shareHindrance(r.who, r.next, now+int64(ms)) == unhindered }
		switch {
		case !fits(0):
			r.until = now + int64(sort.Search(int(day+1), fits))
		case !a.Reserve || r.until+day < now:
			delete(a.clientLimits, client)
			changed = true
		default:
			r.until = min(r.until, now)
		}
		changed = changed || r.until != was
	}
	return changed
}

// clientLimitOn returns the limit on a client in a queue, even if it has ended. The result is nil if there is none.
func (q *queue) clientLimitOn(client quota.Client) *clientLimit {
	if q.account == nil {
		return nil
	}
	r := q.account.account.clientLimits[client.Whole()]
	if m := q.mailboxOf(client); m != nil {
		if own := m.clientLimits[client.Whole()]; own != nil && (r == nil || own.until > r.until) {
			return own
		}
	}
	return r
}

// setTime sets when an entry that is not in the window is due. A client limit may let it leave only later.
func (e *entry) setTime(at int64) { e.ownAt, e.at = at, e.withinLimits(at) }

func (e *entry) withinLimits(at int64) int64 {
	if e.withheld != nil {
		at = max(at, e.withheld.until)
	}
	if m := e.queue.mailboxOf(e.Client); m != nil {
		at = max(at, m.until)
	}
	if r := e.queue.clientLimitOn(e.Client); r != nil {
		return max(at, r.until)
	}
	return at
}

// followClientLimits must follow a change of the client limits that apply to a queue.
func (q *queue) followClientLimits() {
	for _, e := range slices.Clone(q.window.all()) {
		if e.at != e.withinLimits(e.ownAt) {
			e.reset(e.ownAt)
		}
	}
}

// surplus reports whether an entry was never tried, and belongs to the backlog of a limited client.
func (e *entry) surplus() bool { return e.Failed == 0 && e.queue.clientLimitOn(e.Client) != nil }

// waitsForShare reports whether a waiting entry is due, and only its client limit or its mailbox holds it back.
func (e *entry) waitsForShare(now int64) bool {
	return e.ownAt <= now && now < e.at && e.withheld == nil
}

// holding returns the client limits that hold mail back now, in a fixed order.
func (a *account) holding(now int64) (all []*clientLimit) {
	for _, client := range slices.Sorted(maps.Keys(a.clientLimits)) {
		if r := a.clientLimits[client]; r.until > now {
			all = append(all, r)
		}
	}
	return all
}

// shareWaitText says what the mail of a limited client waits for, and until when.
func (a *account) shareWaitText(r *clientLimit, now int64) string {
	unit, limit := "messages", a.MessagesPerDay
	if limit == 0 || a.shareHindrance(r.who, r.next, now) == recipientsUsedUp {
		unit, limit = "recipients", a.RecipientsPerDay
	}
	return fmt.Sprintf("the share of %s in the limit of %s (%s in 24 hours: %d, of which %d are kept for other clients), which allows more mail at %s",
		r.who, a.Name, unit, limit, limit-unreserved(limit), TimeText(r.until))
}

// clientLimitCause says whether the mail of a lane waits for its client's share or for its mailbox, whichever ends later.
func (q *queue) clientLimitCause(client quota.Client, now int64) (c Cause, waits bool) {
	r, m := q.clientLimitOn(client), q.mailboxOf(client)
	switch {
	case r != nil && r.until > now && (m == nil || r.until >= m.until):
		return r.at.shareCause(r, now), true
	case m != nil && m.until > now:
		return m.waitCause(now), true
	}
	return c, false
}
