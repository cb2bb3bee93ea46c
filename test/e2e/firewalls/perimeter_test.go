//go:build integration

package firewalls

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

const edge = "dmz-1"

// newPerimeter builds a hub and a host in the DMZ, with only port 25 between them.
func newPerimeter(t *testing.T) *organization {
	t.Helper()
	o := newOrganization(t, edge)
	o.network.Between("dmz", "zurich", smtpOnly())
	harness.Must(t, o.add(edge, "--perimeter").Says(0, "etcd's client port", "issuer"))
	o.start(edge)
	o.awaitSetup(edge)
	return o
}

func TestPerimeterHasOnlyPort25(t *testing.T) {
	t.Parallel()
	o := newPerimeter(t)
	o.awaitHealthy(hub)
	o.await(hub, "status")
	o.addMailbox(hub, "bob", hub)
	o.await(hub, "track follow "+o.deliver(edge, "bob", hub), edge, hub, "DELIVER")
	o.renew(edge)

	t.Log("the perimeter does not get the admin API of the inside")
	list, err := o.nodes(edge)
	harness.Must(t, err)
	if list.Missing[hub] == "" {
		t.Errorf("%s has an answer from %s: %+v", edge, hub, list)
	}

	t.Log("after a reboot of the hub, port 25 in one direction is enough")
	o.network.OneWay("zurich", "dmz", wan.Path{Only: []uint16{25}, NoNewConnections: true})
	o.powerOff(hub)
	o.start(hub)
	o.addMailbox(hub, "carol", hub)
	o.deliver(edge, "carol", hub)
	o.awaitVia(hub, edge, edge)

	t.Log("the hub fetches the history of the perimeter host over that port")
	o.await(hub, "node remove "+edge+" --yes --force", "of "+edge+" handed to "+hub)
	o.await(hub, "top sites --since 90d --csv", "sites,dmz,")
}

func TestExpiredPerimeterRenewsOverPort25(t *testing.T) {
	if !*long {
		t.Skip("it waits for a certificate to expire; `make test-all PART=firewalls` runs it")
	}
	t.Parallel()
	o := newPerimeter(t)
	o.expireAndRestart(edge)
	o.awaitHealthy(hub)
}

func TestARevokedHostBehindAFirewallStandsByAtItsNextStart(t *testing.T) {
	t.Parallel()
	o := newPerimeter(t)
	o.powerOff(edge)
	o.await(hub, "ca withdraw server/"+edge+" --reason test --yes --force")
	o.start(edge)
	p := o.running[edge]
	p.Await(timeout, func() error { return harness.Contains(p.Output(), "identity_withdrawn") })
}
