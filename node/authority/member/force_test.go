//go:build integration

package member

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestForgottenRequestExpires(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	succeeds(t, AllowFounding(dir))
	if !foundRequest.pending(dir) {
		t.Fatal("a new request does not count")
	}
	succeeds(t, os.Chtimes(foundRequest.file(dir), time.Time{}, time.Now().Add(-2*requestLife)))
	if foundRequest.pending(dir) {
		t.Error("an old request counts")
	}
}

func TestForceIsTakenBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, err := ForceNewCluster(t.Context(), dir); err == nil {
		t.Error("a member without data goes on alone")
	}
	startEtcd(t, Config{Dir: dir}).Stop()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := ForceNewCluster(ctx, dir); err == nil || forceRequest.pending(dir) {
		t.Errorf("the request stays for a member that does not run: %v", err)
	}
}

// Two dropped members that return while the survivor is away form a majority with the same cluster ID.
func TestClientAvoidsDroppedMembers(t *testing.T) {
	t.Parallel()
	base := harness.Ports(t, 6)
	dir := t.TempDir()
	at := func(name string, i int) string { return fmt.Sprintf("127.0.0.1:%d", base+2*int(name[0]-'a')+i) }
	var mu sync.Mutex
	running := map[string]*Member{}
	start := func(alone bool, names ...string) {
		var starting sync.WaitGroup
		for _, name := range names {
			starting.Go(func() {
				e, err := Start(t.Context(), Config{Dir: filepath.Join(dir, name), Name: name, ClientAddress: at(name, 0), PeerAddress: at(name, 1),
					Members: map[string]string{"a": at("a", 1), "b": at("b", 1), "c": at("c", 1)}, alone: alone})
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					t.Error(err)
					return
				}
				running[name] = e
			})
		}
		starting.Wait()
		if t.Failed() {
			t.FailNow()
		}
	}
	stopAll := func() {
		for _, e := range running {
			e.Stop()
		}
		clear(running)
	}
	defer stopAll()
	configured := []string{"http://" + at("a", 0), "http://" + at("b", 0), "http://" + at("c", 0)}
	follow := func(until func(known []byte) bool) {
		d := openDirectory(t, configured)
		ctx, stop := context.WithCancel(t.Context())
		var follower sync.WaitGroup
		follower.Go(func() { d.FollowMembers(ctx, dir, configured) })
		defer follower.Wait()
		defer stop()
		eventually(t, "the client notes the members", func() bool {
			known, err := os.ReadFile(filepath.Join(dir, "etcd-members.json"))
			return err == nil && until(known)
		})
	}
	start(false, "a", "b", "c")
	apply(t, openDirectory(t, configured), loadThreeSites(t)...)
	follow(func([]byte) bool { return true })
	stopAll()
	start(true, "a")
	follow(func(known []byte) bool { return harness.Contains(string(known), `"removed"`) == nil })
	apply(t, openDirectory(t, configured[:1]), decodeAll(t, "{kind: RoutingGroup, name: later, spec: {}}")...)
	stopAll()

	// The survivor moves its peer port, so that the other two cannot hear of their removal.
	start(false, "b", "c")
	survivor := startEtcd(t, Config{Dir: filepath.Join(dir, "a"), Name: "a", ClientAddress: at("a", 0)})
	defer survivor.Stop()
	d := openDirectory(t, configured)
	d.KeepToCluster(dir, configured)
	eventually(t, "the client uses only the survivor", func() bool {
		_, err := d.Get(t.Context(), "RoutingGroup", "later")
		succeeds(t, err)
		return slices.Equal(d.Endpoints(), configured[:1])
	})
}
