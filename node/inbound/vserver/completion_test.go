package vserver

import (
	"fmt"
	"strings"
	"testing"
)

const completing = "completeAddresses: true, relay: {networks: [127.0.1.0/24]%s}, recipientFilter: {acceptUnknown: true}"

// sendsAs sends a message, and returns its envelope and its text as they are stored.
func (p *sharedPort) sendsAs(client, from, to, text string) (envelope, stored string) {
	p.t.Helper()
	c := p.greeted(client, "220")
	c.begin()
	c.say("MAIL FROM:<"+from+">", "250")
	c.say("RCPT TO:<"+to+">", "250")
	c.say("DATA", "354")
	c.say(text+".", "250")
	last := len(p.tray.text) - 1
	e := p.tray.got[last].Envelope
	return e.From.String() + " " + e.Recipients[0].Address.String(), p.tray.text[last]
}

func TestAddressesOfHostsAreCompletedAsSendmailDoes(t *testing.T) {
	p := newSharedPort(t, fmt.Sprintf(completing, ""))
	const written = "From: root (Cron Daemon)\r\nTo: root,\r\n Bob <bob@LOCALHOST>\r\nCc: ada@localhost.localdomain, pat@partner.example\r\n" +
		"Reply-To: <www-data>\r\nResent-To: root@localhost\r\nMessage-ID: <1@localhost>\r\nSubject: root@localhost\r\n\r\nTo: root\r\n"
	const complete = "From: root@example.test (Cron Daemon)\r\nTo: root@example.test,\r\n Bob <bob@example.test>\r\nCc: ada@example.test, pat@partner.example\r\n" +
		"Reply-To: <www-data@example.test>\r\nResent-To: root@example.test\r\nMessage-ID: <1@localhost>\r\nSubject: root@localhost\r\n\r\nTo: root\r\n"
	for _, c := range [][3]string{
		{"root@localhost", "root@localhost", "root@example.test postmaster@example.test"},
		{"root", "root", "root@example.test postmaster@example.test"},
		{"app@localhost.localdomain", "bob@localhost.localdomain", "app@example.test bob@example.test"},
		{"", "bob", " bob@example.test"},
		{"root@db1.example", "root@example.test", "root@db1.example root@example.test"},
	} {
		if envelope, text := p.sendsAs("127.0.1.1", c[0], c[1], written); envelope != c[2] || text != complete {
			t.Errorf("from %q to %q: %q with\n%s", c[0], c[1], envelope, text)
		}
	}

	const ordinary = "DKIM-Signature: v=1;\r\n\th=from:to\r\nfrom :  \"root@localhost\"  <a@a.example> \r\nTo: undisclosed-recipients:;\r\n" +
		"Cc:Martin, Alice <alice@localhost.example>,\r\n\t=?utf-8?q?J=C3=B6rg?= <j@b.example>\r\nBcc:\r\n\r\ntext\r\n"
	if _, text := p.sendsAs("127.0.1.1", "a@a.example", "pat@partner.example", ordinary); text != ordinary {
		t.Errorf("ordinary addresses became\n%s", text)
	}
}

func TestNobodyElseHasAddressesCompleted(t *testing.T) {
	for name, c := range map[string]struct{ spec, client string }{
		"a stranger":          {fmt.Sprintf(completing, ""), "127.0.0.9"},
		"a scanner":           {fmt.Sprintf(completing, ", scanner: inbound"), "127.0.1.1"},
		"without the setting": {strings.Replace(fmt.Sprintf(completing, ""), "true", "false", 1), "127.0.1.1"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSharedPort(t, c.spec)
			const written = "From: root@localhost\r\nTo: root\r\n\r\ntext\r\n"
			if envelope, text := p.sendsAs(c.client, "root@localhost", "bob@example.test", written); envelope != "root@localhost bob@example.test" || text != written {
				t.Errorf("%q with\n%s", envelope, text)
			}
			client := p.greeted(c.client, "220")
			client.begin()
			client.say("MAIL FROM:<root>", "501")
			client.say("MAIL FROM:<a@a.example>", "250")
			client.say("RCPT TO:<root>", "501")
			if name == "a stranger" {
				client.say("RCPT TO:<root@localhost>", "550 5.7.1")
			}
		})
	}
}

