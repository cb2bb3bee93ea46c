package schedule

import (
	"iter"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
)

// Package fair keeps the order in which clients take turns. This file describes the waiting mail to it, and turns its answers into
// a link or an entry. nextInTurn (take.go) asks the round robin of a link, and serveWaitLists (limits.go) asks at a limit.

// RoundRobins implements [fair.Link].
func (d *dueMail) RoundRobins() []fair.RoundRobin[*lane] { return d.clients[:] }

// Head implements [fair.Lane].
func (ln *lane) Head() fair.Message { return ln.waiting.front().forTurns() }

// Due implements [fair.Lane].
func (ln *lane) Due() int64 { return ln.waiting.front().at }

// OverQuota implements [fair.Lane].
func (ln *lane) OverQuota(now int64) bool { return ln.waiting.front().waitsForShare(now) }

func (e *entry) forTurns() fair.Message {
	return fair.Message{Client: e.Client, ID: e.ID, Queue: e.queue.name, Due: e.at, Rank: e.priorityRank(), Multi: e.Multi}
}

// older orders the entries of different queues.
func older(a, b *entry) bool { return a.forTurns().Before(b.forTurns()) }

func (e *entry) priorityRank() int { return rank(e.queue.key.Class.Priority) }

func (e *entry) urgent() bool { return e.queue.key.Class.Priority > 0 }

// roundRobin returns the order of the clients in which the lanes of a queue take part.
func (q *queue) roundRobin() *fair.RoundRobin[*lane] {
	return &q.lanes.link.clients[rank(q.key.Class.Priority)]
}

// takePlace must follow each change of a lane's first entry.
func (ln *lane) takePlace() { ln.place.Update(ln.queue.roundRobin(), ln.client, ln) }

// countTurn records that a connection has taken an entry.
func (c *conn) countTurn(e *entry, now int64) {
	q := e.queue
	byMailbox := e.Client.Mailbox() != 0 || q.account != nil && q.account.account.byMailbox()
	for _, b := range c.countedIn {
		if b.arbiter != nil {
			b.arbiter.Sent(e.Client, byMailbox)
		}
	}
	if q.lanes != nil && byMailbox {
		q.roundRobin().EndOtherMailboxes(e.Client, now)
	}
}

// keepTurn gives the next turn to the client of an entry that was taken and could not be sent.
func (e *entry) keepTurn() {
	if ls := e.queue.lanes; ls != nil && e.state == waiting {
		ls.of[e.Client].place.KeepTurn()
	}
}

// nextLink returns the link that gets the next connection or message of a limit, among the waiting links that are eligible.
// first is the link that would get it if clients did not take turns. With claims, it does while only one client waits, without
// urgent mail or a message that overtakes.
func (b *connLimit) nextLink(first *link, eligible func(*link) bool, now int64) *link {
	if b.arbiter != nil {
		return b.arbiter.Next(b.waitList, first, eligible, now)
	}
	for b.claims.Len() > 0 {
		t := b.claims.Next(b.claims.First())
		switch c := t.Claim(); {
		case c.Link.waitsAt != b || !eligible(c.Link):
			b.claims.Remove(t.Ticket)
		case b.claims.CountClients() == 1 && !c.Urgent && !t.Overtakes:
			b.claims.UseOutOfTurn(fair.Claim[*link]{Link: first, Client: c.Client})
			return first
		case grant(&b.claims, t, func(e *entry) bool { return e.Client == c.Client }, now):
			b.claims.EndTurn(c.Client)
			return c.Link
		}
	}
	return first
}

// fileClaims lets the clients of a waiting link take turns at a limit without an arbiter.
func (m *entries) fileClaims(b *connLimit, l *link, now int64) {
	if b.arbiter != nil || l.open > 0 {
		return
	}
	for e := range l.sendable(now) {
		// A backlog of urgent mail passes the other links only once, or they could starve.
		m.nominate(b.claims.File(fair.Claim[*link]{Link: l, Client: e.Client, Urgent: e.urgent() && e.at > l.tookAt}), e, now)
	}
}

