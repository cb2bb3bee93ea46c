package schedule

import (
	"math"
	"sort"
)

// A message gets another connection when it would wait longer for the open ones than opening one takes. Large messages leave
// one connection to the others, so a small message may pass them. On a limited link it passes only those of other clients.

const (
	// perStore is the number of waiting messages that justify one more writer for a store on this server.
	perStore = 8
	// smallLooks bounds the search for small messages behind large ones.
	smallLooks = 4096
)

// wantsMore reports whether the due mail of a link needs one more connection than it has. If not, that may change by itself
// at the time again (Unix ms), because a connection is overdue by then. 0 means never.
func (l *link) wantsMore(now int64) (more bool, again int64) {
	open := l.unparked()
	switch {
	case open == 0:
		return true, 0
	case l.verdict != nil || l.needsLookup():
		return false, 0
	case !l.up:
		// A missing greeting must not block the mail that comes after it.
		if hasRoom := l.timed() && open < min(2, l.most(now)); !hasRoom || !l.outside() || !l.retriesEarly() || !l.hasMailSinceDial() {
			return false, 0
		}
		return now >= l.lastTry+redialPause, l.lastTry + redialPause
	case open >= l.most(now) && l.concurrency.widenAt == 0:
		return false, 0
	case !l.timed():
		return open < l.most(now) && l.backlog > open*perStore, 0
	}
	starts, opening := 0, 0
	again = math.MaxInt64
	for _, c := range l.conns {
		if verdictAt := c.began + largeTransfer.Milliseconds(); l.failures > 0 && now < verdictAt {
			return false, verdictAt // a host that has failed may greet, and still refuse the message
		}
		if c.doubt != "" {
			return false, 0
		}
		if !c.opened {
			opening++
		}
		if n := c.starts(now); n > 0 {
			starts += n
			again = min(again, c.overdueAt())
		}
	}
	// One spare dial may overtake a slow one. More would only add to the load of a slow host or a full line.
	starts = max(starts, opening-1)
	if again == math.MaxInt64 {
		again = 0
	}
	if l.due(starts+1, now) <= starts {
		return false, again
	}
	if open >= l.most(now) {
		again = l.concurrency.widen(l.perLink(), now)
		return open < l.most(now), again
	}
	return true, 0
}

// allowed is how many connections a link may keep.
func (l *link) allowed() int { return l.besideLarge(min(l.concurrency.window, l.perLink())) }

// most is how many connections a link may open. More connections do not widen a bandwidth that is used up.
func (l *link) most(now int64) int {
	if l.saturated(now) != nil {
		return min(l.allowed(), l.besideLarge(busyPerLink))
	}
	return l.allowed()
}

// besideLarge raises a number of connections that has fallen while large transfers run, so that other mail still has one.
func (l *link) besideLarge(n int) int {
	if n == 1 || l.concurrency.capped {
		return n
	}
	return min(max(n, l.largeTransfers()+1), l.perLink())
}

func (l *link) largeTransfers() (n int) {
	if l.bulk == 0 {
		return 0
	}
	for _, c := range l.conns {
		if l.transferTime(c.bulk) > largeTransfer {
			n++
		}
	}
	return n
}

// fullOfLarge reports whether one more large transfer would take the last connection that the link can have.
func (l *link) fullOfLarge(now int64) bool {
	large := l.largeTransfers()
	if large == 0 {
		return false
	}
	most := min(l.concurrency.window, l.perLink())
	if l.saturated(now) != nil {
		most = min(most, busyPerLink)
	}
	for _, c := range l.conns {
		for _, b := range c.countedIn {
			most = lesser(most, b.max)
		}
	}
	return large >= most-1
}

// due counts the messages that a connection of the link could take now. It stops counting at enough.
func (l *link) due(enough int, now int64) (n int) {
	onlySmall := l.fullOfLarge(now)
	for priority := range l.rings {
		if onlySmall {
			for range l.smallEntries(priority, now) {
				if n++; n >= enough {
					return n
				}
			}
			continue
		}
		for q := range l.rings[priority].queues {
			waiting := q.window.all()
			if n += sort.Search(len(waiting), func(i int) bool { return waiting[i].at > now }); n >= enough {
				return n
			}
		}
	}
	return n
}

// smallEntries yields the due entries of a priority that may pass large ones, in their order.
func (l *link) smallEntries(priority int, now int64) func(yield func(*entry) bool) {
	return func(yield func(*entry) bool) {
		if l.limited() {
			for _, ln := range l.clients[priority].All {
				if e := ln.waiting.front(); e.at <= now && !l.isLarge(e) && !yield(e) {
					return
				}
			}
			return
		}
		looks := smallLooks
		for q := range l.rings[priority].queues {
			for _, e := range q.window.all() {
				if looks--; looks < 0 {
					return
				}
				if e.at > now {
					break
				}
				if !l.isLarge(e) && !yield(e) {
					return
				}
			}
		}
	}
}

// passLarge returns the first entry of a priority that is not large, or nil. Its client gets the turn.
func (l *link) passLarge(priority int, now int64) *entry {
	for e := range l.smallEntries(priority, now) {
		if ls := e.queue.lanes; ls != nil {
			ls.of[e.Client].place.ServeOutOfTurn()
			e.queue.enterRing() // its timer may not have fired yet
		}
		return e
	}
	return nil
}
