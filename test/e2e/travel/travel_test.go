//go:build integration

// Package travel proves that what one node knows of a message reaches the nodes behind it, and
// that what the exit knows reaches the nodes before it.
//
//	client ──▶ paris ──▶ berlin ──▶ oslo ──▶ outside.test, and a provider that refuses our account
package travel

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const within = time.Minute

const site = `
{kind: RoutingGroup, name: %[1]s}
---
{kind: Server, name: %[1]s, spec: {routingGroup: %[1]s, fqdn: %[1]s.example.test}}
---
{kind: VirtualServer, name: %[1]s, spec: {server: %[1]s, relay: {networks: [127.0.0.1]}, retry: {%[2]s}}}
---`

const line = `
{kind: RoutingGroupConnector, name: %[1]s-%[2]s, spec: {sourceGroup: %[1]s, targetGroup: %[2]s}}
---
{kind: RoutingGroupConnector, name: %[2]s-%[1]s, spec: {sourceGroup: %[2]s, targetGroup: %[1]s}}
---`

const organization = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: Recipient, name: desk, spec: {addresses: [desk@example.test], mailbox: {homeServer: paris}}}
---
{kind: SMTPConnector, name: open, spec: {routingGroup: oslo, addressSpaces: ["SMTP:outside.test", "SMTP:mfp3.test"], smartHosts: [%q]}}
---
{kind: SMTPConnector, name: provider, spec: {routingGroup: oslo, addressSpaces: ["SMTP:provider.test"], smartHosts: [%q], tls: none}}
---
{kind: MailRule, name: audit, spec: {match: header.Subject ~ *audit*, action: hold}}
---
{kind: MailRule, name: border, spec: {servers: [oslo], match: header.Subject ~ *border*, action: hold}}
---
kind: MailRule
name: devices
spec: {servers: [oslo], match: connector = provider, action: rewrite, addresses: [{to: devices@example.test}], reportsTo: desk@example.test}
`

type world struct {
	*harness.Cluster
	outside *harness.Outside
}

func start(t *testing.T) *world {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	provider := standin.Microsoft365Connector("example.test")
	provider.Serve(t, l, standin.NewAuthority(t))
	provider.Refuse(standin.AtMail, "550 5.2.251 Sender throttled due to continuous mailbox full errors")
	w := &world{outside: harness.StartOutside(t)}
	const brief = "first: 1s, delayNotice: 1500ms, expiration: 2s"
	w.Cluster = harness.Up(t, fmt.Sprintf(site, "paris", "")+fmt.Sprintf(site, "berlin", brief)+fmt.Sprintf(site, "oslo", brief)+
		fmt.Sprintf(line, "paris", "berlin")+fmt.Sprintf(line, "berlin", "oslo")+
		fmt.Sprintf(organization, w.outside.Host, fmt.Sprint("[127.0.0.1]:", l.Addr().(*net.TCPAddr).Port)))
	return w
}

func (w *world) send(t *testing.T, subject, to string) {
	t.Helper()
	const printer = "scan@mfp3.test"
	harness.Must(t, w.Send("paris", printer, subject, "text", to))
}

// shows waits until the output of a command matches a pattern, and returns the match.
func (w *world) shows(t *testing.T, pattern string, args ...string) (found string) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		r := w.Ctl(args...)
		if found = regexp.MustCompile(pattern).FindString(r.Stdout); found == "" {
			return fmt.Errorf("%v: no %q in %s%s", args, pattern, r.Stdout, r.Stderr)
		}
		return nil
	})
	return found
}

// waits returns the ID of the message that matches a filter, once there is one.
func (w *world) waits(t *testing.T, filter string) string {
	t.Helper()
	return w.shows(t, `\S+`, "queue", "messages", "-o", "name", "--filter", filter)
}

func (w *world) do(t *testing.T, command string, more ...string) {
	t.Helper()
	w.Ctl(append(strings.Fields(command), more...)...).OK(t)
}

func TestThreeSites(t *testing.T) {
	w := start(t)
	t.Run("one thaw", func(t *testing.T) {
		w.send(t, "audit", "a@outside.test")
		w.do(t, "message thaw --yes --node paris", w.waits(t, "node = paris and hold = rule"))
		w.outside.Wait("a@outside.test", "audit")
	})
	t.Run("a rule of the border alone needs its own thaw", func(t *testing.T) {
		w.send(t, "audit-border", "b@outside.test")
		w.do(t, "message thaw --yes --node paris", w.waits(t, "node = paris and hold = rule"))
		w.do(t, "message thaw --yes --node oslo", w.waits(t, "node = oslo and hold = rule"))
		w.outside.Wait("b@outside.test", "audit-border")
	})
	t.Run("late mail is tried at each site", func(t *testing.T) {
		w.do(t, "node outbound disable paris --yes --reason test")
		w.send(t, "late", "c@outside.test")
		w.waits(t, "node = paris and age > 2s")
		w.do(t, "node outbound enable paris --yes")
		w.outside.Wait("c@outside.test", "late")
	})
	t.Run("the hold and reportsTo of the exit count two sites earlier", func(t *testing.T) {
		w.send(t, "refused", "d@provider.test")
		w.waits(t, "node = oslo and attempts > 0")
		w.do(t, "node outbound disable paris --yes --reason test")
		w.send(t, "behind", "e@provider.test")
		id := w.waits(t, "node = paris and recipient = e@provider.test and state = frozen")
		w.do(t, "message freeze --yes --node paris", id) // Only a message that is frozen by itself shows the lifetime that it has left.
		w.shows(t, `expires .*\(in 16[78]h`, "message", "show", id, "--node", "paris")
		w.do(t, "message delete --yes --ndr --reason test --node paris", id)
		w.For(t).WaitMail(within, "paris", "desk@example.test", "e@provider.test")
	})
}
