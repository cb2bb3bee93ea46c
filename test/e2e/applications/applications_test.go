//go:build integration

package applications

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/d--j/go-milter"
	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

const settings = `
kind: VirtualServer
name: applications
spec:
  server: mail
  preset: submission
  bindings: ["%[1]s"]
  api: {bindings: ["%[2]s"]}
  limits: {maxMessageSize: 100000, maxAuthFailuresPerAddress: 5, authFailureDelay: 1ms}
  rateLimits: [{per: account, messages: 3, period: 1h, only: [limited]}]
  milters: [{name: picky, address: "inet:%[3]s"}]
  protocolLog: {enabled: true}
---
{kind: Account, name: shop, spec: {password: %[4]s, sendAs: [shop@example.com]}}
---
{kind: Account, name: limited, spec: {password: %[4]s, sendAs: [shop@example.com]}}
---
{kind: MailRule, name: no-rivals, spec: {match: "recipient = @rival.example", action: refuse, reason: not to them}}
`

// picky is a milter that judges by the subject.
type picky struct{ milter.NoOpMilter }

func (picky) Header(name, value string, _ milter.Modifier) (*milter.Response, error) {
	switch name + ":" + strings.TrimSpace(value) {
	case "Subject:spam":
		return milter.RejectWithCodeAndReason(550, "5.7.1 Spam")
	case "Subject:later":
		return milter.RejectWithCodeAndReason(451, "4.3.0 Later")
	}
	return milter.RespContinue, nil
}

func TestApplications(t *testing.T) {
	t.Parallel()
	s := start(t)
	filter := milter.NewServer(milter.WithMilter(func() milter.Milter { return picky{} }))
	l := harness.Listen(t, "127.0.0.1:0")
	go filter.Serve(l)
	t.Cleanup(func() { filter.Close() })

	taken := harness.Listen(t, s.api)
	objects := fmt.Sprintf(settings, s.smtp, s.api, l.Addr(), password)
	s.Apply(objects).OK(t)
	harness.Shows(t, within, s.Prints("doctor"), "VirtualServer/applications", s.api, "api.bindings")
	taken.Close()
	// Any change makes the node try the port again at once.
	records := s.signMail()
	s.awaitAPI()

	t.Run("same verdicts", func(t *testing.T) { s.in(t).sameVerdicts(records) })
	t.Run("MIME", func(t *testing.T) { s.in(t).mime() })
	t.Run("state", func(t *testing.T) { s.in(t).stateAndRecords() })
	t.Run("kill", func(t *testing.T) { s.in(t).kill() })
	t.Run("lockout", func(t *testing.T) { s.in(t).lockout() })

	// The list of clients holds for the API too, and comes before the sign-in.
	s.Apply(strings.Replace(objects, "  api:", "  clients: [192.0.2.0/24]\n  api:", 1)).OK(t)
	harness.Shows(t, within, s.state("any"), "554 5.7.1 No virtual server on this port has your address")

	s.Apply(regexp.MustCompile(`  api: .*\n`).ReplaceAllString(objects, "")).OK(t)
	harness.Eventually(t, within, func() error {
		c, err := net.Dial("tcp", s.api)
		if err != nil {
			return nil
		}
		c.Close()
		return errors.New("the API is switched off, but its port is open")
	})
}

// signMail makes a DKIM key, and returns its record.
func (s *site) signMail() string {
	printed := s.Ctl("dkim", "create", "example.com").OK(s.t).Stdout
	m := regexp.MustCompile(`(?m)\S+\._domainkey\.example\.com\. .*TXT[ (]+"(.*)".*$`).FindStringSubmatch(printed)
	s.dns.Add(m[0] + "\n")
	s.Change("dkim", "publish", "example.com").OK(s.t)
	return strings.ReplaceAll(m[1], `" "`, "")
}

// letter is a message that can go each of the four ways. Each way returns the SMTP reply, or "" for success.
type letter struct{ login, from, author, to, subject, body string }

