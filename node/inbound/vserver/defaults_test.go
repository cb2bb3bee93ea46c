package vserver

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/mail"
)

// behindProxy lets a test choose its client's address with [site.connectFrom].
const behindProxy = ", protocol: {proxyNetworks: [127.0.0.1]}"

func (s *site) connectFrom(address string) *typist {
	s.t.Helper()
	p := s.open()
	p.say("PROXY TCP4 "+address+" 192.0.2.25 1024 25", "220")
	p.say("EHLO c.example", "250")
	return p
}

func TestRejectPolicyIsFollowedByDefault(t *testing.T) {
	const (
		public  = "203.0.113.9"
		refused = "550 5.7.26"
		block   = ", senderAuthentication: {}"
	)
	for name, c := range map[string]struct{ settings, client, sender, author, reply, result string }{
		"forged":                   {"", public, "evil.test", "reject.test", refused, ""},
		"forged, empty block":      {block, public, "evil.test", "reject.test", refused, ""},
		"quarantine is recorded":   {"", public, "evil.test", "quarantine.test", "250", "fail"},
		"no policy":                {"", public, "unknown.test", "unknown.test", "250", "none"},
		"hosted service in SPF":    {"", public, "hosted.reject.test", "reject.test", "250", "pass"},
		"list with its own From":   {"", public, "list.test", "list.test", "250", "none"},
		"list for a mild domain":   {"", public, "list.test", "none.test", "250", "fail"},
		"exempt list":              {", senderAuthentication: {exemptNetworks: [" + public + "]}", public, "list.test", "reject.test", "250", ""},
		"private gateway":          {"", "10.1.0.5", "reject.test", "reject.test", "250", ""},
		"gateway in an overlay":    {"", "100.64.0.5", "reject.test", "reject.test", "250", ""},
		"gateway on this host":     {"", "127.0.0.1", "reject.test", "reject.test", "250", ""},
		"gateway, empty block":     {block, "10.1.0.5", "reject.test", "reject.test", "250", "fail"},
		"gateway, explicit refuse": {", senderAuthentication: {onFailure: refuse}", "10.1.0.5", "reject.test", "reject.test", refused, ""},
		"explicit record":          {", senderAuthentication: {onFailure: record}", public, "evil.test", "reject.test", "250", "fail"},
		"relay client":             {", relay: {networks: [" + public + "]}", public, "evil.test", "reject.test", "250", ""},
		"SPF lookup fails":         {"", public, "down.reject.test", "reject.test", "451 4.4.3", ""},
		"DMARC lookup fails":       {", senderAuthentication: {timeout: 10ms}", public, "silent.test", "silent.test", "250", "temperror"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, behindProxy+c.settings, "", withPolicyDNS)
			s.connectFrom(c.client).sendsAs(c.sender, c.author, c.reply)
			if c.reply != "250" {
				return
			}
			sub, _ := s.tray.only(t)
			if e := sub.Envelope; string(authenticate.ParseSummary(e.Authentication).DMARC) != c.result || e.Quarantine != "" {
				t.Errorf("results %q, quarantine %q", e.Authentication, e.Quarantine)
			}
		})
	}
}

