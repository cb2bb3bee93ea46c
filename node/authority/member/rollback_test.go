//go:build integration

package member

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/postroad/postroad/test/e2e/harness"
)

// joined is an etcd that the member a has founded, and that others have joined.
type joined struct {
	t       *testing.T
	dir     string
	base    int
	running map[string]*Member
}

func newJoined(t *testing.T, names ...string) *joined {
	j := &joined{t: t, dir: t.TempDir(), base: harness.Ports(t, 8), running: map[string]*Member{}}
	t.Cleanup(func() {
		for name := range j.running {
			j.stop(name)
		}
	})
	for _, name := range names {
		j.start(name)
	}
	return j
}

func (j *joined) config(name string) Config {
	port := j.base + 2*int(name[0]-'a')
	c := Config{Dir: filepath.Join(j.dir, name), Name: name}
	c.ClientAddress = fmt.Sprint("127.0.0.1:", port)
	c.PeerAddress = fmt.Sprint("127.0.0.1:", port+1)
	if name != "a" {
		c.Join = []string{fmt.Sprint("http://127.0.0.1:", j.base)}
	}
	return c
}

func (j *joined) start(name string) {
	j.t.Helper()
	e, err := Start(j.t.Context(), j.config(name))
	succeeds(j.t, err)
	j.running[name] = e
}

func (j *joined) stop(name string) {
	j.running[name].Stop()
	delete(j.running, name)
}

// snapshot copies the folder of a member, and returns the function that stops the member and puts the copy back.
func (j *joined) snapshot(name string) (restore func()) {
	folder := j.config(name).Dir
	saved := j.t.TempDir()
	j.stop(name)
	succeeds(j.t, os.CopyFS(saved, os.DirFS(folder)))
	j.start(name)
	return func() {
		j.stop(name)
		succeeds(j.t, os.RemoveAll(folder))
		succeeds(j.t, os.CopyFS(folder, os.DirFS(saved)))
	}
}

// lead makes a member the leader. A process shows the state of raft only for the member that it
// started last, so the member is restarted first.
func (j *joined) lead(name string) {
	j.stop(name)
	j.start(name)
	s := j.running[name].etcd.Server
	eventually(j.t, name+" leads", func() bool {
		ctx, cancel := context.WithTimeout(j.t.Context(), joinPause)
		defer cancel()
		return s.Leader() == s.MemberID() || s.MoveLeader(ctx, s.Lead(), uint64(s.MemberID())) == nil
	})
}

// put writes a value, and waits until all running members have it.
func (j *joined) put(value string) {
	for name, e := range j.running {
		client := openRaw(j.t, e.Endpoints(), nil)
		eventually(j.t, name+" takes a change", func() bool {
			_, err := client.Put(j.t.Context(), "key", value)
			return err == nil
		})
	}
}

func (j *joined) expect(name, value string, foldersKept int) {
	j.t.Helper()
	client := openRaw(j.t, j.running[name].Endpoints(), nil)
	eventually(j.t, name+" has "+value, func() bool {
		got, err := client.Get(j.t.Context(), "key", clientv3.WithSerializable())
		return err == nil && len(got.Kvs) == 1 && string(got.Kvs[0].Value) == value
	})
	if kept, _ := filepath.Glob(filepath.Join(j.config(name).Dir, keptPrefix+"*")); len(kept) != foldersKept {
		j.t.Errorf("%s has set aside %v, want %d folders", name, kept, foldersKept)
	}
}

// The founder has no --join, so it must not take its emptied folder for the first start of a new etcd.
func TestMemberFromSnapshotRejoins(t *testing.T) {
	j := newJoined(t, "a", "b", "c")
	restore := j.snapshot("a")

	t.Log("a member that has only missed changes keeps its folder")
	j.lead("b")
	j.put("seen")
	j.stop("a")
	j.put("missed")
	j.start("a")
	j.expect("a", "missed", 0)

	t.Log("a member that has lost what it acknowledged sets its folder aside, and a stop after that does no harm")
	j.lead("b")
	j.put("acknowledged")
	restore()
	c := j.config("a")
	cfg, _, err := c.server()
	succeeds(t, err)
	eventually(t, "a sets its folder aside", func() bool { return c.leaveRollback(t.Context(), cfg) == nil && !HasData(c.Dir) })
	j.start("a")
	j.expect("a", "acknowledged", 1)

	t.Log("the same snapshot is put back again, although its member has been replaced")
	j.lead("b")
	j.put("again")
	restore()
	j.start("a")
	j.expect("a", "again", 1)
	if s := j.running["a"].etcd.Server; len(s.Cluster().Members()) != 3 || s.IsLearner() {
		t.Errorf("the members are %v", s.Cluster().Members())
	}
}

func TestMemberFromSnapshotKeepsItsDataWithoutMajority(t *testing.T) {
	j := newJoined(t, "a", "b")
	restore := j.snapshot("b")
	j.lead("a")
	j.put("acknowledged")
	restore()
	j.start("b")
	j.expect("b", "acknowledged", 0)
}

// The copy has acknowledged less than the original, which runs on and must keep its place.
func TestCopyOfRunningMemberWaits(t *testing.T) {
	j := newJoined(t, "a", "b", "c")
	clone := j.config("d")
	j.stop("c")
	succeeds(t, os.CopyFS(clone.Dir, os.DirFS(j.config("c").Dir)))
	j.start("c")
	j.lead("a")
	j.put("acknowledged")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	clone.Name = "c"
	clone.Waiting = sync.OnceFunc(stop)
	cfg, _, err := clone.server()
	succeeds(t, err)
	eventually(t, "the copy waits", func() bool { return clone.leaveRollback(ctx, cfg) != nil || !HasData(clone.Dir) })
	if !HasData(clone.Dir) {
		t.Error("the copy has set its folder aside, and would remove the original")
	}
}
