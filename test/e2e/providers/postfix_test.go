//go:build integration

package providers

import (
	"fmt"
	"io"
	"maps"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"net/textproto"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// handed is what a smart host gets for one message: the parameters of the envelope, each header field, and the body.
type handed map[string]string

// recorder is a smart host that offers the extensions of Microsoft 365. It keeps messages by their first recipient.
type recorder struct {
	got *sync.Map
	m   handed
}

func (r *recorder) Mail(from string, o *smtp.MailOptions) error {
	r.m = handed{"MAIL": from, "BODY": string(o.Body), "SMTPUTF8": fmt.Sprint(o.UTF8), "RET": string(o.Return), "ENVID": o.EnvelopeID,
		"SIZE": fmt.Sprint(o.Size > 0)}
	return nil
}

func (r *recorder) Rcpt(to string, o *smtp.RcptOptions) error {
	r.m["RCPT"] += to + " "
	r.m["NOTIFY"] += fmt.Sprint(o.Notify)
	r.m["ORCPT"] += o.OriginalRecipient
	return nil
}

func (r *recorder) Data(content io.Reader) error {
	m, err := mail.ReadMessage(content)
	if err != nil {
		return err
	}
	for name, values := range m.Header {
		r.m[name] = strings.Join(values, "\n")
	}
	// Each relay words these fields in its own way.
	r.m["Received"] = fmt.Sprint(len(m.Header["Received"]))
	if _, err := m.Header.Date(); err == nil && r.m["Date"] != date {
		r.m["Date"] = "added"
	}
	if id := r.m["Message-Id"]; strings.HasSuffix(id, ".example.test>") {
		r.m["Message-Id"] = "added"
	}
	if !strings.Contains(r.m["From"], " ") {
		r.m["From"] = strings.Trim(r.m["From"], "<>")
	}
	if r.m["Content-Transfer-Encoding"] == "quoted-printable" {
		m.Body = quotedprintable.NewReader(m.Body)
	}
	body, err := io.ReadAll(m.Body)
	r.m["body"] = string(body)
	r.got.Store(strings.Fields(r.m["RCPT"])[0], r.m)
	return err
}

func (*recorder) Reset()        {}
func (*recorder) Logout() error { return nil }

func record(t *testing.T) (l net.Listener, got *sync.Map) {
	got = new(sync.Map)
	l = harness.Listen(t, "127.0.0.1:0")
	s := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return &recorder{got: got}, nil }))
	s.Domain = "provider.test"
	s.EnableDSN = true
	s.EnableSMTPUTF8 = true
	s.MaxLineLength = 1 << 20
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() { _ = s.Close() })
	return l, got
}

const (
	date   = "Mon, 11 Jan 2027 08:00:00 +0100"
	fields = "From: Scanner <scan@mfp3.local>\nTo: pat@partner.test\nSubject: Scan\nDate: " + date + "\nMessage-ID: <1@mfp3.local>\n"
	mime   = "MIME-Version: 1.0\nContent-Type: text/plain; charset=utf-8\n"
)

type submission struct {
	mail, rcpt, text string // the argument of MAIL FROM, the parameters of RCPT TO, and the content
	// differs names the deliberate differences, apart from ORCPT. docs/providers.md gives the reasons.
	differs string
}

func submissions() map[string]submission {
	const from = "<" + printer + ">"
	return map[string]submission{
		"plain":       {mail: from, text: fields + "\nA page.\n.\n..dots\n"},
		"null-sender": {mail: "<>", text: fields + "\nA notice.\n"},
		"bare":        {mail: from, text: "Subject: Toner low\n\nReplace it.\n"},
		"no-header":   {mail: from, text: "The door is open.\n"},
		"blind":       {mail: from, text: fields + "Bcc: boss@example.test\n\ntext\n"},
		"resent":      {mail: from, text: fields + "Resent-Bcc: boss@example.test\n\ntext\n", differs: "Resent-From Resent-Date Resent-Message-Id"},
		"stale":       {mail: from, text: "Return-Path: <scan@mfp3.local>\n" + fields + "Content-Length: 5\n\ntext\n"},
		"kept": {mail: from, text: "Received: by mfp3.local; " + date + "\n" + fields +
			"Sender: a@mfp3.local\nReply-To: b@mfp3.local\nX-Folded: a\n\tb\nDKIM-Signature: v=1\n\ntext\n"},
		"dsn":         {mail: from + " RET=HDRS ENVID=job+2B7", rcpt: " NOTIFY=FAILURE,DELAY ORCPT=rfc822;old@partner.test", text: fields + "\ntext\n"},
		"eight-bit":   {mail: from + " BODY=8BITMIME", text: fields + mime + "Content-Transfer-Encoding: 8bit\n\nGrüße\n"},
		"undeclared":  {mail: from, text: fields + mime + "Content-Transfer-Encoding: 8bit\n\nGrüße\n"},
		"utf8":        {mail: from + " SMTPUTF8", text: fields + "X-Note: Grüße\n\ntext\n", differs: "BODY"},
		"raw-subject": {mail: from, text: fields + "X-Note: Grüße\n\ntext\n", differs: "BODY"},
		"long-line":   {mail: from, text: fields + mime + "\n" + strings.Repeat("x", 1500) + "\n", differs: "Content-Transfer-Encoding body"},
		"no-domain":   {mail: from, text: strings.Replace(fields, "To: pat@partner.test", "To: pat", 1) + "\ntext\n", differs: "To"},
	}
}

func (s submission) send(t *testing.T, server, to string) {
	c, err := textproto.Dial("tcp", server)
	harness.Must(t, err)
	defer c.Close()
	expect := func(class int) {
		_, _, err := c.ReadResponse(class)
		harness.Must(t, err)
	}
	for _, command := range []string{"EHLO mfp3.local", "MAIL FROM:" + s.mail, "RCPT TO:<" + to + ">" + s.rcpt, "DATA"} {
		expect(2)
		harness.Must(t, c.PrintfLine("%s", command))
	}
	expect(3)
	w := c.DotWriter()
	_, _ = io.WriteString(w, s.text) // Close reports an error.
	harness.Must(t, w.Close())
	expect(2)
}

func TestAProviderGetsWhatPostfixWouldSend(t *testing.T) {
	ourHost, ours := record(t)
	theirHost, theirs := record(t)
	postfix := harness.StartPostfix(t, "example.test", map[string]string{"partner.test": theirHost.Addr().String()}, "smtputf8_enable = yes")
	c := harness.Up(t, oneRelay+connector(`smartHosts: ["`+smartHost(ourHost)+`"]`))
	for name, s := range submissions() {
		t.Run(name, func(t *testing.T) {
			to := name + "@partner.test"
			s.send(t, postfix.Address(), to)
			s.send(t, c.Node("relay").SMTP, to)
			var got, want handed
			harness.Eventually(t, patience, func() error {
				a, _ := ours.Load(to)
				b, _ := theirs.Load(to)
				if a == nil || b == nil {
					return fmt.Errorf("Postroad has sent %v, and Postfix %v", a, b)
				}
				got, want = a.(handed), b.(handed)
				return nil
			})
			if got["ORCPT"] == "" && want["ORCPT"] == to { // Postfix repeats the recipient there.
				want["ORCPT"] = ""
			}
			both := maps.Clone(got)
			maps.Copy(both, want)
			for field := range both {
				if differs := got[field] != want[field]; differs != slices.Contains(strings.Fields(s.differs), field) {
					t.Errorf("%s: Postroad sends %.80q, and Postfix %.80q", field, got[field], want[field])
				}
			}
		})
	}
}
