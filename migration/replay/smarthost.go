package replay

import (
	"fmt"
	"slices"

	"golang.org/x/net/publicsuffix"
)

// smartHostDomains is the number of unrelated domains that make their only next hop a smart host.
// Two domains often have the same MX host.
const smartHostDomains = 3

// soleHost watches the mail that Postroad would send to MX hosts, in a replay without DNS. If the
// old server sent all of it to one host, whatever the domain, the configuration lacks a smart host.
type soleHost struct {
	name    string
	several bool     // a second host was seen
	domains []string // the first few registered domains
}

// needsMX says whether only the MX records of the recipient's domain could decide a verdict.
func (v verdict) needsMX() bool { return v.kind == NotJudged && v.code == codeDNS && v.now.ByMX }

func (s *soleHost) see(v verdict) {
	if s.several {
		return
	}
	host := way(v.old)
	s.several = s.name != "" && s.name != host
	s.name = host
	if len(s.domains) < smartHostDomains {
		if domain, err := publicsuffix.EffectiveTLDPlusOne(v.now.domain); err == nil && !slices.Contains(s.domains, domain) {
			s.domains = append(s.domains, domain)
		}
	}
}

func (s *soleHost) isSmartHost() bool { return !s.several && len(s.domains) == smartHostDomains }

// difference is the cause that was not judged for want of MX records, as a difference.
func (s *soleHost) difference(c Cause) *Cause {
	c.Kind, c.Code = Elsewhere, codeHost
	c.Text = fmt.Sprintf(
		"Mail would go to the recipients' MX hosts instead of %s. That host got the mail for all these domains, so it looks like a smart host.", s.name)
	c.Cure = fmt.Sprintf(`Add an SMTPConnector with addressSpaces: ["*"] and smartHosts: [%q]. If the host is their MX host, --dns shows that.`, s.name)
	return &c
}
