//go:build integration

package everyday

import (
	"cmp"
	"encoding/base64"
	"strings"
	"testing"
	"unicode"
)

func TestEverydayMail(t *testing.T) {
	s := newSite(t)
	t.Run("replies", s.replies)
	t.Run("in", s.in)
	t.Run("out", s.out)
	t.Run("reports", s.reports)
	t.Run("postmaster", s.postmaster)
}

const token = "0123456789012345678901234567890123456789012345678901234567890123456789"

func hops(n int) string {
	return strings.Repeat("Received: from a.test by b.test; Mon, 2 Mar 2026 10:00:00 +0000\n", n) + "Subject: far"
}

func (s *site) replies(t *testing.T) {
	const from, restricted = "MAIL FROM:<" + pat + "> SMTPUTF8|", "|RCPT TO:<pat@partner.test>"
	const data = from + "RCPT TO:<" + ada + ">|DATA|"
	app := "AUTH PLAIN " + base64.StdEncoding.EncodeToString([]byte("\x00app\x00secret")) + "|"
	for _, c := range [][2]string{
		{from + "RCPT TO:<staff@example.test>", "550 5.7.1"},
		{from + "RCPT TO:<Staff+x@example.test>", "550 5.7.1"},
		{from + `RCPT TO:<"staff+"@example.test.>`, "550 5.7.1"},
		{from + "RCPT TO:<former+x@shop.test>", "550 5.7.1"},
		{from + "RCPT TO:<bu\u0308ro+x@shop.test>", "550 5.7.1"},
		{from + "RCPT TO:<staff+council@example.test>", "250"},
		{from + "RCPT TO:<unknown+x@example.test>", "550 5.1.1"},
		{"MAIL FROM:<anybody@spam.test>", "554 5.1.0"},
		{"MAIL FROM:<pest+x@outside.test>", "250"},
		{"MAIL FROM:<pest@outside.test>", "554 5.1.0"},
		{"MAIL FROM:<anybody@example.test>" + restricted, "250"},
		{"MAIL FROM:<pat@outside.test>" + restricted, "550 5.7.1"},
		{"MAIL FROM:<intern+x@example.test>" + restricted, "550 5.7.1"},
		{"MAIL FROM:<bob+x@example.test>" + restricted, "550 5.7.1"},
		{"MAIL FROM:<anybody@shop.test>" + restricted, "550 5.7.1"}, // is not Ada, who only gets its mail
		{app + "MAIL FROM:<anybody@shop.test>", "250"},
		{app + "MAIL FROM:<bob+x@example.test>", "250"},
		{app + "MAIL FROM:<ada+bob@example.test>", "550 5.7.1"},
		{"VRFY ada+x@example.test", "250 2.1.5 Ada Byron <ada+x@example.test>"},
		{"VRFY ada", "250 2.1.5 Ada Byron <ada@example.test>"},
		{"VRFY anybody@shop.test", "250 2.1.5 <anybody@shop.test>"},
		{"VRFY postmaster@example.test", "250"},
		{"VRFY unknown@example.test", "550 5.1.1"},
		{data + strings.ReplaceAll(hops(100), "\n", "\r\n") + "\r\n\r\n.", "554 5.4.6"},
		// What is mended in a header does not include its line ends.
		{data + "From pat Mon Mar  2 10:00:00 2026\nSubject: x\r\n\r\n.", "554 5.6.0"},
		{data + "Subject: x\r\n\r\ntext\n.\nMAIL FROM:<" + ada + ">\r\n.", "554 5.6.0"},
		{"EHLO odd name\nNOOP", "500"},
	} {
		if got := s.talk(t, "front", strings.Split("EHLO client.test|"+c[0], "|")...); !strings.HasPrefix(got, c[1]) {
			t.Errorf("%.150q: %s, want %s", c[0], got, c[1])
		}
	}
	if got := s.talk(t, "back", "EHLO (none)"); !strings.HasPrefix(got, "501") {
		t.Errorf("with strictHello: %s", got)
	}
}

func (s *site) in(t *testing.T) {
	const named = `To: "Ada Byron" <ada@example.test>`
	s.carry(t, ada, "Message-ID: ", []letter{
		{name: "long sender", from: "SRS0=" + token + "@outside.test", want: "Return-Path: <SRS0=" + token},
		{name: "long recipient", to: "tickets-" + token + "@example.test"},
		{name: "dots", to: "a..da.@example.test"},
		{name: "combining mark", params: "SMTPUTF8", to: "zoe\u0308+x@example.test", head: "To: zoe\u0308@example.test", want: "Ada Byron"},
		{name: "tag", to: "ada+" + token + "@example.test", head: "To: ada+x@example.test", want: `To: "Ada Byron" <ada+x@example.test>`},
		{name: "catch-all", to: "anybody@shop.test", head: "To: Sales <anybody@shop.test>", want: "To: Sales <anybody@shop.test>"},
		{name: "address as name", head: "To: ada@example.test <ada@example.test>", want: named},
		{name: "comma in name", head: "To: Engines, Ltd. <ada@example.test>", want: named},
		{name: "colon in name", head: "To: Desk: Floor 2 <ada@example.test>", want: named},
		{name: "brackets in name", head: "To: Ada [Lab] <ada@example.test>", want: named},
		{name: "semicolons", head: "To: ada@example.test; Pat <pat@outside.test>", want: named + `, "Pat" <pat@outside.test>`},
		{name: "other charset", head: "To: ada@example.test, =?koi8-r?b?79zR?= <pat@outside.test>", want: named + ", Оэя <"},
		{name: "stray address", head: "To: ada@example.test,\npat@outside.test", want: named + ", pat@outside.test"},
		{name: "mbox line", head: "From pat Mon Mar  2 10:00:00 2026\nTo: ada@example.test", want: named},
		{name: "99 hops", head: hops(99)},
	})
}

