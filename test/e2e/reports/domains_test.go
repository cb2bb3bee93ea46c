//go:build integration

package reports

import (
	"fmt"
	"strings"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

const byMX = `
- {kind: Organization, name: example, spec: {}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: here}
- {kind: Server, name: relay, spec: {routingGroup: here, fqdn: relay.example.net}}
- {kind: VirtualServer, name: relay, spec: {server: relay, outbound: {dnsServers: [%q]}, relay: {networks: [127.0.0.0/8]}}}
- {kind: SMTPConnector, name: out, spec: {routingGroup: here, localBridgeheads: [relay], addressSpaces: ["SMTP:*;1"]}}
- {kind: Recipient, name: alice, spec: {addresses: [alice@example.test], mailbox: {homeServer: relay}}}
`

// There are more domains than a sender may get bounces in an hour. A third do not exist, and a third also have a good address.
func TestOneBounceForManyDomains(t *testing.T) {
	const domains, alice = 300, "alice@example.test"
	zone := "mx.outside.test. 60 IN A " + mxAddress + "\n"
	var to, good []string
	for i := range domains {
		to = append(to, fmt.Sprintf("gone@d%d.test", i))
		if i%3 > 0 {
			zone += fmt.Sprintf("d%d.test. 60 IN MX 10 mx.outside.test.\n", i)
		}
		if i%3 > 1 {
			good = append(good, fmt.Sprintf("pat@d%d.test", i))
		}
	}
	dns := harness.StartDNS(t, zone)
	outside := &harness.Outside{Rcpt: func(to string) error {
		if strings.HasPrefix(to, "gone") {
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "User unknown"}
		}
		return nil
	}}
	outside.Serve(t, harness.Listen(t, mxAddress+":25"))
	c := harness.Up(t, fmt.Sprintf(byMX, dns.Address))
	harness.Must(t, c.Send("relay", alice, "many@x", "hello", append(to, good...)...))
	r, err := parse(c.WaitMail(3*patience, "relay", alice, "many@x"))
	harness.Must(t, err)
	if len(r.rcpts) != domains {
		t.Fatalf("the bounce names %d recipients, want %d", len(r.rcpts), domains)
	}
	for i, address := range to {
		is(t, r.rcpts[i], map[string]string{"Action": "failed", "Final-Recipient": "rfc822; " + address})
	}
	for _, address := range good {
		if n := len(outside.Mailbox(address)); n != 1 {
			t.Errorf("%s has %d messages, want 1", address, n)
		}
	}
}

const mxAddress = "127.0.0.25"
