package etcd

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/store/directory"
)

// besideCutOff returns a client that asks a working member and one without a leader in turn.
func besideCutOff(t *testing.T) (d, writer *Directory) {
	writer = newDirectory(t)
	apply(t, writer, loadThreeSites(t)...)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	succeeds(t, err)
	var asked atomic.Bool
	cutOff := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		asked.Store(true)
		if len(metadata.ValueFromIncomingContext(s.Context(), rpctypes.MetadataRequireLeaderKey)) > 0 {
			return rpctypes.ErrGRPCNoLeader
		}
		return rpctypes.ErrGRPCDeadlineExceeded
	}))
	go cutOff.Serve(l)
	t.Cleanup(cutOff.Stop)
	d = openDirectory(t, append(writer.Endpoints(), "http://"+l.Addr().String()))
	eventually(t, "both members are asked", func() bool { get(t, d, directory.KindServer, "oslo-1"); return asked.Load() })
	return d, writer
}

func TestWatchPassesACutOffMember(t *testing.T) {
	d, writer := besideCutOff(t)
	r := newReplica()
	defer follow(t, d, r)()
	r.until(t, "the snapshot", func() bool { return r.at.Revision > 0 })
	apply(t, writer, mailbox("new", "oslo-1", "new@example.test"))
	r.until(t, "the change", r.has("new"))
}

func TestCallsPassACutOffMember(t *testing.T) {
	d, _ := besideCutOff(t)
	for range 2 {
		_, err := d.Call(t.Context(), func(ctx context.Context, conn grpc.ClientConnInterface, _ func()) error {
			_, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
			return err
		})
		succeeds(t, err)
		_, _, err = d.listMembers(t.Context())
		succeeds(t, err)
	}
}
