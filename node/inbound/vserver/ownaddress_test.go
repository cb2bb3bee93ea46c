package vserver

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// newContainer returns a site whose own address is 127.0.0.1, from which the clients of all tests come.
func newContainer(t *testing.T, distrusts bool, settings, extra string) *site {
	t.Helper()
	s := newSite(t, ", "+settings, extra, func(d *Deps) {
		d.IsOwnAddress = func(ip netip.Addr) bool { return ip.Unmap() == netip.MustParseAddr("127.0.0.1") }
		organization := strings.Replace(base, "maxMessageSize: 5000", fmt.Sprint("distrustOwnAddress: ", distrusts), 1)
		d.Directory.(*book).set(t, organization+fmt.Sprintf(anyVirtualServer, ", "+settings)+extra)
	})
	return s
}

func TestTheOwnAddressRelaysOnlyIfListedByItself(t *testing.T) {
	const refused = "550 5.7.1 Unable to relay for pat@far.example: all forwarded clients share this container's own address 127.0.0.1. Sign in, use"
	for name, c := range map[string]struct{ networks, device, want string }{
		"in a network":          {"127.0.0.0/8", "", refused},
		"at the start of range": {"127.0.0.1-127.0.0.9", "", refused},
		"in a device's range":   {"", "127.0.0.1-127.0.0.9", refused},
		"by itself":             {"127.0.0.0/8, 127.0.0.1/32", "", "250"},
		"a device by itself":    {"", "127.0.0.1", "250"},
	} {
		t.Run(name, func(t *testing.T) {
			var device string
			if c.device != "" {
				device = "---\nkind: Device\nname: all\nspec: {addresses: [" + c.device + "]}"
			}
			for distrusts, want := range map[bool]string{true: c.want, false: "250"} {
				s := newContainer(t, distrusts, "relay: {only: true, networks: ["+c.networks+"]}", device)
				p := s.connect()
				p.say("EHLO mfp3.local", "250")
				p.say("MAIL FROM:<scan@mfp3.local>", "250")
				p.say("RCPT TO:<pat@far.example>", want)
				p.say("QUIT", "221")
				if seen := s.set.OwnClients("default"); seen.Came.IsZero() || seen.Refused.IsZero() != (want == "250") {
					t.Errorf("distrusts %v: the node has seen %+v", distrusts, seen)
				}
				v, _ := s.book.Config().VirtualServer("default")
				told := s.set.Inquire(t.Context(), v, Question{Client: netip.MustParseAddr("127.0.0.1"), Hello: "mfp3.local",
					Sender: &mail.Address{Local: "scan", Domain: "mfp3.local"}, Size: 1, Recipient: "pat@far.example"})
				if told.Accepts != (want == "250") {
					t.Errorf("distrusts %v: an inquiry tells %+v", distrusts, told)
				}
			}
		})
	}
}

// The whole Internet comes from the own address, so a network that is meant for a gateway must not let it forge senders.
func TestTheOwnAddressUsesOwnDomainsOnlyIfListedByItself(t *testing.T) {
	for _, c := range []struct {
		distrusts     bool
		network, want string
	}{{true, "127.0.0.0/8", "550 5.7.1"}, {true, "127.0.0.1", "250"}, {false, "127.0.0.0/8", "250"}} {
		s := newContainer(t, c.distrusts, "senderPolicy: {ownDomainsFrom: ["+c.network+"]}", "")
		p := s.connect()
		p.say("EHLO gateway.local", "250")
		p.say("MAIL FROM:<bob@example.test>", c.want)
		v, _ := s.book.Config().VirtualServer("default")
		told := s.set.Inquire(t.Context(), v, Question{Client: netip.MustParseAddr("127.0.0.1"), Hello: "gateway.local",
			Sender: &mail.Address{Local: "bob", Domain: "example.test"}, Size: 1, Recipient: "bob@example.test"})
		if told.Accepts != (c.want == "250") {
			t.Errorf("%+v: an inquiry tells %+v", c, told)
		}
	}
}

func TestEachRefusalOfTheOwnAddressNamesTheCure(t *testing.T) {
	const networks = "relay: {networks: [127.0.0.0/8]}"
	greeting := newContainer(t, true, "preset: relay, "+networks, "").open().expect("554 5.7.1")
	p := newContainer(t, true, "senderPolicy: {refuseOwnDomains: true}, "+networks, "").connect()
	p.say("EHLO mfp3.local", "250")
	atMail := p.say("MAIL FROM:<bob@example.test>", "550 5.7.1")
	p.say("MAIL FROM:<scan@mfp3.local>", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
	for _, reply := range []string{greeting, atMail, p.say("RCPT TO:<pat@far.example>", "550 5.7.1")} {
		if !strings.Contains(reply, "port_handler=slirp4netns, or list the address by itself") {
			t.Errorf("no cure in %q", reply)
		}
	}
}

func TestADenyListStillHoldsTheOwnAddress(t *testing.T) {
	newContainer(t, true, "connectionControl: {networks: [127.0.0.0/8]}", "").open().expect("554")
	p := newContainer(t, true, "relay: {allExcept: true, force: true, networks: [127.0.0.0/8]}", "").connect()
	p.say("EHLO mfp3.local", "250")
	p.say("MAIL FROM:<scan@mfp3.local>", "250")
	p.say("RCPT TO:<pat@far.example>", "550 5.7.1")
}

func TestTheOwnAddressNamesClientsOnlyIfListedByItself(t *testing.T) {
	for _, c := range []struct {
		distrusts bool
		network   string
		may       bool
	}{{true, "127.0.0.0/8", false}, {true, "127.0.0.1", true}, {false, "127.0.0.0/8", true}} {
		p := newContainer(t, c.distrusts, "protocol: {xclientNetworks: ["+c.network+"]}", "").connect()
		if offer := p.say("EHLO proxy.local", "250"); strings.Contains(offer, "XCLIENT") != c.may {
			t.Errorf("%+v: %s", c, offer)
		}
		// With clients, the socket reads the header, and without them the engine does.
		for _, clients := range []string{"", ", clients: [10.1.0.0/16, 127.0.0.0/8]"} {
			p := newContainer(t, c.distrusts, "relay: {networks: [10.1.0.0/16]}, protocol: {proxyNetworks: ["+c.network+"]}"+clients, "").open()
			const header = "PROXY TCP4 10.1.0.40 10.1.0.1 1024 25"
			want := "250"
			if c.may {
				p.say(header, "220")
			} else {
				p.expect("220")
				p.say(header, "50")
				want = "550 5.7.1"
			}
			p.say("EHLO mfp3.local", "250")
			p.say("MAIL FROM:<scan@mfp3.local>", "250")
			p.say("RCPT TO:<pat@far.example>", want)
		}
	}
}