// nominate makes e the entry of its link's claim, unless that has a better one. A claim for each entry would put all the mail for a
// busy domain ahead of the other domains. So a link takes part with one message: that with the fewest copies at its highest priority.
func (m *entries) nominate(t *fair.Ticket[*link, *entry], e *entry, now int64) {
	known := t.Entry()
	if known == e {
		return
	}
	outdated := known == nil || known.state != waiting || known.queue.link != t.Claim().Link || known.at > now
	if outdated || m.needsTurnMore(e, known) {
		t.Nominate(e, e.ID)
	}
}

func (m *entries) needsTurnMore(e, than *entry) bool {
	if e.priorityRank() != than.priorityRank() {
		return e.priorityRank() < than.priorityRank()
	}
	// Any other next hop gets its copies of a message in one transaction.
	return than.Multi && than.queue.link.hop.Kind == mail.HopMX && m.copies(e) < m.copies(than)
}

// copies counts the entries of a message that are in memory.
func (m *entries) copies(e *entry) int {
	if !e.Multi {
		return 1
	}
	return len(m.multi[e.ID])
}

// grant spends a turn on its link's mail that matches, and reports whether there is any.
func grant(cl *fair.Claims[*link, *entry], t fair.Turn[*link, *entry], matches func(*entry) bool, now int64) bool {
	l := t.Claim().Link
	if t.Overtakes && l.favourBehindCopies(t.Entry(), matches, now) {
		cl.UseAndKeep(t)
		return true
	}
	cl.Use(t)
	return l.favour(matches, now)
}

// favour gives a turn to the link's first sendable entry that matches, and reports whether there is one. If other clients' mail
// is ahead of that entry, it passes them.
func (l *link) favour(matches func(*entry) bool, now int64) bool {
	var first *entry
	for e := range l.sendable(now) {
		if first == nil {
			first = e
		}
		if !matches(e) {
			continue
		}
		if e.Client != first.Client && !l.limited() { // a limited link has its own round robin
			l.favoured = e
		}
		return true
	}
	return false
}

// favourBehindCopies gives a turn to an entry if all matching entries ahead of it on the link are copies of messages to several
// domains, and reports whether it has passed any. A limited link keeps the order of each client's mail.
func (l *link) favourBehindCopies(wanted *entry, matches func(*entry) bool, now int64) bool {
	if l.limited() {
		return false
	}
	passed := false
	for e := range l.sendable(now) {
		switch {
		case !matches(e):
		case e == wanted && passed:
			l.favoured = e
			return true
		case e == wanted || !e.Multi || e.priorityRank() != wanted.priorityRank():
			return false
		default:
			passed = true
		}
	}
	return false
}

// favourite returns the entry that has been given a turn, if it can still be sent.
func (l *link) favourite(now int64) *entry {
	if l.favoured != nil {
		for e := range l.sendable(now) {
			if e == l.favoured {
				return e
			}
		}
	}
	return nil
}

// claimLooks bounds the search through the due mail of one priority.
const claimLooks = 1024

// sendable yields the first entries that a connection of the link could take now, the highest priority first.
func (l *link) sendable(now int64) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for priority := range l.rings {
			for e := range l.sendableAt(priority, now) {
				if !yield(e) {
					return
				}
			}
		}
	}
}

func (l *link) sendableAt(priority int, now int64) iter.Seq[*entry] {
	if l.rings[priority].first != nil && l.fullOfLarge(now) {
		return l.smallEntries(priority, now)
	}
	return func(yield func(*entry) bool) {
		looks := claimLooks
		for q := range l.rings[priority].queues {
			for _, e := range q.window.all() {
				if e.at > now {
					break
				}
				if looks--; looks < 0 || !yield(e) {
					return
				}
			}
		}
	}
}
