package etcd

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/store/etcd/protocol"
)

func TestExactProgress(t *testing.T) {
	for version, want := range map[string]bool{
		"3.4.40": false, "3.5.0": false, "3.5.7": false, "3.5.12": false, "3.5.13": true, "3.6.0-rc.1": true, "3.7.3": true, "4.0.0": true, "": false, "new": false,
	} {
		if exactProgress(version) != want {
			t.Errorf("%q: want %v", version, want)
		}
	}
}

// hasty stands before an etcd and does as 3.5.7 may: the answer to a progress request comes
// before the first event that it covers, and then the connection breaks.
type hasty struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedMaintenanceServer
	version string
	behind  *grpc.ClientConn
	broken  atomic.Bool
	// mute makes it refuse to tell its version.
	mute atomic.Bool
}

func (h *hasty) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return pb.NewKVClient(h.behind).Range(ctx, r)
}

func (h *hasty) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return pb.NewKVClient(h.behind).Txn(ctx, r)
}

func (h *hasty) Status(ctx context.Context, r *pb.StatusRequest) (*pb.StatusResponse, error) {
	if h.mute.Load() {
		return nil, status.Error(codes.Internal, "not now")
	}
	s, err := pb.NewMaintenanceClient(h.behind).Status(ctx, r)
	if err == nil {
		s.Version = h.version
	}
	return s, err
}

func (h *hasty) Watch(down pb.Watch_WatchServer) error {
	up, err := pb.NewWatchClient(h.behind).Watch(down.Context())
	if err != nil {
		return err
	}
	go func() {
		for {
			r, err := down.Recv()
			if err != nil || up.Send(r) != nil {
				return
			}
		}
	}()
	for {
		r, err := up.Recv()
		if err != nil {
			return err
		}
		if n := len(r.Events); n > 0 && string(r.Events[n-1].Kv.Key) == protocol.KeysOf("").Recipients()+"new" && h.broken.CompareAndSwap(false, true) {
			if err := down.Send(&pb.WatchResponse{Header: r.Header, WatchId: -1}); err != nil {
				return err
			}
			return status.Error(codes.Unavailable, "the connection broke")
		}
		if err := down.Send(r); err != nil {
			return err
		}
	}
}

// before serves as an etcd of the version, and returns its endpoint.
func before(t *testing.T, behind string, version string) (*hasty, string) {
	t.Helper()
	conn, err := grpc.NewClient(behind, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	h := &hasty{version: version, behind: conn}
	s := grpc.NewServer()
	pb.RegisterKVServer(s, h)
	pb.RegisterWatchServer(s, h)
	pb.RegisterMaintenanceServer(s, h)
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Stop()
		conn.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return h, "http://" + l.Addr().String()
}

func TestWatchDoesNotBelieveHastyProgress(t *testing.T) {
	e := startEtcd(t, member.Config{})
	t.Cleanup(e.Stop)
	direct := openDirectory(t, e.Endpoints())
	apply(t, direct, loadThreeSites(t)...)
	h, endpoint := before(t, e.Endpoints()[0][len("http://"):], "3.5.7")
	d := openDirectory(t, []string{endpoint})
	r := newReplica()
	stop := follow(t, d, r)
	defer stop()
	r.until(t, "the organisation", func() bool { return len(r.objects) == 32 })
	// The heartbeat goes on without notices.
	for range 3 {
		last := d.LastContact()
		r.until(t, "another heartbeat", func() bool { return d.LastContact().After(last) })
	}
	apply(t, direct, mailbox("new", "oslo-1", "new@example.test"))
	r.until(t, "the event that was overtaken", r.has("new"))
	if !h.broken.Load() || r.snapshots != 1 {
		t.Errorf("overtaken %v, %d snapshots; want true and 1", h.broken.Load(), r.snapshots)
	}
}

// Revisions also pass without a change of an object, and doctor compares those of all nodes.
func TestWatchAsksAgainForTheVersionOfItsMember(t *testing.T) {
	e := startEtcd(t, member.Config{})
	t.Cleanup(e.Stop)
	direct := openDirectory(t, e.Endpoints())
	apply(t, direct, loadThreeSites(t)...)
	h, endpoint := before(t, e.Endpoints()[0][len("http://"):], "3.7.3")
	h.mute.Store(true)
	d := openDirectory(t, []string{endpoint})
	r := newReplica()
	defer follow(t, d, r)()
	apply(t, direct, mailbox("first", "oslo-1", "first@example.test"))
	r.until(t, "the first change", r.has("first"))
	apply(t, direct, mailbox("second", "oslo-1", "second@example.test"))
	r.until(t, "a change that the watch has told", r.has("second"))

	put, err := direct.client.Put(t.Context(), "/no-object", "")
	if err != nil {
		t.Fatal(err)
	}
	h.mute.Store(false)
	r.until(t, "the revision without an object", func() bool { return r.at.Revision == put.Header.Revision })
}
