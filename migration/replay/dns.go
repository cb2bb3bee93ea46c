package replay

import (
	"context"
	"errors"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/resolve"
)

// question asks for the MX hosts of a domain, or for the addresses of a host.
type question struct {
	name string
	mx   bool
}

type answer struct {
	hosts []mail.Host
	known bool
}

const maxAnswers = 50_000

// lookup is not known without --dns, and if DNS does not answer. It remembers failures too, or each
// message for a dead domain would wait for its own timeout.
func (r *Replay) lookup(ctx context.Context, q question) (hosts []mail.Host, known bool) {
	dns := r.now.dns
	if dns == nil {
		return nil, false
	}
	a, ok := r.answers[q]
	if ok {
		return a.hosts, a.known
	}
	var err error
	if q.mx {
		a.hosts, err = dns.MX(ctx, q.name)
	} else {
		a.hosts = make([]mail.Host, 1)
		a.hosts[0].Addrs, err = dns.Addrs(ctx, q.name)
	}
	failed, _ := errors.AsType[*resolve.Error](err)
	a.known = err == nil || failed != nil && !failed.Temporary()
	if len(r.answers) >= maxAnswers {
		clear(r.answers)
	}
	r.answers[q] = a
	return a.hosts, a.known
}
