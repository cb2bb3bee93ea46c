//go:build integration

package member

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trust/trusttest"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
)

func TestStatusKeepsItsConnectionAndHidesNothing(t *testing.T) {
	ca := trusttest.New(t, "default")
	id := ca.Identity(trust.RoleMember, "etcd")
	m := startEtcd(t, Config{Identity: id})
	defer func() { m.Stop() }()
	var dials atomic.Int64
	d, err := etcd.Open(t.Context(), etcd.Config{
		Endpoints: m.Endpoints(), TLS: ca.Identity(trust.RoleAdmin, "ada").EtcdTLS(), RequestTimeout: time.Minute,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err == nil {
				dials.Add(1)
			}
			return conn, err
		},
	})
	succeeds(t, err)
	defer d.Close()
	clusters := func() map[uint64][]string { return d.Clusters(t.Context(), d.Endpoints()) }

	eventually(t, "the member answers", func() bool { return d.Members(t.Context())[0].GetRole() == "leader" })
	before := dials.Load()
	for range 5 {
		d.Members(t.Context())
	}
	if opened := dials.Load() - before; opened != 0 {
		t.Errorf("five more questions have opened %d connections, want none", opened)
	}

	renewed, inUse := ca.Files(trust.RoleMember, "etcd"), id.InUse().Files
	succeeds(t, os.Rename(renewed.Key, inUse.Key))
	succeeds(t, os.Rename(renewed.Cert, inUse.Cert))
	_, err = id.Reload()
	succeeds(t, err)
	eventually(t, "the member shows a chain", func() bool {
		chains, _ := d.MemberCertificates(t.Context())
		for _, chain := range chains {
			if !chain[0].Equal(id.Certificate().Leaf) {
				t.Fatal("the answer after a renewal has the old certificate")
			}
		}
		return len(chains) == 1
	})

	eventually(t, "the member answers", func() bool { return len(clusters()) == 1 })
	m.Stop()
	if answering := clusters(); len(answering) != 0 {
		t.Errorf("a stopped member answers: %v", answering)
	}

	m = startEtcd(t, Config{Identity: id, Name: "successor", ClientAddress: protocol.HostPort(d.Endpoints()[0])})
	eventually(t, "the successor answers", func() bool { return len(clusters()) == 1 })
}
