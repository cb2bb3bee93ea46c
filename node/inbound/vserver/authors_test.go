package vserver

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/smtpd"
)

const colleagues = `
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test, lovelace@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Account, name: ada, spec: {password: secret}}
---
{kind: Account, name: desk, spec: {password: secret, sendAs: [ada@example.test, bob@example.test]}}
---
{kind: Account, name: gateway, spec: {password: secret, sendAs: ["*"]}}
---
{kind: Account, name: eve@shared.test, spec: {password: secret}}
`

func (s *site) signedIn(account string) *typist {
	p := s.connect()
	p.startTLS()
	p.login(account)
	return p
}

func TestAuthorsInTheHeaderAreChecked(t *testing.T) {
	s := newSite(t, "", colleagues)
	s.book.set(t, strings.Replace(base, "{maxMessageSize: 5000}", "{}", 1)+fmt.Sprintf(anyVirtualServer, "")+colleagues)
	s.set.Update()
	const bob, unreadable = "send as bob@example.test (", "has no address that can be checked"
	for _, c := range []struct{ account, header, refusal string }{
		{"ada", "From: Ada <ADA@example.test>", ""},
		{"ada", "From: lovelace+notes@example.test (Ada)\r\nSender: ada@example.test\r\nReply-To: bob@example.test", ""},
		{"ada", "From: =?utf-8?q?L=C3=B6velace?=\r\n\t<ada@example.test>", ""},
		{"ada", "From: Lovelace, Ada <ada@example.test>", ""},
		{"ada", "From: ada@example.test <ada@example.test>", ""},
		{"ada", "From: Us: ada@example.test, lovelace@example.test;", ""},
		{"ada", "Subject: no author", ""},
		{"ada", "From: bob@example.test", bob + "From header field); use your own address, or ask your administrator to add this one to sendAs"},
		{"ada", "fROM \t:\r\n Bob\r\n <bob@example.test>", bob},
		{"ada", "From: ada@example.test\r\nFrom: bob@example.test", bob},
		{"ada", "From: ada@example.test, bob@example.test", bob},
		{"ada", "From: Us: ada@example.test, bob@example.test;", bob},
		{"ada", "From: ada@example.test\r\nSender: bob@example.test", bob + "Sender"},
		{"ada", "From: bob@example.test\r\nSender: ada@example.test", bob + "From"},
		{"ada", "Resent-From: ada@example.test\r\nFrom: bob@example.test", bob + "From"},
		{"ada", "Resent-From: bob@example.test\r\nFrom: ada@example.test", bob + "Resent-From"},
		{"ada", "Resent-Sender: bob@example.test\r\nFrom: ada@example.test", bob + "Resent-Sender"},
		{"ada", "From: bob@example.test <ada@example.test>", bob},
		{"ada", "From: <ada@example.test> <bob@example.test>", bob},
		{"ada", "From: =?utf-8?q?bob=40example.test?=, <ada@example.test>", bob},
		{"ada", "Subject: a\r\nstray line\r\nFrom: bob@example.test", bob},
		{"ada", "From: stranger@far.test", "send as stranger@far.test"},
		{"ada", "From: =?utf-8?q?bob=40example.test?=", unreadable},
		{"ada", "From: bob @ example.test <ada@example.test>", unreadable},
		{"ada", "From: Bob:;", unreadable},
		{"ada", "From:", unreadable},
		{"desk", "From: bob@example.test\r\nSender: ada@example.test", ""},
		{"gateway", "From: stranger@far.test", ""},
		{"eve@shared.test", "From: eve@shared.test", ""},
		{"eve@shared.test", "From: mallory@shared.test", "send as mallory@shared.test"},
	} {
		p := s.signedIn(c.account)
		text := c.header + "\r\n\r\nFrom: bob@example.test\r\n" + strings.Repeat("text\r\n", 4000) + "end"
		switch reply := p.send("", "bob@example.test", text); { // the null sender is no way around
		case c.refusal != "" && (!strings.HasPrefix(reply, "550 5.7.1") || !strings.Contains(reply, c.refusal)):
			t.Errorf("%q: got %q, want a refusal with %q", c.header, reply, c.refusal)
		case c.refusal == "" && (!strings.HasPrefix(reply, "250") || s.tray.text[len(s.tray.text)-1] != text+"\r\n"):
			t.Errorf("%q: got %q, want the message accepted as it is", c.header, reply)
		}
		p.say("QUIT", "221")
	}
}

