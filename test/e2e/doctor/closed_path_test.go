//go:build integration

package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

func TestClosedPathsAndStandbyHosts(t *testing.T) {
	t.Parallel()
	s := newChain(t)
	s.subtest("a floating address", s.floatingAddress)
	s.subtest("a drained node stops", s.drainedNodeStops)
	s.subtest("the branches do not reach each other", s.branchesApart)
}

// says waits until a command ends with this code and prints these words.
func (s *site) says(command string, code int, words ...string) {
	s.t.Helper()
	s.eventually(func() error {
		r := s.ctl(strings.Fields(command)...)
		r.Stdout = harness.OneLine(r.Stdout)
		return r.Says(code, words...)
	})
}

func (s *site) floatingAddress() {
	const check = "doctor --check port-taken,object-degraded,address-unassigned"
	bind := func(node string) {
		s.on(node, "ip address add 172.30.0.1/24 dev wan").OK(s.t)
		s.pipe(fmt.Sprintf("{kind: VirtualServer, name: shared-%[1]s, spec: {server: %[1]s, bindings: ['172.30.0.25:2525']}}", node), "apply", "-f", "-").OK(s.t)
	}
	bind("paris-1")
	s.says(check, 1, "port-taken")
	bind("mail")
	s.says(check, 1, "No host has the address 172.30.0.25")
	s.on("mail", "ip address add 172.30.0.25/32 dev wan").OK(s.t)
	s.says(check, 0, "0 failed, 0 warnings")
	s.on("paris-1", "ip address add 172.30.0.25/32 dev wan && bash -c 'head -1 </dev/tcp/172.30.0.25/2525' | grep ^220").OK(s.t)
}

func (s *site) drainedNodeStops() {
	s.ctl("node", "drain", "oslo-1").OK(s.t)
	s.run["oslo-1"].Stop()
	s.says("doctor --check node-silent -o json", 1, `"maintenance": true`)
	s.restart("oslo-1")
	s.await("node", "undrain", "oslo-1")
	s.await("linkstate", "validate")
}

func (s *site) branchesApart() {
	s.says("doctor --check etcd-members-apart --all", 0, "The members of etcd reach each other.")
	s.firewall("paris-1", "oslo-1", wan.Path{Cut: true})
	var found []finding
	s.eventually(func() error {
		found = s.doctor("--check", "node-not-reached,node-silent,network-partition,path-mtu,port-closed")
		if !slices.Equal(codes(causes(found)), []string{"node-not-reached"}) {
			return fmt.Errorf("doctor finds %v", found)
		}
		return nil
	})
	// Either branch may lead etcd, and the other one then has no leader. The hub reaches all members.
	s.eventually(func() error {
		return harness.Contains(harness.OneLine(s.on("mail", "postroadctl doctor --check etcd-members-apart").Stdout), "oslo-1 and paris-1 of etcd do not reach")
	})
	harness.Has(s.t, harness.OneLine(s.on("mail", "postroadctl doctor --may-stop mail").Stdout), "FAIL stop-etcd")

	s.repair()
	s.eventually(func() error { return s.on("mail", found[0].Paste).Err() })
	s.await("linkstate", "validate")
	s.firewall("paris-1", "oslo-1", wan.Path{Cut: true})
	s.says("node list -o json", 0, `"oslo-1": "mail"`)
	s.says("doctor --check node-not-reached,node-silent,network-partition,path-mtu,port-closed,host-hidden", 0, "0 failed, 0 warnings")
}