// hostSenders has accounts whose senders are at names of the host.
const hostSenders = `
---
{kind: Account, name: django, spec: {password: secret, sendAs: [Webmaster@localhost, app@localhost.localdomain, cron@paris-1.example.test, bob@localhost]}}
---
{kind: Account, name: complete, spec: {password: secret, sendAs: [webmaster@example.test]}}
---
{kind: Account, name: wide, spec: {password: secret, sendAs: ["*@localhost", "@paris-1.example.test", "@*.localdomain", '"*"@localhost']}}
---
{kind: Account, name: app@localhost, spec: {password: secret}}
---
{kind: Account, name: bob@localhost, spec: {password: secret}}
---
{kind: Account, name: unix, spec: {password: secret, sendAs: [ceo@localhost, sam@localhost]}}
---
{kind: Recipient, name: ceo, spec: {addresses: [ceo@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: sam, spec: {addresses: [sam@example.test, sam@localhost, ceo@localhost], mailbox: {homeServer: paris-1}}}
`

func TestSendAsIsCompletedLikeTheSender(t *testing.T) {
	strict := func(setting string) *site {
		s := newSite(t, setting, hostSenders)
		s.book.set(t, strings.Replace(base, "{maxMessageSize: 5000}", "{security: strict}", 1)+fmt.Sprintf(anyVirtualServer, setting)+hostSenders)
		s.set.Update()
		return s
	}
	completes, leavesAlone := strict(", completeAddresses: true"), strict("")
	for _, c := range []struct {
		site            *site
		account, sender string
		stored          string // empty if the sender is refused
	}{
		{completes, "django", "webmaster@localhost", "webmaster@example.test"},
		{completes, "django", "webmaster", "webmaster@example.test"},
		{completes, "django", "webmaster+x@LOCALHOST.localdomain", "webmaster+x@example.test"},
		{completes, "django", "webmaster@example.test", "webmaster@example.test"},
		{completes, "django", "app@localhost.localdomain", "app@example.test"},
		{completes, "django", "cron@paris-1.example.test", "cron@example.test"},
		{completes, "django", "bob@localhost", "bob@example.test"},
		{completes, "django", "bob@elsewhere.test", ""},
		{completes, "django", "ceo@localhost", ""},
		{completes, "django", "webmaster@shared.test", ""},
		{completes, "complete", "webmaster@localhost", "webmaster@example.test"},
		{completes, "wide", "ceo@localhost", ""},
		{completes, "wide", "billing@localhost", ""},
		{completes, "wide", "billing@localhost.localdomain", ""},
		{completes, "wide", "billing@paris-1.example.test", ""},
		{completes, "wide", "billing@example.test", ""},
		{completes, "app@localhost", "app@localhost", "app@example.test"},
		{completes, "bob@localhost", "bob@localhost", ""},
		{completes, "unix", "sam@localhost", "sam@example.test"},
		{completes, "unix", "ceo@localhost", ""}, // That entry is an address of sam.
		{leavesAlone, "django", "webmaster@localhost", "webmaster@localhost"},
		{leavesAlone, "django", "webmaster@example.test", ""},
		{leavesAlone, "app@localhost", "app@example.test", ""},
		{leavesAlone, "wide", "ceo@localhost", "ceo@localhost"},
	} {
		p := c.site.signedIn(c.account)
		reply := p.send("", "bob@example.test", "From: <"+c.sender+">\r\n")
		switch {
		case c.stored == "" && strings.Contains(reply, "permission to send as"):
			p.say("MAIL FROM:<"+c.sender+">", "550 5.7.1")
		case c.stored != "" && strings.HasPrefix(reply, "250"):
			reply = p.send(c.sender, "bob@example.test", "From: <"+c.sender+">\r\n")
			last := len(c.site.tray.got) - 1
			if from := c.site.tray.got[last].Envelope.From.String(); from != c.stored || !strings.Contains(c.site.tray.text[last], c.stored) {
				t.Errorf("%s as %s: %q, from %s with\n%s", c.account, c.sender, reply, from, c.site.tray.text[last])
			}
		default:
			t.Errorf("%s with From %s: got %q, want the sender %q", c.account, c.sender, reply, c.stored)
		}
		p.say("QUIT", "221")
	}
}
