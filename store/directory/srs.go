package directory

import (
	"cmp"
	"crypto/rand"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/srs"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// maxSRSSecrets is small because each secret makes a guessed hash more likely to pass.
const maxSRSSecrets = 8

const minSRSSecret = 16

// SRS says how senders of forwarded mail are rewritten; nil: they never were.
func (c *Configuration) SRS() *directoryv1.SRS { return c.srs }

// ReverseSRS says whether an address is for SRS to judge, and then whom it stands for or why it is
// invalid. A valid one counts in all our domains, so that the domain of SRS can be changed. Any
// other is left alone where another system may have made it.
func (c *Configuration) ReverseSRS(a mail.Address, now time.Time) (to mail.Address, is bool, invalid error) {
	if c.srs == nil || !srs.Is(a.Local) {
		return to, false, nil
	}
	ours, shared := c.Domain(a.Domain)
	to, invalid = srs.Reverse(c.srs.GetSecrets(), a.Local, now)
	if !ours {
		return mail.Address{}, false, nil
	}
	madeElsewhere := invalid != nil && (shared || DomainKey(a.Domain) != DomainKey(c.srs.GetDomain()))
	if madeElsewhere {
		return mail.Address{}, false, nil
	}
	return to, true, invalid
}

// completeSRS keeps the secrets, or makes the first. s and current may be nil.
func completeSRS(s, current *directoryv1.SRS) {
	if s == nil || len(s.GetSecrets()) > 0 {
		return
	}
	s.Secrets = current.GetSecrets()
	s.Rotated = cmp.Or(current.GetRotated(), s.GetRotated())
	if len(s.Secrets) == 0 {
		s.Secrets = []string{rand.Text()}
	}
}

func (c *checker) srs(s *directoryv1.SRS) {
	if first := KeyOf(c.byKind[KindSRS][0]); first != c.at {
		c.failf("", "there is %s too, and there may be only one; give both the same name", first)
	}
	if _, ours := c.domains[DomainKey(s.GetDomain())]; !ours && !c.partial() {
		c.failf("domain", "is %q, must be one of ours, for reports come back to it; write a domain of a RecipientPolicy", s.GetDomain())
	}
	if n := len(s.GetSecrets()); n > maxSRSSecrets {
		c.failf("secrets", "are %d, must be at most %d; drop the old ones, as `postroadctl srs rotate --drop-old` does", n, maxSRSSecrets)
	}
	for i, secret := range s.GetSecrets() {
		if len(secret) < minSRSSecret {
			c.failf(item("secrets", i), "must have at least %d characters; leave secrets out to get a random one", minSRSSecret)
		}
	}
}
