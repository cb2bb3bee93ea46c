package etcd

import (
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// For some seconds after a WAN link fails, the connection to the remote member looks open and still gets requests.
func TestASilentMemberDoesNotHideTheOthers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	succeeds(t, err)
	var asked atomic.Bool
	silent := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		asked.Store(true)
		if method, _ := grpc.MethodFromServerStream(s); strings.HasSuffix(method, "/MemberList") {
			<-s.Context().Done()
		}
		return rpctypes.ErrGRPCDeadlineExceeded
	}))
	go silent.Serve(l)
	t.Cleanup(silent.Stop)
	d := openDirectory(t, append(newDirectory(t).Endpoints(), "http://"+l.Addr().String()))
	eventually(t, "both members are asked", func() bool { return d.HasMajority(t.Context()) && asked.Load() })

	leads := func(m *directoryv1.Member) bool { return m.GetRole() == "leader" }
	for range 4 {
		if members := d.Members(t.Context()); !slices.ContainsFunc(members, leads) {
			t.Fatalf("the member that answers is not listed as the leader: %v", members)
		}
	}
}
