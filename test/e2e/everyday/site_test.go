//go:build integration

// Package everyday proves that mail is carried as it really comes, also to a Postfix that
// takes nothing but 7 bits.
package everyday

import (
	"cmp"
	"fmt"
	"io"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-message"

	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	ada    = "ada@example.test"
	pat    = "pat@outside.test"
	nobody = "nobody@outside.test" // the only one whom Postfix refuses
)

type site struct {
	*harness.Cluster
	postfix *harness.Postfix
	sent    int
}

func newSite(t *testing.T) *site {
	postfix := harness.StartPostfix(t, "outside.test", nil,
		"smtpd_discard_ehlo_keywords = 8bitmime, smtputf8, silent-discard", "smtputf8_enable = no",
		"strict_8bitmime = yes", "strict_mime_encoding_domain = yes", "strict_rfc821_envelopes = yes",
		"local_header_rewrite_clients =", "hopcount_limit = 200", "in_flow_delay = 0",
		"virtual_mailbox_domains = outside.test, partner.test", "virtual_mailbox_maps = static:known/",
		"smtpd_recipient_restrictions = check_recipient_access inline:{"+nobody+"=REJECT}")
	org := strings.ReplaceAll(harness.ReadFile(t, "testdata/organization.yaml"), "POSTFIX", postfix.Host())
	return &site{Cluster: harness.Up(t, org), postfix: postfix}
}

// talk sends commands to a node, and gives the first refusal or the last reply.
func (s *site) talk(t *testing.T, node string, commands ...string) string {
	t.Helper()
	c, err := textproto.Dial("tcp", s.Node(node).SMTP)
	harness.Must(t, err)
	defer c.Close()
	for i := 0; ; i++ {
		code, text, err := c.ReadResponse(0)
		harness.Must(t, err)
		if code >= 400 || i == len(commands) {
			return fmt.Sprint(code, " ", text)
		}
		harness.Must(t, c.PrintfLine("%s", commands[i]))
	}
}

// letter is a message with LF for line ends, and what its reader is to see.
type letter struct {
	name, hello, from, params, to, head, body, want string
}

// send gives the message's ID, which is the last field of its header.
func (s *site) send(t *testing.T, l letter) string {
	t.Helper()
	s.sent++
	id := fmt.Sprintf("<%d@everyday.test>", s.sent)
	commands := []string{"EHLO " + cmp.Or(l.hello, "client.test"), "MAIL FROM:<" + cmp.Or(l.from, pat) + "> " + l.params}
	for to := range strings.SplitSeq(l.to, ",") {
		commands = append(commands, "RCPT TO:<"+to+">")
	}
	text := cmp.Or(l.head, "Subject: hello") + "\nMessage-ID: " + id + "\n\n" + cmp.Or(l.body, "text") + "\n."
	if r := s.talk(t, "front", append(commands, "DATA", strings.ReplaceAll(text, "\n", "\r\n"))...); !strings.HasPrefix(r, "250") {
		t.Fatal(r)
	}
	return id
}

func (s *site) inside() []string { return s.Mailbox("back", ada) }

// await gives the message of a mailbox that has a line in its header.
func await(t *testing.T, mailbox func() []string, line string) (found string) {
	t.Helper()
	harness.Eventually(t, time.Minute, func() error {
		for _, m := range mailbox() {
			found = strings.ReplaceAll(m, "\r\n", "\n")
			if head, _, _ := strings.Cut(found, "\n\n"); strings.Contains(head, "\n"+line) {
				return nil
			}
		}
		return fmt.Errorf("no message has %s", line)
	})
	return found
}

// read decodes the fields and parts of a message.
func read(t *testing.T, raw string) string {
	t.Helper()
	m, err := message.Read(strings.NewReader(raw))
	if m == nil {
		t.Fatalf("%v:\n%s", err, raw)
	}
	var b strings.Builder
	err = m.Walk(func(_ []int, e *message.Entity, _ error) (err error) {
		for f := e.Header.Fields(); f.Next(); {
			fmt.Fprintf(&b, "%s: %s\n", f.Key(), header.Text(f.Value()))
		}
		if !strings.HasPrefix(e.Header.Get("Content-Type"), "multipart/") {
			_, err = io.Copy(&b, e.Body)
		}
		return err
	})
	if err != nil {
		t.Fatalf("%v:\n%s", err, raw)
	}
	return b.String()
}