// sendsAs sends a message whose envelope sender and From are in two domains.
func (p *typist) sendsAs(sender, author, reply string) {
	p.t.Helper()
	p.say("MAIL FROM:<alice@"+sender+">", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
	p.say("DATA", "354")
	p.say("From: ceo@"+author+"\r\n\r\ntext\r\n.", reply)
}

func TestAHostWithoutNameServersAcceptsMail(t *testing.T) {
	s := newSite(t, behindProxy, "", func(d *Deps) {
		d.SenderDNS = func(mail.GUID) (authenticate.Resolver, error) { return nil, errors.New("no name server is configured") }
	})
	s.connectFrom("203.0.113.9").sendsAs("reject.test", "reject.test", "250")
	if sub, _ := s.tray.only(t); !strings.Contains(sub.Envelope.Authentication, "dmarc=temperror") {
		t.Errorf("results %q", sub.Envelope.Authentication)
	}
}

// A client that may relay by its host name looks like a forger while that name cannot be looked up.
func TestAFailedNameLookupDefersASuspectedForgery(t *testing.T) {
	for silent, replies := range map[bool][2]string{true: {"451 4.4.3", "451 4.4.3"}, false: {"550 5.7.1", "550 5.7.26"}} {
		p := newSite(t, behindProxy+", relay: {domains: [partner.test]}", "", withPolicyDNS, with(&zone{silent: silent})).connectFrom("203.0.113.9")
		p.say("MAIL FROM:<bob@example.test>", replies[0])
		p.sendsAs("evil.test", "reject.test", replies[1])
	}
}

func TestOnlyForgedResultsAreRemovedFromUncheckedMail(t *testing.T) {
	const rest = "Authentication-Results: gateway.test; dmarc=pass\r\nFrom: a@b.test\r\n\r\n"
	body := strings.Repeat("text\r\n", 700)
	for sent, want := range map[string]string{forgedResults + rest + body: rest + body, rest + body: rest + body, "no header\r\n": "no header\r\n"} {
		s := newSite(t, "", "")
		p := s.connect()
		p.say("EHLO c.example", "250")
		p.say("MAIL FROM:<a@b.test>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		p.say(sent+".", "250")
		if _, text := s.tray.only(t); text != want {
			t.Errorf("stored %.200q, want %.200q", text, want)
		}
	}
}

func TestOwnSendersOfHonestClientsPassByDefault(t *testing.T) {
	const own = "MAIL FROM:<bob@example.test>"
	node := newSite(t, "", "").connect()
	node.startTLS(serial(t, nodeSerial))
	node.say(own, "550 5.7.1")
	node.say("AUTH EXTERNAL =", "235")
	node.say(own, "250")

	scanner := newSite(t, ", relay: {networks: [127.0.0.1], scanner: inbound}", "").connect()
	scanner.say("EHLO c.example", "250")
	scanner.say(own, "250")

	for settings, want := range map[string]string{"": "250", ", senderPolicy: {refuseOwnDomains: true}": "550 5.7.1"} {
		headOffice, _, _ := newSite(t, settings, "").turned(t.Context(), "", false)
		headOffice.expect("220")
		headOffice.say("EHLO c.example", "250")
		headOffice.say(own, want)
	}
}

func TestTheOwnAddressIsDistrustedByDefault(t *testing.T) {
	p := newSite(t, ", relay: {networks: [127.0.0.0/8]}", "", func(d *Deps) { d.IsOwnAddress = netip.Addr.IsLoopback }).connect()
	p.say("EHLO mfp3.local", "250")
	p.say("MAIL FROM:<scan@mfp3.local>", "250")
	p.say("RCPT TO:<pat@far.example>", "550 5.7.1 Unable to relay")
}

func TestOnlyTheLogNamesTheZoneOfABlockList(t *testing.T) {
	const keyed = "s3cret.bl.test"
	for _, settings := range []string{
		"blockLists: {lists: [{zone: %s}]}",
		"checks: [{refuse: [listed-client], zone: %s}]",
		"checks: [{refuse: [listed-client], zones: [{zone: %s}]}]",
		"checks: [{refuse: [listed-sender-domain], zone: %s}]",
		"checks: [{action: REJECT, zone: %s}]",
	} {
		t.Run(settings, func(t *testing.T) {
			core, logs := observer.New(zap.InfoLevel)
			z := &zone{a: map[string]string{"1.0.0.127." + keyed: "127.0.0.2", "spam.test." + keyed: "127.0.0.2"}}
			p := newSite(t, ", "+fmt.Sprintf(settings, keyed), "", with(z), func(d *Deps) { d.Logger = zap.New(core) }).connect()
			p.say("EHLO c.example", "250")
			p.say("MAIL FROM:<a@spam.test>", "250")
			if reply := p.say("RCPT TO:<bob@example.test>", "55"); strings.Contains(reply, "s3cret") || strings.Contains(reply, "bl.test") {
				t.Errorf("the client learns the zone: %s", reply)
			}
			if logs.FilterMessage("smtp_recipient_refused").FilterField(zap.String("zone", keyed)).Len() != 1 {
				t.Errorf("the log does not name the zone: %v", logs.All())
			}
		})
	}
}

func TestOwnMailBehindAGatewayBetweenSitesWaits(t *testing.T) {
	const sites = "\n---\n{kind: RoutingGroup, name: oslo}\n---\n" +
		"{kind: SMTPConnector, name: to-oslo, spec: {routingGroup: paris, connectedGroups: [{group: oslo}], smartHosts: [gateway.example.test]}}"
	for settings, want := range map[string]string{
		"": "450 4.7.1",
		", senderPolicy: {refuseOwnDomains: true}":      "550 5.7.1",
		", senderPolicy: {ownDomainsFrom: [127.0.0.1]}": "250",
	} {
		p := newSite(t, settings, sites).connect()
		p.begin()
		p.say("MAIL FROM:<bob@example.test>", want)
	}
}
