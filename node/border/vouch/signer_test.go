package vouch

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/directory"
)

// withoutPrivateKey is a strict organisation as a server that does not sign has it.
func withoutPrivateKey(t *testing.T, more ...string) *directory.Configuration {
	t.Helper()
	return testnode.Configuration(t, strings.Join(append([]string{
		"{kind: Organization, name: example, spec: {security: strict}}",
		"{kind: RoutingGroup, name: first, spec: {}}",
		"{kind: RoutingGroup, name: second, spec: {}}",
		"{kind: Server, name: a, spec: {routingGroup: first, fqdn: a.hosts.test}}",
		"{kind: Server, name: b, spec: {routingGroup: first, fqdn: b.hosts.test}}",
		"{kind: Server, name: c, spec: {routingGroup: second, fqdn: c.hosts.test}}",
		"{kind: VirtualServer, name: a, spec: {server: a}}",
		"{kind: VirtualServer, name: b, spec: {server: b, connectorsOnly: true}}",
		"{kind: VirtualServer, name: c, spec: {server: c}}",
		"{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}",
		"{kind: DKIMKey, name: k, spec: {domain: example.test, selector: s, publicKey: AAAA, state: signing}}",
	}, more...), "\n---\n"))
}

// etcd decides who gets the keys without a routing table, and must agree with it.
func TestServersWithAWayOutGetTheKeys(t *testing.T) {
	connector := func(spec string) string {
		return "{kind: SMTPConnector, name: out, spec: {routingGroup: first, " + spec + "}}"
	}
	onlyB := connector(`addressSpaces: ["*"], localBridgeheads: [b]`)
	for _, c := range []struct {
		want    string
		objects []string
	}{
		{"ac", nil},
		{"b", []string{onlyB}},
		{"ab", []string{connector(`addressSpaces: ["*"]`)}},
		{"b", []string{connector(`addressSpaces: ["*"], localBridgeheads: [b], disabled: true`)}},
		{"bc", []string{connector(`addressSpaces: ["*"], localBridgeheads: [b], scope: routing-group`)}},
		{"abc", []string{connector(`addressSpaces: ["*.partner.test"], localBridgeheads: [b]`)}},
		{"abc", []string{connector(`addressSpaces: ["X400:*"], localBridgeheads: [b], smartHosts: [gate.test]`)}},
		{"bc", []string{onlyB, "{kind: VirtualServer, name: old, spec: {server: c, unresolvedHost: old.test}}"}},
		{"ab", []string{onlyB, "{kind: MailRule, name: r, spec: {match: size > 1, action: redirect, to: scan.test, servers: [a]}}"}},
		{"b", []string{onlyB, `{kind: MailRule, name: r, spec: {match: size > 1, action: redirect, to: "connector:out"}}`}},
	} {
		conf := withoutPrivateKey(t, c.objects...)
		got := ""
		for _, s := range conf.Servers() {
			r := route.New()
			r.Update(topo.Build(conf, nil, s.GUID, 1), conf)
			if conf.GetsDKIMKeys(s.Name) {
				got += s.Name
			} else if slices.ContainsFunc(r.Exits(), func(e route.Exit) bool { return e.Hop.Kind == mail.HopMX || e.Hop.Kind == mail.HopSmartHost }) {
				t.Errorf("%q: %s has a way out and no keys", c.objects, s.Name)
			}
		}
		if got != c.want {
			t.Errorf("%q: %q get the keys, want %q", c.objects, got, c.want)
		}
	}
}

func TestMailWaitsForAWithheldKey(t *testing.T) {
	conf := withoutPrivateKey(t)
	s := NewSigner(func() *directory.Configuration { return conf }, nil, zap.NewNop())
	for from, want := range map[string]error{"ada@example.test": errKeysWithheld, "joe@far.test": nil} {
		if _, err := s.Sign(&mail.Envelope{Account: "ada"}, testnode.Content("From: "+from+"\r\n\r\n"), false); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", from, err, want)
		}
	}
}
