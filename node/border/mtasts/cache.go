package mtasts

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

const (
	restAfterFailure = 5 * time.Minute // RFC 8461 section 3.3
	refreshAfter     = 24 * time.Hour
	// patience is how long mail waits for a policy. It allows for one address of the web server that does not answer.
	patience = dialWithin + 5*time.Second
	// idleAfter ends the refreshing for a domain that gets no mail; its policy then expires.
	idleAfter = 90 * 24 * time.Hour
	// refreshers keep a few silent web servers from holding up all others.
	refreshers = 8

	// The cache counts octets, since domains choose how large their policies are.
	capacity  = 32 << 20
	entrySize = 1 << 10 // without the names of hosts
)

// Cache has the policies of the domains that mail went to, and the failures to get one. That a domain has no policy is an answer of
// DNS, which the resolver caches. A Cache may be used from many goroutines.
type Cache struct {
	dir      string
	log      *zap.Logger
	failed   func(domain string, err error)
	fetch    func(context.Context, Resolver, string) (Policy, error)
	capacity int
	loaded   sync.Once

	// Flights outlast the mail that has started them.
	open   context.Context
	close  context.CancelFunc
	flying sync.WaitGroup

	mu      sync.Mutex
	entries map[string]*entry
	size    int
	flights map[string]*flight // by domain
}

// entry is a domain's last policy, and the last fetch if that failed.
type entry struct {
	policy        Policy
	id            string
	fetched, used time.Time

	err      error
	failedID string
	failedAt time.Time

	// lookupErr is why the last lookup of the TXT record failed. It is kept apart, because it must not put off a refresh.
	lookupErr error
	// Without a live policy, Refresh tries again at retryAt. The pause doubles with each failure.
	retryAt time.Time
	pause   time.Duration
}

// failure returns why the last attempt has failed, or nil.
func (e *entry) failure() error { return cmp.Or(e.lookupErr, e.err) }

func (e *entry) backOff(now time.Time) {
	e.pause = min(max(2*e.pause, restAfterFailure), refreshAfter)
	e.retryAt = now.Add(e.pause)
}

// live is the policy unless it has expired. Even with max_age 0 it lives for a moment, to serve
// the mail for which it was fetched.
func (e *entry) live(now time.Time) (Policy, bool) {
	if now.Sub(e.fetched) >= max(e.policy.MaxAge, fetchWithin) {
		return Policy{}, false
	}
	return e.policy, true
}

func (e *entry) resting(now time.Time) bool { return now.Sub(e.failedAt) < restAfterFailure }

func (e *entry) size() int {
	n := entrySize
	for _, mx := range e.policy.MX {
		n += len(mx) + 16
	}
	return n
}

// NewCache keeps policies in the folder dir, which is not touched before the first use. failed
// is told of fetches that gave no policy.
func NewCache(dir string, log *zap.Logger, failed func(domain string, err error)) *Cache {
	c := &Cache{
		dir: dir, log: log, failed: failed, fetch: web{port: 443}.fetch, capacity: capacity,
		entries: map[string]*entry{}, flights: map[string]*flight{},
	}
	c.open, c.close = context.WithCancel(context.Background())
	return c
}

// Close ends the fetches in progress, and waits for them.
func (c *Cache) Close() {
	c.mu.Lock()
	c.close()
	c.mu.Unlock()
	c.flying.Wait()
}

var errPending = errors.New("the policy has not arrived yet, and is fetched in the background")

// Policy gives the policy that holds for a domain now, and fetches it if DNS announces a new one. It waits for that only briefly, and
// not at all if the last attempt has failed. With an error no policy holds, though the domain may have one.
func (c *Cache) Policy(ctx context.Context, dns Resolver, domain string) (Policy, error) {
	if domain = mail.DomainKey(domain); !isDomain(domain) {
		return Policy{}, nil
	}
	c.loaded.Do(c.load)
	f := c.join(domain, patience, func() { c.lookUp(dns, domain) })
	var err error
	if !f.await(ctx) {
		err = errPending
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[domain]
	if e == nil {
		return Policy{}, err
	}
	e.used = time.Now()
	if p, ok := e.live(e.used); ok {
		return p, nil
	}
	return Policy{}, cmp.Or(e.failure(), err)
}

// put makes room, at the cost of entries that enforce nothing, then of those unused for
// longest. mu is held.
func (c *Cache) put(domain string, e entry) {
	if old := c.entries[domain]; old != nil {
		c.size -= old.size()
		delete(c.entries, domain)
	}
	for c.size += e.size(); c.size > c.capacity && len(c.entries) > 0; {
		var name string
		var least *entry
		for d, e := range c.entries {
			if least == nil || e.worthLess(least) {
				name, least = d, e
			}
		}
		c.drop(name)
	}
	c.entries[domain] = &e
}

func (e *entry) worthLess(than *entry) bool {
	if enforces := e.policy.Mode == Enforce; enforces != (than.policy.Mode == Enforce) {
		return !enforces
	}
	return e.used.Before(than.used)
}

// Refresh fetches the policies again that are a day old, or past half of their life, and drops those that have expired. It does not
// ask for their TXT record, which may be hidden (RFC 8461 section 10.2). It also tries again where no policy could be had.
func (c *Cache) Refresh(ctx context.Context, dns Resolver) {
	c.loaded.Do(c.load)
	var busy sync.WaitGroup
	slots := make(chan struct{}, refreshers)
	for domain, work := range c.due(dns) {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		busy.Go(func() {
			select {
			case <-c.join(domain, 0, work).done:
			case <-ctx.Done():
			}
			<-slots
		})
	}
	busy.Wait()
}

// due drops the entries that are of no more use, and returns what is to be done for the others, by domain.
func (c *Cache) due(dns Resolver) map[string]func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	work, now := map[string]func(){}, time.Now()
	for domain, e := range c.entries {
		_, live := e.live(now)
		id := e.id
		switch {
		case live && e.stale(now):
			work[domain] = func() { c.update(dns, domain, id) }
		case live:
		case e.failure() == nil || now.Sub(e.used) >= idleAfter:
			c.drop(domain)
		case !now.Before(e.retryAt):
			work[domain] = func() { c.lookUp(dns, domain) }
		}
	}
	return work
}

// stale says whether a refresh is due. There is at most one an hour, whatever max_age says.
func (e *entry) stale(now time.Time) bool {
	return now.Sub(e.fetched) >= max(time.Hour, min(refreshAfter, e.policy.MaxAge/2)) &&
		now.Sub(e.failedAt) >= time.Hour && now.Sub(e.used) < idleAfter
}
