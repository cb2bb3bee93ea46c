package directory

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/people"
)

// SourceTimes are the periods of a DirectorySource.
type SourceTimes struct{ Interval, FullInterval, Timeout time.Duration }

// SourceTiming fills in the defaults.
func SourceTiming(s *directoryv1.DirectorySource) SourceTimes {
	return SourceTimes{
		Interval:     durationOr(s.GetInterval(), 5*time.Minute),
		FullInterval: durationOr(s.GetFullInterval(), 24*time.Hour),
		Timeout:      durationOr(s.GetTimeout(), 30*time.Second),
	}
}

// SourceFilter is its LDAP filter.
func SourceFilter(s *directoryv1.DirectorySource) string { return bracketed(s.GetFilter()) }

// bracketed gives an LDAP filter the outer brackets that ldapsearch lets people leave out.
func bracketed(filter string) string {
	f := strings.TrimSpace(filter)
	if f == "" || f[0] == '(' {
		return f
	}
	return "(" + f + ")"
}

// SourceAddress gives the "host:port" of an LDAP URL, and whether TLS begins at once.
func SourceAddress(text string) (address string, ldaps bool, err error) {
	u, err := url.Parse(text)
	if err != nil || !namesLDAPServer(u) {
		return "", false, errors.New("must be ldaps://HOST or ldap://HOST, with a port if need be; write it like ldaps://dc1.corp.example")
	}
	if u.User != nil || strings.TrimPrefix(u.Path, "/")+u.RawQuery+u.Fragment != "" {
		return "", false, errors.New("must name only a server; write the rest into credentials, bases and filter")
	}
	port := ldap.DefaultLdapPort
	if ldaps = u.Scheme == "ldaps"; ldaps {
		port = ldap.DefaultLdapsPort
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)), ldaps, nil
}

// namesLDAPServer reports whether a URL has an LDAP scheme, a valid host, and either no port or a valid one.
func namesLDAPServer(u *url.URL) bool {
	isLDAP := u.Scheme == "ldap" || u.Scheme == "ldaps"
	portFits := u.Port() == "" || validPort(u.Port())
	return isLDAP && validHost(u.Hostname()) && portFits
}

// ParseFingerprint reads the SHA-256 fingerprint of a certificate, also as openssl prints it:
// "sha256 Fingerprint=9F:86:...".
func ParseFingerprint(text string) (sum [sha256.Size]byte, err error) {
	digits := strings.NewReplacer(":", "", " ", "").Replace(text[strings.LastIndexByte(text, '=')+1:])
	b, err := hex.DecodeString(digits)
	if err != nil || len(b) != len(sum) {
		return sum, errors.New("must be a SHA-256 fingerprint of 64 hexadecimal digits; `openssl x509 -noout -fingerprint -sha256 -in FILE` prints it")
	}
	return [sha256.Size]byte(b), nil
}

// SourceReader is the first of the servers that may read a source and is up; empty: none is.
// Unless the source names its servers, those in the perimeter come last, since etcd takes no import from them.
func (c *Configuration) SourceReader(s *directoryv1.DirectorySource, up func(Server) bool) string {
	names := s.GetServers()
	if len(names) == 0 {
		names = slices.SortedStableFunc(slices.Values(c.Names(KindServer)), func(a, b string) int {
			first, _ := c.Server(a)
			second, _ := c.Server(b)
			return trueFirst(IsInside(first.Spec), IsInside(second.Spec))
		})
	}
	for _, name := range names {
		if server, ok := c.Server(name); ok && !server.Spec.GetHashedRecipients() && up(server) {
			return name
		}
	}
	return ""
}

func (c *checker) source(s *directoryv1.DirectorySource) {
	c.sourceConnection(s)
	c.sourceSearch(s)
	c.passwordsOnly(s)
	for i, rule := range s.GetHomeServers() {
		at := item("homeServers", i)
		c.query(at+".filter", rule.GetFilter())
		c.references(at+".server", KindServer, rule.GetServer(), c.servers[rule.GetServer()] != nil)
		c.needsDetails(at+".server", "have mailboxes", rule.GetServer())
	}
	for i, name := range s.GetServers() {
		if c.references(item("servers", i), KindServer, name, c.servers[name] != nil) && slices.Index(s.GetServers(), name) != i {
			c.failf(item("servers", i), "Server/%s is named twice; remove one", name)
		}
		c.needsDetails(item("servers", i), "read a source", name)
	}
	c.period("interval", s.GetInterval())
	c.period("fullInterval", s.GetFullInterval())
	c.period("timeout", s.GetTimeout())
	t := SourceTiming(s)
	if t.Interval > 0 && t.Interval < time.Second {
		c.failf("interval", "is %v, must be 1s or more; leave it out for 5m", t.Interval)
	}
	if s.GetFullInterval() != nil && t.FullInterval < t.Interval {
		c.failf("fullInterval", "is %v, must not be below interval (%v); raise it, or lower interval", t.FullInterval, t.Interval)
	}
	if n := s.GetMaxRemoval(); n < 0 || n > 100 {
		c.failf("maxRemoval", "is %d, must be 1 to 100; leave it out for 5", n)
	}
}

func (c *checker) sourceConnection(s *directoryv1.DirectorySource) {
	if len(s.GetUrls()) == 0 {
		c.failf("urls", "is missing; name a server, like ldaps://dc1.corp.example")
	}
	for i, u := range s.GetUrls() {
		if _, _, err := SourceAddress(u); err != nil {
			c.failf(item("urls", i), "%v", err) // not the URL, which may have a password
		}
	}
	if f := s.GetCaFile(); f != "" && !path.IsAbs(f) {
		c.failf("caFile", "is %q, must be an absolute path; write it like /etc/postroad/corp-ca.pem", f)
	}
	for i, text := range s.GetPinnedCertificates() {
		if _, err := ParseFingerprint(text); err != nil {
			c.failf(item("pinnedCertificates", i), "%v", err)
		}
	}
	if len(s.GetPinnedCertificates()) > 0 && s.GetCaFile() != "" {
		c.failf("caFile", "is not used beside pinnedCertificates; remove one of them")
	}
	if cr := s.GetCredentials(); cr != nil {
		c.credentials("credentials", cr, directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED)
	}
}

func (c *checker) sourceSearch(s *directoryv1.DirectorySource) {
	if len(s.GetBases()) == 0 {
		c.failf("bases", `is missing; say where the recipients are, like ["OU=People,DC=corp,DC=example"]`)
	}
	for i, base := range s.GetBases() {
		if dn, err := ldap.ParseDN(base); err != nil || len(dn.RDNs) == 0 {
			c.failf(item("bases", i), `is %q, must be a distinguished name; write it like "OU=People,DC=corp,DC=example"`, base)
		} else if i > 0 && len(dn.RDNs) == 1 && strings.EqualFold(dn.RDNs[0].Attributes[0].Type, "dc") {
			c.warnf("bases", "looks like one name that was cut at its commas; within [ ] put each name in quotes")
		}
	}
	if f := SourceFilter(s); f != "" {
		c.ldapFilter("filter", s.GetFilter(), "(&(objectClass=user)(mail=*))")
	}
	if s.GetAddressDomain() != "" {
		c.hostname("addressDomain", s.GetAddressDomain())
	}
	if _, err := people.NewMapping(s.GetAttributes()); err != nil {
		c.failf("attributes", "%v", err)
	}
}

// DirectorySources returns the LDAP directories from which recipients are read.
func (c *Configuration) DirectorySources() []Entry[*directoryv1.DirectorySource] {
	return c.sources.list
}
