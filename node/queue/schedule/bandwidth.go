package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
)

// budget is a rate limiter (the generic cell rate algorithm). Its value is the time, in Unix nanoseconds, by which all
// spending so far is paid off.
type budget int64

// burst is how much unused time (ms) a budget keeps, so that late timers do not lower the rate.
const burst = 100

func budgetAt(ms int64) budget { return budget(ms) * budget(time.Millisecond) }

// free is when more may be spent (Unix ms).
func (b *budget) free() int64 { return int64((*b + budgetAt(1) - 1) / budgetAt(1)) }

func (b *budget) spend(cost time.Duration, now int64) {
	*b = max(*b, budgetAt(now-burst)) + budget(cost)
}

func (b *budget) owesAtMost(d time.Duration, now int64) { *b = min(*b, budgetAt(now)+budget(d)) }

// Connections that share a bandwidth take turns to write one slice each. Their number and the size of a slice are bounded,
// so that each writes at least about every four seconds, far below any peer's timeout.
const (
	leastSlice, mostSlice = 256, 16 << 10
	leastShare            = 4 << 10 // bytes per second that each connection needs
	leastSharers          = 16      // connections allowed at any bandwidth, since some hang at dead hosts
	// busyPerLink is the number of connections of a link whose bandwidth is used up. The second connection lets small
	// messages pass a large one. More would only make each message take longer.
	busyPerLink = 2
)

// throttle is the connection limit and the bandwidth that the connections to a site, or of a connector, share.
type throttle struct {
	limit     connLimit
	bandwidth int64 // octets a second; 0: no limit
	octets    budget
}

func (t *throttle) set(bandwidth int64, connections int) {
	t.bandwidth = bandwidth
	t.limit.max = connections
	if bandwidth > 0 {
		t.limit.max = lesser(connections, max(int(bandwidth/leastShare), leastSharers))
	}
}

// lesser is the stricter of two limits, where 0 is none.
func lesser(a, b int) int {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// throttling has the limits that a link shares with others. Each may be nil.
type throttling struct {
	site    *site     // if a site rule matches its hosts; see site.go
	account *site     // its connector's account, if that has limits; see account.go
	shaper  *throttle // its connector's bandwidth
}

// limited reports whether the link's connector has sending limits or a bandwidth. Its queues then have lanes. Limits on a site or on
// connections do not count.
func (t *throttling) limited() bool { return t.account != nil || t.shaper != nil }

// sites yields the account of a link and its site.
func (t *throttling) sites(yield func(*site) bool) {
	if (t.account == nil || yield(t.account)) && t.site != nil {
		yield(t.site)
	}
}

// throttles yields the throttles of a link's account, site and connector.
func (t *throttling) throttles(yield func(*throttle) bool) {
	if t.account != nil && !yield(&t.account.throttle) {
		return
	}
	if t.site != nil && !yield(&t.site.throttle) {
		return
	}
	if t.shaper != nil {
		yield(t.shaper)
	}
}

func (t *throttling) paced() bool { return t.shaper != nil || t.site != nil && t.site.bandwidth > 0 }

// saturated returns the first throttle whose bandwidth is used up, or nil.
func (t *throttling) saturated(now int64) *throttle {
	for one := range t.throttles {
		if one.octets.free() > now {
			return one
		}
	}
	return nil
}

// bandwidthText names the bandwidth that the link's mail is waiting for, or returns "".
func (l *link) bandwidthText(now int64) string {
	switch l.saturated(now) {
	case nil:
		return ""
	case l.shaper:
		return "the bandwidth of connector " + l.hop.ConnectorName
	}
	return "the bandwidth of site " + l.site.name
}

// setShapers gives each connector with a bandwidth its throttle.
func (p *policies) setShapers() {
	before := p.shapers
	p.shapers = make(map[mail.GUID]*throttle, len(p.senders.Bandwidths))
	for g, bandwidth := range p.senders.Bandwidths {
		if p.shapers[g] = before[g]; p.shapers[g] == nil {
			p.shapers[g] = &throttle{limit: connLimit{arbiter: fair.NewArbiter[*link]()}}
		}
		p.shapers[g].set(bandwidth, 0)
	}
}

func sortedGUIDs[V any](m map[mail.GUID]V) []mail.GUID {
	return slices.SortedFunc(maps.Keys(m), func(a, b mail.GUID) int { return slices.Compare(a[:], b[:]) })
}

// Paced reports whether a connection has to call Pace before it writes.
func (cs *connections) Paced(id ConnID) bool {
	c := cs.conns[id]
	return c != nil && c.link.paced()
}

// Pace returns how many of n bytes a connection may write, and when (Unix ms). After Close there is no limit, so that a
// stopping node finishes its deliveries as fast as it can.
func (s *Scheduler) Pace(id ConnID, n int, now int64) (octets int, at int64) {
	c := s.conns[id]
	if c == nil || s.closed {
		return n, now
	}
	for t := range c.link.throttles {
		if t.bandwidth > 0 {
			n = min(n, int(min(max(t.bandwidth/10, leastSlice), mostSlice)))
		}
	}
	at = now
	for t := range c.link.throttles {
		if t.bandwidth > 0 {
			at = max(at, t.octets.free())
			t.octets.spend(time.Duration(n)*time.Second/time.Duration(t.bandwidth), now)
		}
	}
	// Time spent pacing does not count as silence of the peer. A peer that link state reports as down gets no extra time,
	// because its kernel may accept our slices for minutes.
	c.alive = now
	if c.doubt == "" && len(c.underway) > 0 {
		c.pacedUntil = at
	}
	return n, at
}

// stepThrottles shifts all rate limits and pauses after a clock step.
func (p *policies) stepThrottles(by, now int64) {
	for _, t := range p.shapers {
		t.octets += budgetAt(by)
	}
	p.stepAccounts(by, now)
	for _, st := range append(p.allSites(), p.accounts...) {
		st.octets += budgetAt(by)
		st.messages += budgetAt(by)
		st.slowdown.slowedAt += by
		st.slowdown.quietSince += by
		st.slowdown.countedFrom += by
		if st.limit.paused {
			p.pause(st, now)
		}
	}
}
