package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// pastElection repeats a request that met a change of leader or a restarting member, until the
// request's time is over. etcd's client repeats no transaction, even one that only reads.
func pastElection(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if needsLeader(req) {
		// The client asks the members in turn. A member that is cut off must refuse at once, or it would stall every change.
		ctx = clientv3.WithRequireLeader(ctx)
	}
	temporary := func(err error) bool { return mayRepeat(req, status.Convert(err)) }
	return pace.Retry(ctx, firstPause, temporary, func(ctx context.Context) error { return call(ctx, method, req, reply, cc, opts...) })
}

// needsLeader reports whether a member cannot answer a request by itself.
func needsLeader(req any) bool {
	switch r := req.(type) {
	case *pb.RangeRequest:
		return !r.GetSerializable()
	case *pb.MemberListRequest:
		return r.GetLinearizable()
	case *pb.TxnRequest:
		return true
	}
	return false
}

// mayRepeat reports whether a request has failed for the moment, and has certainly changed nothing.
func mayRepeat(req any, answer *status.Status) bool {
	if _, ofOneMember := req.(*pb.StatusRequest); ofOneMember {
		return false // the caller wants to know why that member does not answer
	}
	notProposed := answer.Message() == raft.ErrProposalDropped.Error() || needsLeader(req) && answer.Message() == rpctypes.ErrNoLeader.Error()
	return notProposed || answer.Code() == codes.Unavailable && protocol.Reads(req)
}
