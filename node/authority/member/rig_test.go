//go:build integration

package member

import (
	"context"
	"crypto/tls"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"go.uber.org/goleak"
	"go.uber.org/zap/zaptest"

	"github.com/postroad/postroad/deploy/scenarios"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/etcd"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		// A member that joins others keeps the connections over which it asked them.
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"), goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"),
		// etcd's peer connections renew their deadline with each read, so net/http cannot interrupt
		// the last one. It ends by itself after five seconds.
		goleak.IgnoreAnyFunction("net/http.(*connReader).abortPendingRead"), goleak.IgnoreAnyFunction("net/http.(*connReader).backgroundRead"))
}

// startEtcd runs a real etcd in a folder of the test.
func startEtcd(t testing.TB, c Config) *Member {
	t.Helper()
	if c.Dir == "" {
		c.Dir = t.TempDir()
	}
	c.Logger = zaptest.NewLogger(t)
	e, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func apply(t testing.TB, d *etcd.Directory, objs ...*directoryv1.Object) []directory.Change {
	t.Helper()
	changes, _, _, err := d.Apply(t.Context(), objs, false)
	if err != nil {
		t.Fatal(err)
	}
	return changes
}

func decodeAll(t testing.TB, text string) []*directoryv1.Object {
	t.Helper()
	objs, err := document.DecodeYAML(strings.NewReader(text), "test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return objs
}

func loadThreeSites(t testing.TB) []*directoryv1.Object {
	return decodeAll(t, string(scenarios.ThreeSites))
}

func succeeds(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually polls for what no event tells.
func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(30 * time.Second)
	for !ok() {
		select {
		case <-tick.C:
		case <-timeout:
			t.Fatalf("waited in vain: %s", what)
		}
	}
}

// openDirectory connects a client that has no certificate.
func openDirectory(t testing.TB, endpoints []string) *etcd.Directory {
	return openAs(t, endpoints, nil)
}

func openAs(t testing.TB, endpoints []string, id *tls.Config) *etcd.Directory {
	t.Helper()
	d, err := etcd.Open(context.WithoutCancel(t.Context()), etcd.Config{Endpoints: endpoints, TLS: id, RequestTimeout: time.Minute})
	succeeds(t, err)
	t.Cleanup(func() { d.Close() })
	return d
}

// openRaw connects etcd's own client, which can send any request.
func openRaw(t testing.TB, endpoints []string, id *tls.Config) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: id, Logger: zap.NewNop()})
	succeeds(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}
