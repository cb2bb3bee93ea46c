//go:build integration

package member

import (
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/internal/requestlimit/limittest"
	"github.com/postroad/postroad/node/authority/trust"
)

// Bound on a client whom a member of etcd refuses: 64 KiB of each request, without compression. Beyond the bound, the call
// fails.
func TestNoMethodExpandsTheRequestOfARefusedClient(t *testing.T) {
	const size = 4 << 20
	o := newOrganization(t, Config{})
	viewer := credentials.NewTLS(o.Identity(trust.RoleViewer, "vera").EtcdTLS())
	conn, err := grpc.NewClient(strings.TrimPrefix(o.Endpoints()[0], "https://"), grpc.WithTransportCredentials(viewer))
	succeeds(t, err)
	defer conn.Close()
	for _, method := range limittest.Methods(o.ports.grpc.GetServiceInfo()) {
		wire := limittest.Heavy(t, method, size)
		for _, compression := range []string{"identity", "gzip"} {
			taken := limittest.Allocated(func() { err = limittest.Call(t.Context(), conn, method, wire, grpc.UseCompressor(compression)) })
			if err == nil || taken > 2*size {
				t.Errorf("%s with %s took %d MiB, and ended with %v", method, compression, taken>>20, err)
			}
		}
	}
}