func (l letter) text() string {
	return fmt.Sprintf("From: %s\r\nTo: %s\r\nSubject: %s\r\n\r\n%s\r\n", l.author, l.to, l.subject, l.body)
}

func (l letter) json() string {
	return fmt.Sprintf(`{"envelopeFrom":%q,"from":%q,"to":[%q],"subject":%q,"text":%q}`, l.from, l.author, l.to, l.subject, l.body)
}

func (s *site) bySMTP(l letter) string {
	c, err := smtp.DialStartTLS(s.smtp, s.tls())
	harness.Must(s.t, err)
	defer c.Close()
	name, secret, _ := strings.Cut(l.login, ":")
	if err = c.Auth(sasl.NewPlainClient("", name, secret)); err == nil {
		err = c.SendMail(l.from, []string{l.to}, strings.NewReader(l.text()))
	}
	if e, ok := errors.AsType[*smtp.SMTPError](err); ok {
		return fmt.Sprintf("%d %d.%d.%d %s", e.Code, e.EnhancedCode[0], e.EnhancedCode[1], e.EnhancedCode[2], e.Message)
	}
	harness.Must(s.t, err)
	return ""
}

func (s *site) grpcurl(login, method, body string) harness.Result {
	return harness.Command(s.t, body, harness.Binary(s.t, "tools/grpcurl"), "-cacert", s.ca, "-d", "@",
		"-H", "authorization: Basic "+base64.StdEncoding.EncodeToString([]byte(login)), s.api, "postroad.submission.v1.SubmissionService/"+method)
}

// verdict sends a letter all four ways, and expects one reply.
func (s *site) verdict(l letter, reply string, status int) {
	s.t.Helper()
	want := s.bySMTP(l)
	if !strings.HasPrefix(want, reply) || (want == "") != (reply == "") {
		s.t.Errorf("%s by SMTP: %q, want %q", l.subject, want, reply)
	}
	for way, a := range map[string]answer{
		"JSON": s.curl(l.login, "/v1/messages", l.json()),
		"raw":  s.curl(l.login, "/v1/messages?from="+url.QueryEscape(l.from), l.text()),
	} {
		if a.Code != status || a.SMTPReply != want || a.Temporary != strings.HasPrefix(want, "4") {
			s.t.Errorf("%s as %s: %d %s, want %d with %q", l.subject, way, a.Code, a.Text, status, want)
		}
	}
	if r := s.grpcurl(l.login, "Send", l.json()); (r.Code == 0) != (want == "") || !strings.Contains(r.Stderr, want) {
		s.t.Errorf("%s by gRPC: %+v, want %q", l.subject, r, want)
	}
}

const dkimpy = `
import dkim, sys
print(dkim.verify(sys.stdin.buffer.read(), dnsfunc=lambda name, timeout=0: sys.argv[1].encode()))
`

func (s *site) sameVerdicts(record string) {
	const login, ada = "shop:" + password, "ada@example.com"
	s.verdict(letter{login, ada, shop, pat, "another's envelope", "x"}, "550 5.7.1 Account shop", 403)
	s.verdict(letter{login, shop, ada, pat, "another's From", "x"}, "550 5.7.1 Account shop", 403)
	s.verdict(letter{login, shop, shop, "bob@example.com", "unknown", "x"}, "550 5.1.1", 422)
	s.verdict(letter{login, shop, shop, pat, "size", strings.Repeat("0123456789\r\n", 9000)}, "552 5.3.4", 413)
	s.verdict(letter{login, shop, shop, "eve@rival.example", "rule", "x"}, "550 5.7.1 Refused by rule no-rivals", 403)
	s.verdict(letter{login, shop, shop, pat, "spam", "x"}, "550 5.7.1 Spam", 403)
	s.verdict(letter{login, shop, shop, pat, "later", "x"}, "451 4.3.0 Later", 503)
	s.verdict(letter{login, shop, shop, "signed@example.net", "signed", "x"}, "", 202)
	harness.Eventually(s.t, within, func() error { return count(s.outside.Mailbox("signed@example.net"), 4) })
	for _, m := range s.outside.Mailbox("signed@example.net") {
		harness.Has(s.t, harness.Command(s.t, m, "/usr/bin/python3", "-c", dkimpy, record).OK(s.t).Stdout, "True")
	}
	harness.Has(s.t, strings.Join(s.outside.Mailbox("signed@example.net"), ""), "with ESMTPSA (TLS1.3", "with HTTP (TLS1.3", "with GRPC (TLS1.3")
	harness.Must(s.t, count(s.outside.Mailbox(pat), 0))

	// All ways fill one count.
	l := letter{"limited:" + password, shop, shop, "limited@example.net", "rate", "x"}
	if s.bySMTP(l) != "" || s.curl(l.login, "/v1/messages", l.json()).Code != 202 || s.grpcurl(l.login, "Send", l.json()).Code != 0 {
		s.t.Error("a message within the rate limit was refused")
	}
	s.verdict(l, "450 4.7.1", 429)
}

