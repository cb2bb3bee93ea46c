//go:build integration

package setup

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A host without systemd follows a file as a container does.
func TestFileIsFollowed(t *testing.T) {
	t.Parallel()
	h := newHosts(t, "mail")["mail"]
	const line = "sudo postroad init --foreground --domain example.test --hostname mail.example.test --file /srv/mail.yaml"
	h.write("/srv/mail.yaml", "{kind: Recipient, name: grace, spec: {addresses: [grace@example.test], mailbox: {homeServer: nowhere}}}")
	h.refuses(line, "/srv/mail.yaml")

	h.write("/srv/mail.yaml", "{kind: Recipient, name: grace, spec: {addresses: [grace@example.test], mailbox: {homeServer: mail}}}")
	p := h.start(line).says("Applied /srv/mail.yaml")
	h.run("sudo postroad health").OK(t)
	harness.Must(t, h.run("postroadctl delete Recipient grace").Says(4, "/srv/mail.yaml"))

	h.write("/srv/mail.yaml", "kind: [")
	harness.Shows(t, patience, func() string { return h.run("postroadctl doctor --one --check config-not-applied").Stdout }, "FAIL", "/srv/mail.yaml")
	h.write("/srv/mail.yaml", "{kind: RoutingGroup, name: annex}")
	p.says("Recipient/grace deleted").stop().OK(t)
	h.refuses("sudo postroad health", "does not accept mail")
}
