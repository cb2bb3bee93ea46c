package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap/zaptest"

	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/node/authority/member"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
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
func startEtcd(t testing.TB, c member.Config) *member.Member {
	t.Helper()
	if c.Dir == "" {
		c.Dir = t.TempDir()
	}
	c.Logger = zaptest.NewLogger(t)
	e, err := member.Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func openDirectory(t testing.TB, endpoints []string) *Directory {
	t.Helper()
	d, err := Open(context.WithoutCancel(t.Context()), Config{
		Endpoints: endpoints, Heartbeat: 50 * time.Millisecond, RequestTimeout: 30 * time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

// newDirectory is an empty directory on an etcd of its own.
func newDirectory(t testing.TB) *Directory {
	t.Helper()
	e := startEtcd(t, member.Config{})
	t.Cleanup(e.Stop)
	return openDirectory(t, e.Endpoints())
}

func apply(t testing.TB, d *Directory, objs ...*directoryv1.Object) []directory.Change {
	t.Helper()
	changes, _, _, err := d.Apply(t.Context(), objs, false)
	if err != nil {
		t.Fatal(err)
	}
	return changes
}

func applyError(t testing.TB, d *Directory, objs ...*directoryv1.Object) error {
	t.Helper()
	_, _, _, err := d.Apply(t.Context(), objs, false)
	if err == nil {
		t.Fatal("the change was made")
	}
	return err
}

func get(t testing.TB, d *Directory, kind, name string) *directoryv1.Object {
	t.Helper()
	o, err := d.Get(t.Context(), kind, name)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func requireIs(t testing.TB, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("error %v, want %v", err, target)
	}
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

// mailbox makes a recipient with a mailbox.
func mailbox(name, home string, addresses ...string) *directoryv1.Object {
	return &directoryv1.Object{
		Metadata: &directoryv1.Metadata{Kind: directory.KindRecipient, Name: name},
		Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{
			Addresses: addresses,
			Type:      &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: home}},
		}},
	}
}

// group makes a distribution group.
func group(name string, members ...string) *directoryv1.Object {
	return &directoryv1.Object{
		Metadata: &directoryv1.Metadata{Kind: directory.KindRecipient, Name: name},
		Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{
			Addresses: []string{name + "@example.test"},
			Type:      &directoryv1.Recipient_Group{Group: &directoryv1.DistributionGroup{Members: members}},
		}},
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

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
