//go:build integration

package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/test/e2e/harness"
)

// hosts are members with names of one letter, which keep their folders and addresses over a restart.
type hosts struct {
	t       *testing.T
	dir     string
	base    int
	running map[string]*Member
}

// newHosts starts the member a. The others have yet to join.
func newHosts(t *testing.T) *hosts {
	h := &hosts{t: t, dir: t.TempDir(), base: harness.Ports(t, 8), running: map[string]*Member{}}
	t.Cleanup(func() {
		for name := range h.running {
			h.stop(name)
		}
	})
	h.start(h.config("a"))
	return h
}

func (h *hosts) config(name string, join ...string) Config {
	port := h.base + 2*int(name[0]-'a')
	return Config{
		Dir: filepath.Join(h.dir, name), Name: name, Join: join,
		ClientAddress: fmt.Sprint("127.0.0.1:", port), PeerAddress: fmt.Sprint("127.0.0.1:", port+1),
	}
}

func (h *hosts) peerURLs(name string) []string {
	return []string{"http://" + h.config(name).PeerAddress}
}

func (h *hosts) start(c Config) {
	h.t.Helper()
	h.running[c.Name] = startEtcd(h.t, c)
}

func (h *hosts) stop(name string) {
	h.running[name].Stop()
	delete(h.running, name)
}

func (h *hosts) restart(name string) {
	h.t.Helper()
	h.stop(name)
	h.start(h.config(name))
}

func (h *hosts) client(name string) *clientv3.Client {
	return openRaw(h.t, h.running[name].Endpoints(), nil)
}

// addLearner does the first step of a join.
func (h *hosts) addLearner(name string) (uint64, error) {
	added, err := h.client("a").MemberAddAsLearner(h.t.Context(), h.peerURLs(name))
	if err != nil {
		return 0, err
	}
	return added.Member.GetID(), nil
}

// refuseJoin lets b get no further than the learner, so that etcd refuses c.
func (h *hosts) refuseJoin() (learner uint64) {
	h.t.Helper()
	learner, err := h.addLearner("b")
	succeeds(h.t, err)
	if _, err := h.addLearner("c"); !errors.Is(err, rpctypes.ErrTooManyLearners) {
		h.t.Fatalf("the second learner: %v", err)
	}
	return learner
}

// dialsOnly checks the peers that a member dials, and their addresses. etcd has no call that lists its peers.
func (h *hosts) dialsOnly(name string, others ...string) {
	h.t.Helper()
	s := h.running[name].etcd.Server
	members := s.Cluster().Members()
	var got, want []string
	for _, key := range reflect.ValueOf(s).Elem().FieldByName("r").FieldByName("transport").Elem().Elem().FieldByName("peers").MapKeys() {
		id := types.ID(key.Uint())
		if i := slices.IndexFunc(members, func(m *membership.Member) bool { return m.ID == id }); i >= 0 {
			got = append(got, members[i].PeerURLs...)
		} else {
			got = append(got, "the stranger "+id.String())
		}
	}
	for _, other := range others {
		want = append(want, h.peerURLs(other)...)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		h.t.Errorf("%s dials %q, want %q", name, got, want)
	}
}

// snapshots counts the snapshots in a member's log, apart from the empty one with which each log begins.
func (h *hosts) snapshots(name string) int {
	h.t.Helper()
	all, err := wal.ValidSnapshotEntries(zap.NewNop(), datadir.ToWALDir(h.config(name).Dir))
	succeeds(h.t, err)
	return len(all) - 1
}

func (h *hosts) put(name string) {
	h.t.Helper()
	_, err := h.client(name).Put(h.t.Context(), "key", "value")
	succeeds(h.t, err)
}

// holdsValue also fails if the start has applied the put a second time.
func (h *hosts) holdsValue(name string) {
	h.t.Helper()
	got, err := h.client(name).Get(h.t.Context(), "key")
	if err != nil || len(got.Kvs) != 1 || got.Kvs[0].Version != 1 {
		h.t.Errorf("%s reads %v, %v", name, got, err)
	}
}

// collision makes two joins meet. Both hosts find no learner, and etcd has answered both additions before either host goes on.
type collision struct {
	arrived, answered sync.WaitGroup
	turn              sync.Mutex
	refused           int
}

// gate stands between a joining host and a member.
type gate struct {
	pb.UnimplementedClusterServer
	member pb.ClusterClient
	keys   pb.KVClient
	meet   *collision
	first  sync.Once
}

