//go:build integration

package imports

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const connectors = `---
{kind: RecipientPolicy, name: shared, spec: {domains: [{domain: shared.test, shared: true}]}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: ["*"], smartHosts: [%q]}}
---
{kind: SMTPConnector, name: hosted, spec: {routingGroup: paris, addressSpaces: [example.test, shared.test], smartHosts: [%q]}}
---
{kind: SMTPConnector, name: far, spec: {routingGroup: paris, addressSpaces: [imap.far.test], smartHosts: [%q]}}
---
{kind: Recipient, name: ray, spec: {addresses: [ray@example.test], contact: {targetAddress: ray@example.test}}}
`

const routed = `dn: uid=sam,dc=test
uid: sam
mail: sam@home.test
mailLocalAddress: sam@example.test
mailRoutingAddress: sam@home.test

dn: uid=kim,dc=test
uid: kim
mailLocalAddress: kim@example.test
mailHost: imap.far.test
`

const forwarded = `dn: uid=lee,dc=test
uid: lee
mailLocalAddress: lee@example.test
mailRoutingAddress: alice
`

func TestMailboxesElsewhere(t *testing.T) {
	internet := harness.StartOutside(t)
	hosted := harness.StartOutside(t)
	far := harness.StartOutside(t)
	w := world{t, harness.Up(t, organization+fmt.Sprintf(connectors, internet.Host, hosted.Host, far.Host))}
	w.imports("sales@shared.test sales@shared.test, archive@partner.test\n", "", 0, "1 created", "gets no mailbox here")
	w.imports(routed, "", 0, "2 created")
	w.imports(forwarded, "--dry-run", 0, "gets no mailbox here", "--home-server")
	w.imports(forwarded, "--home-server paris-1", 0, "1 created")
	w.arrives("lee", "alice")
	for _, name := range []string{"sam", "kim", "ray+shop"} {
		w.arrives(name)
	}
	harness.Must(t, w.send("sales@shared.test"))
	internet.Wait("sam@home.test", "for sam@")
	far.Wait("kim@example.test", "for kim@")
	hosted.Wait("ray+shop@example.test", "for ray+shop@")
	hosted.Wait("sales@shared.test", "for sales@")
	internet.Wait("archive@partner.test", "for sales@")
	w.refused("nobody")
}