func count(messages []string, want int) error {
	if len(messages) != want {
		return fmt.Errorf("%d messages, want %d", len(messages), want)
	}
	return nil
}

const readMIME = `
import email, email.policy, sys
m = email.message_from_binary_file(sys.stdin.buffer, policy=email.policy.default)
for name in "From", "To", "Cc", "Reply-To":
    print(name, [(a.display_name, a.addr_spec) for a in m[name].addresses])
print(m["Subject"], m["X-Order"], m["Bcc"], sep="|")
for p in m.walk():
    faults = p.defects + [d for v in p.values() for d in v.defects]
    print(p.get_content_type(), p.get_filename(), p["Content-ID"], faults, "" if p.is_multipart() else repr(p.get_content()))
`

func (s *site) mime() {
	subject := strings.Repeat("Grüße aus Köln ", 9) + "☃"
	s.send(`{"from": "Zoë's Shop <shop@example.com>", "to": ["\"Lovelace, Pat\" <mime@example.net>", "b@example.net"], "cc": ["c@example.net"],
		"bcc": ["hidden@example.net"], "replyTo": ["help@example.com"], "subject": "` + subject + `", "headers": {"X-Order": "№ 7"},
		"text": "Größe\n.\nend", "html": "<img src=\"cid:logo\">", "attachments": [
		{"contentType": "image/png", "contentId": "logo", "content": "AAH/"},
		{"filename": "Bericht \"März\".csv", "contentType": "text/csv; charset=iso-8859-1", "content": "5Dv2"},
		{"filename": "old.eml", "contentType": "message/rfc822", "content": "U3ViamVjdDogb2xkCgpoaQo="}]}`)
	m := s.outside.Wait("hidden@example.net", "X-Order").Text
	harness.Has(s.t, m, "!hidden@")
	got := harness.Command(s.t, m, "/usr/bin/python3", "-X", "utf8", "-c", readMIME).OK(s.t).Stdout
	want := `From [("Zoë's Shop", 'shop@example.com')]
To [('Lovelace, Pat', 'mime@example.net'), ('', 'b@example.net')]
Cc [('', 'c@example.net')]
Reply-To [('', 'help@example.com')]
` + subject + `|№ 7|None
multipart/mixed None None []
multipart/related None None []
multipart/alternative None None []
text/plain None None [] 'Größe\n.\nend'
text/html None None [] '<img src="cid:logo">'
image/png None <logo> [] b'\x00\x01\xff'
text/csv Bericht "März".csv None [] 'ä;ö'
message/rfc822 old.eml None []
text/plain None None [] 'hi\n'`
	if harness.OneLine(got) != harness.OneLine(want) {
		s.t.Errorf("Python reads\n%s\nwant\n%s\nin\n%s", got, want, m)
	}
	s.send("From: shop@example.com\nBcc: raw@example.net\nSubject: raw\n\nwith line feeds")
	harness.Has(s.t, s.outside.Wait("raw@example.net", "with line feeds").Text, "!Bcc", "Message-ID: ", "Date: ")
}

