package restrictions

import (
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/deploy/e2e/harness"
)

//go:embed testdata/organization.yaml
var organization string

const within = time.Minute

// world is two nodes and the host outside, which knows everybody but gone@.
type world struct {
	*harness.Cluster
	mu      sync.Mutex
	outside map[string][]string // messages by recipient
}

func start(t *testing.T, flags ...string) *world {
	w := &world{outside: map[string][]string{}}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return &session{w: w}, nil }))
	s.Domain = "mx.outside.test"
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
	w.Cluster = harness.Up(t, strings.Replace(organization, "OUTSIDE", fmt.Sprintf("[127.0.0.1]:%d", l.Addr().(*net.TCPAddr).Port), 1), flags...)
	return w
}

type session struct {
	w    *world
	from string
	to   []string
}

func (s *session) Reset()        { s.to = nil }
func (s *session) Logout() error { return nil }

func (s *session) Mail(from string, _ *smtp.MailOptions) error {
	s.from = from
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	if strings.HasPrefix(to, "gone@") {
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "unknown"}
	}
	s.to = append(s.to, to)
	return nil
}

func (s *session) Data(r io.Reader) error {
	b, err := io.ReadAll(r)
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	for _, to := range s.to {
		s.w.outside[to] = append(s.w.outside[to], fmt.Sprintf("Return-Path: <%s>\n%s", s.from, b))
	}
	return err
}

// letter is a transaction with the node front. A name alone is an address in example.test.
type letter struct {
	account, from string
	mail, rcpt    string // parameters
	subject       string // "": it ends before DATA
	size          int
}

func address(name string) string {
	if name == "" || strings.Contains(name, "@") {
		return name
	}
	return name + "@example.test"
}

// send takes recipients with the reply that is expected, if that is not 250: "closed 550 5.7.1".
func (w *world) send(t *testing.T, l letter, to ...string) {
	t.Helper()
	conn, err := net.Dial("tcp", w.Node("front").SMTP)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * within))
	c := textproto.NewConn(conn)
	say := func(line, want string) {
		t.Helper()
		if line != "" {
			_ = c.PrintfLine("%s", line) // the reply tells
		}
		if code, text, err := c.ReadResponse(0); !strings.HasPrefix(fmt.Sprint(code, " ", text), want) {
			t.Fatalf("%+v: %.60s: %d %s (%v), want %s", l, line, code, text, err, want)
		}
	}
	say("", "220")
	say("EHLO client.test", "250")
	if l.account != "" {
		say("AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00"+l.account+"\x00secret")), "235")
	}
	say(strings.TrimSpace("MAIL FROM:<"+address(l.from)+"> "+l.mail), "250")
	for _, r := range to {
		name, want, refused := strings.Cut(r, " ")
		if !refused {
			want = "250"
		}
		say(strings.TrimSpace("RCPT TO:<"+address(name)+"> "+l.rcpt), want)
	}
	if l.subject != "" {
		text := "From: <" + address(l.from) + ">\r\nSubject: " + l.subject + "\r\n\r\n"
		say("DATA", "354")
		say(text+strings.Repeat("x", max(l.size-len(text)-2, 1))+"\r\n.", "250")
	}
}

// count is how many messages with all these texts somebody has.
func (w *world) count(who string, texts ...string) (n int) {
	all := append(w.Mailbox("front", address(who)), w.Mailbox("back", address(who))...)
	w.mu.Lock()
	defer w.mu.Unlock()
next:
	for _, m := range append(all, w.outside[who]...) {
		for _, text := range texts {
			if !strings.Contains(m, text) {
				continue next
			}
		}
		n++
	}
	return n
}

func (w *world) gets(t *testing.T, who string, texts ...string) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		if w.count(who, texts...) == 0 {
			return fmt.Errorf("%s has no message with %q", who, texts)
		}
		return nil
	})
}

// has counts when the ledgers say that all mail has ended, for each recipient.
func (w *world) has(t *testing.T, want int, who string, texts ...string) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		var ledger struct {
			Nodes []struct {
				Queued struct{ Messages, Recipients json.Number }
			}
		}
		r := w.Ctl("node", "ledger", "-o", "json")
		if err := json.Unmarshal([]byte(r.Stdout), &ledger); err != nil || len(ledger.Nodes) != 2 {
			return fmt.Errorf("ledger: %+v", r)
		}
		for _, n := range ledger.Nodes {
			if strings.Trim(string(n.Queued.Messages+n.Queued.Recipients), "0") != "" {
				return fmt.Errorf("queued: %+v", n.Queued)
			}
		}
		return nil
	})
	if n := w.count(who, texts...); n != want {
		t.Errorf("%s has %d messages with %q, want %d", who, n, texts, want)
	}
}
