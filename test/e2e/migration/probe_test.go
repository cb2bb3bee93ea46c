//go:build integration

package migration

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/smtp"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// probe is a message that both servers get.
type probe struct {
	port                      int
	client, sender, recipient string
	subject                   string
	options                   map[string]string // of a written probe; see testdata/README.md
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// randomProbe draws from the addresses that the tables of the tests name, and their neighbours.
func randomProbe(r *rand.Rand, ports []int) probe {
	return probe{
		port: pick(r, ports...),
		client: pick(r, "127.0.0.1", "127.0.0.1", "10.20.4.11", "10.20.4.11", "10.20.4.11", "10.20.4.200", "10.20.8.5", "10.20.8.5", "10.20.66.7", "10.99.0.1",
			"203.0.113.9", "203.0.113.66"),
		sender: pick(r, "scan@mfp3.example.test", "cron@app.example.test", "billing@corp.example.test", "Ada@corp.example.test", "alarm@corp.example.test",
			"news@shop.example.test", "root@db1.corp.example.test", "www@web.lab.corp.example.test", "offer@spam.example.test", "friend@mail.spam.example.test",
			"scanner", ""),
		recipient: pick(r, "joe@elsewhere.example.test", "joe@elsewhere.example.test", "joe@elsewhere.example.test", "kim@partner.example.test",
			"boss@partner.example.test",
			"lea@eu.partner.example.test", "ada@corp.example.test", "Bob@corp.example.test", "info@corp.example.test", "nobody-here@corp.example.test",
			"eve@lab.corp.example.test",
			"eve@other.corp.example.test", "sales@brand.example.test", "typo@brand.example.test", "ada@old.example.test", "nobody-here@localhost",
			"backup-job@localhost"),
		subject: pick(r, "Scan", "Scan", "Invoice 7", "cheap pills", "Test page"),
	}
}

// reply is the code of the first refusal, or 250, and what else the probe asks to see of the dialogue.
type reply struct {
	code int
	seen string
}

func (p probe) send(t *testing.T, server, id string) reply {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(p.client)}}).Dial("tcp", server)
	harness.Must(t, err)
	defer conn.Close()
	harness.Must(t, conn.SetDeadline(time.Now().Add(2*time.Minute)))
	r := reply{code: 250}
	config := &tls.Config{InsecureSkipVerify: true, ServerName: p.options["sni"], VerifyConnection: func(s tls.ConnectionState) error {
		r.seen += " shows " + s.PeerCertificates[0].Subject.CommonName
		return nil
	}}
	if p.options["tls12"] != "" {
		config.MaxVersion = tls.VersionTLS12
	}
	if p.options["tls10"] != "" {
		config.MinVersion, config.MaxVersion = tls.VersionTLS10, tls.VersionTLS10
	}
	if p.options["tls"] == "implicit" {
		conn = tls.Client(conn, config)
	}
	if p.options["talk"] != "" {
		r.seen += p.commands(textproto.NewConn(conn))
		return r
	}
	err = p.talk(conn, config, id)
	if refusal := (*textproto.Error)(nil); errors.As(err, &refusal) {
		r.code = refusal.Code
	} else if err != nil && strings.Contains(err.Error(), "protocol version") {
		r = reply{seen: " no handshake"}
	} else if err != nil {
		t.Fatalf("%+v: %v", p, err)
	}
	return r
}

// commands sends the commands of the option talk.
func (p probe) commands(c *textproto.Conn) (seen string) {
	all := ""
	if p.options["early"] == "" {
		_, all, _ = c.ReadResponse(0)
	} else { // postscreen does not finish its greeting for such a client
		err := c.PrintfLine("NOOP")
		for line := "220"; err == nil && strings.HasPrefix(line, "220"); {
			line, err = c.ReadLine()
		}
	}
	if p.options["show"] == "greeting" {
		return " " + all
	}
	for command := range strings.SplitSeq(p.options["talk"], ";") {
		_ = c.PrintfLine("%s", strings.ReplaceAll(command, " + ", "\r\n")) // the reply shows a connection that has ended
		code, text, _ := c.ReadResponse(0)
		all += text
		if strings.HasPrefix(command, "VRFY") || strings.HasPrefix(command, "ETRN") {
			seen += fmt.Sprint(" done=", code == 250)
		} else {
			seen += fmt.Sprint(" ", code/100)
		}
	}
	if keyword := p.options["show"]; keyword != "" {
		seen += fmt.Sprint(" ", keyword, "=", strings.Contains(all, keyword))
	}
	return seen
}

// password signs in with or without TLS, which smtp.PlainAuth refuses.
type password string

func (p password) Start(*smtp.ServerInfo) (string, []byte, error) {
	return "PLAIN", []byte("\x00" + strings.Replace(string(p), ":", "\x00", 1)), nil
}

func (password) Next([]byte, bool) ([]byte, error) { return nil, nil }

func (p probe) talk(conn net.Conn, config *tls.Config, id string) error {
	c, err := smtp.NewClient(conn, "relay")
	if err != nil {
		return err
	}
	defer c.Quit()
	if err = c.Hello(cmp.Or(p.options["helo"], "device.example.test")); err == nil && p.options["tls"] == "yes" {
		err = c.StartTLS(config)
	}
	if login := p.options["login"]; err == nil && login != "" {
		err = c.Auth(password(login))
	}
	if err == nil {
		err = c.Mail(p.sender)
	}
	for to := range strings.SplitSeq(p.recipient, ",") {
		if err == nil {
			err = c.Rcpt(to)
		}
	}
	if err != nil {
		return err
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, p.message(id))
	return errors.Join(err, w.Close())
}

func (p probe) message(id string) string {
	author := "Device <" + p.sender + ">"
	if len(p.sender) < len("a@example.test") {
		author = "daemon@mfp3.example.test"
	}
	fields := []string{"From: " + author, "To: Some One <someone@db1.corp.example.test>, ada@old.example.test", "Reply-To: cron@app.example.test",
		"Subject: " + p.subject, "X-Originating-IP: [" + p.client + "]", "X-Mailer: Copier 3", "MIME-Version: 1.0", "X-Probe: " + id}
	replaced, _, _ := strings.Cut(p.options["header"], ":")
	fields = slices.DeleteFunc(fields, func(f string) bool {
		return strings.HasPrefix(f, replaced+":") || strings.HasPrefix(f, p.options["without"]+":")
	})
	if replaced != "" {
		fields = append(fields, p.options["header"])
	}
	if lines, _ := strconv.Atoi(p.options["fold"]); lines > 0 {
		fields = append(fields, "X-Folded:"+strings.TrimPrefix(strings.Repeat("\r\n "+strings.Repeat("x", 900), lines), "\r\n"))
	}
	if p.options["nul"] != "" {
		fields = append(fields, "X-Relayed: a\x00b")
	}
	body := p.options["body"]
	if name := p.options["attach"]; name != "" {
		fields = append(fields, "Content-Type: multipart/mixed; boundary=--=_b")
		body = "----=_b\r\n\r\nhello\r\n----=_b\r\nContent-Disposition: attachment;\r\n filename=\"" + name + "\"\r\n\r\nMZ\r\n----=_b--\r\n"
	}
	hops, _ := strconv.Atoi(p.options["hops"])
	size, _ := strconv.Atoi(p.options["size"])
	return strings.Repeat("Received: from pc ([10.9.9.9]) by inside.example.test; Mon, 2 Jun 2025 09:10:00 +0000\r\n", hops) +
		strings.Join(fields, "\r\n") + "\r\n\r\n" + body + strings.Repeat("text\r\n", 1+size/6)
}
