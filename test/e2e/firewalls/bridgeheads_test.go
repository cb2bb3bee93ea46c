//go:build integration

package firewalls

import (
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// inner is no bridgehead, and neither is the hub, so two nodes must forward between them.
const inner = "lyon-3"

// newBridgeheadSites builds two sites between which only the bridgeheads have a path. Even within a site, only
// the ports that docs/install.md lists are open.
func newBridgeheadSites(t *testing.T) *organization {
	t.Helper()
	o := newOrganization(t, "zurich-2", "lyon-1", "lyon-2", inner)
	o.network.Between("lyon", "zurich", blocked())
	o.network.Between(hub, "zurich-2", connectorPorts())
	o.network.Between("lyon-1", "lyon-2", connectorPorts())
	for _, bridgehead := range []string{"lyon-1", "lyon-2"} {
		o.network.Between(bridgehead, "zurich-2", connectorPorts())
		o.network.Between(bridgehead, inner, connectorPorts())
	}
	o.join("", "zurich-2")
	o.add("lyon-1", "")
	o.add("lyon-2", "")
	o.await(hub, "group bridgeheads zurich zurich-2")
	o.await(hub, "group bridgeheads lyon lyon-1 lyon-2")
	o.join("", "lyon-1", "lyon-2")
	o.join("", inner)
	return o
}

func TestOnlyBridgeheadsLeaveTheirSite(t *testing.T) {
	t.Parallel()
	o := newBridgeheadSites(t)
	o.awaitHealthy(hub, inner)
	o.await(inner, "status")
	o.awaitVia(hub, inner, "zurich-2")
	o.addMailbox(hub, "bob", hub)
	o.deliver(inner, "bob", hub)

	t.Log("the bridgehead that forwards hangs, and the other takes over")
	others := map[string]string{"lyon-1": "lyon-2", "lyon-2": "lyon-1"}
	hung := o.awaitVia(inner, hub, "lyon-1", "lyon-2")
	o.signal(hung, syscall.SIGSTOP)
	o.awaitVia(inner, hub, others[hung])
	o.awaitVia(inner, "zurich-2", others[hung])
	o.awaitVia(hub, inner, "zurich-2")
	o.signal(hung, syscall.SIGCONT)
	o.awaitHealthy(inner)

	t.Log("the bridgehead that forwards dies, and the other takes over")
	used := o.awaitVia(inner, hub, "lyon-1", "lyon-2")
	other := others[used]
	o.powerOff(used)
	o.awaitVia(inner, hub, other)
	o.awaitVia(hub, inner, "zurich-2")
	o.addMailbox(inner, "carol", hub)
	o.deliver(inner, "carol", hub)
	o.renew(inner, other)

	t.Log("the host's own doctor reaches etcd while the node is stopped")
	o.running[inner].Stop()
	o.eventually(func() error {
		return harness.Matches(o.hosts[inner].Run(t, "", "sudo postroad doctor --all").Stdout, `(?i)(ok|pass)\s+etcd-unreachable`)
	})
}

func (o *organization) signal(name string, s syscall.Signal) {
	o.Helper()
	for _, pid := range o.processes(name) {
		_ = syscall.Kill(pid, s) // A command on that host may just have ended.
	}
}

func TestExpiredHostRenewsThroughBridgeheads(t *testing.T) {
	if !*long {
		t.Skip("it waits for a certificate to expire; `make test-all PART=firewalls` runs it")
	}
	t.Parallel()
	o := newBridgeheadSites(t)
	o.expireAndRestart(inner)
	o.awaitHealthy(hub, inner)
}

// expireAndRestart keeps a host off until its certificate has expired. The host must then renew it, and catch up with the configuration.
func (o *organization) expireAndRestart(name string) {
	o.Helper()
	o.shortenCertificates(name)
	o.powerOff(name)
	o.await(hub, "patch Organization certificateLifetime=")
	o.addMailbox(hub, "dora", hub)
	o.awaitCertificates([]string{name}, func(left time.Duration) bool { return left < 0 })
	o.start(name)
	o.awaitUsualCertificates(name)
	o.deliver(name, "dora", hub)
}
