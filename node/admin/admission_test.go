package admin

import (
	"crypto/tls"
	"errors"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/postroad/postroad/node/authority/trust"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Who is not admitted any more may not even read, and what he listens to ends.
func TestNotAdmittedAnyMore(t *testing.T) {
	w := newWorld(t)
	var deleted atomic.Bool
	n := &fakeNode{name: "paris"}
	n.learn(alive("a", link("k", true)))
	r := w.start(n, func(c *Config) {
		c.Admits = func(s tls.ConnectionState) error {
			if deleted.Load() && s.PeerCertificates[0].Subject.CommonName == "oslo" {
				return errors.New("deleted")
			}
			return nil
		}
	})
	oslo := w.remote(r, trust.RoleServer, "oslo")
	status := func() error {
		_, err := nodev1.NewNodeServiceClient(oslo).Status(t.Context(), &nodev1.StatusRequest{})
		return err
	}
	watch, err := linkstatev1.NewLinkStateServiceClient(oslo).Watch(t.Context(), &linkstatev1.WatchRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := watch.Recv(); err != nil {
		t.Fatal(err)
	}
	requireCode(t, status(), codes.OK)

	deleted.Store(true)
	requireCode(t, status(), codes.PermissionDenied)
	_, err = queuev1.NewQueueServiceClient(oslo).Dequeue(t.Context(), &queuev1.DequeueRequest{Connector: "k", PassedOn: true})
	requireCode(t, err, codes.PermissionDenied)
	for method, err := range changes(t, oslo) {
		t.Log(method)
		requireCode(t, err, codes.PermissionDenied)
	}
	n.learn(alive("a", link("k", false)))
	_, err = watch.Recv()
	requireCode(t, err, codes.PermissionDenied)
	if _, err := nodev1.NewNodeServiceClient(w.remote(r, trust.RoleAdmin, "alice")).Status(t.Context(), &nodev1.StatusRequest{}); err != nil {
		t.Error(err)
	}
}
