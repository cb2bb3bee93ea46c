package member

import (
	"bytes"
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// In a strict organisation, a member gives the private DKIM keys only to servers that sign, and to
// a node that makes a backup for an administrator.

// ofDKIM is in the keys of all DKIM keys, whatever organisation has them.
var ofDKIM = []byte("/object/config/" + directory.KindDKIMKey + "/")

func hasDKIM(key []byte) bool {
	return bytes.Contains(key, ofDKIM) || bytes.Contains(key, protocol.OfUndo)
}

// getsDKIM judges a client by the configuration of now, whatever revision it reads.
func (a *admission) getsDKIM(ctx context.Context, delegations []string) bool {
	if !a.strict(ctx) {
		return true
	}
	c, err := a.caller(ctx)
	return err == nil && (c.standing == isAdministrator || a.signs(ctx, c.Name) || a.readsSecrets(ctx, c, delegations))
}

// signs need not read at one revision, because a node asks again after each change of these kinds.
func (a *admission) signs(ctx context.Context, server string) bool {
	var all []*directory.Object
	for _, kind := range directory.SignerKinds() {
		objs, err := a.objects(ctx, a.keys.Kind(kind))
		if err != nil {
			return false
		}
		all = append(all, objs...)
	}
	conf, err := directory.NewConfiguration(0, all)
	return err == nil && conf.GetsDKIMKeys(server)
}

// dkimFilter judges the client only when an answer has a DKIM key, which few have.
func (a *admission) dkimFilter(ctx context.Context, delegations []string) func(*mvccpb.KeyValue) *mvccpb.KeyValue {
	gets := sync.OnceValue(func() bool { return a.getsDKIM(ctx, delegations) })
	return func(kv *mvccpb.KeyValue) *mvccpb.KeyValue {
		if !hasDKIM(kv.GetKey()) || len(kv.GetValue()) == 0 || gets() {
			return kv
		}
		return protocol.Without(kv, func(o *directory.Object) {
			if k := o.GetDkimKey(); k != nil {
				k.PrivateKey = ""
			}
		})
	}
}

func (a *admission) unaryDKIM(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	delegations := a.delegations(ctx)
	if t, ok := req.(*pb.TxnRequest); ok && a.etcd.Load() != nil && compares(t, hasDKIM) && !a.getsDKIM(ctx, delegations) {
		return nil, status.Error(codes.PermissionDenied, "a server that does not sign may not compare values that have private DKIM keys")
	}
	resp, err := next(ctx, req)
	replaceValues(resp, a.dkimFilter(ctx, delegations))
	return resp, err
}

func (a *admission) streamDKIM(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return next(srv, dkimStream{stream, a})
}

// dkimStream heeds no delegation, because a watch outlasts it.
type dkimStream struct {
	grpc.ServerStream
	a *admission
}

func (s dkimStream) SendMsg(m any) error {
	replaceValues(m, s.a.dkimFilter(s.Context(), nil))
	return s.ServerStream.SendMsg(m)
}
