//go:build integration

package console

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
)

// twoExits has a cheap exit in paris and a dearer one in berlin. The virtual server mx accepts
// a message only when paris-2 has stored its second copy.
const twoExits = `
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: RoutingGroup, name: berlin}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: paris-2.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
{kind: Server, name: berlin-1, spec: {routingGroup: berlin, fqdn: berlin-1.example.test, smtpAddress: "127.0.0.1:2503", gossipAddress: "127.0.0.1:6903", adminAddress: "127.0.0.1:6953"}}
---
{kind: VirtualServer, name: mx, spec: {server: paris-1, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.1]}, secondCopy: {mode: require}}}
---
{kind: VirtualServer, name: paris-2-smtp, spec: {server: paris-2, bindings: ["127.0.0.1:2502"]}}
---
{kind: VirtualServer, name: berlin-1-smtp, spec: {server: berlin-1, bindings: ["127.0.0.1:2503"]}}
---
{kind: RoutingGroupConnector, name: paris-berlin, spec: {sourceGroup: paris, targetGroup: berlin, cost: 10}}
---
{kind: RoutingGroupConnector, name: berlin-paris, spec: {sourceGroup: berlin, targetGroup: paris, cost: 10}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [paris-1], smartHosts: [%q], addressSpaces: ["SMTP:*"], detection: {glitchInterval: 10m}}}
---
{kind: SMTPConnector, name: spare, spec: {routingGroup: berlin, smartHosts: [%q], addressSpaces: ["SMTP:*;90"]}}
`

// smartHost starts a host that accepts all mail, and returns its address as a connector names it.
func smartHost(t *testing.T) (*sickhost.Host, string) {
	t.Helper()
	port := harness.Ports(t, 1)
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", fmt.Sprint("127.0.0.1:", port))
	harness.Must(t, err)
	h := sickhost.New(t)
	h.Change(func(b *sickhost.Behaviour) { b.PerMessage = 0 })
	h.Serve(l)
	return h, fmt.Sprint("[127.0.0.1]:", port)
}

// TestAViewerSeesADegradedExit lets the cheap exit answer 451 while second copies are required.
// The spare exit carries the mail, and a viewer learns why from the map and from postroadctl.
func TestAViewerSeesADegradedExit(t *testing.T) {
	const reason = "451 4.3.0"
	browser := harness.Chromium(t)
	usual, usualAddress := smartHost(t)
	spare, spareAddress := smartHost(t)
	d := demo{harness.Up(t, fmt.Sprintf(twoExits, usualAddress, spareAddress), "--console", consoleNode), browser}
	passes := func(h *sickhost.Host, name string) {
		t.Helper()
		harness.Must(t, d.Send("paris-1", "scan@example.test", name+"@example.test", "a scan", name+"@"+name+".test"))
		harness.Eventually(t, time.Minute, func() error {
			if len(h.Record().Arrivals[name]) == 0 {
				return fmt.Errorf("the message %s has not arrived at this host; the usual host has %v, and the spare has %v",
					name, usual.Record().Arrivals, spare.Record().Arrivals)
			}
			return nil
		})
	}
	harness.Shows(t, time.Minute, d.Metrics("paris-1"), "postroad_second_copy_unavailable 0\n")
	passes(usual, "before")

	viewer := d.user(t, "viewer", "night-shift").flags()
	tab := d.signIn(t, viewer...)
	tab.Open("/map")
	tab.Wait(laneIs("internet", "good"))

	// Five messages to different domains degrade the link. The interval of the connector keeps probes from ending that.
	usual.Change(func(b *sickhost.Behaviour) {
		b.Rcpt = sickhost.Always(reason + " <private.person.long.name@a.test>: local error")
	})
	for n := range 6 {
		passes(spare, fmt.Sprint("partner", n))
	}

	// The open page shows the change without being loaded again.
	tab.Wait(laneIs("internet", "degraded") + " && " + laneIs("spare", "good") + " && " + laneIs("paris-berlin", "good"))
	tab.See("1 connector degraded", "paris-1: "+reason+" <(hidden)")
	tab.Fill("[name=address]", "pat@partner.test")
	tab.Submit("[name=address]")
	tab.Wait(laneIs("internet", "degraded") + " && " + laneIs("spare", "lit") + " && " + laneIs("paris-berlin", "lit"))

	asViewer := func(args ...string) func() string {
		args = append(args, "--endpoint", d.Node("berlin-1").Admin) // the socket would ignore the certificate
		return func() string { return harness.OneLine(harness.Ctl(t, "", append(args, viewer...)...).Stdout) }
	}
	harness.Shows(t, time.Minute, asViewer("status"), "Mail is using the", "connector spare", "Connector internet is degraded", reason+" <(hidden)>: local error")
	harness.Shows(t, time.Minute, asViewer("route", "explain", "pat@partner.test"),
		"connector internet is degraded at paris-1", reason, "mail fails over to a healthy route", "over spare")

	// The route log has the reply of link state, which is cut off before the "@".
	for _, command := range []string{"status", "linkstate list", "linkstate list -o json", "topology show", "route log", "route explain pat@partner.test"} {
		if out := asViewer(strings.Fields(command)...)(); !strings.Contains(out, "internet") || strings.Contains(out, "private.person") {
			t.Errorf("%s shows a viewer: %s", command, out)
		}
	}
	harness.Has(t, d.Ctl("topology", "show").Stdout, "private.person")

	// A second copy that outlived its message would be sent again after a takeover.
	harness.Shows(t, time.Minute, d.Metrics("paris-2"), "postroad_second_copy_kept_messages 0\n")
	if n := spare.Record().Duplicates(); n > 0 {
		t.Errorf("the spare host has received %d duplicates", n)
	}
}
