//go:build integration

package firewalls

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

func TestEtcdMembersAtBranches(t *testing.T) {
	t.Parallel()
	o := newOrganization(t, athens, berlin)
	for _, branch := range []string{"athens", "berlin"} {
		o.network.Between(branch, "zurich", wan.Path{Only: []uint16{25, 691, 2379, 2380}})
	}
	o.network.Between("athens", "berlin", blocked())
	o.join("--connect zurich --etcd", athens)
	o.awaitVoters(2)

	t.Log("a member that cannot reach all others gets no vote")
	o.add(berlin, "--connect zurich --etcd")
	harness.Must(t, o.hosts[berlin].Run(t, "", o.commands[berlin]).Says(1, "cannot join etcd"))
	o.awaitVoters(2)

	t.Log("with etcd's ports open it joins, and etcd can do without the hub")
	o.network.Between("athens", "berlin", wan.Path{Only: []uint16{2379, 2380}})
	o.start(berlin)
	o.awaitSetup(berlin)
	o.awaitVoters(3)
	o.awaitHealthy(hub)
	o.await(hub, "doctor --restart --may-stop "+hub)

	t.Log("the firewall closes again")
	o.network.Between("athens", "berlin", blocked())
	for _, at := range []string{hub, athens} {
		o.await(at, "doctor --check etcd-members-apart", "do not reach each other", athens, berlin)
		o.eventually(func() error { return o.ctl(at, "doctor --may-stop "+hub).Matches(1, `FAIL\s+stop-etcd`) })
	}
	o.addMailbox(athens, "bob", berlin)
	o.deliver(athens, "bob", berlin)
}

func (o *organization) awaitVoters(want int) {
	o.Helper()
	o.eventually(func() error {
		list := o.ctl(hub, "node list").Stdout
		if strings.Count(list, " leader ") != 1 || strings.Count(list, " follower ") != want-1 {
			return fmt.Errorf("want %d voting members of etcd:\n%s", want, list)
		}
		return nil
	})
}
