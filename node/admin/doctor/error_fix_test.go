package doctor

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/admin/verify"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

const maskedError = "the host does not offer STARTTLS, which is required here: a firewall inspects ESMTP"

func TestTheFixFollowsTheError(t *testing.T) {
	const tlsFailed = "the TLS handshake failed: tls: failed to verify certificate: x509: certificate "
	for text, want := range map[string]string{
		maskedError: "no inspect esmtp",
		"the host refuses STARTTLS (500 5.5.1 unrecognized): a firewall inspects ESMTP":           "no inspect esmtp",
		"the host does not offer STARTTLS, which is required here: a node needs STARTTLS":         "protocol.without",
		"the host does not offer STARTTLS, which is required here":                                "Turn on STARTTLS",
		tlsFailed + "signed by unknown authority":                                                 "issuer",
		tlsFailed + "is valid for dns.example, not mx.example":                                    "name in its certificate",
		tlsFailed + "has expired or is not yet valid: current time 2027 is after 2026":            "renew",
		tlsFailed + "has expired or is not yet valid: current time 2027 is before 2028":           "clock",
		"mx.example [192.0.2.1]:25: connection refused":                                           "service runs",
		"mx.example [192.0.2.1]:25: connection timed out after 30s":                               "firewall",
		"mx.example: timed out while waiting for the answer to the greeting":                      "Check its load",
		"lookup mx.example: no such host":                                                         "DNS",
		"451 4.3.0 Temporary lookup failure":                                                      "that host's administrator",
		"the host greets with a refusal: 554 5.7.1 connection refused, blocked using a blocklist": "block lists",
		"the spool is on fire": "Fix that error.",
	} {
		facts := ClusterFacts{Validated: []verify.Check{{Name: verify.LinksUp, Failures: []verify.Detail{{Object: "north", Bridgehead: "a", Reason: text}}}}}
		queue := Queue{Queue: &queuev1.Queue{Messages: 1, OldestAgeMs: time.Hour.Milliseconds(), State: queuev1.State_STATE_RETRY, LastError: text}}
		for _, f := range []Finding{facts.validated()[0], Queues("a", []Queue{queue}, nil, nil)[0]} {
			if !strings.Contains(f.Cure, want) || strings.Contains(f.Cure, "Fix that error") != (want == "Fix that error.") {
				t.Errorf("%s, %s: got %q, want %q", f.Code, text, f.Cure, want)
			}
		}
	}
}

func TestADegradedLinkGetsTheFixForTLS(t *testing.T) {
	m := &topologyv1.ShowResponse{Connectors: []*topologyv1.Connector{{Name: "out", Bridgeheads: []*topologyv1.Bridgehead{
		{Server: "a", Degraded: linkstatev1.Degradation_DEGRADATION_REFUSING, Reason: linkstate.Brief(maskedError)}}}}}
	if f := DegradedLinks("a", m)[0]; !strings.Contains(f.Cure, "no inspect esmtp") {
		t.Errorf("got %q", f.Cure)
	}
}

func TestAMissingPTRRecordForIPv6NamesPreferIPv4(t *testing.T) {
	m := failingAtProvider()
	m.LastError = "550 5.7.25 [2001:db8::1] The IP address sending this message does not have a PTR record - gsmtp"
	if f := m.Judge(); !strings.Contains(f.Cure, "outbound.preferIpv4") {
		t.Errorf("got %q", f.Cure)
	}
	four, six := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for _, c := range []struct {
		local   []netip.Addr
		without netip.Addr
		named   bool
	}{{[]netip.Addr{four, six}, six, true}, {[]netip.Addr{four, six}, four, false}, {[]netip.Addr{six}, six, false}} {
		f := Face{Name: "mail.example.com", Object: "VirtualServer/mx", Sends: true, Local: c.local}.judgeReverse(Reverse{Address: c.without})[0]
		if strings.Contains(f.Cure, "postroadctl patch VirtualServer mx outbound.preferIpv4=true") != c.named {
			t.Errorf("%+v: got %q", c, f.Cure)
		}
	}
}

func TestAQueueNamesTheCommandThatEndsAVerification(t *testing.T) {
	const unverified = "x509: certificate signed by unknown authority; a password needs a verified host"
	const unlisted = "mx.example [192.0.2.1]:25: MTA-STS: the policy of a.example does not list this host"
	for _, c := range []struct{ connector, nextHop, text, want string }{
		{"out", "a.example (MX)", unverified, "postroadctl patch SMTPConnector out tls=opportunistic"},
		{"", "smart host gw.example", unverified, "postroadctl patch VirtualServer mx outbound.tls=opportunistic"},
		{"out", "a.example (MX)", unlisted, "postroadctl patch VirtualServer mx outbound.exemptDomains+=a.example"},
		{"", "a.example (MX), then smart host gw.example", unlisted, "postroadctl patch VirtualServer mx outbound.exemptDomains+=a.example"},
	} {
		queue := Queue{VirtualServer: "mx", Queue: &queuev1.Queue{Connector: c.connector, NextHop: c.nextHop, Messages: 1,
			OldestAgeMs: time.Hour.Milliseconds(), State: queuev1.State_STATE_RETRY, LastError: c.text}}
		if f := Queues("a", []Queue{queue}, nil, nil)[0]; strings.ReplaceAll(f.Paste, "'", "") != c.want {
			t.Errorf("%+v: got %q", c, f.Paste)
		}
	}
}
