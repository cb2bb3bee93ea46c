package mailrule

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// rulesOf makes the rules r0, r1 and so on of the server "here".
func rulesOf(t *testing.T, specs ...string) Rules { return Of(configurationOf(t, specs...), "here") }

func configurationOf(t *testing.T, specs ...string) *directory.Configuration {
	t.Helper()
	var yaml strings.Builder
	for i, spec := range specs {
		fmt.Fprintf(&yaml, "---\n{kind: MailRule, name: r%d, spec: {%s}}\n", i, spec)
	}
	objects, err := document.DecodeYAML(strings.NewReader(yaml.String()), "rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range objects {
		o.Metadata.Guid = directory.GUID{1, byte(i)}.String()
	}
	conf, err := directory.NewConfiguration(1, objects)
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

// dialogue says at which command which rule refuses a message from a@x.test to b@y.test.
func dialogue(rules Rules) string {
	m := &Message{Node: "here", VirtualServer: "mx", Envelope: &mail.Envelope{From: mail.Address{Local: "a", Domain: "x.test"}, ClientHost: "10.1.2.3"}}
	rules = rules.Narrow(m, time.Now())
	if r := rules.RefusingAll(m); r != nil {
		return "MAIL " + r.Name
	}
	m.Recipient = mail.Address{Local: "b", Domain: "y.test"}
	r, open := rules.Refusing(m)
	if r != nil {
		return "RCPT " + r.Name
	} else if !open {
		return "accepted"
	}
	m.Content = &Content{Header: header.Fields{"Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=\r\n 12\r\n"}, MessageID: "1@x.test", Size: 2000}
	if r, _ = rules.Refusing(m); r != nil {
		return "DATA " + r.Name
	}
	return "accepted after DATA"
}

func TestWhenARuleRefuses(t *testing.T) {
	const all = "action: refuse, match: sender = a@x.test"
	for _, c := range []struct {
		want  string
		rules []string
	}{
		{"MAIL r0", []string{"action: refuse, match: client = 10.0.0.0/8 and virtualserver = mx and submitter = stranger and node = here"}},
		{"MAIL r0", []string{all + " or header.Subject = x"}},
		{"RCPT r0", []string{all + " and recipient != c@y.test"}},
		{"DATA r0", []string{`action: refuse, match: 'header.Subject =~ "^grüße \d+$" and header != X-Spam'`}},
		{"DATA r0", []string{"action: refuse, match: size > 1K and message-id = 1@x.test"}},
		{"accepted after DATA", []string{"action: refuse, match: size > 2K"}},
		{"accepted", []string{"action: refuse, match: size > 1K and recipient = c@y.test"}},
		{"accepted", []string{all + ", servers: [there]"}},
		{"accepted", []string{all + ", expires: 2001-01-01T00:00:00Z"}},

		// The address may be an alias or be rewritten, and the queue's rule would then miss the message.
		{"MAIL r1", []string{"action: discard, match: recipient = b@y.test", all}},
		{"RCPT r1", []string{"action: hold, match: sender = a@x.test", "action: refuse, match: recipient = b@y.test"}},
		{"MAIL r1", []string{"action: redirect, to: scanner.test, match: sender = a@x.test", all}},
		{"MAIL r0", []string{all, "action: hold, match: sender = a@x.test"}},
		{"RCPT r0", []string{"action: refuse, temporary: true, match: recipient = b@y.test", all}},
	} {
		if got := dialogue(rulesOf(t, c.rules...)); got != c.want {
			t.Errorf("%q: %s, want %s", c.rules, got, c.want)
		}
	}
	if rules := rulesOf(t, "action: hold, match: size > 0"); rules != nil {
		t.Errorf("without a refuse rule, a dialogue asks %v", rules)
	}
}

func TestReplyIsOneLineOfASCII(t *testing.T) {
	r := rulesOf(t, `action: refuse, temporary: true, match: size > 0, reason: "zu groß\r\n250 ok"`)[0].Reply()
	if got := fmt.Sprint(r.Code, " ", r.Status, r.Lines); got != "451 4.7.1 [Refused by rule r0: zu gro? 250 ok]" {
		t.Error(got)
	}
}