func (c *collision) gateTo(t *testing.T, member *clientv3.Client) (url string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	succeeds(t, err)
	c.arrived.Add(1)
	c.answered.Add(1)
	server, conn := grpc.NewServer(), member.ActiveConnection()
	pb.RegisterClusterServer(server, &gate{member: pb.NewClusterClient(conn), keys: pb.NewKVClient(conn), meet: c})
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return "http://" + l.Addr().String()
}

func (g *gate) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return g.member.MemberList(ctx, r)
}

func (g *gate) MemberRemove(ctx context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	return g.member.MemberRemove(ctx, r)
}

func (g *gate) MemberPromote(ctx context.Context, r *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	return g.member.MemberPromote(ctx, r)
}

func (g *gate) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (added *pb.MemberAddResponse, err error) {
	met := false
	g.first.Do(func() {
		met = true
		added, err = g.meet.add(context.WithoutCancel(ctx), g, r)
	})
	if met {
		return added, err
	}
	return g.member.MemberAdd(ctx, r)
}

func (c *collision) add(ctx context.Context, g *gate, r *pb.MemberAddRequest) (added *pb.MemberAddResponse, err error) {
	c.arrived.Done()
	c.arrived.Wait()
	defer c.answered.Wait()
	defer c.answered.Done()
	c.turn.Lock()
	defer c.turn.Unlock()
	// A member proposes no addition in its first seconds with a new peer.
	_ = Config{}.persist(ctx, func(ctx context.Context) error {
		added, err = g.member.MemberAdd(ctx, r)
		if errors.Is(rpctypes.Error(err), rpctypes.ErrUnhealthy) || ctx.Err() != nil {
			return errSoon
		}
		return nil
	})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrTooManyLearners) {
		c.refused++
	}
	// A follower can answer before the leader has applied the addition, and until then the leader drops the next one without
	// an answer. A later write commits only after that.
	if err == nil {
		_, err = g.keys.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("no key")})
	}
	return added, err
}

func TestTwoJoinAtTheSameMoment(t *testing.T) {
	t.Parallel()
	for name, through := range map[string]map[string]string{
		"through one member":  {"c": "a", "d": "a"},
		"through two members": {"c": "a", "d": "b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHosts(t)
			if through["d"] == "b" {
				h.start(h.config("b", h.running["a"].Endpoints()...))
			}
			h.put("a")
			var meet collision
			var joining []Config
			for host, member := range through {
				joining = append(joining, h.config(host, meet.gateTo(t, h.client(member))))
			}
			var joins sync.WaitGroup
			var mu sync.Mutex
			for _, c := range joining {
				joins.Go(func() {
					m, err := Start(t.Context(), c)
					if err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					defer mu.Unlock()
					h.running[c.Name] = m
				})
			}
			joins.Wait()
			if t.Failed() || meet.refused != 1 {
				t.Fatalf("etcd has refused %d additions, want 1", meet.refused)
			}
			names := slices.Sorted(maps.Keys(h.running))
			for i, name := range names {
				h.restart(name)
				h.holdsValue(name)
				h.dialsOnly(name, slices.Delete(slices.Clone(names), i, i+1)...)
			}
		})
	}
}

func TestRestartAfterRefusedChanges(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		history   func(t *testing.T, h *hosts)
		peers     []string
		snapshots int
	}{
		"second learner": {peers: []string{"b"}, snapshots: 1, history: func(t *testing.T, h *hosts) { h.refuseJoin() }},
		"dead learner is removed": {snapshots: 1, history: func(t *testing.T, h *hosts) {
			_, err := h.client("a").MemberRemove(t.Context(), h.refuseJoin())
			succeeds(t, err)
		}},
		// etcd makes an ID from the address and the second, so a quick second attempt gets the ID of the first.
		"removed ID": {snapshots: 1, history: func(t *testing.T, h *hosts) {
			id, err := h.addLearner("b")
			succeeds(t, err)
			s := h.running["a"].etcd.Server
			again := s.Cluster().Member(types.ID(id))
			_, err = s.RemoveMember(t.Context(), id)
			succeeds(t, err)
			if _, err := s.AddMember(t.Context(), *again); !errors.Is(err, membership.ErrIDRemoved) {
				t.Fatal(err)
			}
		}},
		"address of another member": {peers: []string{"b"}, snapshots: 1, history: func(t *testing.T, h *hosts) {
			id, err := h.addLearner("b")
			succeeds(t, err)
			if _, err := h.client("a").MemberUpdate(t.Context(), id, h.peerURLs("a")); !errors.Is(err, rpctypes.ErrPeerURLExist) {
				t.Fatal(err)
			}
		}},
		"removals and promotions": {peers: []string{"c"}, history: func(t *testing.T, h *hosts) {
			id, err := h.addLearner("b")
			succeeds(t, err)
			s := h.running["a"].etcd.Server
			_, err = s.RemoveMember(t.Context(), id)
			succeeds(t, err)
			if _, err := s.RemoveMember(t.Context(), id); !errors.Is(err, membership.ErrIDRemoved) {
				t.Fatal(err)
			}
			if _, err := s.PromoteMember(t.Context(), uint64(s.MemberID())); !errors.Is(err, membership.ErrMemberNotLearner) {
				t.Fatal(err)
			}
			_, err = h.addLearner("c")
			succeeds(t, err)
		}},
		"nothing refused": {peers: []string{"d"}, history: func(t *testing.T, h *hosts) {
			id, err := h.addLearner("b")
			succeeds(t, err)
			for _, address := range []string{"c", "d"} {
				_, err = h.client("a").MemberUpdate(t.Context(), id, h.peerURLs(address))
				succeeds(t, err)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHosts(t)
			c.history(t, h)
			h.put("a")
			for range 2 {
				h.restart("a")
				h.dialsOnly("a", c.peers...)
				h.holdsValue("a")
				if got := h.snapshots("a"); got != c.snapshots {
					t.Errorf("the log has %d snapshots, want %d", got, c.snapshots)
				}
			}
		})
	}
}

