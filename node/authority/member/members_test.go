//go:build integration

package member

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/test/e2e/harness"
)

// three starts members a, b and c; the result starts any of them again.
func three(t *testing.T) (running map[string]*Member, start func(name string, others ...string) error) {
	t.Helper()
	base := harness.Ports(t, 8)
	at := func(name string, i int) string { return fmt.Sprintf("127.0.0.1:%d", base+2*int(name[0]-'a')+i) }
	running = map[string]*Member{}
	dir := t.TempDir()
	config := func(name string, members ...string) Config {
		c := Config{Dir: filepath.Join(dir, name), Name: name, ClientAddress: at(name, 0), PeerAddress: at(name, 1), Members: map[string]string{}}
		for _, m := range members {
			c.Members[m] = at(m, 1)
		}
		return c
	}
	type started struct {
		name string
		e    *Member
		err  error
	}
	ready := make(chan started, 3)
	names := []string{"a", "b", "c"}
	for _, name := range names {
		go func() {
			e, err := Start(t.Context(), config(name, names...))
			ready <- started{name, e, err}
		}()
	}
	t.Cleanup(func() {
		for _, e := range running {
			e.Stop()
		}
	})
	for range names {
		s := <-ready
		if s.err != nil {
			t.Fatal(s.err)
		}
		running[s.name] = s.e
	}
	return running, func(name string, members ...string) error {
		e, err := Start(t.Context(), config(name, members...))
		if err == nil {
			running[name] = e
		}
		return err
	}
}

// How etcd's members are is seen from outside, whoever of them is asked; one is removed for
// good, notices it, and another one is added.
func TestMembers(t *testing.T) {
	running, start := three(t)
	d := openDirectory(t, slices.Concat(running["a"].Endpoints(), running["b"].Endpoints()))
	words := func() string {
		var b strings.Builder
		for _, m := range d.Members(t.Context()) {
			role := m.GetRole()
			if role == "leader" || role == "follower" {
				role = "up"
			}
			if strings.HasSuffix(m.GetError(), `connection refused"`) {
				role = "refuses"
			}
			fmt.Fprintf(&b, "%s %s;", m.GetName(), role)
			if m.GetRole() != "" && (m.GetVersion() == "" || m.GetSize() == 0 || m.GetQuota() != defaultQuota || len(m.GetAlarms()) > 0) {
				t.Errorf("%v", m)
			}
		}
		return b.String()
	}
	await := func(want string) {
		t.Helper()
		eventually(t, want, func() bool { return words() == want })
	}
	await("a up;b up;c up;")
	if n := len(slices.DeleteFunc(d.Members(t.Context()), func(m *directoryv1.Member) bool { return m.GetRole() != "leader" })); n != 1 {
		t.Errorf("%d leaders", n)
	}
	if _, _, err := d.RemoveMember(t.Context(), "z"); !errors.Is(err, directory.ErrNotFound) || !strings.Contains(err.Error(), "a, b, c") {
		t.Errorf("a member that is not there: %v", err)
	}

	t.Log("one that runs is removed, and may not come back with what it has")
	eventually(t, "etcd finds that enough have run for long enough", func() bool {
		_, left, err := d.RemoveMember(t.Context(), "c")
		if err != nil && !strings.Contains(err.Error(), "unhealthy cluster") || err == nil && left != 2 {
			t.Fatalf("%d left, %v", left, err)
		}
		return err == nil
	})
	if err := <-running["c"].Err(); !IsRemoved(err) {
		t.Errorf("it ends with %v", err)
	}
	running["c"].Stop()
	delete(running, "c")
	if err := start("c", "a", "b", "c"); !IsRemoved(err) {
		t.Errorf("it starts again: %v", err)
	}
	await("a up;b up;")

	t.Log("another one is added")
	if err := start("d", "a", "b", "d"); err != nil {
		t.Fatal(err)
	}
	await("a up;b up;d up;")

	t.Log("without a majority the rest can still be asked")
	for _, name := range []string{"b", "d"} {
		running[name].Stop()
		delete(running, name)
	}
	await("a up;b refuses;d refuses;")
}

