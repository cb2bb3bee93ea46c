//go:build integration

package printers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// plainRelay starts a relay as init makes it, with a smart host.
func plainRelay(t *testing.T) (*site, provider) {
	s := newSite(t)
	gateway := s.gateway(t, "gateway.example.net")
	s.network.Start()
	s.start(t, relayTo+gateway.Host)
	return s, gateway
}

// withSubject waits for the message that has a subject.
func (p provider) withSubject(t *testing.T, subject string) (m standin.Message) {
	t.Helper()
	harness.Eventually(t, time.Minute, func() error {
		for _, m = range p.Accepted() {
			if strings.Contains(m.Content, "Subject: "+subject+"\r\n") {
				return nil
			}
		}
		return fmt.Errorf("%s has no message with the subject %s; its refusals are %v", p.Host, subject, p.Refusals())
	})
	return m
}

func TestAccountSendsAsDjangosDefaultSender(t *testing.T) {
	t.Parallel()
	s, gateway := plainRelay(t)
	applied := s.run(t, `postroadctl apply -f - <<'EOF'
{kind: Account, name: django, spec: {password: Correct-Horse-7, sendAs: [webmaster@localhost]}}
---
{kind: Account, name: wide, spec: {password: Correct-Horse-7, sendAs: ["*@localhost"]}}
EOF`).OK(t)
	harness.Has(t, harness.OneLine(applied.Stdout+applied.Stderr), `"@localhost"`, "NAME@localhost", `!"webmaster@localhost"`)
	s.run(t, "postroadctl patch VirtualServer submission api.bindings=127.0.0.1:8587").OK(t)
	key := strings.TrimSpace(s.run(t, "postroadctl api-keys django --add web").OK(t).Stdout)
	smtp := func(account, from, author string) func() string {
		return s.prints(t, "swaks --server 127.0.0.1:587 --tls --auth PLAIN --auth-password Correct-Horse-7 --h-Subject smtp --to "+pat+
			" --auth-user "+account+" --from "+from+" --h-From "+author)
	}
	api := func(from string) func() string {
		return func() (said string) {
			s.Visit(t, func() {
				said = harness.Command(t, "", harness.Program(t, "curl"), "--silent", "--noproxy", "*", "--cacert", s.root+"/etc/postroad/ca.crt",
					"--resolve", "relay.example.com:8587:127.0.0.1", "-H", "Authorization: Bearer "+key, "https://relay.example.com:8587/v1/messages",
					"--json", fmt.Sprintf(`{"from": %q, "to": %q, "subject": "api", "text": "text"}`, from, pat)).Stdout
			})
			return said
		}
	}
	const webmaster, refused = "webmaster@localhost", "permission to send as ceo@example.com"

	harness.Shows(t, time.Minute, api("ceo@localhost"), refused)
	harness.Has(t, smtp("django", webmaster, "ceo@localhost")(), refused)
	harness.Has(t, smtp("wide", "ceo@localhost", "ceo@localhost")(), refused)

	harness.Has(t, smtp("django", webmaster, webmaster)(), "!permission")
	harness.Has(t, api(webmaster)(), "!permission")
	for _, subject := range []string{"smtp", "api"} {
		if m := gateway.withSubject(t, subject); m.From != "webmaster@example.com" || strings.Contains(m.Content, webmaster) {
			t.Errorf("the smart host has a message from %s:\n%s", m.From, m.Content)
		}
	}
	harness.Has(t, s.run(t, "postroadctl route explain "+pat+" --account django --sender "+webmaster).OK(t).Stdout, gateway.Host, "!sendAs")
}

func TestPostmasterOfTheRelayIsItsAdministrator(t *testing.T) {
	t.Parallel()
	s, gateway := plainRelay(t)
	const ada = "ada@example.com"
	explained := func(to string) func() string {
		return s.prints(t, "postroadctl route explain "+to+" --client 127.0.0.1")
	}
	s.run(t, "postroadctl patch VirtualServer mx fqdn=smtp.example.com").OK(t)
	harness.Shows(t, time.Minute, s.prints(t, "swaks --server 127.0.0.1 --quit-after CONNECT"), "220 smtp.example.com")

	for i, c := range []struct{ to, want string }{
		{"Postmaster", ada}, {"postmaster@relay.example.com", ada}, {"POSTMASTER@Relay.Example.COM.", ada}, {"postmaster@smtp.example.com", ada},
		{"postmaster@localhost", ada}, {"postmaster@[127.0.0.1]", ada},
		{"postmaster@example.com", "postmaster@example.com"}, {"postmaster@partner.example", "postmaster@partner.example"},
	} {
		subject := fmt.Sprint("case-", i)
		s.run(t, "swaks --server 127.0.0.1 --from "+scanner+" --to "+c.to+" --h-Subject "+subject).OK(t)
		if got := gateway.withSubject(t, subject).To; !slices.Equal(got, []string{c.want}) {
			t.Errorf("mail for %s went to %s, want %s", c.to, got, c.want)
		}
		isLiteral := strings.Contains(c.to, "[") // A question does not say to which address the client connects.
		if said := explained(c.to)(); !isLiteral && strings.Contains(said, ada+" is not in the directory") != (c.want == ada) {
			t.Errorf("mail for %s goes to %s, but route explain says:\n%s", c.to, c.want, said)
		}
	}
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl track find --recipient postmaster@relay.example.com"), scanner)

	t.Log("without an administrator, the provider's postmaster gets the mail")
	s.run(t, "postroadctl patch Organization example postmaster=").OK(t)
	harness.Shows(t, time.Minute, explained("postmaster@relay.example.com"), "postmaster@example.com is not in the directory")
}
