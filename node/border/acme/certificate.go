package acme

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
)

// certificate is a stored or fetched certificate that belongs to its key and has the wanted name.
type certificate struct {
	*acmev1.Certificate
	pair tls.Certificate
}

func parseCertificate(name string, m *acmev1.Certificate) (*certificate, error) {
	pair, err := tls.X509KeyPair([]byte(m.GetPem()), []byte(m.GetPem()))
	if err != nil {
		return nil, err
	}
	if !slices.Contains(pair.Leaf.DNSNames, name) {
		return nil, x509.HostnameError{Certificate: pair.Leaf, Host: name}
	}
	return &certificate{m, pair}, nil
}

func (c *certificate) key() crypto.Signer { return c.pair.PrivateKey.(crypto.Signer) }

func (c *certificate) hasKey(key crypto.Signer) bool {
	return key.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(c.pair.Leaf.PublicKey)
}

func (c *certificate) life() time.Duration { return c.pair.Leaf.NotAfter.Sub(c.pair.Leaf.NotBefore) }

// after returns the time at which a part of the certificate's life has passed.
func (c *certificate) after(part float64) time.Time {
	return c.pair.Leaf.NotBefore.Add(time.Duration(part * float64(c.life())))
}

// beats says whether c should replace held. All nodes of a name come to the same verdict. url is
// that of the wanted authority.
func (c *certificate) beats(held *certificate, url string, now time.Time) bool {
	if held == nil {
		return true
	}
	a := c.pair.Leaf
	b := held.pair.Leaf
	if c.hasKey(held.key()) {
		return cmp.Or(prefer(c.Url == url, held.Url == url), a.NotBefore.Compare(b.NotBefore), bytes.Compare(a.Raw, b.Raw)) > 0
	}
	// TLSA records name the key that an administrator chose last, or else the oldest key in use.
	age := cmp.Compare(held.KeySinceUnixMs, c.KeySinceUnixMs)
	if c.KeyChosen {
		age = -age
	}
	return cmp.Or(prefer(now.Before(a.NotAfter), now.Before(b.NotAfter)), prefer(c.KeyChosen, held.KeyChosen), age,
		bytes.Compare(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)) > 0
}

// prefer compares like [cmp.Compare], with true above false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// renewalTime returns when a node renews a certificate. advised is the time that the authority
// suggests (RFC 9773), or zero. The node that ordered the certificate goes first, since only its
// account can declare the order a renewal, which rate limits spare.
func (c *certificate) renewalTime(orderedHere bool, advised time.Time) time.Time {
	at := cmp.Or(advised, c.after(2.0/3))
	if earliest := c.pair.Leaf.NotBefore.Add(min(c.life()/3, 6*time.Hour)); at.Before(earliest) {
		at = earliest
	}
	if latest := c.after(3.0 / 4); at.After(latest) {
		at = latest
	}
	if !orderedHere {
		at = at.Add(min(c.life()/10, 2*24*time.Hour))
	}
	return at
}
