//go:build integration

// Package onward proves what becomes of what a sender asked for, at a next hop
// that lacks it: a Postfix, which has no BINARYMIME, DELIVERBY, MT-PRIORITY or
// REQUIRETLS. The mail goes from the far end of the organisation, so it all has to
// travel between nodes first.
package onward

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// chunk sends a whole message by BDAT.
func chunk(s *harness.Dialogue, content string) {
	s.Say(fmt.Sprintf("BDAT %d LAST\r\n%s", len(content), strings.TrimSuffix(content, "\r\n")), "250")
}

func organization(t *testing.T, smartHost string) string {
	org := strings.ReplaceAll(harness.Demo(t), "[127.0.0.1]:2599", smartHost)
	const edge = "  authentication: {basicInClear: true}\n  outbound: {masqueradeDomain: masked.test, heloName: gate.masked.test}\n"
	for server, settings := range map[string]string{
		"oslo-1":  "  relay: {networks: [127.0.0.0/8]}\n  protocol: {maxHold: 1h, holdForAnyone: true}\n",
		"paris-1": edge, "paris-2": edge, // either may be the one that sends
	} {
		head := "name: " + server + "-smtp\nspec:\n"
		if !strings.Contains(org, head) {
			t.Fatalf("the demo has no %q", head)
		}
		org = strings.Replace(org, head, head+settings, 1)
	}
	return org + `
---
kind: SMTPConnector
name: pulled
spec:
  routingGroup: paris
  localBridgeheads: [paris-1]
  smartHosts: ["` + smartHost + `"]
  addressSpaces: ["SMTP:clear.outside.test"]
  remoteTriggered: true
  triggerAccounts: [alice]
  etrnNetworks: [127.0.0.0/8]
`
}

