package vserver

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail/dialog"
)

// Clients send passwords and content in the wrong places too.
func TestTapHearsNoSecret(t *testing.T) {
	var tap dialog.Tap
	heard := make(chan dialog.Line, 1000)
	s := newSite(t, "", accounts, func(d *Deps) { d.Inbound = &tap })
	p := s.connect()
	tap.Listen(func(l dialog.Line) { heard <- l }) // The connection is open already.
	p.begin()
	p.say("AUTH LOGIN\r\nYWxpY2U=\r\nczNjcmV0", "538")
	p.expect("500")
	p.expect("500")
	p.say("s3cret", "500")
	p.say("MAIL FROM:<a@outside.test>\r\nRCPT TO:<nobody@example.test>\r\nDATA\r\nSubject: s3cret\r\nHelp s3cret", "250")
	for _, code := range []string{"550", "554", "500", "214"} {
		p.expect(code)
	}
	p.startTLS()
	p.say("AUTH PLAIN", "334")
	p.say("*", "501")
	p.say("AUTH LOGIN YWxpY2U=", "334")
	p.say("czNjcmV0", "235")
	p.say("AUTH PLAIN "+plain("alice", "s3cret"), "503")
	p.say("QUIT", "221")
	p = s.connect()
	p.begin()
	for _, content := range []string{"DATA\r\nX: s3cret\r\n.", "BDAT 11\r\nX: s3cret\r\nBDAT 4 LAST\r\n\r\n"} {
		p.say("MAIL FROM:<a@outside.test>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say(content, "")
		p.expect("250")
	}
	p.conn.Close()

	got := map[uint64][]string{}
	for closed := 0; closed < 2; {
		l := <-heard
		if strings.Contains(l.Text, "s3cret") || strings.Contains(l.Text, "czNjcmV0") || l.VirtualServer != "default" || !l.Remote.IsValid() {
			t.Errorf("heard %+v", l)
		}
		switch l.Kind {
		case dialog.Close:
			closed++
		case dialog.TLS:
			l.Text = l.Text[:len("TLS 1.3")]
		case dialog.Reply, dialog.Connect:
			continue
		}
		got[l.Connection] = append(got[l.Connection], l.Text)
	}
	const hello, from, to, unknown = "EHLO c.example", "MAIL FROM:<a@outside.test>", "RCPT TO:<bob@example.test>", "[unknown command, hidden]"
	for connection, want := range map[uint64][]string{
		1: {hello, "AUTH LOGIN", unknown, unknown, unknown, from, "RCPT TO:<nobody@example.test>", "DATA", unknown, "Help [hidden]",
			hello, "STARTTLS", "TLS 1.3", hello, "AUTH PLAIN", "*", "AUTH LOGIN [hidden]", "[hidden]", "AUTH PLAIN [hidden]", "QUIT", "closed"},
		2: {hello, from, to, "DATA", "[11 bytes of content]", ".", from, to, "BDAT 11", "[11 bytes of content]", "BDAT 4 LAST", "[4 bytes of content]",
			"closed: the client hung up without QUIT"},
	} {
		if !slices.Equal(got[connection], want) {
			t.Errorf("connection %d:\n%q, want\n%q", connection, got[connection], want)
		}
	}
}

func TestOutboundProtocolLog(t *testing.T) {
	var tap dialog.Tap
	data := t.TempDir()
	s := newSite(t, ", protocolLog: {enabled: true, outbound: true}", "", func(d *Deps) {
		d.Data = data
		d.Outbound = &tap
	})
	own := tap.Record(dialog.Peer{Outbound: true, VirtualServer: "default", Host: "mx.test", NextHop: "smart host"})
	other := tap.Record(dialog.Peer{Outbound: true, VirtualServer: "other"})
	own.Replies([]byte("550 no such user\r\n"))
	other.Replies([]byte("250 of another virtual server\r\n"))
	s.book.set(t, base+strings.Replace(anyVirtualServer, "%s", ", protocolLog: {enabled: true}", 1))
	s.set.Update()
	if own.Heard() {
		t.Error("the log still listens after it was turned off")
	}
	folder := filepath.Join(data, "protocol", "default")
	if text := readLogs(t, filepath.Join(folder, "outbound")); !strings.HasSuffix(text, " 1 - 0 - 0 mx.test smart+host reply 550+no+such+user\n") {
		t.Errorf("the outbound log:\n%s", text)
	}
	if text := readLogs(t, folder); strings.Count(text, "\n") != strings.Count(text, "#") {
		t.Errorf("the inbound log has more than its header:\n%s", text)
	}
}