func (s *site) out(t *testing.T) {
	s.carry(t, pat, "Message-ID: ", []letter{
		{name: "long addresses", from: "ada+" + token + "@example.test", to: "reply+" + token + "@outside.test", want: "X-Original-To: reply+" + token},
		{name: "dots", to: "p..at.@outside.test", want: "p..at."},
		{name: "restricted", from: "ada+x@example.test", to: "pat@partner.test"},
		{name: "hello umlaut", hello: "Büro-Drucker", want: "from [127.0.0.1] ("},
		{name: "hello blanks", hello: "Pat's old PC", want: "from [127.0.0.1] ("},
		{name: "hello none", hello: "(none)", want: "from [127.0.0.1] ("},
		{name: "mbox line", head: "From jörg Mon Mar  2 10:00:00 2026\nSubject: scan", want: "Subject: scan"},
		{name: "stray line", head: "Subject: one\nand zwölf", want: "Subject: one and zwölf"},
		{name: "99 hops", head: hops(99)},
		{name: "undeclared", head: "Subject: Grüße", body: "Köln", want: "Subject: Grüße"},
		{name: "declared", params: "SMTPUTF8 BODY=8BITMIME", head: "From: Jörg <j@example.test>", want: "From: Jörg <j@example.test>"},
		{name: "latin-1", head: "Subject: caf\xe9", want: "Subject: =?unknown-8bit?b?Y2Fm6Q==?="},
		{name: "half encoded", head: "Subject: für =?utf-8?q?J=C3=B6rg?= Müller", want: "Subject: für Jörg Müller"},
		{name: "many recipients", head: "Cc: " + strings.Repeat("pat@outside.test,\n ", 99) + "Jörg <j@outside.test>", want: "Jörg <"},
		{name: "file name", head: "Content-Type: text/plain; name=Maß.txt", want: "name*=utf-8''Ma%C3%9F.txt"},
	})
}

func (s *site) reports(t *testing.T) {
	const subject = "Subject: Grüße"
	const signed = "\nMIME-Version: 1.0\nContent-Type: multipart/signed; boundary=s"
	s.carry(t, nobody, "In-Reply-To: ", []letter{
		{name: "undeclared", head: subject, body: "Köln", want: "  " + subject},
		{name: "declared", params: "SMTPUTF8", head: subject, body: "Köln", want: "  " + subject},
		{name: "header only", params: "RET=HDRS", head: subject, want: "  " + subject},
		{name: "latin-1", head: "Subject: Gr\xfc\xdfe", want: "  " + subject},
		{name: "encoded", head: "Subject: =?iso-8859-2?q?=A3=F3d=BC?=", want: "  Subject: Łódź"},
		{name: "long sender", from: "bounce-" + token + "@outside.test", want: "To: bounce-" + token},
		{name: "domain beyond ASCII", params: "SMTPUTF8", from: "pat@ｏutside.test", want: "To: " + pat},
		{name: "address in the envelope", params: "SMTPUTF8", to: "jörg@outside.test", want: "Status: 5.6.7"},
		{name: "address in the header", to: pat, head: "From: jörg@outside.test", want: "Status: 5.6.3"},
		{name: "signed", to: pat, head: subject + signed, body: "--s\n\nKöln\n--s--", want: "Köln"},
		{name: "unknown encoding", to: pat, head: "Content-Transfer-Encoding: 8-bits", body: "Köln", want: "Köln"},
	})
}

// carry sends each letter, by default to one recipient, and reads the message that has its ID
// in a field.
func (s *site) carry(t *testing.T, to, field string, letters []letter) {
	mailbox := s.postfix.Known
	if to == ada {
		mailbox = s.inside
	}
	for _, l := range letters {
		t.Run(l.name, func(t *testing.T) {
			l.to = cmp.Or(l.to, to)
			raw := await(t, mailbox, field+s.send(t, l))
			if text := read(t, raw); !strings.Contains(text, l.want) {
				t.Errorf("no %q in:\n%s", l.want, text)
			}
			for line := range strings.Lines(raw) {
				if len(line) > 999 || to != ada && strings.ContainsFunc(line, func(r rune) bool { return r > unicode.MaxASCII }) {
					t.Errorf("a line that cannot travel: %.100q", line)
				}
			}
		})
	}
}

// Mail for the postmaster waits until there is one; nobody waits with it.
func (s *site) postmaster(t *testing.T) {
	field := "Message-ID: " + s.send(t, letter{to: "Postmaster," + ada + ",postmaster@example.test"})
	await(t, s.inside, field)
	const chief = "kind: Recipient\nname: chief\nspec: {addresses: [postmaster@example.test], mailbox: {homeServer: front}}\n"
	s.Apply(chief).OK(t)
	await(t, func() []string { return s.Mailbox("front", "postmaster@example.test") }, field)
}