func (s *site) stateAndRecords() {
	id := s.send(`{"from": "shop@example.com", "to": ["state@example.net", "nobody@example.net", "info@example.com"]}`).ID
	harness.Shows(s.t, within, s.state(id), `"address":"state@example.net","state":"sent"`, `"address":"info@example.com","state":"delivered"`,
		`"address":"nobody@example.net","state":"failed","status":"5.1.1","smtpReply":"550 5.1.1 No such user"`, `"incomplete":false`, "!ada@")
	harness.Must(s.t, s.grpcurl("SHOP:"+password, "GetMessage", `{"id":"`+id+`"}`).Says(0, `"state": "failed"`))
	other := s.curl("limited:"+password, "/v1/messages/"+id, "")
	none := s.curl("limited:"+password, "/v1/messages/06GRH4T1ZD8Q3V5N7K2M9XW0AC", "")
	if other.Code != 404 || other != none {
		s.t.Errorf("another account gets %+v, and for an unknown ID %+v", other, none)
	}
	harness.Has(s.t, harness.OneLine(s.Ctl("track", "follow", id, "-o", "json").OK(s.t).Stdout), `"source": "HTTP"`, `"account": "shop"`)
	harness.Has(s.t, s.Ctl("track", "find", "--refused", "-o", "json").OK(s.t).Stdout, `"HTTP"`, `"GRPC"`, "no-rivals")
	harness.ShowsMatch(s.t, within, s.Prints("top", "accounts", "--once"), `limited\s+3\s`)
	harness.Has(s.t, s.Ctl("virtualserver", "list").OK(s.t).Stdout, "https://"+s.api)
}

func (s *site) kill() {
	const body = `{"from": "shop@example.com", "to": ["once@example.net"], "text": "once"}`
	// The message waits at its first node, so that the kill cannot fall into a delivery and repeat it.
	s.Apply(`{kind: MailRule, name: wait, spec: {match: "recipient = once@example.net", action: hold, servers: [mail]}}`).OK(s.t)
	first := s.send(body, "Idempotency-Key", "order-1")
	s.Kill("mail")
	s.awaitAPI()
	if again := s.send(body, "Idempotency-Key", `"order-1"`); again.ID != first.ID || !again.Repeated || first.Repeated {
		s.t.Errorf("the answers are %s and %s", first.Text, again.Text)
	}
	if a := s.curl("shop:"+password, "/v1/messages", strings.Replace(body, `"once"`, `"twice"`, 1), "Idempotency-Key", "order-1"); a.Reason != "key_reused" {
		s.t.Errorf("another body gets %d %s", a.Code, a.Text)
	}
	harness.Eventually(s.t, within, func() error { // edge may not have found the new process yet
		s.Ctl("message", "thaw", "--all-nodes", "--yes", "--filter", "recipient = once@example.net")
		return harness.Contains(s.state(first.ID)(), `"state":"sent"`)
	})
	harness.Shows(s.t, within, s.Prints("queue", "messages", "--filter", "recipient = once@example.net"), "!shop@")
	harness.Must(s.t, count(s.outside.Mailbox("once@example.net"), 1))
}

// Wrong passwords by HTTP lock the client out of SMTP too, and reach no log.
func (s *site) lockout() {
	l := letter{"shop:" + password, shop, shop, pat, "locked", "x"}
	for i := range 5 {
		if a := s.curl(fmt.Sprint("shop:Wrong-Horse-", i), "/v1/messages", l.json()); a.Code != 401 {
			s.t.Errorf("a wrong password gets %d %s", a.Code, a.Text)
		}
	}
	s.verdict(l, "454 4.7.0", 429)
	logs := func() string {
		return harness.Command(s.t, "", "sh", "-c", `cat "$0" $(find "$1" -path '*/protocol/*' -type f)`, s.Node("mail").Log, s.Data).OK(s.t).Stdout
	}
	text := harness.Shows(s.t, within, logs, "smtp_auth_failed", "AUTH PLAIN 454")
	harness.Has(s.t, text, "!Horse", "!"+base64.StdEncoding.EncodeToString([]byte("\x00shop\x00" + password))[:16])
}
