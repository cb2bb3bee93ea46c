package proofs

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// emptyZone is a name server that knows no name, and counts its questions.
func emptyZone(t *testing.T) (address string, questions *atomic.Int64) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	questions = new(atomic.Int64)
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		questions.Add(1)
		answer := new(dns.Msg).SetRcode(q, dns.RcodeNameError)
		answer.RecursionAvailable = true
		_ = w.WriteMsg(answer)
	})}
	go func() { _ = server.ActivateAndServe() }()
	t.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().String(), questions
}

func TestMTASTSIsFollowedByDefault(t *testing.T) {
	const objects = `
- {kind: Organization, name: example}
- {kind: RoutingGroup, name: office}
- {kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.com}}
- {kind: VirtualServer, name: mx, spec: {server: relay, outbound: {dnsServers: [%q], %s}}}
`
	for fields, follows := range map[string]bool{"": true, "tls: none": true, "mtaSts: true": true, "mtaSts: false": false, "exemptDomains: [a.example]": false} {
		address, questions := emptyZone(t)
		all, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf(objects, address, fields)), "test.yaml")
		if err != nil {
			t.Fatal(err)
		}
		for i, o := range all {
			o.Metadata.Guid = directory.GUID{byte(i + 1)}.String()
		}
		if err := directory.Invalid(directory.Validate(all)); err != nil {
			t.Fatalf("%q: %v", fields, err)
		}
		conf, err := directory.NewConfiguration(1, all)
		if err != nil {
			t.Fatal(err)
		}
		config := func() *directory.Configuration { return conf }
		self, _ := conf.Server("relay")
		sender, _ := conf.SendsAs("relay")
		checker := New(config, "relay", t.TempDir(), resolve.NewSet(config, self, zap.NewNop()), prometheus.NewRegistry(), zap.NewNop())
		lookUp := checker.Of(sender.Spec.GetOutbound(), mail.Hop{Kind: mail.HopMX, Domain: "a.example"}).Policy
		if (lookUp != nil) != follows {
			t.Errorf("%q: MTA-STS is followed: %t", fields, lookUp != nil)
		}
		if lookUp == nil {
			continue
		}
		for range 100 {
			if policy, err := lookUp(t.Context(), "a.example"); policy.Applies() || err != nil {
				t.Fatalf("%q: %q, %v", fields, policy, err)
			}
		}
		if n := questions.Load(); n != 1 {
			t.Errorf("%q: a domain without a policy has cost %d DNS questions", fields, n)
		}
	}
}
