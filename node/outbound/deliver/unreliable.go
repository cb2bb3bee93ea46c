package deliver

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	unreliableFor = 5 * time.Minute // how long an address that did not answer stands behind the others
	// troubledFor is longer than the usual retry interval, so that the next attempt goes to another host.
	troubledFor   = time.Hour
	unreliableMax = 1024 // hosts remembered

	// restAfterFailure is the wait between the quick retries of a link.
	restAfterFailure = time.Minute
	restAfterTrouble = 5 * time.Second

	// ambiguousFor is long, because one window of messages may be sent twice each time it ends.
	ambiguousFor = 24 * time.Hour

	// plainFor is how long STARTTLS is skipped after it has failed. It is short because that mail is not
	// encrypted.
	plainFor = 15 * time.Minute

	// weakFor is how long a host that needs weak cipher suites is offered them at once.
	weakFor = time.Hour

	// smallPacketsFor is how long a host gets small packets after a stall. They cost
	// bandwidth and system calls, and each time it is over the mail may stall once more.
	smallPacketsFor = time.Hour
)

// unreliableHosts remembers the hosts that have failed lately, so that the next connection tries others
// first. It only changes the order: an unreliable host is still tried last.
//
// An address that does not answer is marked for all hops, but only briefly, because an attempt goes on to
// the next address by itself. A host that accepts the connection and then defers or drops mail ends the
// attempt. It is marked for longer, so that the next attempt uses another host (RFC 5321 section 5.1), but
// only for that hop.
type unreliableHosts struct {
	mu    sync.Mutex
	until map[unreliableHost]time.Time

	// ambiguous has the hosts whose final replies could not be confirmed (see takeQuit), or that broke the
	// protocol while whole messages were on their way. Their mail must be sent again, or it might be lost.
	// With pipelining, every retry could end the same way and deliver another copy. So these hosts get one
	// command at a time, and a message arrives at most twice.
	ambiguous  *quirk
	brokenTLS  *quirk // STARTTLS failed and mail went in the clear
	weakSuites *quirk // the host has only weak cipher suites
	stalling   *quirk // data stalled, so the host gets small packets
	// nextAddress has the hops whose deferred mail was offered to a second address of one name, and that have accepted none since.
	nextAddress *quirk
}

// quirk remembers for a limited time which addresses have shown one kind of fault.
type quirk struct {
	lasts time.Duration
	mu    sync.Mutex
	until map[string]time.Time
}

func newQuirk(lasts time.Duration) *quirk { return &quirk{lasts: lasts, until: map[string]time.Time{}} }

func (q *quirk) note(address string, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.until) >= unreliableMax {
		clear(q.until)
	}
	q.until[address] = now.Add(q.lasts)
}

func (q *quirk) forget(address string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.until, address)
}

func (q *quirk) holds(address string, now time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	until, known := q.until[address]
	if known && !until.After(now) {
		delete(q.until, address)
	}
	return until.After(now)
}

type unreliableHost struct {
	hop     string // "": all
	address string
}

func newUnreliableHosts() *unreliableHosts {
	return &unreliableHosts{
		until:     map[unreliableHost]time.Time{},
		ambiguous: newQuirk(ambiguousFor), brokenTLS: newQuirk(plainFor), weakSuites: newQuirk(weakFor), stalling: newQuirk(smallPacketsFor),
		nextAddress: newQuirk(troubledFor),
	}
}

// failed notes that an address did not answer.
func (s *unreliableHosts) failed(address string, now time.Time) {
	s.note(unreliableHost{address: address}, now.Add(unreliableFor))
}

// troubled notes that a host accepted the connection, but took no mail for a fault of its own.
func (s *unreliableHosts) troubled(hop, address string, now time.Time) {
	s.note(unreliableHost{hop, address}, now.Add(troubledFor))
}

func (s *unreliableHosts) note(h unreliableHost, until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.until) >= unreliableMax {
		clear(s.until) // forgetting costs one failed attempt each
	}
	s.until[h] = until
}

// worked notes that an address has answered.
func (s *unreliableHosts) worked(address string) { s.forget(unreliableHost{address: address}) }

// recovered notes that a host has taken the hop's mail.
func (s *unreliableHosts) recovered(hop, address string) { s.forget(unreliableHost{hop, address}) }

func (s *unreliableHosts) forget(h unreliableHost) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.until, h)
}

// resting reports whether an address has failed, or has deferred the hop's mail, so recently that it stands in for no other.
// Otherwise each message of a backlog would cost it a connection and perhaps a failed sign-in.
func (s *unreliableHosts) resting(hop, address string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.until[unreliableHost{address: address}].Sub(now) > unreliableFor-restAfterFailure ||
		s.until[unreliableHost{hop, address}].Sub(now) > troubledFor-restAfterTrouble
}

// order moves the unreliable endpoints to the end, with the most recent failure last. The others keep
// their order.
func (s *unreliableHosts) order(hop string, list []endpoint, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.until) == 0 {
		return
	}
	rank := func(e endpoint) int64 {
		var until time.Time
		if t := s.until[unreliableHost{address: e.address}]; t.After(now) {
			until = t.Add(troubledFor - unreliableFor) // so that both count from the failure
		}
		if t := s.until[unreliableHost{hop, e.address}]; t.After(now) && t.After(until) {
			until = t
		}
		if until.IsZero() {
			return math.MinInt64
		}
		return until.UnixNano()
	}
	slices.SortStableFunc(list, func(a, b endpoint) int { return cmp.Compare(rank(a), rank(b)) })
}
