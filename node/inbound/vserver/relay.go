package vserver

import (
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// relayRules say who may send to domains that are not ours.
// By default only authenticated users may.
type relayRules struct {
	list             clientList
	allExcept        bool
	usersMayRelay    bool
	onlyRelayClients bool // strangers who may not relay are refused for our own domains too
	scanner          directoryv1.Scanner
	// openDomains are patterns of domains that anybody may relay to, by connectors
	// with allow_relay: "*", "*.example.com" or "example.com", as DomainKey
	// writes domains.
	openDomains []string
}

func newRelayRules(v directory.VirtualServer, conf *directory.Configuration) relayRules {
	p := v.Spec.GetRelay()
	r := relayRules{
		// The directory refuses all_except without force; should one stand there
		// all the same, an open relay is the worse mistake.
		allExcept:        p.GetAllExcept() && p.GetForce(),
		usersMayRelay:    !p.GetAuthenticatedMayNot(),
		onlyRelayClients: p.GetOnly(),
		scanner:          p.GetScanner(),
	}
	// all_except without force has no clients that may relay either.
	if p.GetAllExcept() == r.allExcept {
		r.list = relayClients(v)
	}
	for _, c := range conf.SMTPConnectors() {
		if c.Spec.GetAllowRelay() && !c.Spec.GetDisabled() {
			r.addOpenDomains(c.Spec.GetAddressSpaces(), c.Spec.GetForceOpenRelay())
		}
	}
	for _, c := range conf.ForeignConnectors() {
		if c.Spec.GetAllowRelay() && !c.Spec.GetDisabled() {
			r.addOpenDomains(c.Spec.GetAddressSpaces(), false)
		}
	}
	return r
}

// addOpenDomains lets any client send to the SMTP address spaces of a connector. The space "*" needs force.
func (r *relayRules) addOpenDomains(spaces []*directoryv1.AddressSpace, force bool) {
	for _, s := range spaces {
		if t := s.GetType(); t != "" && !strings.EqualFold(t, directory.TypeSMTP) {
			continue
		}
		if pattern := spacePattern(s.GetPattern()); pattern != "*" || force {
			r.openDomains = append(r.openDomains, pattern)
		}
	}
}

// spacePattern reads an address space up to its first wildcard from the right,
// as routing does: "abc.*.example.com" is "*.example.com".
func spacePattern(s string) string {
	i := strings.LastIndexByte(s, '*')
	if i < 0 {
		return directory.DomainKey(s)
	}
	suffix := strings.TrimPrefix(s[i+1:], ".")
	if suffix == "" {
		return "*"
	}
	return "*." + directory.DomainKey(suffix)
}

// trusts says whether the client is one that may relay by where it is. With an
// error nobody knows, and it may not.
func (r *relayRules) trusts(c client) (bool, error) {
	listed, err := r.list.has(c)
	if err != nil {
		return false, err
	}
	return listed != r.allExcept, nil
}

// allows says whether the client may relay to a domain that is not ours.
func (r *relayRules) allows(c client, domain string) (bool, error) {
	if c.isNode || c.account != "" && r.usersMayRelay {
		return true, nil
	}
	domain = directory.DomainKey(domain)
	for _, p := range r.openDomains {
		suffix, wild := strings.CutPrefix(p, "*")
		if domain == p || wild && strings.HasSuffix(domain, suffix) {
			return true, nil
		}
	}
	return r.trusts(c)
}
