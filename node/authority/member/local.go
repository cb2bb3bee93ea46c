package member

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/node/authority/trust"
)

// Local is what other packages get of a member, inside its process.
type Local struct {
	// Client may read and write everything. It is valid until the context of the job or call ends.
	Client   *clientv3.Client
	Identity *trust.Identity
	// ClusterID and MemberID are etcd's.
	ClusterID, MemberID uint64
	// Leads reports whether this member is etcd's leader now.
	Leads func() bool
	// Asker says who has made the call of a context, and with which permit.
	Asker func(context.Context) (judge.Case, error)
	// Permit verifies a permit or a grant that the caller of a context shows.
	Permit func(ctx context.Context, written []byte) (trust.Permit, error)
	Log    *zap.Logger
}

// local must not be called before etcd runs.
func (a *admission) local() Local {
	s := a.etcd.Load()
	return Local{
		Client: v3client.New(s), Identity: a.identity, Log: a.log, Asker: a.asker, Permit: a.permit,
		ClusterID: uint64(s.Cluster().ID()), MemberID: uint64(s.MemberID()),
		Leads: func() bool { return s.Leader() == s.MemberID() },
	}
}

// holdingStore serves a call that uses the Client of Local. Any use of a closed store panics, so
// etcd waits for the call before it stops.
func (a *admission) holdingStore(srv any, stream grpc.ServerStream, next grpc.StreamHandler) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	s := a.etcd.Load()
	done := make(chan struct{})
	defer close(done)
	s.GoAttach(func() {
		select {
		case <-s.StoppingNotify():
			cancel()
			<-done
		case <-done:
		}
	})
	return next(srv, streamWithContext{stream, ctx})
}

func (e *Member) runJobs(ctx context.Context, a *admission, jobs []func(context.Context, Local)) {
	if a.identity == nil {
		return
	}
	for _, job := range jobs {
		e.withStore(ctx, func(ctx context.Context) { job(ctx, a.local()) })
	}
}
