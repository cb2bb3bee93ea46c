package resolve

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// Records gives the data of a name's records of one type, with none of the rules of delivery: the
// text of TXT, the address of A and AAAA, the host of MX and PTR. The error is a temporary [*Error].
func (r *Resolver) Records(ctx context.Context, name string, kind uint16) (data []string, exists bool, err error) {
	if kind == dns.TypeTXT {
		return r.TXT(ctx, name)
	}
	a, failed := r.lookup(ctx, name, kind)
	if failed != nil {
		return nil, false, failed
	}
	for _, rr := range a.records {
		data = append(data, strings.TrimSuffix(dns.Field(rr, dns.NumField(rr)), "."))
	}
	return data, a.found, nil
}

// TXT gives the text records of a name, each with its strings joined, and whether the name
// exists at all. The error is a temporary [*Error].
func (r *Resolver) TXT(ctx context.Context, name string) (records []string, exists bool, err error) {
	a, failed := r.lookup(ctx, name, dns.TypeTXT)
	if failed != nil {
		return nil, false, failed
	}
	records, _ = a.texts()
	return records, a.found, nil
}

// FreshTXT is [Resolver.TXT] past the cache, for who has just changed a record. It gives the
// records' TTL too.
func (r *Resolver) FreshTXT(ctx context.Context, name string) (records []string, ttl time.Duration, err error) {
	a, failed := r.askFor(ctx, question{name: dns.CanonicalName(name), kind: dns.TypeTXT}, r.opts.Clock())
	if failed != nil {
		return nil, 0, failed
	}
	records, ttl = a.texts()
	return records, ttl, nil
}

func (a *answer) texts() (records []string, ttl time.Duration) {
	for _, rr := range a.records {
		if t, ok := rr.(*dns.TXT); ok {
			records = append(records, unescape(strings.Join(t.Txt, "")))
			ttl = time.Duration(t.Hdr.Ttl) * time.Second
		}
	}
	return records, ttl
}

// unescape undoes the form of zone files, in which the library gives text: \" and \009.
func unescape(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	var b []byte
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == '\\' && i+1 < len(s) {
			i++
			c = s[i]
			if n, err := strconv.ParseUint(s[i:min(i+3, len(s))], 10, 8); err == nil {
				c = byte(n)
				i = i + 2
			}
		}
		b = append(b, c)
	}
	return string(b)
}
