package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/store/etcd/protocol"
)

// addReach reports to which other members this one is connected. etcd keeps a stream with heartbeats between
// all members, even between followers, so the answer costs no probe.
func addReach(s *etcdserver.EtcdServer, header metadata.MD) {
	peers := peerTransport(s)
	if peers == nil {
		return
	}
	for _, m := range s.Cluster().Members() {
		id := m.ID
		switch {
		case id == s.MemberID():
		case peers.ActiveSince(id).IsZero():
			header.Append(protocol.UnreachedKey, id.String())
		default:
			header.Append(protocol.ReachedKey, id.String())
		}
	}
}

// peerTransport reads a private field. etcd shows its connections only in a metric, which is wrong after a restart within
// the process. If a new etcd has renamed the field, the result is nil, and TestMembersReportTheirConnections fails.
func peerTransport(s *etcdserver.EtcdServer) rafthttp.Transporter {
	raft := reflect.ValueOf(s).Elem().FieldByName("r")
	if raft.Kind() != reflect.Struct {
		return nil
	}
	field := raft.FieldByName("transport")
	if !field.IsValid() || field.Type() != reflect.TypeFor[rafthttp.Transporter]() {
		return nil
	}
	return *(*rafthttp.Transporter)(field.Addr().UnsafePointer())
}

// reachVoters fails unless the peer port of each voter accepts a connection. etcd would give a vote to a member
// that reaches only the leader, and then lose its quorum with that leader.
func reachVoters(ctx context.Context, members []*pb.Member) error {
	errs := make([]error, len(members))
	var probes sync.WaitGroup
	for i, m := range members {
		if m.GetIsLearner() || len(m.GetPeerURLs()) == 0 {
			continue
		}
		probes.Go(func() {
			dialer := net.Dialer{Timeout: answerWithin}
			conn, err := dialer.DialContext(ctx, "tcp", protocol.HostPort(m.GetPeerURLs()[0]))
			if err != nil {
				errs[i] = fmt.Errorf("a new member must reach all others, and %s does not answer: %w; start it, or open its peer port", m.GetName(), err)
				return
			}
			_ = conn.Close()
		})
	}
	probes.Wait()
	return errors.Join(errs...)
}
