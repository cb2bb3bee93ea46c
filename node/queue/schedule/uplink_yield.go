package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/queue/quota"
)

// Hosts that greet slowly leave many connections open that wait for the uplink, and those can fill a connection limit.

// yieldUnused closes one such connection at each limit where a client waits that has no unused connection itself. Without that
// condition, two batches would close each other's connections forever.
func (cs *connections) yieldUnused(now int64) {
	if cs.waitingLinks == 0 {
		return
	}
	var waiting []*conn
	supplied := map[quota.Client]bool{}
	for _, c := range cs.conns {
		if c.unused() && c.link.needsSlots() {
			supplied[c.client] = true
			if c.asleep {
				waiting = append(waiting, c)
			}
		}
	}
	slices.SortFunc(waiting, func(a, b *conn) int { return cmp.Compare(b.id, a.id) })
	checked := map[*connLimit]bool{}
	for _, c := range waiting {
		for _, b := range c.countedIn {
			if !checked[b] && c.asleep && b.starves(supplied, now) {
				c.yield()
				cs.hangUp(c)
			}
			checked[b] = true
		}
	}
}

// starves reports whether a client other than the supplied ones waits at a limit, and no connection is closing for it.
func (b *connLimit) starves(supplied map[quota.Client]bool, now int64) bool {
	if b.paused || b.yielding > 0 || !b.wanted() {
		return false
	}
	for c := range b.claims.All {
		if !supplied[c.Client] && c.Link.waitsAt == b && c.Link.open == 0 {
			return true
		}
	}
	return b.arbiter != nil && slices.ContainsFunc(b.waitList, func(l *link) bool {
		for i := range l.clients {
			for client, ln := range l.clients[i].All {
				if !supplied[client] && l.open == 0 && ln.Due() <= now {
					return true
				}
			}
		}
		return false
	})
}
