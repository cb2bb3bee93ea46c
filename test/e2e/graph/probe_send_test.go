//go:build integration

package graph

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestATestMessageFindsAMissingRole(t *testing.T) {
	w := newWorld(t)
	c := harness.Up(t, oneRelay+w.connector())
	command := []string{"probe", "send", "internet", pat, "--sender", mailbox}
	w.AssignRole(false)
	harness.Must(t, c.Ctl(command...).Says(1, "FAILED", "403", "Application Mail.Send", "Enable-OrganizationCustomization"))
	w.AssignRole(true)
	harness.Must(t, c.Ctl(command...).Says(0, "OK: "))
	w.takes(t, "Test message from Postroad", pat)
}
