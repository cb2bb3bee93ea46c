//go:build integration

package printers

import (
	"regexp"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

func TestReconfigureIsReviewed(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	second := s.install(t, "relay2.example.com")
	google := gmail().serve(t, s)
	hve := highVolumeEmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.write(t, "/hve.secret", hve.secret+"\n")
	s.start(t, quickStart(t))
	says := func(t *testing.T, command string, code int, texts ...string) {
		t.Helper()
		harness.Must(t, s.run(t, command).Says(code, texts...))
	}
	const networks, mx = "postroad reconfigure --relay-networks ", "postroadctl get VirtualServer mx -o yaml"

	t.Run("an expired secret", func(t *testing.T) {
		says(t, "postroadctl patch SMTPConnector internet credentials.expires=2020-06-30", 0)
		says(t, "postroad reconfigure --provider-secret-file /provider.secret", 0, "2020-06-30", "credentials.expires=YYYY-MM-DD")
		says(t, "postroad reconfigure --provider-secret-file /provider.secret --dry-run", 0, "Authenticated", "!Replaced")
	})
	t.Run("after an undo", func(t *testing.T) {
		for flag, diff := range map[string]string{"--relay-networks 10.1.7.0/24": "10.1.7.0/24", "--admin grace": "grace@example.com"} {
			says(t, "postroad reconfigure "+flag, 0)
			newest := regexp.MustCompile(`(?m)^\d+`).FindString(s.run(t, "postroadctl directory log").OK(t).Stdout)
			says(t, "postroadctl directory undo "+newest, 0)
			says(t, "postroad reconfigure "+flag, 1, "--overwrite")
			says(t, "postroad reconfigure --overwrite "+flag, 0, diff)
			says(t, "postroad reconfigure "+flag, 0, "No changes.")
		}
		says(t, mx, 0, "10.1.7.0/24", "!/16")
	})
	t.Run("after a patch", func(t *testing.T) {
		says(t, "postroadctl patch VirtualServer mx relay.networks+=10.2.0.0/16", 0)
		says(t, networks+"none", 1, "10.2.0.0/16", "--overwrite")
		says(t, networks+"none --overwrite", 0)
		says(t, mx, 0, "!networks")
		says(t, "postroad reconfigure --admin grace --relay-networks=", 1, "none")
	})
	t.Run("public networks", func(t *testing.T) {
		answers := harness.ReadFile(t, s.root+"/etc/postroad/setup.json")
		for typed, stored := range map[string]string{"172.16.0.0/8": "172.0.0.0/8", "192.168.1.10/11": "192.160.0.0/11"} {
			patch := s.run(t, "postroadctl patch VirtualServer mx --dry-run relay.networks+="+stored).OK(t)
			says(t, networks+typed+" --dry-run", 0, "warning:", "public", patch.Stdout, patch.Stderr)
		}
		says(t, mx, 0, "!networks")
		harness.Has(t, harness.ReadFile(t, s.root+"/etc/postroad/setup.json"), answers)
	})
	t.Run("queued mail on another host", func(t *testing.T) {
		const (
			change = "postroad reconfigure --provider microsoft365-hve --provider-secret-file /hve.secret --provider-tenant " + standin.Tenant +
				" --provider-client-id " + standin.ClientID
			warning = "warning: this change holds 1 queued message"
		)
		says(t, networks+"127.0.0.1,10.1.0.0/16 --overwrite", 0)
		says(t, "postroadctl patch SMTPConnector internet disabled=true", 0)
		second.start(t, regexp.MustCompile(`postroad join \S+`).FindString(s.run(t, "postroadctl node add relay2.example.com").OK(t).Stdout))
		second.run(t, scan(t, pat)).OK(t)
		harness.Shows(t, time.Minute, s.prints(t, "postroadctl queue list"), "SMTP:")
		says(t, change, 1, warning, "nothing was changed", "--force")
		says(t, "postroadctl get SMTPConnector internet -o yaml", 0, "gmail")
		says(t, "postroadctl patch VirtualServer mx connectorsOnly=true", 0, "!bounce")
		says(t, "postroadctl patch VirtualServer submission connectorsOnly=true", 0, "!bounce")
		says(t, "postroadctl patch SMTPConnector internet --dry-run addressSpaces=[SMTP:example.com]", 0, warning)
		says(t, change+" --force", 0, warning, "SMTPConnector/internet changed")
		harness.Shows(t, time.Minute, second.prints(t, "postroadctl queue list"), "no connector")
		harness.Has(t, second.run(t, "postroadctl queue messages").OK(t).Stdout, pat)
	})
}
