package trust

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/phrase"
)

// validityError says that a certificate of the organisation has expired or is not valid yet.
//
// Its text ends with a clause of at most 36 octets that can stand alone, because link state
// carries only that part of a reason. phrase.FaultOf recognises the clause in what other
// nodes report.
type validityError struct {
	holder string // "server paris-1"
	whose  string // "own", "peer" or "CA"
	cert   *x509.Certificate
	now    time.Time
}

func (e *validityError) Error() string {
	if e.now.Before(e.cert.NotBefore) {
		return fmt.Sprintf("%s, valid from %s, and the clock here says %s: %s "+string(phrase.CertificateNotYetValid),
			e.holder, e.cert.NotBefore.UTC().Format(time.RFC3339), e.now.UTC().Format(time.RFC3339), e.whose)
	}
	return fmt.Sprintf("%s: %s %s %s", e.holder, e.whose, phrase.CertificateExpired, e.cert.NotAfter.UTC().Format(time.DateOnly))
}

// holderOf names the holder of a certificate that the authority has signed.
func holderOf(c *x509.Certificate) string {
	n, err := NameOf(c)
	if err != nil {
		return c.Subject.CommonName
	}
	return string(n.Role) + " " + n.Name
}

// verifyChain checks that an authority of the pool has signed a chain, leaf first, and returns
// the paths to such authorities. whose is "own" or "peer", for the error.
func verifyChain(pool *x509.CertPool, chain []*x509.Certificate, whose string, now time.Time) ([][]*x509.Certificate, error) {
	leaf := understood(chain[0])
	opts := x509.VerifyOptions{Roots: pool, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}, CurrentTime: now}
	for _, c := range chain[1:] {
		opts.Intermediates.AddCert(c)
	}
	paths, err := leaf.Verify(opts)
	if invalid := outOfDate(err); invalid == leaf {
		// crypto/x509 looks at the dates before the signature, and only a signed name may be
		// blamed: so the chain is judged again, at a time when the leaf was valid.
		opts.CurrentTime = leaf.NotAfter
		if now.Before(leaf.NotBefore) {
			opts.CurrentTime = leaf.NotBefore
		}
		if _, err = leaf.Verify(opts); err == nil || outOfDate(err) != nil {
			return nil, &validityError{holderOf(leaf), whose, leaf, now}
		}
	} else if invalid != nil {
		return nil, &validityError{"the cluster's authority", "CA", invalid, now}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, phrase.NotOfClusterCA)
	}
	return paths, nil
}

// outOfDate returns the certificate whose dates crypto/x509 refused, or nil.
func outOfDate(err error) *x509.Certificate {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return invalid.Cert
	}
	return nil
}
