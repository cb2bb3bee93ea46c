package reach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
)

const (
	// prompt is how long a lookup may hold up connections to a host whose addresses are known.
	prompt = 250 * time.Millisecond
	// firstAnswer is the same for a host without known addresses. It is less than any caller
	// has for a connection, so that the caller hears that DNS is the cause.
	firstAnswer = 1500 * time.Millisecond
	// lookupLimit lets the system get past two silent name servers to a third.
	lookupLimit = 15 * time.Second
)

// host is what is known of one name. The Dialer's mutex guards it.
type host struct {
	name   string
	addrs  []netip.Addr // of the last answer; the slice is replaced, never changed
	wanted bool         // see Dialer.Want
	used   time.Time

	pending chan struct{} // closed when the present lookup ends; nil: there is none
	asked   time.Time     // when the latest lookup began
	failure error         // of the last lookup that ended
	slow    bool          // that lookup took longer than prompt
}

// host finds or adds a name; mu is held.
func (d *Dialer) host(name string) *host {
	name = strings.ToLower(name)
	h := d.hosts[name]
	if h == nil {
		h = &host{name: name}
		d.hosts[name] = h
	}
	h.used = time.Now()
	return h
}

// addresses looks a name up, and returns what is known of it when the patience is over.
func (d *Dialer) addresses(ctx context.Context, name string) (addrs []netip.Addr, doubt error) {
	d.mu.Lock()
	h := d.host(name)
	d.ask(h)
	ended := h.pending
	patience := time.Until(h.asked.Add(h.patience()))
	d.mu.Unlock()
	select {
	case <-ended:
	case <-ctx.Done():
	case <-time.After(patience):
	}
	return d.known(name)
}

// known returns the last known addresses of a name. doubt says why DNS does not confirm them;
// it is never nil when there are none.
func (d *Dialer) known(name string) (addrs []netip.Addr, doubt error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := d.host(name)
	if h.failure != nil {
		return h.addrs, h.failure
	}
	overdue := h.pending != nil && time.Since(h.asked) >= prompt
	if len(h.addrs) == 0 || overdue {
		return h.addrs, lookupError{context.DeadlineExceeded}
	}
	return h.addrs, nil
}

// patience counts from the beginning of a lookup, so that all connections together wait once.
func (h *host) patience() time.Duration {
	switch {
	case len(h.addrs) == 0:
		return firstAnswer
	case h.slow:
		return 0
	}
	return prompt
}

// ask begins a lookup unless one is under way; mu is held. The lookup outlives the connection
// that caused it, so that a late answer serves the next one.
func (d *Dialer) ask(h *host) {
	if h.pending != nil || d.ctx.Err() != nil {
		return
	}
	h.pending = make(chan struct{})
	h.asked = time.Now()
	d.working.Go(func() {
		ctx, cancel := context.WithTimeout(d.ctx, lookupLimit)
		defer cancel()
		addrs, err := d.lookUp(ctx, "ip", h.name)
		d.mu.Lock()
		defer d.mu.Unlock()
		close(h.pending)
		h.pending = nil
		h.slow = time.Since(h.asked) > prompt
		switch {
		case d.ctx.Err() != nil:
		case err != nil:
			d.failed(h, lookupError{err})
		default:
			d.answered(h, addrs)
		}
		pace.Wake(d.wake)
	})
}

// failed keeps the addresses even if DNS denies the name: a name server that has lost its
// zone, or a public one that stands in for the company's, says just that.
func (d *Dialer) failed(h *host, err error) {
	if h.failure == nil && h.matters() {
		d.log.Warn("host_lookup_failed", zap.String("host", h.name), zap.Any("addresses", h.addrs), zap.Error(err),
			zap.String("cure", "look at the host's record in DNS and at the name servers in /etc/resolv.conf; until then its last known addresses are used"))
	}
	h.failure = err
}

// matters is false for names that a resolver only tries, such as one with a search domain.
func (h *host) matters() bool { return h.wanted || len(h.addrs) > 0 }

func (d *Dialer) answered(h *host, addrs []netip.Addr) {
	for i, a := range addrs {
		addrs[i] = a.Unmap()
	}
	if h.failure != nil && h.matters() {
		d.log.Info("host_lookup_recovered", zap.String("host", h.name))
	}
	if !slices.Equal(sorted(addrs), sorted(h.addrs)) {
		if len(h.addrs) > 0 {
			d.log.Info("host_address_changed", zap.String("host", h.name), zap.Any("addresses", addrs), zap.Any("before", h.addrs))
		}
		d.unsaved = true
	}
	h.addrs, h.failure = addrs, nil
}

func sorted(addrs []netip.Addr) []netip.Addr {
	return slices.SortedFunc(slices.Values(addrs), netip.Addr.Compare)
}

// lookupError says in few words what DNS did, since it becomes the reason of a link. It does
// not unwrap: callers shorten the errors of package net, and would drop these words.
type lookupError struct{ cause error }

func (e lookupError) Error() string {
	dns, ok := errors.AsType[*net.DNSError](e.cause)
	switch {
	case !ok || dns.IsTimeout:
		return "DNS is silent"
	case dns.IsNotFound:
		return "no DNS record"
	}
	// The other parts name a local port, which would make every failure look like a new one.
	parts := strings.Split(dns.Err, ": ")
	return fmt.Sprintf("DNS fails (%s)", parts[len(parts)-1])
}

// denied says whether DNS has answered that a name has no address.
func denied(err error) bool {
	e, _ := errors.AsType[lookupError](err)
	dns, ok := errors.AsType[*net.DNSError](e.cause)
	return ok && dns.IsNotFound
}
