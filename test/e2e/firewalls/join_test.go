//go:build integration

package firewalls

import (
	"os"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

func TestJoinGoesOnWithoutItsMember(t *testing.T) {
	t.Parallel()
	o := newOrganization(t, athens)
	o.network.Between("athens", "zurich", smtpOnly())
	h := o.hosts[athens]
	o.add(athens, "--etcd")
	harness.Must(t, h.Run(t, "", o.commands[athens]).Says(1, "must reach each other directly", "delete /etc/postroad/etcd.env"))
	harness.Must(t, os.Remove(h.Path("/etc/postroad/etcd.env")))
	o.start(athens)
	o.awaitSetup(athens)
	o.awaitVoters(1)

	t.Log("reconfigure reads the connector from etcd, and sees that it has no secret")
	h.Write(t, "/new.secret", "correct-horse-battery")
	harness.Must(t, h.Run(t, "", "sudo postroad reconfigure --provider-secret-file /new.secret").Says(1, "another kind of secret, or with none"))
}

func TestMemberRenewsThroughItsNode(t *testing.T) {
	t.Parallel()
	o := newOrganization(t, athens)
	o.network.Between("athens", "zurich", wan.Path{Only: []uint16{25, 2379, 2380}})
	o.join("--etcd", athens)
	o.shortenCertificates(athens)
	o.eventually(func() error {
		_, err := os.Stat(o.hosts[athens].Path("/var/lib/postroad-etcd/trust/renewed.crt"))
		return err
	})
}
