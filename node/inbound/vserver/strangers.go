package vserver

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Strangers answers what a virtual server allows a client that does not sign in and has no host
// name. It applies the rules that sessions apply.
type Strangers struct {
	rules  *rules
	conf   *directory.Configuration
	routed []mail.Address
}

// StrangersAt reads the rules of a virtual server.
func StrangersAt(v directory.VirtualServer, conf *directory.Configuration) Strangers {
	r := newRules(v, conf)
	return Strangers{r, conf, routedAddresses(conf, r.relay.openDomains)}
}

// routedAddresses has each form of sender-specified routing, at one domain of each kind: ours alone,
// shared and relayed.
func routedAddresses(conf *directory.Configuration, relayed []string) (list []mail.Address) {
	domains := []string{conf.FirstDomain()}
	if i := slices.IndexFunc(conf.Domains(), func(d string) bool { _, shared := conf.Domain(d); return shared }); i >= 0 {
		domains = append(domains, conf.Domains()[i])
	}
	if len(relayed) > 0 {
		domains = append(domains, strings.Replace(relayed[0], "*", "any", 1))
	}
	for _, d := range slices.DeleteFunc(domains, func(d string) bool { return d == "" }) {
		for _, local := range []string{"eve%other.invalid", "other.invalid!eve", "eve@other.invalid"} {
			list = append(list, mail.Address{Local: local, Domain: d})
		}
	}
	return list
}

// MaySend says whether the client at an address may connect and begin a message.
func (s Strangers) MaySend(ip netip.Addr) bool {
	if relay := &s.rules.relay; relay.onlyRelayClients && len(relay.openDomains) == 0 {
		if trusted, _ := relay.trusts(client{ip: ip}); !trusted {
			return false
		}
	}
	c := client{ip: ip}
	admitted := s.rules.admission.byConnectionControl(c) == nil && s.rules.admission.byPreset(c) == nil
	return admitted && s.rules.inClients(ip) && !s.rules.authRequired
}

// MayRelay says whether the client at an address may send to a domain that is not ours.
func (s Strangers) MayRelay(ip netip.Addr, domain string) bool {
	allowed, _ := s.rules.relay.allows(client{ip: ip}, domain) // only a host name can be unknown
	return allowed && s.MaySend(ip)
}

// MayRoute says whether the client at an address gets a recipient with sender-specified routing
// accepted, which a host behind us would relay. See senderRouted.
func (s Strangers) MayRoute(ip netip.Addr) bool {
	dir, c := withoutRecipients{s.conf}, client{ip: ip}
	return s.MaySend(ip) && slices.ContainsFunc(s.routed, func(a mail.Address) bool {
		return s.rules.controlSenderRouting(dir, c, a) == nil && s.rules.accept(dir, c, a) == nil
	})
}

// withoutRecipients is a directory for addresses that nobody has.
type withoutRecipients struct{ conf *directory.Configuration }

func (d withoutRecipients) Config() *directory.Configuration { return d.conf }

func (withoutRecipients) Lookup(string) (*directory.Object, bool, error) { return nil, false, nil }

// RelaysForAnybody says whether a connector with allowRelay lets every client send to a domain.
func RelaysForAnybody(conf *directory.Configuration, domain string) bool {
	rules := newRelayRules(directory.VirtualServer{}, conf)
	allowed, _ := rules.allows(client{}, domain)
	return allowed
}

// CheckDovecot returns nil if passwords can be checked at an auth socket. It asks about no user.
func CheckDovecot(ctx context.Context, socket string) error {
	return dovecot{socket}.talk(ctx, nil)
}
