package client

import (
	"context"
	"crypto/x509"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// renewed is a node and a member of etcd that have renewed. The member is silent until back.
type renewed struct {
	grpc.ClientConnInterface
	by   *directoryv1.Renewal
	back time.Time
}

func (r renewed) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	all := reply.(*nodev1.NodesResponse)
	all.Nodes = []*nodev1.StatusResponse{{Name: "paris-1", Renewal: r.by}}
	all.Etcd = []*directoryv1.Member{{Name: "paris-1", Role: "leader", Renewal: r.by}}
	if time.Now().Before(r.back) {
		all.Etcd = []*directoryv1.Member{{Name: "paris-1", Error: "connection refused"}}
	}
	return nil
}

func TestRenewalsWaitForAMemberThatRestarts(t *testing.T) {
	for name, c := range map[string]struct {
		away, waits time.Duration
		silent      int
	}{
		"answers":  {0, 0, 0},
		"restarts": {3 * time.Second, 3 * time.Second, 0},
		"is gone":  {time.Hour, restartWithin, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				authority := new(x509.Certificate)
				began := time.Now()
				conn := renewed{by: &directoryv1.Renewal{SignedBy: string(trust.KeyOf(authority))}, back: began.Add(c.away)}
				r, err := AwaitRenewals(t.Context(), conn, authority, time.Minute)
				if waited := time.Since(began).Truncate(time.Second); err != nil || len(r.Silent) != c.silent || waited != c.waits {
					t.Errorf("after %v: %+v, %v; want %d silent after %v", waited, r, err, c.silent, c.waits)
				}
			})
		})
	}
}
