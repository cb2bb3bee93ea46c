//go:build integration

// Package replay holds `postroadctl replay` against what a running cluster has really done.
package replay

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

//go:embed testdata/organization.yaml
var organization string

type report struct {
	Recipients, Same int
	Differences      []struct {
		Kind, Code string
		Recipients int
	}
}

func (r report) String() string {
	return fmt.Sprintf("%d of %d the same %v", r.Same, r.Recipients, r.Differences)
}

func TestReplay(t *testing.T) {
	first, second := harness.StartOutside(t), harness.StartOutside(t)
	names := harness.StartDNS(t, "partner.example. MX 10 mx.partner.example.\nmx.partner.example. A 192.0.2.1\n")
	c := harness.Up(t, strings.NewReplacer("FIRST", first.Host, "SECOND", second.Host, "NAMES", names.Address).Replace(organization), "--no-restart")
	// Each kind of decision has a message. The bounce goes to a mailbox.
	mail := [][2]string{
		{"ada@example.test", "x@example.com"}, {"ada@example.test", "team@example.test"}, {"ada@example.test", "nobody@example.test"},
		{"ada@example.test", "back@example.com"}, {"ada@example.test", "junk@example.com"}, {"ada@example.test", "late@example.com"},
		{"ada@example.test", "moved@example.com"}, {"ada@example.test", "over@example.com"}, {"ada@example.test", "via@example.com"},
		{"ada@example.test", "void@example.com"}, {"a@shop.example", "y@example.com"}, {"a@old.example", "z@old.example"},
	}
	// until then, mail would take the spare connector
	harness.Shows(t, time.Minute, c.Prints("route", "explain", "x@example.com", "--from", "front"), "to node back over internet")
	for i, m := range mail {
		err := c.Send("front", m[0], fmt.Sprint(i, "@test"), "text", m[1])
		if refused := m[1] == "nobody@example.test" || m[1] == "junk@example.com"; refused != (err != nil) {
			t.Fatalf("%s: %v", m[1], err)
		}
	}
	replay := func(code int, want string, args ...string) error {
		var r struct {
			report
			Replay *report
		}
		got := c.Ctl(append(args, "-o", "json")...)
		if err := json.Unmarshal([]byte(got.Stdout), &r); err == nil && r.Replay != nil {
			r.report = *r.Replay
		}
		if got.Code != code || r.String() != want {
			return fmt.Errorf("%v: %v, want %s: %+v", args, r.report, want, got)
		}
		return nil
	}
	// Replay goes through the rules of the queues itself, so it has to agree with them on each action.
	harness.Eventually(t, time.Minute, func() error { return replay(0, "12 of 12 the same []", "replay", "--tracking") })

	log := harness.TempFile(t, `May  4 08:00:01 old postfix/smtpd[1]: 1A2B3C4D5E: client=localhost[127.0.0.1]
May  4 08:00:01 old postfix/qmgr[2]: 1A2B3C4D5E: from=<a@example.test>, size=900, nrcpt=2 (queue active)
May  4 08:00:01 old postfix/smtp[3]: 1A2B3C4D5E: to=<a@partner.example>, relay=mx.partner.example[192.0.2.1]:25, status=sent (250 Ok)
May  4 08:00:01 old postfix/smtp[3]: 1A2B3C4D5E: to=<b@partner.example>, relay=forgotten.example[192.0.2.2]:25, status=sent (250 Ok)
`)
	hold := harness.TempFile(t, `{kind: MailRule, name: a, spec: {match: "sender = @shop.example or recipient = b@partner.example", action: hold}}`)
	rename := harness.TempFile(t, `{kind: MailRule, name: rename, spec: {action: rewrite, fields: [recipient], addresses: [{address: "@old.example", to: "@shop.example"}]}}`)
	for _, err := range []error{
		replay(6, "0 of 2 the same []", "replay", "--server", "front", log),
		replay(1, "1 of 2 the same [{elsewhere host 1}]", "replay", "--server", "front", "--dns", log),
		replay(1, "0 of 2 the same [{stopped relay 2}]", "replay", "--server", "back", log),
		replay(1, "1 of 2 the same [{stopped mail_rule 1}]", "replay", "--server", "front", "--dns", "--cluster", "-f", hold, log),
		replay(1, "10 of 12 the same [{stopped mail_rule 2}]", "diff", "--replay", "-f", hold),
		replay(1, "11 of 12 the same [{elsewhere host 1}]", "diff", "--replay", "-f", rename),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	if r := c.Ctl("diff", "--replay", "-f", hold); !strings.Contains(r.Stdout, "2 recipients: Mail would be held, because MailRule/a matches it.") {
		t.Errorf("%+v", r)
	}
}
