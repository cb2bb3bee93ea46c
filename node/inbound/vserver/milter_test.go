package vserver

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/border/milter"
	mt "github.com/postroad/postroad/node/border/milter/miltertest"
	"github.com/postroad/postroad/node/mail"
)

func milterSite(t *testing.T, settings string, script mt.Script, change ...func(*Deps)) (*site, *mt.Filter, chan string) {
	f := &mt.Filter{}
	discards := make(chan string, 9)
	f.Follow(script)
	ours := func(name string) mail.Address { return mail.Address{Local: name, Domain: "example.test"} }
	return newSite(t, ", milters: [{name: m, address: /m}]"+settings, accounts+filterVirtualServers, func(d *Deps) {
		d.Milters = milter.NewSet(milter.Config{Directory: d.Directory.Config, Server: "paris-1", Dial: f.Dial, Sender: ours, Recipient: ours})
		d.Discarded = func(_ *mail.Envelope, to []mail.Recipient, why string) { discards <- to[0].Address.Local + " " + why }
		for _, f := range change {
			f(d)
		}
	}), f, discards
}

func (p *typist) mailToBob(from, text, want string) {
	p.t.Helper()
	p.say("MAIL FROM:<"+from+">", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
	p.say(fmt.Sprintf("BDAT %d LAST\r\n%s", len(text)+2, text), want)
}

func wantHeard(t *testing.T, f *mt.Filter, all ...string) {
	t.Helper()
	for _, want := range all {
		if !strings.Contains(f.Heard(), want) {
			t.Errorf("no %q in\n%s", want, f.Heard())
		}
	}
}

func TestMilterAnswersInTheDialogue(t *testing.T) {
	for hello, settings := range map[string]string{"EHLO": "", "LHLO": ", protocol: {lmtp: true}"} {
		s, f, discards := milterSite(t, settings, mt.Script{
			"O": {mt.Options(6, 0x800)}, "M<no@": {"r"}, "M<drop@": {"d"}, "M<bye@": {"y421 4.7.0 bye|"}, "Bspam": {"t"},
			"R<x@": {"y551-5.1.6 one\r\n551 5.1.6 two|"},
			"E":    {"i" + mt.Number(0) + "A|1|", "-bob@example.test|", "+far@outside.test|", "qvirus|", "a"},
		})
		p := s.connect()
		p.say(hello+" c.example", "250")
		p.say("MAIL FROM:<no@outside.test>", "550 5.7.1")
		p.say("MAIL FROM:<>", "250")
		p.say("RCPT TO:<x@shared.test>", "551-5.1.6 one|551 5.1.6 two")
		p.say("RCPT TO:<nobody@example.test>", "550 5.1.1")
		p.say("RSET", "250")
		p.mailToBob("drop@outside.test", "\r\ntext", "250")
		p.mailToBob("a@outside.test", "\r\nspam", "451 4.7.1")
		p.mailToBob("a@outside.test", "\r\ntext", "250")
		p.say("MAIL FROM:<bye@outside.test>", "421 4.7.0 bye")
		p.expect("EOF")

		sub := s.tray.got[0]
		got := fmt.Sprintln(s.tray.text, sub.Above, sub.Envelope.Recipients[0].Address, sub.Envelope.Quarantine, <-discards, <-discards)
		if got != "[A: 1\r\n\r\ntext\r\n] 1 far@outside.test milter m: virus bob discarded by milter m bob removed by a milter\n" {
			t.Errorf("%q", got)
		}
		wantHeard(t, f, "DMi|"+sub.ID.String(), "5.1.1|{rcpt_mailer}|error|\nR<nobody@")
	}
}

func TestMilterSeesWhatIsStored(t *testing.T) {
	s, f, _ := milterSite(t, ", displayNames: {from: true}, relay: {networks: [127.0.0.0/8]}", mt.Script{"E": {"hFrom|bob@example.test|", "a"}})
	p := s.connect()
	p.say("EHLO c.example", "250")
	p.mailToBob("bob@example.test", "From: bob@example.test\r\n\r\ntext", "250")
	lines := strings.Split(s.tray.text[0], "\r\n")
	if !strings.Contains(lines[0], "Bob") || lines[3] != "From: bob@example.test" {
		t.Fatalf("%q", lines)
	}
	for i, name := range []string{"From", "Message-ID", "Date"} {
		wantHeard(t, f, "L"+name+"|"+strings.TrimPrefix(lines[i], name+": ")+"|")
	}
}

func TestMilterKnowsTheClient(t *testing.T) {
	s, f, _ := milterSite(t, ", protocol: {xclientNetworks: [127.0.0.0/8]}", nil)
	p := s.connect()
	p.say("EHLO c.example", "250")
	p.mailToBob("a@outside.test", "", "250")
	p.startTLS()
	p.mailToBob("a@outside.test", "", "250")
	p.say("AUTH PLAIN "+plain("alice", "s3cret"), "235")
	p.mailToBob("alice@example.test", "", "250")
	p = s.connect()
	p.say("EHLO c.example", "250")
	p.say("XCLIENT ADDR=IPV6:2001:db8::1 NAME=far.example PORT=16706", "220")
	p.say("EHLO other.example", "250")
	p.mailToBob("a@outside.test", "", "250")
	wantHeard(t, f, "{tls_version}|TLSv1.3|", "{auth_type}|PLAIN|{auth_authen}|alice|", "Cfar.example|6AB2001:db8::1|\nHother.example|")
}

func TestNodesMeetNoMilter(t *testing.T) {
	s, f, _ := milterSite(t, "", mt.Script{"O": {mt.Hang}})
	p := s.connect()
	p.startTLS(serial(t, nodeSerial))
	p.say("AUTH EXTERNAL =", "235")
	p.mailToBob("a@outside.test", "", "250")
	if f.Heard() != "" {
		t.Error(f.Heard())
	}
}

func TestMilterThatAddsNobodyFails(t *testing.T) {
	s, _, _ := milterSite(t, "", mt.Script{"E": {"+nobody@example.test|", "a"}})
	p := s.connect()
	p.say("EHLO c.example", "250")
	p.mailToBob("a@outside.test", "", "451 4.7.1")
	if st := s.set.Status()[0]; st.State != StateDegraded || !strings.Contains(st.Reason, "User unknown: nobody@") {
		t.Errorf("%+v", st)
	}
	s.book.set(t, base+fmt.Sprintf(anyVirtualServer, ""))
	p.mailToBob("a@outside.test", "", "250")
	if st := s.set.Status()[0]; st.State != StateRunning {
		t.Errorf("without the milter: %+v", st)
	}
}

func TestMilterLeavesTheDomainOut(t *testing.T) {
	s, _, _ := milterSite(t, "", mt.Script{"E": {"e<bounces>|", "+<bob>|", "+postmaster|", "a"}})
	p := s.connect()
	p.begin()
	p.say("MAIL FROM:<a@outside.test>", "250")
	p.say("RCPT TO:<postmaster@example.test>", "250")
	p.say("BDAT 0 LAST", "250")
	e := s.tray.got[0].Envelope
	got := e.From.String() + " >"
	for _, r := range e.Recipients {
		got += " " + r.Address.String()
	}
	if got != "bounces@example.test > postmaster@example.test bob@example.test postmaster" {
		t.Error(got)
	}
}

func TestMilterMacrosAsWithPostfix(t *testing.T) {
	s, f, _ := milterSite(t, ", fqdn: mx.example.test", nil)
	p := s.connect()
	p.startTLS()
	p.say("AUTH PLAIN "+plain("alice", "s3cret"), "235")
	p.say("MAIL FROM:<alice@example.test> AUTH=<boss@example.test>", "250")
	p.say("RSET", "250")
	p.say("MAIL FROM:<alice@example.test>", "250")
	wantHeard(t, f, "j|mx.example.test|{daemon_name}|mx.example.test|", "|alice|{auth_author}|boss@example.test|{mail_addr}|", "|alice|{mail_addr}|")
}

func TestMilterHearsOfVerifiedCertificatesOnly(t *testing.T) {
	authority := issued(t, "Example CA", nil)
	roots := x509.NewCertPool()
	roots.AddCert(authority.Leaf)
	forger := issued(t, "Example CA", nil)
	for issuer, trusted := range map[*tls.Certificate]bool{authority: true, forger: false} {
		s, f, _ := milterSite(t, "", nil, func(d *Deps) { d.ClientRoots = roots })
		p := s.connect()
		p.startTLS(*issued(t, "client.example", issuer))
		p.mailToBob("a@outside.test", "", "250")
		if trusted {
			wantHeard(t, f, "{cert_subject}|client.example|{cert_issuer}|Example CA|")
		} else if strings.Contains(f.Heard(), "{cert_") {
			t.Error(f.Heard())
		}
	}
}

// issued makes a certificate; without an issuer it is that of an authority.
func issued(t *testing.T, name string, issuer *tls.Certificate) *tls.Certificate {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IsCA: issuer == nil, BasicConstraintsValid: true}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: leaf, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, issuer.Leaf, public, issuer.PrivateKey)
	if err == nil {
		leaf, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func TestEventsOfDiscardedMailAreStoredBeforeTheAnswer(t *testing.T) {
	for _, c := range []struct {
		from    string
		failure error
		reply   string
		want    string
	}{
		{"drop@outside.test", nil, "250", "bob discarded by milter m, alone"},
		{"drop@outside.test", errors.New("disk full"), "451 4.3.0", "bob discarded by milter m, alone"},
		{"a@dropped.test", nil, "250", "bob dropped by message filter dropped, alone"},
		{"a@dropped.test", errors.New("disk full"), "451 4.3.0", "bob dropped by message filter dropped, alone"},
		{"a@outside.test", nil, "250", "bob removed by a milter, with the message"},
	} {
		noted := make(chan string, 1)
		script := mt.Script{"M<drop@": {"d"}, "E": {"-bob@example.test|", "+far@outside.test|", "a"}}
		s, _, _ := milterSite(t, "", script, func(d *Deps) {
			d.NoteDiscarded = func(e *mail.Envelope, to []mail.Recipient, why string, store func([]mail.SpoolNote) error) error {
				if e.Origin.IsZero() {
					t.Errorf("%s: the message has no ID", c.from)
				}
				if e.MessageID != "order-17@shop.test" {
					t.Errorf("%s: the Message-ID is %q", c.from, e.MessageID)
				}
				if store == nil {
					noted <- to[0].Address.Local + " " + why + ", alone"
					return c.failure
				}
				noted <- to[0].Address.Local + " " + why + ", with the message"
				return store([]mail.SpoolNote{{Key: "event"}})
			}
		})
		p := s.connect()
		p.say("EHLO c.example", "250")
		p.mailToBob(c.from, "Message-ID: <order-17@shop.test>\r\n\r\ntext", c.reply)
		if len(noted) != 1 || <-noted != c.want {
			t.Errorf("%s: no event %q", c.from, c.want)
		}
		if strings.HasSuffix(c.want, "message") && len(s.tray.got[0].Notes) != 1 {
			t.Errorf("the message has the notes %v", s.tray.got[0].Notes)
		}
	}
}
