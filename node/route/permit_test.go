package route

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

func TestPermits(t *testing.T) {
	rule := func(name, fields string) string {
		return "{kind: MailRule, name: " + name + ", spec: {match: size > 0, " + fields + "}}"
	}
	conf := configuration(t,
		rule("tls", "action: require, tls: verified"), rule("by-dns", "action: require, connectors: [dns]"),
		rule("by-far", "action: require, connectors: [far]"), rule("scan", "action: redirect, to: '10.0.0.9:10024'"),
		"{kind: SMTPConnector, name: far, spec: {routingGroup: oslo, addressSpaces: ['*.net']}}",
		"{kind: VirtualServer, name: back, spec: {server: paris-2, unresolvedHost: old.test, relay: {networks: [10.0.0.9], scanner: outbound}}}")
	top := topology("paris-1", "paris-oslo")
	top.Connectors = append(top.Connectors, routing.Connector{GUID: guid("far"), Name: "far", Kind: routing.SMTPConnector, Group: guid("oslo"),
		AddressSpaces: []routing.AddressSpace{{Pattern: "*.net"}}, Bridgeheads: []routing.Bridgehead{{Server: guid("oslo-1"), Up: true}}})
	r := New()
	r.Update(top, conf)
	to := func(dest mail.Destination, rules mail.Names) mail.Hop {
		return r.Gated(dest, mail.Class{Rules: rules}, nil)
	}
	via := func(host string, rules mail.Names) mail.Hop { return r.Via(host, mail.Class{Rules: rules}) }
	unresolved := mail.Destination{Place: mail.PlaceForeign, Type: mail.TypeUnresolved, Connector: guid("back")}
	type result struct {
		kind     mail.HopKind
		tls      mail.TLSPolicy
		nodeOnly bool
	}
	waits := result{kind: mail.HopUnreachable}
	for _, c := range []struct {
		name string
		hop  mail.Hop
		want result
	}{
		{"TLS is raised", to(foreign("SMTP", "a.org"), "tls"), result{mail.HopMX, mail.TLSVerified, false}},
		{"all rules apply", to(foreign("SMTP", "a.org"), "by-dns,tls"), result{mail.HopMX, mail.TLSVerified, false}},
		{"the rules have no connector in common", to(foreign("SMTP", "a.org"), "by-dns,by-far"), waits},
		{"a deleted rule", to(foreign("SMTP", "a.org"), "gone"), result{mail.HopMX, mail.TLSRequired, false}},
		{"too many rules", to(foreign("SMTP", "a.org"), mail.TooManyNames), waits},
		{"no exit without a connector", to(foreign("SMTP", "a.com"), "by-dns"), waits},
		{"no bounce for want of a connector", to(foreign("TELEX", "1"), "by-dns"), waits},
		{"no host for unresolved recipients", to(unresolved, "by-dns"), waits},
		{"TLS to that host", to(unresolved, "tls"), result{mail.HopSmartHost, mail.TLSVerified, false}},
		{"no LMTP over the network", to(foreign("LIST", "a"), "tls"), waits},
		{"a folder is no network", to(foreign("FAX", "1"), "tls"), result{kind: mail.HopDrop}},
		{"only a node between sites", to(foreign("SMTP", "a.net"), "by-far"), result{mail.HopMX, mail.TLSRequired, true}},
		{"no redirect to a host", via("10.0.0.8:25", "by-dns"), waits},
		{"no other port of a scanner", via("10.0.0.9:25", "by-dns"), waits},
		{"no socket", via("unix:/run/x", "by-dns"), waits},
		{"TLS to a host", via("10.0.0.8:25", "tls"), result{mail.HopSmartHost, mail.TLSVerified, false}},
		{"a scanner is exempt", via("10.0.0.9:10024", "by-dns,tls"), result{mail.HopSmartHost, mail.TLSRequired, false}},
	} {
		if got := (result{c.hop.Kind, c.hop.Options.TLS, c.hop.Options.NodeOnly}); got != c.want {
			t.Errorf("%s: got %+v (%s), want %+v", c.name, got, c.hop.Reason, c.want)
		}
	}
	if !r.DemandsTLS(to(foreign("SMTP", "a.org"), "tls")) || r.DemandsTLS(to(foreign("SMTP", "a.org"), "by-dns")) {
		t.Error("a turned connection would get the wrong mail")
	}
}
