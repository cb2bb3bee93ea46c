package authenticate

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

// Client is what SMTP told of a message.
type Client struct {
	IP     netip.Addr // zero: the host that sent it is not known, so SPF is left out
	Hello  string
	Sender mail.Address
}

// Result is a word of RFC 8601 section 2.7. SPF also has "softfail" and "neutral".
type Result string

// The results that all methods have.
const (
	None      Result = "none"
	Pass      Result = "pass"
	Fail      Result = "fail"
	TempError Result = "temperror"
	PermError Result = "permerror"
)

// Finding is what one method says of one domain. Domain and Reason may hold a stranger's text.
type Finding struct {
	Result Result
	Domain string
	Reason string
}

// Report is all that was found out about a message.
type Report struct {
	SPF   Finding // zero: left out
	Hello bool    // SPF is about the name of EHLO, because the sender is null
	DKIM  []Signature
	DMARC Verdict
}

// Check authenticates a message. What DNS has not answered when ctx ends is a TempError. An error
// is a fault of this node, such as a body that cannot be read.
func Check(ctx context.Context, dns Resolver, c Client, m *draft.Draft) (*Report, error) {
	dns = literalNames{dns}
	from := authorsOf(m.Header)
	r := &Report{Hello: c.Sender.IsZero(), DKIM: signaturesOf(m.Header, from.domains)}

	// All run side by side, so that a silent name server does not use up the time of the others.
	var jobs []func() error
	var proofs []*Finding
	if c.IP.IsValid() {
		r.SPF.Domain = c.domain()
		jobs = append(jobs, func() error {
			r.SPF.Result, r.SPF.Reason = checkSPF(ctx, dns, c)
			return nil
		})
	}
	for i := range r.DKIM {
		proofs = append(proofs, &r.DKIM[i].Finding)
		jobs = append(jobs, func() error { return r.DKIM[i].verify(ctx, dns, m) })
	}
	claims := make([]claim, len(from.domains))
	for i, domain := range from.domains {
		jobs = append(jobs, func() error {
			claims[i] = newTree(dns).claim(ctx, domain, &r.SPF, proofs)
			return nil
		})
	}
	if err := together(jobs); err != nil {
		return nil, err
	}
	r.DMARC = from.verdict(claims)
	if !c.IP.IsValid() {
		// SPF might have passed, and for many domains it is the only proof.
		r.DMARC.Policy = PolicyNone
		if r.DMARC.Result == Fail {
			r.DMARC.Result = None
			r.DMARC.Reason = "no aligned signature, and SPF cannot be checked"
		}
	}
	return r, nil
}

// together runs all jobs at once. They parse strangers' input, so a panic costs the message and
// not the node.
func together(jobs []func() error) error {
	errs := make([]error, len(jobs))
	var wg sync.WaitGroup
	for i, job := range jobs {
		wg.Go(func() {
			defer func() {
				if p := recover(); p != nil {
					errs[i] = fmt.Errorf("sender authentication: panic: %v", p)
				}
			}()
			errs[i] = job()
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
