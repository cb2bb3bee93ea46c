//go:build integration

package printers

import (
	"regexp"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestSecondRelayWithoutTheSecretHandsMailOn(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	second := s.install(t, "relay2.example.com")
	google := gmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.start(t, "postroad init --domain example.com --hostname relay.example.com --admin ada --relay-networks 127.0.0.1 "+
		"--provider gmail --sender devices@example.com --provider-secret-file provider.secret")
	added := s.run(t, "postroadctl node add relay2.example.com").OK(t)
	harness.Has(t, added.Stderr, "relay2 needs these files:\n  /etc/postroad/gmail.secret")
	harness.Has(t, second.start(t, regexp.MustCompile(`postroad join \S+`).FindString(added.Stdout)), "password-file", "/etc/postroad/gmail.secret")

	second.run(t, "swaks --server 127.0.0.1 --from scan@mfp3.local --to pat@partner.example").OK(t)
	_, content := google.takes(t, "pat@partner.example")
	harness.Has(t, content, "by relay2.example.com", "by relay.example.com")
}
