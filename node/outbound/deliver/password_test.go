package deliver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// passwordSite is a [provingSite] that wants a password, on a hop without a tls setting.
func passwordSite(t *testing.T, words, nextHop string) *provingSite {
	s := newProvingSite(t, words)
	s.auth = "AUTH PLAIN"
	s.hop.ConnectorName, s.hop.Domain = "out", nextHop
	if s.hop.Kind == mail.HopSmartHost {
		s.hop.Hosts = []string{nextHop}
	}
	s.hop.Options.Account, s.hop.Options.PasswordFile = "user", filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(s.hop.Options.PasswordFile, []byte("s3cret"), 0o600); err != nil {
		t.Fatal(err)
	}
	set := s.agent.opts.Settings(s.hop)
	set.VerifyForPassword = true
	s.agent.opts.Settings = func(mail.Hop) Settings { return set }
	return s
}

// Each name leads to the host mx.x.example, which has a certificate for that name only.
func TestAForgedMXRecordDoesNotChooseWhoGetsThePassword(t *testing.T) {
	for _, c := range []struct{ words, nextHop, want string }{
		{"smart public unsigned-mx", "x.example", "2.0.0"},
		{"smart public unsigned-mx", "[mx.x.example]:587", "2.0.0"},
		{"smart public unsigned-mx", "provider.example", "4.7.0"},
		{"smart public", "provider.example", "2.0.0"},
		{"smart", "x.example", "4.7.0"},
		{"smart public stripped", "x.example", "4.7.10"},
		{"public unsigned-mx", "x.example", "2.0.0"},
		{"public unsigned-mx", "partner.example", "4.7.0"},
		{"public unsigned-mx enforce", "partner.example", "2.0.0"},
		{"testing", "x.example", "4.7.0"},
		{"tlsa", "partner.example", "2.0.0"},
		{"tlsa unsigned-mx", "partner.example", "4.7.0"},
	} {
		s := passwordSite(t, c.words, c.nextHop)
		if got := s.send(t); got != c.want || (len(s.sasl) > 0) != (c.want == "2.0.0") {
			t.Errorf("%+v: got %q, and AUTH %q", c, got, s.sasl)
		}
	}
}

func TestATLSSessionOfOtherMailVerifiesNoHost(t *testing.T) {
	s := passwordSite(t, "smart", "[mx.x.example]")
	s.conf.SetSessionTicketKeys([][32]byte{{1}})
	verifying := s.agent.opts.Settings
	s.agent.opts.Settings = func(mail.Hop) Settings { return Settings{Resolver: s} }
	if got := s.send(t); got != "2.0.0" {
		t.Fatalf("without verification: %s", got)
	}
	s.agent.opts.Settings = verifying
	if got := s.send(t); got != "4.7.0" {
		t.Errorf("with verification: %s", got)
	}
}

func TestFetchingAndChecksVerifyTheHostToo(t *testing.T) {
	const fix = "postroadctl patch SMTPConnector out tls=opportunistic"
	s := passwordSite(t, "smart", "[mx.x.example]")
	_, _, err := s.agent.Request(t.Context(), s.hop, Request{Verb: mail.ATRN})
	s.dialer.wg.Wait()
	if _, command := connectError(t, err).Fix(); command != fix || strings.Contains(err.Error(), "postroadctl") {
		t.Errorf("ATRN: the error is %q, and the command %q", err, command)
	}
	checked := s.agent.CheckEach(t.Context(), s.hop)[0]
	s.dialer.wg.Wait()
	if checked.Failed != PhaseTLS || checked.Fix.Command != fix || len(s.sasl) > 0 {
		t.Errorf("the check gives %+v, and AUTH %q", checked, s.sasl)
	}
}
