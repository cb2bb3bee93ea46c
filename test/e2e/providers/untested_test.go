//go:build integration

package providers

import (
	"syscall"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Nobody sends mail or runs doctor, until the last step.
func TestStatusFollowsTheSecretWithoutMail(t *testing.T) {
	provider, settings, passwordFile := startMicrosoft(t, 0)
	c := harness.Up(t, oneRelay, "--no-restart")
	c.Apply(connector(settings)).OK(t)
	shows(t, c, "status", "!not tested yet", "!smart-host")

	harness.WriteFile(t, passwordFile, "mistyped\n")
	shows(t, c, "status", "smart-host-login SMTPConnector/internet", "!All is well")
	pid := c.Node("relay").PID
	for range 2 {
		c.Signal(pid, syscall.SIGKILL)
		pid = c.StartNodeWith(harness.Binary(t, "postroad"), "relay")
		shows(t, c, "status", "smart-host-login SMTPConnector/internet", "!All is well")
	}
	refused := 0
	for _, n := range provider.Refusals() {
		refused += n
	}
	if refused != 1 {
		t.Errorf("the provider has refused %v, want one sign-in", provider.Refusals())
	}

	harness.WriteFile(t, passwordFile, "secret\n")
	shows(t, c, "status", "!not tested yet", "!smart-host")
	harness.Must(t, c.Send("relay", mailbox, "scan@example.test", "", "maria.hansen@partner.test"))
	shows(t, c, "track find hansen", "maria.hansen@partner.test")
}

// The connection that authenticated with the old password stays open, and still delivers.
func TestStatusShowsAWrongNewPasswordWhileMailFlows(t *testing.T) {
	provider, settings, passwordFile := startMicrosoft(t, 0)
	c := harness.Up(t, oneRelay)
	c.Apply(connector(settings)).OK(t)
	harness.Must(t, c.Send("relay", mailbox, "before@example.test", "", pat))
	accepts(t, provider, 1)

	harness.WriteFile(t, passwordFile, "mistyped\n")
	shows(t, c, "status", "smart-host-login SMTPConnector/internet")
	harness.Must(t, c.Send("relay", mailbox, "after@example.test", "", pat))
	accepts(t, provider, 2)
	shows(t, c, "status", " 0 messages", "smart-host-login SMTPConnector/internet", "535 5.7.3", "!All is well")
}
