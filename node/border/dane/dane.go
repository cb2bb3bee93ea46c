package dane

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Values of the fields of a record (RFC 7218). SMTP has no use for the usages 0 and 1
// (RFC 7672 section 3.1.3).
const (
	usageTA = 2 // an issuer of the host's certificate
	usageEE = 3 // the host's own

	selectCertificate = 0
	selectKey         = 1

	matchFull   = 0
	matchSHA256 = 1
	matchSHA512 = 2
)

// Bounds on the work that a host can make.
const (
	maxChain   = 10
	maxAnchors = 10
)

// ErrNoMatch says that the records name none of the certificates.
var ErrNoMatch = errors.New("no TLSA record matches the certificate")

// Record is a TLSA record.
type Record struct {
	Usage, Selector, Matching uint8
	Data                      []byte
}

// RecordFor is the record to publish for a certificate, "3 1 1": it holds as long as the key
// stays.
func RecordFor(c *x509.Certificate) Record {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return Record{usageEE, selectKey, matchSHA256, sum[:]}
}

// String is the form of zone files.
func (r Record) String() string {
	return fmt.Sprintf("%d %d %d %x", r.Usage, r.Selector, r.Matching, r.Data)
}

func (r Record) usable() bool {
	if r.Usage != usageTA && r.Usage != usageEE || r.Selector > selectKey {
		return false
	}
	switch r.Matching {
	case matchFull:
		return r.whole() != nil
	case matchSHA256:
		return len(r.Data) == sha256.Size
	case matchSHA512:
		return len(r.Data) == sha512.Size
	}
	return false
}

// whole is the certificate that a record holds in full, or one that has only the record's
// key; nil if the data is neither.
func (r Record) whole() *x509.Certificate {
	if r.Selector == selectCertificate {
		c, _ := x509.ParseCertificate(r.Data)
		return c
	}
	key, err := x509.ParsePKIXPublicKey(r.Data)
	if err != nil {
		return nil
	}
	return &x509.Certificate{PublicKey: key}
}

func (r Record) matches(c *x509.Certificate) bool {
	data := c.Raw
	if r.Selector == selectKey {
		data = c.RawSubjectPublicKeyInfo
	}
	switch r.Matching {
	case matchSHA256:
		sum := sha256.Sum256(data)
		data = sum[:]
	case matchSHA512:
		sum := sha512.Sum512(data)
		data = sum[:]
	}
	return bytes.Equal(data, r.Data)
}

// Usable gives the records that count. Of those with the same usage and selector, SHA-512
// puts SHA-256 out of use (RFC 7671 section 9).
func Usable(records []Record) []Record {
	list := slices.DeleteFunc(slices.Clone(records), func(r Record) bool { return !r.usable() })
	var strong [usageEE + 1][selectKey + 1]bool
	for _, r := range list {
		if r.Matching == matchSHA512 {
			strong[r.Usage][r.Selector] = true
		}
	}
	return slices.DeleteFunc(list, func(r Record) bool { return r.Matching == matchSHA256 && strong[r.Usage][r.Selector] })
}

// Verify judges the certificates that a host has shown, its own first. A record of usage 3
// decides alone, whatever names and dates the certificate has. Below an issuer (usage 2) it
// must be valid now, for one of names. The error is [ErrNoMatch] or one of crypto/x509.
func Verify(records []Record, chain []*x509.Certificate, names []string, now time.Time) error {
	if len(chain) == 0 {
		return ErrNoMatch
	}
	records = Usable(records)
	chain = chain[:min(len(chain), maxChain)]
	if slices.ContainsFunc(records, func(r Record) bool { return r.Usage == usageEE && r.matches(chain[0]) }) {
		return nil
	}
	roots := anchors(records, chain)
	if len(roots) == 0 {
		return ErrNoMatch
	}
	if _, err := chain[0].Verify(x509.VerifyOptions{Roots: pool(roots), Intermediates: pool(chain[1:]), CurrentTime: now}); err != nil {
		return err
	}
	return verifyName(*chain[0], names)
}

// anchors are the certificates that records of usage 2 vouch for. An issuer whose record is a
// digest must be in the chain; one that is in DNS in full need not (RFC 7671 section 5.2).
func anchors(records []Record, chain []*x509.Certificate) (list []*x509.Certificate) {
	full := 0
	for _, r := range records {
		if r.Usage != usageTA {
			continue
		}
		if i := slices.IndexFunc(chain[1:], r.matches); i >= 0 {
			list = append(list, chain[1+i])
			continue
		}
		if r.Matching != matchFull || full == maxAnchors {
			continue
		}
		full++
		issuer := r.whole()
		if r.Selector == selectCertificate {
			list = append(list, issuer)
			continue
		}
		for _, c := range chain {
			if issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil {
				list = append(list, c)
			}
		}
	}
	return list
}

func pool(list []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range list {
		p.AddCert(c)
	}
	return p
}

// verifyName is RFC 7672 section 3.2.3, which still counts the common name of a certificate
// that has no other.
func verifyName(leaf x509.Certificate, names []string) error {
	if len(leaf.DNSNames) == 0 {
		leaf.DNSNames = []string{leaf.Subject.CommonName}
	}
	err := ErrNoMatch
	for _, name := range slices.Backward(names) { // so that the error has the first
		if err = leaf.VerifyHostname(name); err == nil {
			break
		}
	}
	return err
}