func TestAccountSendsOnlyFromItsOwnAddresses(t *testing.T) {
	p := newSite(t, "", colleagues).signedIn("ada")
	p.say("MAIL FROM:<bob@example.test>", "550 5.7.1 Account ada does not have permission to send as bob@example.test (envelope sender)")
	p.say("MAIL FROM:<lovelace@example.test>", "250")
}

func TestAccountThatMayUseAnyAddressIsNotChecked(t *testing.T) {
	for account, settings := range map[string]string{"ada": ", senderPolicy: {anyAddress: true}", "gateway": ""} {
		p := newSite(t, settings, colleagues).signedIn(account)
		for _, header := range []string{"From: bob@example.test\r\n", "From: Scanner\r\n"} {
			if reply := p.send("bob@example.test", "bob@example.test", header); !strings.HasPrefix(reply, "250") {
				t.Errorf("%s, %q: got %q", account, header, reply)
			}
		}
	}
}

func TestFromBehindABareCRIsRefused(t *testing.T) {
	p := newSite(t, "", colleagues).signedIn("ada")
	p.say("MAIL FROM:<ada@example.test> BODY=BINARYMIME", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
	const text = "From: ada@example.test\r\nSubject: a\rFrom: bob@example.test\r\n\r\ntext"
	p.say(fmt.Sprintf("BDAT %d LAST\r\n%s", len(text)+2, text), "55")
}

func TestClientIsLimitedButNoNode(t *testing.T) {
	s := newSite(t, "", colleagues)
	for range strangerConnections + 1 {
		p := s.connect()
		p.startTLS(serial(t, nodeSerial))
		p.say("AUTH EXTERNAL =", "235")
	}
	for range strangerConnections {
		s.connect()
	}
	c, err := net.Dial("tcp", s.set.Addresses()[0].Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if line, _ := newReader(c).ReadString('\n'); !strings.HasPrefix(line, "421 ") || !strings.Contains(line, "from your address") {
		t.Errorf("one connection too many is greeted with %q", line)
	}
}

func TestConnectionsPerClient(t *testing.T) {
	s := newSite(t, ", relay: {networks: [10.0.0.0/8]}", colleagues)
	conf := s.book.Config()
	e, _ := conf.VirtualServer("default")
	for _, c := range []struct {
		process, all, each int
		want               [3]int // of a stranger, a client that may relay, and a node
	}{
		{0, 0, 0, [3]int{50, 500, 500}},
		{768, 0, 0, [3]int{50, 192, 192}},
		{768, 20, 0, [3]int{10, 10, 10}},
		{0, 1, 0, [3]int{1, 1, 1}},
		{0, 0, 5, [3]int{5, 5, 500}},
	} {
		v := &virtual{deps: Deps{MaxConnections: c.process}}
		v.nodes.note(otherNode, netip.MustParseAddr("2001:db8::2"))
		limit := v.connectionsPerClient(newRules(e, conf), smtpd.Config{MaxConnections: c.all, MaxConnectionsPerClient: c.each}, conf)
		for i, ip := range []string{"2001:db8::1", "10.0.0.1", "2001:db8::2"} {
			if got := limit(netip.MustParseAddr(ip)); got != c.want[i] {
				t.Errorf("%+v: %s may have %d connections", c, ip, got)
			}
		}
	}
}