// The others have forgotten the transactions that the member has missed, so it needs a copy of the database.
func TestMemberFarBehindCatchesUp(t *testing.T) {
	running, start := three(t)
	running["c"].Stop()
	delete(running, "c")
	c := openRaw(t, running["a"].Endpoints(), nil)
	for i := range 2 * entriesInMemory {
		eventually(t, "etcd takes a change", func() bool {
			_, err := c.Put(t.Context(), "changes", fmt.Sprint(i))
			return err == nil
		})
	}
	harness.Must(t, start("c", "a", "b", "c"))
	late := openRaw(t, running["c"].Endpoints(), nil)
	eventually(t, "the member has the last change", func() bool {
		resp, err := late.Get(t.Context(), "changes", clientv3.WithSerializable())
		return err == nil && len(resp.Kvs) == 1 && string(resp.Kvs[0].Value) == fmt.Sprint(2*entriesInMemory-1)
	})
}

// Changes fill the database up to more than its quota, and go on: the history makes
// room. What is too much by itself is refused, and the way out is a larger quota.
func TestSpaceIsKept(t *testing.T) {
	core, seen := observer.New(zap.InfoLevel)
	dir := t.TempDir()
	start := func(quota int64) (*Member, *spaceKeeper, *clientv3.Client) {
		e := startEtcd(t, Config{Dir: dir, Quota: quota})
		if quota == leastQuota { // the test's keeper works in place of the server's own
			e.leave()
			e.attended.Wait()
		}
		return e, &spaceKeeper{s: e.etcd.Server, log: zap.New(core)}, openRaw(t, e.Endpoints(), nil)
	}
	e, keeper, c := start(leastQuota)
	value := strings.Repeat("x", 1<<18)
	full := 0
	for i := range 120 {
		if _, err := c.Put(t.Context(), "changes", value); err != nil {
			full++
		}
		if i%4 == 0 {
			keeper.keep(t.Context())
		}
	}
	if full > 0 || seen.FilterMessage("etcd_space_freed").Len() < 1 || seen.FilterMessage("etcd_full").Len() > 0 {
		t.Errorf("%d changes of 120 were refused: %v", full, seen.All())
	}

	t.Log("etcd has more to keep than its quota")
	for i := 0; seen.FilterMessage("etcd_full").Len() == 0; i++ {
		if _, err := c.Put(t.Context(), fmt.Sprint("key", i), value); err != nil {
			keeper.keep(t.Context())
		}
	}
	keeper.keep(t.Context())
	if n := seen.FilterMessage("etcd_full").Len(); n != 1 {
		t.Errorf("said %d times that it is full: %v", n, seen.All())
	}
	d := openDirectory(t, e.Endpoints())
	if _, _, _, err := d.Apply(t.Context(), loadThreeSites(t), false); err == nil || !strings.Contains(err.Error(), "--quota") {
		t.Errorf("a change in a full etcd: %v", err)
	}
	if m := d.Members(t.Context()); len(m) != 1 || !slices.Equal(m[0].GetAlarms(), []string{"NOSPACE"}) {
		t.Errorf("members: %v", m)
	}
	e.Stop()
	e, _, c = start(4 * leastQuota)
	defer e.Stop()
	eventually(t, "etcd takes changes again", func() bool {
		_, err := c.Put(t.Context(), "changes", value)
		return err == nil
	})
}

// Members that answer but have lost each other take no changes, and must not look well.
func TestMemberWithoutLeaderSaysSo(t *testing.T) {
	running, _ := three(t)
	d := openDirectory(t, running["a"].Endpoints())
	eventually(t, "there is a majority", func() bool { return d.HasMajority(t.Context()) })
	for _, name := range []string{"b", "c"} {
		running[name].etcd.Server.HardStop() // without the wait for a new leader
		running[name].Stop()
		delete(running, name)
	}
	eventually(t, "a says that it has no leader", func() bool {
		return slices.ContainsFunc(d.Members(t.Context()), func(m *directoryv1.Member) bool {
			return m.GetName() == "a" && strings.Contains(m.GetError(), "has no leader")
		})
	})
	if d.HasMajority(t.Context()) {
		t.Error("one of three is a majority")
	}
}
