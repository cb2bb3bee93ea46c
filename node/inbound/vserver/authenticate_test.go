package vserver

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/mail"
)

// policyDNS gives the domain "POLICY.test" that DMARC policy. Of the loopback clients' senders, only good.reject.test passes SPF.
type policyDNS struct{}

func (policyDNS) Records(ctx context.Context, name string, _ uint16) ([]string, bool, error) {
	switch name {
	case "_dmarc.none.test", "_dmarc.quarantine.test", "_dmarc.reject.test":
		return []string{"v=DMARC1; p=" + strings.Split(name, ".")[1]}, true, nil
	case "good.reject.test":
		return []string{"v=spf1 ip4:127.0.0.1 -all"}, true, nil
	case "hosted.reject.test", "list.test":
		return []string{"v=spf1 ip4:203.0.113.9 -all"}, true, nil
	case "down.reject.test":
		return nil, false, errors.New("SERVFAIL")
	case "_dmarc.silent.test":
		<-ctx.Done()
		return nil, false, ctx.Err()
	}
	return nil, false, nil
}

func withPolicyDNS(d *Deps) {
	d.SenderDNS = func(mail.GUID) (authenticate.Resolver, error) { return policyDNS{}, nil }
}

const forgedResults = "Authentication-Results: example; forged=pass\r\n"

// claims sends a message from a domain, with a forged result, to local parts of ours.
func (p *typist) claims(domain, to, reply string) {
	p.t.Helper()
	p.say("MAIL FROM:<alice@"+domain+">", "250")
	for local := range strings.FieldsSeq(to) {
		p.say("RCPT TO:<"+local+"@example.test>", "250")
	}
	p.say("DATA", "354")
	p.say(forgedResults+"From: alice@"+domain+"\r\n\r\ntext\r\n.", reply)
}

func (tr *tray) only(t *testing.T) (*mail.Submission, string) {
	t.Helper()
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if len(tr.got) != 1 {
		t.Fatalf("%d messages were taken", len(tr.got))
	}
	return tr.got[0], tr.text[0]
}

func TestSenderAuthenticationActs(t *testing.T) {
	for _, k := range []struct {
		setting, domain, to, reply, result string
		frozen                             bool
	}{
		{"", "reject.test", "bob", "250", "fail", false},
		{"", "down.reject.test", "bob", "250", "temperror", false},
		{"onFailure: quarantine", "reject.test", "bob", "250", "fail", true},
		{"onFailure: quarantine", "none.test", "bob", "250", "fail", false},
		{"onFailure: refuse", "quarantine.test", "bob", "250", "fail", true},
		{"onFailure: refuse", "unknown.test", "bob", "250", "none", false},
		{"onFailure: refuse", "good.reject.test", "bob", "250", "pass", false},
		{"onFailure: refuse", "reject.test", "bob", "550 5.7.26 Sender is not authenticated (DMARC policy of header.from=reject.test: neither", "", false},
		{"onFailure: refuse", "reject.test", "postmaster", "250", "fail", false},
		{"onFailure: refuse", "reject.test", "postmaster bob", "550 5.7.26", "", false},
		{"onFailure: refuse", "down.reject.test", "bob", "451 4.4.3", "", false},
		{"onFailure: refuse, timeout: 10ms", "silent.test", "bob", "250", "temperror", false},
	} {
		t.Run(k.setting+" "+k.domain+" "+k.to, func(t *testing.T) {
			s := newSite(t, ", senderAuthentication: {"+k.setting+"}", "", withPolicyDNS)
			p := s.connect()
			p.say("EHLO c.example", "250")
			p.claims(k.domain, k.to, k.reply)
			if k.reply != "250" {
				return
			}
			sub, text := s.tray.only(t)
			if e := sub.Envelope; !strings.Contains(e.Authentication, " dmarc="+k.result) || (e.Quarantine != "") != k.frozen ||
				sub.Above != 1 || !strings.HasPrefix(text, "Authentication-Results: example;\r\n") {
				t.Errorf("%q, quarantine %q, %d above:\n%s", e.Authentication, e.Quarantine, sub.Above, text)
			}
		})
	}
}

