//go:build integration

package printers

import (
	"fmt"
	"os"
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
	harness.Has(t, said, "Authenticated to microsoft365-submission as "+devices, "relay2", "/etc/postroad/microsoft365-submission-oauth-")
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

// The second site has two connectors of its own, which read the same file as the connector of init.
func TestReconfigureAtASecondSite(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	lyon := s.install(t, "lyon.example.com")
	google := gmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.start(t, quickStart(t))
	added := s.run(t, "postroadctl node add lyon.example.com --group lyon").OK(t)
	lyon.start(t, regexp.MustCompile(`postroad join \S+`).FindString(added.Stdout))
	const reconfigure, file = "postroad reconfigure --provider-secret-file /provider.secret", "/etc/postroad/gmail.secret"
	addConnector := func(name, space, user string) {
		s.run(t, fmt.Sprintf("postroadctl apply -f - <<'EOF'\n{kind: SMTPConnector, name: %s, spec: {routingGroup: lyon, addressSpaces: [%q], preset: gmail, "+
			"credentials: {user: %s, passwordFile: %s}, senderPolicy: {replaceWith: %[3]s}}}\nEOF", name, space, user, file)).OK(t)
	}
	lyon.write(t, "/provider.secret", google.secret+"\n")

	addConnector("lyon-internet", "*", devices)
	harness.Must(t, lyon.run(t, reconfigure).Says(0, "Authenticated", "Replaced "+file))
	harness.Shows(t, time.Minute, lyon.prints(t, "postroadctl route explain "+pat), "lyon-internet")
	lyon.run(t, "swaks --server 127.0.0.1 --from scan@mfp3.local --to "+pat).OK(t)
	_, content := google.takes(t, pat)
	harness.Has(t, content, "by lyon.example.com", "!by relay.example.com")

	t.Log("a wrong secret changes nothing")
	lyon.write(t, "/provider.secret", "mistyped\n")
	harness.Must(t, lyon.run(t, reconfigure).Says(1, "nothing was changed", "SMTPConnector/lyon-internet"))
	harness.Has(t, harness.ReadFile(t, lyon.root+file), google.secret)

	t.Log("the secret must work for each connector that reads the file")
	lyon.write(t, "/provider.secret", google.secret+"\n")
	addConnector("lyon-shop", "shop.example", "other@example.com")
	harness.Must(t, lyon.run(t, reconfigure).Says(1, "nothing was changed", "SMTPConnector/lyon-shop"))
	addConnector("lyon-shop", "shop.example", devices)

	t.Log("the node can read a file that was copied by hand")
	harness.Must(t, os.Chmod(lyon.root+file, 0o600))
	harness.Must(t, lyon.run(t, reconfigure).Says(0, "No changes.", "!Replaced"))
	lyon.run(t, "postroadctl doctor --one --check password-file").OK(t)
}
