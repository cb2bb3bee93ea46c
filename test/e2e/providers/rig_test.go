//go:build integration

// Package providers checks with real nodes what a smart host is handed, and what an administrator
// is told when it refuses. The tests run in a network namespace, where port 465 is free.
package providers

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const (
	patience = 30 * time.Second
	mailbox  = "devices@example.test"
	printer  = "scan@mfp3.local"
	pat      = "pat@partner.test"
)

func TestMain(m *testing.M) { harness.Isolate(m, harness.LocalResolver) }

const oneRelay = `
- {kind: Organization, name: example, spec: {postmaster: olav@example.test, linkState: {keepalive: 1s}}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test, shared: true}]}}
- {kind: RoutingGroup, name: oslo}
- {kind: Server, name: relay, spec: {routingGroup: oslo, fqdn: relay.example.test, smtpAddress: "127.0.0.1:2501"}}
- {kind: VirtualServer, name: mx, spec: {server: relay, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.1]}}}
- {kind: Recipient, name: olav, spec: {addresses: [olav@example.test], mailbox: {homeServer: relay}}}
`

// connector leads from the relay to a smart host. Its link goes down at the first failure, and
// is not probed again during a test.
func connector(settings string) string {
	return `- {kind: SMTPConnector, name: internet, spec: {routingGroup: oslo, localBridgeheads: [relay], addressSpaces: ["SMTP:*"], ` +
		"detection: {glitchRetries: 0, glitchInterval: 10m, probeInterval: 10m}, " + settings + "}}\n"
}

func smartHost(l net.Listener) string {
	return fmt.Sprint("[127.0.0.1]:", l.Addr().(*net.TCPAddr).Port)
}

// startMicrosoft returns a stand-in, the settings of a connector that signs in there, and the file with the password.
func startMicrosoft(t *testing.T, size int64) (p *standin.Provider, settings, passwordFile string) {
	p = standin.Microsoft365Submission()
	l := harness.Listen(t, "127.0.0.1:0")
	p.Passwords = map[string]string{mailbox: "secret"}
	p.Size = size
	p.Serve(t, l, standin.NewAuthority(t))
	passwordFile = harness.TempFile(t, "secret")
	return p, fmt.Sprintf(`preset: microsoft365-submission, limits: {maxMessagesPerMinute: 6000}, smartHosts: ["%s"], tls: required, credentials: {user: %s, passwordFile: %s}`,
		smartHost(l), mailbox, passwordFile), passwordFile
}

// shows waits until a command prints all the texts, and returns its output on one line.
func shows(t *testing.T, c *harness.Cluster, command string, want ...string) string {
	t.Helper()
	return harness.Shows(t, patience, func() string { return harness.OneLine(c.Ctl(strings.Fields(command)...).Stdout) }, want...)
}

func accepts(t *testing.T, p *standin.Provider, messages int) {
	t.Helper()
	harness.Eventually(t, patience, func() error {
		if n := len(p.Accepted()); n != messages {
			return fmt.Errorf("the provider has %d messages, want %d; its refusals are %v", n, messages, p.Refusals())
		}
		return nil
	})
}