// Both hosts of a join that died half-way come back. The leader's log no longer reaches to the beginning, so they get its database.
func TestJoinsGoOnAfterARestart(t *testing.T) {
	t.Parallel()
	h := newHosts(t)
	h.put("a")
	h.refuseJoin()
	h.restart("a")
	for _, name := range []string{"b", "c"} {
		h.start(h.config(name, h.running["a"].Endpoints()...))
		h.holdsValue(name)
	}
	h.dialsOnly("a", "b", "c")
	h.restart("c")
	h.dialsOnly("c", "a", "b")
}

func TestForcedStartAfterARefusedJoin(t *testing.T) {
	t.Parallel()
	h := newHosts(t)
	h.refuseJoin()
	h.start(h.config("b", h.running["a"].Endpoints()...))
	h.put("a")
	h.stop("b")
	h.stop("a")
	forced := h.config("a")
	forced.alone = true
	h.start(forced)
	h.dialsOnly("a")
	h.holdsValue("a")
}

// A member that is killed has not yet written down that its last entry is committed.
func TestKilledAfterARefusedJoin(t *testing.T) {
	t.Parallel()
	h := newHosts(t)
	h.put("a")
	h.refuseJoin()
	h.stop("a")
	h.editLog("a", func(w *wal.WAL, log raftLog) error {
		log.state.Commit = new(log.last - 1)
		return w.Save(log.state, nil)
	})
	h.start(h.config("a"))
	h.dialsOnly("a", "b")
	h.holdsValue("a")
}

// editLog appends to the log of a stopped member.
func (h *hosts) editLog(name string, edit func(*wal.WAL, raftLog) error) {
	h.t.Helper()
	dir := h.config(name).Dir
	log, err := readLog(dir)
	succeeds(h.t, err)
	w, err := wal.Open(zap.NewNop(), datadir.ToWALDir(dir), log.snapshot)
	succeeds(h.t, err)
	_, _, _, err = w.ReadAll()
	succeeds(h.t, errors.Join(err, edit(w, log), w.Close()))
}

// The log stays as it is whenever a snapshot might change what etcd reads from it.
func TestDoubtfulLogGetsNoSnapshot(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*wal.WAL, raftLog) error{
		"a leader has overwritten entries": func(w *wal.WAL, log raftLog) error {
			last := log.entries[len(log.entries)-1]
			lost := &raftpb.Entry{Index: new(log.last + 1), Term: last.Term}
			return errors.Join(w.Save(log.state, []*raftpb.Entry{lost}), w.Save(log.state, []*raftpb.Entry{last}))
		},
		"the database has another history": func(w *wal.WAL, log raftLog) error {
			last := log.entries[len(log.entries)-1]
			last.Term = new(last.GetTerm() + 1)
			log.state.Term = last.Term
			return w.Save(log.state, []*raftpb.Entry{last})
		},
		"the member runs": nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHosts(t)
			h.refuseJoin()
			if edit != nil {
				h.stop("a")
				h.editLog("a", edit)
			}
			c := h.config("a")
			core, logs := observer.New(zap.InfoLevel)
			c.Logger = zap.New(core)
			c.skipRefusedChanges()
			if got := h.snapshots("a"); got != 0 {
				t.Errorf("the log has %d snapshots", got)
			}
			if warned := logs.FilterMessage("etcd_refused_change_kept").Len() == 1; warned != (edit != nil) {
				t.Errorf("it logs %v", logs.All())
			}
		})
	}
}