func TestOnward(t *testing.T) {
	postfix := harness.StartPostfix(t, "outside.test", nil)
	c := harness.Up(t, organization(t, postfix.Host()))
	oslo, paris := c.Node("oslo-1").SMTP, c.Node("paris-1").SMTP
	outside := func(id string) string { return harness.Arrives(t, 30*time.Second, postfix.Known, id) }
	letter := func(id, rest string) string {
		return "From: Olav <olav@example.test>\r\nTo: <known@outside.test>\r\nSubject: " + id + "\r\nMessage-ID: <" + id + "@example.test>\r\n" + rest
	}

	t.Run("binary content is converted at the edge", func(t *testing.T) {
		octets := "\x00\x01\nline\r\xff\xfe " + strings.Repeat("long", 1000)
		s := harness.Dial(t, oslo)
		s.Say("MAIL FROM:<olav@example.test> BODY=BINARYMIME BY=600;N MT-PRIORITY=3 ENVID=e1", "250")
		s.Say("RCPT TO:<known@outside.test> NOTIFY=FAILURE", "250")
		chunk(s, letter("binary-1", "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\nContent-Transfer-Encoding: binary\r\n\r\n"+
			"--b\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\nGr\u00fc\u00dfe\r\n--b\r\nContent-Type: application/octet-stream\r\nContent-Transfer-Encoding: binary\r\n\r\n"+octets+"\r\n--b--\r\n"))
		s.Say("QUIT", "221")
		m := outside("binary-1@")
		// What others decode.
		py := harness.Command(t, m, harness.Program(t, "python3"), "-c", "import sys,email,base64\n"+
			"m=email.message_from_bytes(sys.stdin.buffer.read())\nfor p in m.walk():\n  if not p.is_multipart(): print(p['content-transfer-encoding'], base64.b64encode(p.get_payload(decode=True)).decode())\n"+
			"print(m['from'], m['return-path'])").OK(t).Stdout
		want := []string{"8bit " + base64.StdEncoding.EncodeToString([]byte("Gr\u00fc\u00dfe")), "base64 " + base64.StdEncoding.EncodeToString([]byte(octets)),
			"Olav <olav@masked.test> <olav@masked.test>"}
		if got := strings.Split(strings.TrimSpace(py), "\n"); strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("decoded\n%.600s\nwant\n%.600s", py, strings.Join(want, "\n"))
		}
		if !strings.Contains(m, "from gate.masked.test") {
			t.Errorf("HELO has another name:\n%.1000s", m)
		}
		// RFC 2852: the clock stops at a host without DELIVERBY, which is reported.
		report := c.WaitMail(20*time.Second, "oslo-1", "olav@example.test", "Action: relayed")
		if !strings.Contains(report, "Original-Envelope-Id: e1") {
			t.Errorf("the report has no envelope ID:\n%s", report)
		}
	})

	t.Run("return rather than relay without a clock", func(t *testing.T) {
		s := harness.Dial(t, oslo)
		s.Say("MAIL FROM:<olav@example.test> BY=600;R", "250")
		s.Say("RCPT TO:<known@outside.test>", "250")
		chunk(s, letter("by-return-1", "\r\nx\r\n"))
		if m := c.WaitMail(20*time.Second, "oslo-1", "olav@example.test", "by-return-1"); !strings.Contains(m, "Status: 5.3.3") {
			t.Errorf("the report has another status:\n%s", m)
		}
	})

	t.Run("REQUIRETLS comes back", func(t *testing.T) {
		s := harness.Dial(t, oslo)
		s.StartTLS(&tls.Config{InsecureSkipVerify: true})
		s.Say("MAIL FROM:<olav@example.test> REQUIRETLS", "250")
		s.Say("RCPT TO:<known@outside.test>", "250")
		chunk(s, letter("requiretls-1", "\r\na secret\r\n"))
		m := c.WaitMail(20*time.Second, "oslo-1", "olav@example.test", "requiretls-1")
		if !strings.Contains(m, "Status: 5.7.30") || strings.Contains(m, "a secret") {
			t.Errorf("the report should have 5.7.30 and no content (RFC 8689):\n%s", m)
		}
	})

	t.Run("held", func(t *testing.T) {
		s := harness.Dial(t, oslo)
		before := time.Now()
		s.Say("MAIL FROM:<olav@example.test> HOLDFOR=4", "250")
		s.Say("RCPT TO:<known@outside.test>", "250")
		chunk(s, letter("held-1", "\r\nx\r\n"))
		list := c.Ctl("queue", "list").OK(t).Stdout
		if !strings.Contains(list, "Deferred delivery") || !strings.Contains(list, "the time that its sender asked for") {
			t.Errorf("queue list:\n%s", list)
		}
		c.Kill("oslo-1")
		outside("held-1@")
		if took := time.Since(before); took < 3*time.Second {
			t.Errorf("arrived after %v", took)
		}
		// On a busy machine it may have left before the end of its node.
		harness.AwaitPort(t, oslo)
	})

	pull := func(t *testing.T, id string) {
		t.Helper()
		s := harness.Dial(t, oslo)
		s.Say("MAIL FROM:<olav@example.test>", "250")
		s.Say("RCPT TO:<known@clear.outside.test>", "250")
		chunk(s, letter(id, "\r\nx\r\n"))
		harness.Eventually(t, 20*time.Second, func() error {
			return harness.Contains(c.Ctl("queue", "list").OK(t).Stdout, "remote", "ETRN, ATRN or TURN")
		})
	}

	t.Run("ETRN", func(t *testing.T) {
		pull(t, "etrn-1")
		s := harness.Dial(t, paris)
		s.Say("ETRN elsewhere.test", "459 4.7.1")
		s.Say("ETRN clear.outside.test", "253")
		outside("etrn-1@")
	})

	t.Run("ATRN", func(t *testing.T) {
		pull(t, "atrn-1")
		s := harness.Dial(t, paris)
		s.Say("AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00alice\x00demo-password")), "235")
		s.Say("ATRN elsewhere.test", "450")
		s.Say("ATRN clear.outside.test", "250")
		// The roles have changed (RFC 2645 section 5.3).
		got := serve(t, s)
		if !strings.Contains(got, "atrn-1@") {
			t.Errorf("got %q", got)
		}
		harness.Eventually(t, 10*time.Second, func() error {
			return harness.Contains(c.Ctl("queue", "list").OK(t).Stdout, "!ETRN, ATRN or TURN")
		})
	})
}

// serve takes one message as a server would, and returns it.
func serve(t *testing.T, s *harness.Dialogue) (content string) {
	t.Helper()
	answer := func(text string) { harness.Must(t, s.Text.PrintfLine("%s", text)) }
	answer("220 client.test")
	for {
		line, err := s.Text.ReadLine()
		harness.Must(t, err)
		switch verb, _, _ := strings.Cut(line, " "); verb {
		case "DATA":
			answer("354 go on")
			text, err := s.Text.ReadDotBytes()
			harness.Must(t, err)
			content += string(text)
			answer("250 taken")
		case "QUIT":
			answer("221 bye")
			return content
		default:
			answer("250 ok")
		}
	}
}
