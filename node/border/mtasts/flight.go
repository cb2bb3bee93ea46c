package mtasts

import (
	"context"
	"fmt"
	"time"
)

// flight is the one lookup or fetch that is in progress for a domain.
type flight struct {
	done chan struct{}
	// waitUntil is the same for all mail, so that a slow flight does not delay each message anew.
	waitUntil time.Time
}

// await reports whether the flight has ended in time.
func (f *flight) await(ctx context.Context) bool {
	ctx, cancel := context.WithDeadline(ctx, f.waitUntil)
	defer cancel()
	select {
	case <-f.done:
		return true
	case <-ctx.Done():
		return false
	}
}

// join returns the flight of a domain. If there is none, it starts one that does work. Mail waits for a new flight for the given
// time, unless the last attempt has failed.
func (c *Cache) join(domain string, wait time.Duration, work func()) *flight {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.flights[domain]; f != nil {
		return f
	}
	f := &flight{done: make(chan struct{})}
	if c.open.Err() != nil {
		return f
	}
	if e := c.entries[domain]; e == nil || e.failure() == nil {
		f.waitUntil = time.Now().Add(wait)
	}
	c.flights[domain] = f
	c.flying.Go(func() {
		work()
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.flights, domain)
		close(f.done)
	})
	return f
}

// lookUp asks DNS which policy a domain announces, and fetches that policy if it is new.
func (c *Cache) lookUp(dns Resolver, domain string) {
	records, _, err := dns.TXT(c.open, "_mta-sts."+domain)
	if id := policyID(records); c.open.Err() == nil && c.noteLookup(domain, id, err) {
		c.update(dns, domain, id)
	}
}

// noteLookup keeps the result of a lookup, and reports whether a fetch is due.
func (c *Cache) noteLookup(domain, id string, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.entries[domain] == nil && err != nil {
		c.put(domain, entry{used: now})
	}
	e := c.entries[domain]
	if e == nil {
		return id != ""
	}
	e.lookupErr = err
	_, live := e.live(now)
	switch {
	case err != nil:
		e.backOff(now)
	case id != "":
		return (!live || e.id != id) && (!e.resting(now) || e.failedID != id)
	case !live:
		c.drop(domain)
	}
	return false
}

// update fetches the policy of a domain, and keeps the result.
func (c *Cache) update(dns Resolver, domain, id string) {
	p, err := c.fetch(c.open, dns, domain)
	if c.open.Err() != nil {
		return // no fault of the domain
	}
	now := time.Now()
	c.mu.Lock()
	e := entry{used: now}
	if old := c.entries[domain]; old != nil {
		e = *old
	}
	if err == nil {
		e = entry{policy: p, id: id, fetched: now, used: e.used, lookupErr: e.lookupErr}
	} else {
		e.err = fmt.Errorf("%s: %.300s", URL(domain), err)
		e.failedID = id
		e.failedAt = now
		e.backOff(now)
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
