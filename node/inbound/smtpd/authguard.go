package smtpd

import (
	"context"
	"hash/maphash"
	"net/netip"
	"strings"
	"sync"
	"time"
)

// AuthGuard counts wrong passwords, so that guessing is slow however many connections, listeners
// and addresses take part. Servers that check the same passwords share one. It is safe for many
// goroutines.
//
// A client may fail `limit` times in a window. An account is protected in two steps, because a
// plain limit would let any stranger lock its user out. After `limit` failures a client has only
// [slips] tries at the account, which is enough for the user. After [accountFactor] times as many,
// which takes dozens of addresses, only the clients that have signed in to it before may try.
//
// A wrong password that a client repeats is no new guess. It counts once, so a device with a stale
// password does not lock out the others at its address, and after `limit` times it alone is refused.
// SCRAM does not show whether a password is repeated. Each of its failures counts, and a client may
// spend only a [scramShare] of its limit on one account.
type AuthGuard struct {
	seed maphash.Seed

	mu       sync.Mutex
	failures tallies
	familiar tallies        // pairs of client and account that have signed in
	checking map[uint64]int // guesses that have no result yet; one a connection at most
	settled  chan struct{}  // closed when a guess gets its result; nil while nobody waits
}

const (
	accountFactor = 5
	slips         = 2
	scramShare    = 4 // a quarter
	familiarFor   = 30 * 24 * time.Hour
	// maxTallies take about 4 MB.
	maxTallies = 50_000
)

// NewAuthGuard makes a guard that knows nobody.
func NewAuthGuard() *AuthGuard {
	return &AuthGuard{seed: maphash.MakeSeed(), failures: tallies{}, familiar: tallies{}, checking: map[uint64]int{}}
}

// guess has the keys under which one try of a password is counted. They are hashes, so that a long
// name takes no more room than a short one.
type guess struct {
	client, account, pair uint64
	password              uint64 // of this pair; all its tries by SCRAM share one key
	scram                 bool
}

func (g *AuthGuard) clientKey(a netip.Addr) uint64 {
	return maphash.Comparable(g.seed, clientNetwork(a))
}

// scramGuessOf is a try whose password is not known.
func (g *AuthGuard) scramGuessOf(client netip.Addr, account string) guess {
	k := guess{client: g.clientKey(client), account: maphash.String(g.seed, strings.ToLower(account)), scram: true}
	k.pair = maphash.Comparable(g.seed, k)
	k.password = maphash.Comparable(g.seed, k)
	return k
}

func (g *AuthGuard) guessOf(client netip.Addr, account, password string) guess {
	k := g.scramGuessOf(client, account)
	k.password = maphash.Comparable(g.seed, [...]uint64{k.pair, maphash.String(g.seed, account), maphash.String(g.seed, password)})
	k.scram = false
	return k
}

func (k guess) keys() [4]uint64 { return [...]uint64{k.client, k.account, k.pair, k.password} }

// clientNetwork is whom an address is counted with: itself, or with IPv6 its /64, all of which
// one client has (RFC 6177).
func clientNetwork(a netip.Addr) netip.Prefix {
	bits := 32
	if a.Is6() {
		bits = 64
	}
	p, _ := a.Prefix(bits) // the zero Prefix for the zero Addr
	return p
}

// admit returns nil when the password may be checked; release must follow. A guess that would be
// over a limit if all those being checked were wrong waits for their results. To refuse it would
// punish a host that signs in many users at once.
func (g *AuthGuard) admit(ctx context.Context, k guess, limit int) error {
	for {
		settled, err := g.reserve(k, limit, time.Now())
		if settled == nil {
			return err
		}
		select {
		case <-settled:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// reserve admits a guess, refuses it, or gives the channel to wait on.
func (g *AuthGuard) reserve(k guess, limit int, now time.Time) (<-chan struct{}, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	judge := func(count func(key uint64) int) error {
		switch {
		case limit < 0:
			return nil
		case count(k.client) >= limit:
			return errClientLimit
		case count(k.password) >= limit, k.scram && count(k.password) >= max(limit/scramShare, slips):
			return errRepeatLimit
		case count(k.account) < limit, g.familiar.count(k.pair, now) > 0:
			return nil
		case count(k.account) >= accountFactor*limit, count(k.pair) >= slips:
			return errAccountLimit
		}
		return nil
	}
	if err := judge(func(key uint64) int { return g.failures.count(key, now) }); err != nil {
		return nil, err
	}
	if judge(func(key uint64) int { return g.failures.count(key, now) + g.checking[key] }) != nil {
		if g.settled == nil {
			g.settled = make(chan struct{})
		}
		return g.settled, nil
	}
	for _, key := range k.keys() {
		g.checking[key]++
	}
	return nil, nil
}

// release ends a guess that was admitted. A wrong one must have been counted before.
func (g *AuthGuard) release(k guess) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, key := range k.keys() {
		if g.checking[key]--; g.checking[key] == 0 {
			delete(g.checking, key)
		}
	}
	if g.settled != nil {
		close(g.settled)
		g.settled = nil
	}
}

// wrong counts a wrong password.
func (g *AuthGuard) wrong(k guess, now time.Time, window time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !k.scram && g.failures.count(k.password, now) > 0 {
		g.failures.add(k.password, now, window)
		return
	}
	for _, key := range k.keys() {
		g.failures.add(key, now, window)
	}
}

// wrongTicket counts a ticket once against its client. Such a ticket names no account.
func (g *AuthGuard) wrongTicket(client netip.Addr, ticket []byte, now time.Time, window time.Duration) {
	clientKey := g.clientKey(client)
	ticketKey := maphash.Comparable(g.seed, [...]uint64{clientKey, maphash.Bytes(g.seed, ticket)})
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.failures.count(ticketKey, now) == 0 {
		g.failures.add(ticketKey, now, window)
		g.failures.add(clientKey, now, window)
	}
}

// passed remembers that a client has signed in to an account.
func (g *AuthGuard) passed(k guess, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.familiar, k.pair) // its time begins anew
	g.familiar.add(k.pair, now, familiarFor)
}

// failuresOf is how many failures a client has in its present window.
func (g *AuthGuard) failuresOf(a netip.Addr, now time.Time) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.failures.count(g.clientKey(a), now)
}

// tallies are counts that each last for a window of time. There are at most [maxTallies].
type tallies map[uint64]tally

type tally struct {
	count  int
	first  time.Time
	window time.Duration
}

func (t tallies) count(key uint64, now time.Time) int {
	if e := t[key]; now.Sub(e.first) < e.window {
		return e.count
	}
	return 0
}

// add counts one more. The longest window holds, or a listener with a short one would clear the
// count for all others.
func (t tallies) add(key uint64, now time.Time, window time.Duration) {
	e, known := t[key]
	if !known && len(t) >= maxTallies {
		t.forgetOne(now)
	}
	if t.count(key, now) == 0 {
		e = tally{first: now}
	}
	t[key] = tally{e.count + 1, e.first, max(e.window, window)}
}

// forgetOne drops the lowest of a few counts, so that a flood of new names does not push out the
// account that is under attack. To look at all would make each failure expensive.
func (t tallies) forgetOne(now time.Time) {
	const sample = 16
	var lowest uint64
	n := 0
	for key, e := range t {
		a, b := t.count(key, now), t.count(lowest, now)
		switch {
		case n == 0, a < b:
			lowest = key
		case a == b && e.first.Before(t[lowest].first):
			lowest = key
		}
		if n++; n == sample {
			break
		}
	}
	delete(t, lowest)
}
