//go:build integration

package printers

import (
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

func TestReconfigure(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	second := s.install(t, "relay2.example.com")
	google := gmail().serve(t, s)
	microsoft := microsoftMailbox().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.start(t, quickStart(t))
	added := s.run(t, "postroadctl node add relay2.example.com").OK(t)
	second.start(t, regexp.MustCompile(`postroad join \S+`).FindString(added.Stdout))
	// Version 0.6.0 has none of these answers.
	newer := regexp.MustCompile(`\s*"(removesOmitted|completesAddresses|reservesQuota|sparesSigned|forwards)": true,`)
	s.write(t, "/etc/postroad/setup.json", newer.ReplaceAllString(harness.ReadFile(t, s.root+"/etc/postroad/setup.json"), ""))

	const (
		secret   = "postroad reconfigure --provider-secret-file /new.secret"
		provider = secret + " --provider microsoft365-submission --provider-tenant " + standin.Tenant + " --provider-client-id " + standin.ClientID
	)
	connector := s.prints(t, "postroadctl get SMTPConnector internet -o yaml")
	s.run(t, "postroadctl patch SMTPConnector internet credentials.expires=2099-06-30").OK(t)
	before := connector()

	t.Log("a wrong secret changes nothing, for the old provider or a new one")
	s.write(t, "/new.secret", "mistyped\n")
	harness.Must(t, s.run(t, secret).Says(1, "nothing was changed", "Username and Password not accepted"))
	harness.Must(t, s.run(t, provider+" --relay-networks 10.9.0.0/16").Says(1, "nothing was changed", "AADSTS7000215"))
	if after := connector(); after != before {
		t.Errorf("the connector was\n%s\nand is\n%s", before, after)
	}
	s.run(t, scan(t, early)).OK(t)
	google.takes(t, early)

	t.Log("a conflict names both values, and the way out")
	s.write(t, "/new.secret", microsoft.secret+"\n")
	s.run(t, "postroadctl patch SMTPConnector internet credentials.user=other@example.com").OK(t)
	harness.Must(t, s.run(t, provider).Says(1, "credentials.user has been set to other@example.com", "ask for "+devices, "--overwrite"))
	said := s.run(t, provider+" --overwrite").OK(t).Stdout
	harness.Has(t, said, "Authenticated to microsoft365-submission as "+devices, "Each further host needs the new /etc/postroad/microsoft365-submission-oauth-")
	harness.Shows(t, time.Minute, s.prints(t, explain("10.1.0.40")), microsoft.Host)
	harness.Has(t, connector(), "2099-06-30", "reserveQuota: true", "!gmail")
	s.run(t, scan(t, pat)).OK(t)
	microsoft.takes(t, pat)

	t.Log("the further host gets its secret with the same command")
	second.write(t, "/new.secret", microsoft.secret+"\n")
	harness.Has(t, second.run(t, secret).OK(t).Stdout, "Authenticated to", "Replaced /etc/postroad/microsoft365-submission-oauth-")
	harness.Shows(t, time.Minute, second.prints(t, "postroadctl doctor --one --all --check smart-host-login"), "smart-host-login", "!FAIL", "!WARN")

	t.Log("a supervisor still starts the host with the first command")
	s.stop()
	cmd := s.command(quickStart(t) + " --foreground")
	harness.Must(t, s.Start(cmd))
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	}()
	harness.Shows(t, time.Minute, s.prints(t, explain("10.1.0.40")), microsoft.Host)
}
