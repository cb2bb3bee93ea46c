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
	for name, c := range map[string]struct {
		script func(string, string) string
		padded bool
		want   string // the verbs after the greeting
		fails  string
	}{
		"a sound host": {script: saying("", ""), want: "QUIT"},
		"with padding": {script: saying("", ""), padded: true, want: strings.Repeat("NOOP ", hostRounds) + "QUIT"},
		"silence":      {script: saying("NOOP", "hang"), padded: true, want: "NOOP", fails: "late"},
		"no greeting":  {script: saying("CONNECT", "hang"), fails: "late"},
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
				r := hosts.agent().Try(t.Context(), hop, mail.Trial{Within: 4 * time.Second, Padded: c.padded})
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
