package resolve

import (
	"context"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/node/border/dane"
)

// Servers lists the name servers that lookups may go to, as "address:port".
func (r *Resolver) Servers() []string { return r.toAsk() }

// Fresh returns a resolver with the same settings and an empty cache, so that a record that was
// just corrected is seen. It asks only the given servers, of which there must be one.
func (r *Resolver) Fresh(servers []string, timeout time.Duration) *Resolver {
	o := r.opts
	o.Servers = servers
	o.Timeout = timeout
	o.Changed = nil
	fresh, _ := New(o) // fails only without servers
	return fresh
}

// Answers returns nil if a server says whether the name exists. The root is ".".
func (r *Resolver) Answers(ctx context.Context, name string) error {
	q := question{dns.CanonicalName(name), dns.TypeA}
	if name == "." {
		q.kind = dns.TypeNS
	}
	_, _, err := r.ask(ctx, q)
	return err
}

// PublishedTLSA gives the TLSA records for port 25 of a host, whether or not DNSSEC vouches for
// them. It is for looking at our own hosts, not for delivery.
func (r *Resolver) PublishedTLSA(ctx context.Context, host string) ([]dane.Record, error) {
	a, failed := r.lookup(ctx, "_25._tcp."+host, dns.TypeTLSA)
	if failed != nil {
		return nil, failed
	}
	return a.tlsa(), nil
}
