//go:build integration

package firewalls

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestForwardingNeedsAFirewallAndTheSetting(t *testing.T) {
	t.Parallel()
	const enable = "patch Organization example forwarding=true"
	o := newOrganization(t, athens, berlin)
	o.join("--connect zurich", athens, berlin)

	t.Log("without firewalls, nothing is forwarded")
	o.awaitHealthy(hub, athens, berlin)
	o.addMailbox(athens, "bob", berlin)
	o.deliver(athens, "bob", berlin)
	o.checkNothingForwarded()

	t.Log("with the setting off, a closed path stays closed, and doctor prints the command")
	o.await(hub, "patch Organization forwarding=false")
	o.network.Between("athens", "berlin", blocked())
	o.await(athens, "doctor --check network-partition,node-silent,node-not-reached", "node-not-reached", berlin, "postroadctl "+enable)
	o.network.Between("berlin", "zurich", connectorPorts())
	o.eventually(func() error {
		return harness.Contains(o.ctl(berlin, "doctor --one --check etcd-unreachable").Stdout, "postroadctl "+enable)
	})
	o.checkNothingForwarded()

	t.Log("the command also reaches the node that is cut off from etcd")
	o.await(hub, enable)
	o.awaitVia(athens, berlin, hub)
	o.addMailbox(hub, "carol", hub)
	o.deliver(berlin, "carol", hub)
	harness.Has(t, o.running[athens].Output(), "forwarding_started")

	t.Log("calls return to the direct path when it opens")
	o.network.Between("athens", "berlin", unfiltered())
	o.awaitVia(athens, berlin, "")
}

func (o *organization) checkNothingForwarded() {
	o.Helper()
	for name, p := range o.running {
		harness.Has(o, o.ctl(name, "node list").Stdout, name, "!VIA")
		harness.Has(o, p.Output(), "!forwarding_started")
	}
}
