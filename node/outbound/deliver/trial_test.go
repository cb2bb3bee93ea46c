package deliver

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestATrialSendsNoMessage(t *testing.T) {
	const trouble = "451 4.3.0 local error"
	for name, c := range map[string]struct {
		script func(string, string) string
		padded bool
		want   string // the verbs after the greeting
		fails  string
	}{
		"a sound host":            {script: saying("", ""), want: "MAIL RCPT QUIT"},
		"with padding":            {script: saying("", ""), padded: true, want: strings.Repeat("NOOP ", hostRounds) + "MAIL RCPT QUIT"},
		"one bad domain":          {script: saying("RCPT u0", trouble), want: "MAIL RCPT RCPT QUIT"},
		"greylisting":             {script: saying("RCPT", "450 4.2.0 Greylisted"), want: "MAIL RCPT QUIT"},
		"an unknown recipient":    {script: saying("RCPT", "550 5.1.1 no such user"), want: "MAIL RCPT QUIT"},
		"trouble with everybody":  {script: saying("RCPT", trouble), want: "MAIL RCPT RCPT QUIT", fails: trouble},
		"trouble with the sender": {script: saying("MAIL", trouble), want: "MAIL QUIT", fails: trouble},
		"silence":                 {script: saying("RCPT", "hang"), want: "MAIL RCPT", fails: "late"},
		"no greeting":             {script: saying("CONNECT", "hang"), fails: "late"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var verbs []string
				hosts := newHostsABC("pipelining+chunking", func(verb, line string) string {
					verbs = append(verbs, verb)
					return c.script(verb, line)
				})
				hop := hosts.hop()
				hop.Hosts = hop.Hosts[:1]
				r := hosts.agent().Try(t.Context(), hop, mail.Trial{
					Within: 4 * time.Second, Padded: c.padded, From: mail.Address{Local: "me", Domain: "here.example"},
					To: []mail.Address{{Local: "u0", Domain: "x.example"}, {Local: "u1", Domain: "y.example"}},
				})
				hosts.dialer.wg.Wait()
				fails := ""
				if r.Late {
					fails = "late"
				} else if r.Failure != nil {
					fails = r.Failure.Reply.String()
				}
				verbs = slices.DeleteFunc(verbs, func(v string) bool { return v == "CONNECT" || v == "EHLO" })
				if got := strings.Join(verbs, " "); got != c.want || fails != c.fails {
					t.Errorf("sent %q and failed with %q; want %q and %q", got, fails, c.want, c.fails)
				}
			})
		})
	}
}
