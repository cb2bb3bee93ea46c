//go:build integration

package restrictions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// In atTheLimit, every limit on the way from paris to the provider is 100,000 bytes, and a header may have 2,000.
const atTheLimit = `
{kind: Organization, name: example, spec: {maxMessageSize: 100000}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: RoutingGroup, name: oslo}
---
{kind: Server, name: front, spec: {routingGroup: paris, fqdn: front.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: front, spec: {server: front, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.1]}, completeAddresses: true,
  limits: {maxHeaderSize: 2000}}}
---
{kind: Server, name: back, spec: {routingGroup: oslo, fqdn: back.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
{kind: VirtualServer, name: back, spec: {server: back, bindings: ["127.0.0.1:2502"], limits: {maxHeaderSize: 2000}}}
---
{kind: RoutingGroupConnector, name: paris-oslo, spec: {sourceGroup: paris, targetGroup: oslo, restrictions: {maxMessageSize: 100000}}}
---
{kind: RoutingGroupConnector, name: oslo-paris, spec: {sourceGroup: oslo, targetGroup: paris}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: oslo, localBridgeheads: [back], smartHosts: [%q], addressSpaces: ["SMTP:*"],
  restrictions: {maxMessageSize: 100000}, oversizeThreshold: 100000, oversizeSchedule: never}}
---
{kind: MailRule, name: large, spec: {match: size > 100000, action: bounce}}
---
{kind: MailRule, name: mark, spec: {match: size > 100000, action: rewrite, stage: departure, headers: [{add: X-Large, value: "yes"}]}}
---
{kind: MailRule, name: scan, spec: {match: recipient = scanned@outside.test and submitter = relay, action: redirect, to: %q, servers: [back]}}
`

// returnListener is applied after the start, because `postroad up` moves all ports of its file.
const returnListener = `{kind: VirtualServer, name: scanned, spec: {server: back, bindings: [%q], preset: relay, relay: {networks: [127.0.0.1], scanner: outbound},
  limits: {maxHeaderSize: 2000}}}`

// padded returns a message with a header and a whole of exactly these sizes.
func padded(subject string, headerSize, size int) string {
	fill := func(text, start string, size int) string {
		for size-len(text) > 200 {
			text += start + strings.Repeat("x", 70) + "\r\n"
		}
		return text + start + strings.Repeat("x", size-len(text)-len(start)-2) + "\r\n"
	}
	return fill(fill("To: root\r\nSubject: "+subject+"\r\n", "X-Pad: ", headerSize-2)+"\r\n", "", size)
}

// The Received fields of the nodes and of a scanner take a message over none of the limits that it met when it came.
func TestWhatNodesAddChangesNoVerdictOnSize(t *testing.T) {
	t.Parallel()
	returnPort := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	scanner := harness.StartPostfix(t, "scanner.test", map[string]string{"outside.test": returnPort})
	provider := harness.StartOutside(t)
	c := harness.Up(t, fmt.Sprintf(atTheLimit, provider.Host, scanner.Address()))
	c.Apply(fmt.Sprintf(returnListener, returnPort)).OK(t)
	harness.AwaitPort(t, returnPort)
	send := func(to, text string) error {
		return harness.Send(t, c.Node("front").SMTP, "ada@example.test", text, to)
	}

	for name, sizes := range map[string][2]int{"size": {300, 100000}, "header": {2000, 3000}} {
		for _, to := range []string{"direct@outside.test", "scanned@outside.test"} {
			t.Run(name+"/"+to, func(t *testing.T) {
				harness.Must(t, send(to, padded(name, sizes[0], sizes[1])))
				text := harness.Arrives(t, 20*time.Second, func() []string { return provider.Mailbox(to) }, "Subject: "+name)
				harness.Has(t, text, "by front.example.test", "by back.example.test", "!X-Large")
				if scanned := strings.Contains(text, "scanner.test"); scanned != strings.HasPrefix(to, "scanned") {
					t.Errorf("has passed the scanner: %v", scanned)
				}
			})
		}
	}
	for name, text := range map[string]string{"size": padded("over", 300, 100001), "header": padded("over", 2010, 3000)} {
		if err := send("direct@outside.test", text); err == nil || !strings.Contains(err.Error(), "552") {
			t.Errorf("above the limit of the %s: %v, want 552", name, err)
		}
	}
}