func TestWhoseSenderIsAuthenticated(t *testing.T) {
	const (
		on        = ", senderAuthentication: {onFailure: refuse}"
		relay     = ", relay: {networks: [127.0.0.0/8]}"
		elsewhere = "---\n{kind: VirtualServer, name: mx, spec: {server: paris-2, senderAuthentication: {}}}"
		account   = "---\n{kind: Account, name: alice, spec: {password: s3cret, sendAs: [alice@reject.test]}}"
	)
	for name, k := range map[string]struct {
		spec, extra, results string
		kept                 bool
	}{
		"off":       {", senderAuthentication: {exemptNetworks: [0.0.0.0/0, '::/0']}", "", "", true},
		"omitted":   {"", "", "", false},
		"relay":     {on + relay, "", "", true},
		"scanner":   {on + ", relay: {networks: [127.0.0.0/8], scanner: inbound}", "", "", true},
		"node":      {on, "", "", true},
		"user":      {on, account, "", false},
		"elsewhere": {"", elsewhere, "", false},
		"exempt":    {", senderAuthentication: {onFailure: refuse, exemptNetworks: [127.0.0.1]}", "", "", false},
		"provider":  {on + relay, "", "dkim=none dmarc=none header.from=reject.test", false},
		"stranger":  {", senderAuthentication: {}", "", "spf=none dkim=none dmarc=fail header.from=reject.test policy.dmarc=reject", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, k.spec, k.extra, withPolicyDNS)
			p := s.connect()
			switch name {
			case "node":
				p.startTLS(serial(t, nodeSerial))
				p.say("AUTH EXTERNAL =", "235")
			case "user":
				p.startTLS()
				p.say("AUTH PLAIN "+plain("alice", "s3cret"), "235")
			case "provider":
				p, _, _ = s.turned(t.Context(), "", false)
				p.expect("220")
				fallthrough
			default:
				p.say("EHLO c.example", "250")
			}
			p.claims("reject.test", "bob", "250")
			if sub, text := s.tray.only(t); sub.Envelope.Authentication != k.results || strings.Contains(text, forgedResults) != k.kept {
				t.Errorf("%q:\n%s", sub.Envelope.Authentication, text)
			}
		})
	}
}

func TestNothingContinuesOurResults(t *testing.T) {
	s := newSite(t, ", senderAuthentication: {}", "", withPolicyDNS)
	p := s.connect()
	p.say("EHLO c.example", "250")
	p.say("MAIL FROM:<>", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
	p.say("DATA", "354")
	p.say(" ; dmarc=pass\r\nFrom: a@reject.test\r\n\r\ntext\r\n.", "250")
	if _, text := s.tray.only(t); !strings.Contains(text, "dmarc=permerror reason=\"no From field\"\r\n\r\n ; dmarc=pass") {
		t.Error(text)
	}
}

func TestMessageThatCannotBeHeld(t *testing.T) {
	s := newSite(t, "", "", withPolicyDNS, func(d *Deps) { d.Data = filepath.Join(t.TempDir(), "gone") })
	s.book.set(t, strings.Replace(base, "5000", "4MiB", 1)+
		strings.Replace(anyVirtualServer, "%s", ", senderAuthentication: {}, limits: {maxHeaderSize: 4MiB}", 1))
	s.set.Update()
	p := s.connect()
	p.say("EHLO c.example", "250")
	half := strings.Repeat("X: "+strings.Repeat("y", 4091)+"\r\n", 128) // of a MiB
	for _, k := range [][2]string{
		{strings.Repeat(half, 3), "552 5.2.3 Message header is larger"},
		{strings.Repeat(half, 5), "552 5.2.3 Message header is larger"},
		{"\r\n" + half, "451 4.3.0 Message could not be stored"},
		{"X: bare\nLF\r\n", "554 5.6.0"},
	} {
		p.say("MAIL FROM:<>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		if r := p.say(k[0]+".", ""); !strings.HasPrefix(r, k[1]) {
			t.Errorf("got %q, want %q", r, k[1])
		}
	}
	if d, ok := errors.AsType[*denial](draftDenial(&fs.PathError{Err: syscall.ENOSPC})); !ok || d.Code != 452 {
		t.Errorf("a full disk: %v", d)
	}
}
