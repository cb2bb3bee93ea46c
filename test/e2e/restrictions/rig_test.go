//go:build integration

package restrictions

import (
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

//go:embed testdata/organization.yaml
var organization string

const within = time.Minute

// world is two nodes and the host outside.
type world struct {
	*harness.Cluster
	outside *harness.Outside
}

// refuseGone is the host outside, which knows everybody but gone@.
func refuseGone(to string) error {
	if strings.HasPrefix(to, "gone@") {
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "unknown"}
	}
	return nil
}

func start(t *testing.T, flags ...string) *world {
	outside := harness.StartRefusingOutside(t, refuseGone)
	return &world{harness.Up(t, strings.Replace(organization, "OUTSIDE", outside.Host, 1), flags...), outside}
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
	s := harness.Dial(t, w.Node("front").SMTP)
	defer s.Conn.Close()
	if l.account != "" {
		s.Say("AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00"+l.account+"\x00secret")), "235")
	}
	s.Say(strings.TrimSpace("MAIL FROM:<"+address(l.from)+"> "+l.mail), "250")
	for _, r := range to {
		name, want, refused := strings.Cut(r, " ")
		if !refused {
			want = "250"
		}
		s.Say(strings.TrimSpace("RCPT TO:<"+address(name)+"> "+l.rcpt), want)
	}
	if l.subject != "" {
		text := "From: <" + address(l.from) + ">\r\nSubject: " + l.subject + "\r\n\r\n"
		s.Say("DATA", "354")
		s.Say(text+strings.Repeat("x", max(l.size-len(text)-2, 1))+"\r\n.", "250")
	}
}

// mail is all that somebody has got.
func (w *world) mail(who string) []string {
	return slices.Concat(w.Mailbox("front", address(who)), w.Mailbox("back", address(who)), w.outside.Mailbox(who))
}

func (w *world) gets(t *testing.T, who string, texts ...string) {
	t.Helper()
	harness.Arrives(t, within, func() []string { return w.mail(who) }, texts...)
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
	if n := len(harness.With(w.mail(who), texts...)); n != want {
		t.Errorf("%s has %d messages with %q, want %d", who, n, texts, want)
	}
}
