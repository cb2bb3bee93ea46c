package mtasts

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

const (
	restAfterFailure = 5 * time.Minute // RFC 8461 section 3.3
	refreshAfter     = 24 * time.Hour
	// idleAfter ends the refreshing for a domain that gets no mail; its policy then expires.
	idleAfter = 90 * 24 * time.Hour
	// refreshers keep a few silent web servers from holding up all others.
	refreshers = 8

	// The cache counts octets, since domains choose how large their policies are.
	capacity  = 32 << 20
	entrySize = 1 << 10 // without the names of hosts
)

// Cache has the policies of the domains that mail went to. It may be used from many goroutines.
type Cache struct {
	dir      string
	log      *zap.Logger
	failed   func(domain string, err error)
	fetch    func(context.Context, Resolver, string) (Policy, error)
	capacity int
	loaded   sync.Once

	mu      sync.Mutex
	entries map[string]*entry
	size    int
	flights map[string]chan struct{} // by domain; closed when the fetch is over
}

// entry is a domain's last policy, and the last fetch if that failed.
type entry struct {
	policy        Policy
	id            string
	fetched, used time.Time

	err      error
	failedID string
	failedAt time.Time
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
	return &Cache{
		dir: dir, log: log, failed: failed, fetch: web{port: 443}.fetch, capacity: capacity,
		entries: map[string]*entry{}, flights: map[string]chan struct{}{},
	}
}

// Policy gives the policy that holds for a domain now, and fetches it if DNS announces a new
// one. With an error none holds, though the domain may have one.
func (c *Cache) Policy(ctx context.Context, dns Resolver, domain string) (Policy, error) {
	if domain = mail.DomainKey(domain); !isDomain(domain) {
		return Policy{}, nil
	}
	c.loaded.Do(c.load)
	records, _, err := dns.TXT(ctx, "_mta-sts."+domain)
	id := policyID(records)
	if id != "" {
		err = c.update(ctx, dns, domain, id, func(e *entry, now time.Time) bool {
			_, live := e.live(now)
			return (!live || e.id != id) && (!e.resting(now) || e.failedID != id)
		})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[domain]; e != nil {
		e.used = time.Now()
		if p, ok := e.live(e.used); ok {
			return p, nil
		}
		if id != "" && err == nil {
			err = e.err
		}
	}
	return Policy{}, err
}

// update fetches a policy if there is no entry, or due says so. Who comes during a fetch waits
// for it. The error is that of ctx.
func (c *Cache) update(ctx context.Context, dns Resolver, domain, id string, due func(*entry, time.Time) bool) error {
	for ctx.Err() == nil {
		c.mu.Lock()
		if e := c.entries[domain]; e != nil && !due(e, time.Now()) {
			c.mu.Unlock()
			return nil
		}
		other := c.flights[domain]
		if other == nil {
			c.flights[domain] = make(chan struct{})
			c.mu.Unlock()
			c.fly(ctx, dns, domain, id)
			break
		}
		c.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// fly makes the one fetch of a domain, and keeps its result.
func (c *Cache) fly(ctx context.Context, dns Resolver, domain, id string) {
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.flights[domain])
		delete(c.flights, domain)
	}()
	p, err := c.fetch(ctx, dns, domain)
	if ctx.Err() != nil {
		return // no fault of the domain: who waits fetches anew
	}
	now := time.Now()
	c.mu.Lock()
	e := entry{used: now}
	if old := c.entries[domain]; old != nil {
		e = *old
	}
	if err == nil {
		e = entry{policy: p, id: id, fetched: now, used: e.used}
	} else {
		e.err = fmt.Errorf("%s: %.300s", URL(domain), err)
		e.failedID = id
		e.failedAt = now
	}
	c.put(domain, e)
	c.mu.Unlock()
	switch {
	case err == nil:
		c.save(domain, e)
	case e.policy.Mode != None: // RFC 8461 section 10.2: then the site may go away in silence
		c.failed(domain, e.err)
	}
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

// Refresh fetches the policies again that are a day old, or past half of their life, and drops
// those that have expired. It does not ask for the TXT record, which may be hidden
// (RFC 8461 section 10.2).
func (c *Cache) Refresh(ctx context.Context, dns Resolver) {
	c.loaded.Do(c.load)
	ids := map[string]string{}
	now := time.Now()
	c.mu.Lock()
	for domain, e := range c.entries {
		switch _, live := e.live(now); {
		case live && e.stale(now):
			ids[domain] = e.id
		case !live && !e.resting(now):
			c.drop(domain)
		}
	}
	c.mu.Unlock()
	var busy sync.WaitGroup
	slots := make(chan struct{}, refreshers)
	for domain, id := range ids {
		slots <- struct{}{}
		busy.Go(func() {
			_ = c.update(ctx, dns, domain, id, (*entry).stale) // the next call goes on
			<-slots
		})
	}
	busy.Wait()
}

// stale says whether a refresh is due. There is at most one an hour, whatever max_age says.
func (e *entry) stale(now time.Time) bool {
	return now.Sub(e.fetched) >= max(time.Hour, min(refreshAfter, e.policy.MaxAge/2)) &&
		now.Sub(e.failedAt) >= time.Hour && now.Sub(e.used) < idleAfter
}
