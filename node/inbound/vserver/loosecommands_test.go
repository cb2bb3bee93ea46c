package vserver

import (
	"crypto/tls"
	"testing"
)

// secure sends STARTTLS and shakes hands, without a greeting before or after.
func (p *typist) secure() {
	p.t.Helper()
	p.say("STARTTLS", "220")
	c := tls.Client(p.conn, &tls.Config{InsecureSkipVerify: true})
	p.conn = c
	p.in = newReader(c)
}

func TestDialoguesOfOldDevices(t *testing.T) {
	const mail = "MAIL FROM:<alice@example.test>"
	auth := "AUTH PLAIN " + plain("alice", "s3cret")
	old := newSite(t, allowsOwnSenders+", oldDevices: {}", accounts)
	usual := newSite(t, allowsOwnSenders, "")
	strict := newSite(t, allowsOwnSenders+", oldDevices: {}, protocol: {strictHello: true, strictPaths: true}", "")
	for _, c := range []struct {
		before                 []string
		last, accepts, refuses string
	}{
		{nil, mail, "250", "503"},
		{nil, "STARTTLS", "220", "503"},
		{[]string{"HELO mfp"}, mail + " SIZE=10", "250", "555"},
		{[]string{"HELO mfp", mail}, "RCPT TO:<bob@example.test> NOTIFY=NEVER", "250", "555"},
		{[]string{"EHLO mfp", "STARTTLS"}, mail, "250", "503"},
		{[]string{"EHLO mfp", "STARTTLS"}, auth, "235", "503"},
		{[]string{"HELO mfp", "STARTTLS", "HELO mfp"}, auth, "235", "503"},
		{[]string{"HELO mfp"}, auth, "538", "503"},
		{[]string{"EHLO mfp"}, "MAIL FROM:<Core Switch <a@b.example>> SIZE=10", "250 2.1.0 a@b.example.", "501"},
		{[]string{"EHLO mfp"}, `MAIL FROM: <"Core <1>, \"Switch" <a@b.example> >`, "250 2.1.0 a@b.example.", "501"},
		{[]string{"EHLO mfp"}, "MAIL FROM:<<a@b.example>>", "250 2.1.0 a@b.example.", "501"},
		{[]string{"EHLO mfp"}, "MAIL FROM:Core<a@b.example>", "250 2.1.0 a@b.example.", "501"},
		{[]string{"EHLO mfp"}, "MAIL FROM:< a@b.example (Core) >", "250 2.1.0 a@b.example.", "501"},
		{[]string{"EHLO mfp"}, "MAIL FROM:<<>>", "250 2.1.0 <>", "501"},
		{[]string{"EHLO mfp"}, "MAIL FROM:<<<a@b.example>>>", "501", "501"},
		{[]string{"EHLO mfp"}, "MAIL FROM:<<a@b.example><c@d.example>>", "501", "501"},
		{[]string{"EHLO mfp"}, "MAIL FROM:<<a@b.example>", "501", "501"},
		{[]string{"EHLO mfp", mail}, "RCPT TO:<Bob <bob@example.test>>", "250 2.1.5 bob@example.test", "501"},
		{[]string{"EHLO mfp", mail}, "RCPT TO:<bob@example.test <eve@other.test>>", "550 5.7.1", "501"},
		{[]string{"EHLO mfp", mail}, "RCPT TO:<<eve%other.test@shared.test>>", "550 5.7.1", "501"},
	} {
		for s, want := range map[*site]string{old: c.accepts, usual: c.refuses, strict: c.refuses} {
			p := s.connect()
			for _, line := range c.before {
				if line == "STARTTLS" {
					p.secure()
				} else {
					p.say(line, "250")
				}
			}
			p.say(c.last, want)
			p.conn.Close()
		}
	}
}

func TestOldDeviceSubmitsOnlyWithTLSAndAPassword(t *testing.T) {
	s := newSite(t, ", preset: submission, oldDevices: {senderDomain: example.test}", accounts)
	p := s.connect()
	p.say("MAIL FROM:<alice@example.test>", "530")
	p.say("HELO mfp", "250")
	p.secure()
	p.say("MAIL FROM:<alice@example.test>", "530")
	p.say("AUTH PLAIN "+plain("alice", "s3cret"), "235")
	p.say("MAIL FROM:<alice@example.test <bob@example.test>>", "550 5.7.1")
	p.say("MAIL FROM:<Floor 2 <alice>>", "250 2.1.0 alice@example.test")
	p.say("RCPT TO:<x@outside.test>", "250")
	p.say("DATA", "354")
	p.say("From: alice\r\n\r\nscan\r\n.", "250")
	if got := s.tray.got[0]; got.With != "ESMTPSA" || got.Envelope.ClientName != "" {
		t.Errorf("received with %s from %q", got.With, got.Envelope.ClientName)
	}
}
