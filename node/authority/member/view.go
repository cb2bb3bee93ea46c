package member

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// hashedView is etcd as a server with hashedRecipients sees it: what a follower needs, without
// accounts and sources, and each recipient as [directory.Hashed] under object/recipient/GUID.
//
// It makes its own answers instead of cleaning those of etcd, whose counts, bounds and
// comparisons would tell the real keys letter by letter.
type hashedView struct {
	store        mvcc.ReadView
	keys         protocol.Keys
	server, salt string
}

func (v *hashedView) header() metadata.MD { return metadata.Pairs(protocol.SaltKey, v.salt) }

func (v *hashedView) same(o *hashedView) bool {
	return v == o || v != nil && o != nil && v.salt == o.salt
}

func (v *hashedView) refusal() error {
	return status.Errorf(codes.PermissionDenied, "Server/%s has hashedRecipients, so etcd lets it only follow the directory; ask a node inside", v.server)
}

// answer serves a request. etcd is asked for the identity in its place, and so names a revision
// that has everything that was committed.
func (v *hashedView) answer(ctx context.Context, req any, next grpc.UnaryHandler) (any, error) {
	if err := grpc.SetHeader(ctx, v.header()); err != nil {
		return nil, err
	}
	identity := &pb.RangeRequest{Key: []byte(v.keys.Identity())}
	switch r := req.(type) {
	case *pb.RangeRequest:
		resp, err := next(ctx, identity)
		if err != nil {
			return nil, err
		}
		return v.read(ctx, r, resp.(*pb.RangeResponse).GetHeader())
	case *pb.TxnRequest:
		return v.txn(ctx, r, identity, next)
	case *pb.StatusRequest, *pb.MemberListRequest, *pb.AlarmRequest:
		if protocol.Reads(req) {
			return next(ctx, req)
		}
	}
	return nil, v.refusal()
}

func (v *hashedView) txn(ctx context.Context, r *pb.TxnRequest, identity *pb.RangeRequest, next grpc.UnaryHandler) (any, error) {
	if len(r.GetFailure()) > 0 || len(r.GetSuccess()) > protocol.BatchOps || slices.ContainsFunc(r.GetCompare(), func(c *pb.Compare) bool {
		return string(c.GetKey()) != v.keys.Identity() || len(c.GetRangeEnd()) > 0
	}) {
		return nil, v.refusal()
	}
	answer, err := next(ctx, &pb.TxnRequest{
		Compare: r.GetCompare(), Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: identity}}},
	})
	if err != nil {
		return nil, err
	}
	resp := answer.(*pb.TxnResponse)
	resp.Responses = nil
	if !resp.GetSucceeded() {
		return resp, nil
	}
	for _, op := range r.GetSuccess() {
		one, err := v.read(ctx, op.GetRequestRange(), resp.GetHeader()) // refuses what is no range
		if err != nil {
			return nil, err
		}
		resp.Responses = append(resp.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: one}})
	}
	return resp, nil
}

// read heeds the bounds, the revision, the limit and KeysOnly.
func (v *hashedView) read(ctx context.Context, r *pb.RangeRequest, h *pb.ResponseHeader) (*pb.RangeResponse, error) {
	from := string(r.GetKey())
	to := string(r.GetRangeEnd())
	revision := r.GetRevision()
	to = cmp.Or(to, from+"\x00")
	if revision <= 0 {
		revision = h.GetRevision()
	}
	resp := &pb.RangeResponse{Header: h}
	var err error
	switch {
	case strings.HasPrefix(from, v.keys.Objects()):
		if resp.Kvs, err = v.configuration(ctx, from, to, revision); err == nil {
			resp.Kvs, err = v.recipients(ctx, resp.Kvs, from, to, revision, r)
		}
	case from == v.keys.Identity(), from == v.keys.Touched(), from == v.keys.TrustRecord(), strings.HasPrefix(from, v.keys.Succeeds("")):
		resp.Kvs, err = v.scan(ctx, from, from+"\x00", revision, 0)
	default:
		err = v.refusal()
	}
	if err != nil {
		return nil, err
	}
	if limit := r.GetLimit(); limit > 0 && int64(len(resp.Kvs)) > limit {
		resp.Kvs = resp.Kvs[:limit]
		resp.More = true
	}
	resp.Count = int64(len(resp.Kvs))
	return resp, nil
}

// shown says whether the view has the objects of a kind as they are.
func shown(kind string) bool {
	return directory.IsKind(kind) && !slices.Contains([]string{
		directory.KindRecipient, directory.KindAccount, directory.KindDirectorySource, directory.KindSignIn, directory.KindConsoleUser,
	}, kind)
}

func (v *hashedView) configuration(ctx context.Context, from, to string, revision int64) (all []*mvccpb.KeyValue, err error) {
	for _, kind := range slices.Sorted(slices.Values(directory.Kinds())) {
		if !shown(kind) {
			continue
		}
		prefix := v.keys.Kind(kind)
		kvs, err := v.scan(ctx, max(from, prefix), min(to, clientv3.GetPrefixRangeEnd(prefix)), revision, 0)
		if err != nil {
			return nil, err
		}
		all = append(all, kvs...)
	}
	return all, nil
}

// recipients appends those of a range, up to one more than the limit. The guards of GUIDs are
// their index, in an order that says nothing of names.
func (v *hashedView) recipients(ctx context.Context, all []*mvccpb.KeyValue, from, to string, revision int64, r *pb.RangeRequest) ([]*mvccpb.KeyValue, error) {
	from, to = v.guard(from), v.guard(to)
	var guards []*mvccpb.KeyValue
	for r.GetLimit() <= 0 || int64(len(all)) <= r.GetLimit() {
		if len(guards) == 0 {
			var err error
			if guards, err = v.scan(ctx, from, to, revision, guardsAtOnce); len(guards) == 0 {
				return all, err
			}
			from = protocol.After(guards)
		}
		g := guards[0]
		guards = guards[1:]
		name, ok := strings.CutPrefix(string(g.Value), directory.KindRecipient+"/")
		if !ok {
			continue
		}
		if r.GetKeysOnly() {
			all = append(all, &mvccpb.KeyValue{Key: append([]byte(v.keys.Recipients()), g.Key[len(v.keys.GUID("")):]...)})
			continue
		}
		kv, err := v.stored(ctx, v.keys.Recipients()+name, revision)
		if err != nil {
			return nil, err
		}
		if kv = v.hash(kv); kv != nil {
			all = append(all, kv)
		}
	}
	return all, nil
}

// guard turns a bound among the keys of the view into one among the guards of GUIDs.
func (v *hashedView) guard(bound string) string {
	if guid, ok := strings.CutPrefix(max(bound, v.keys.Recipients()), v.keys.Recipients()); ok {
		return v.keys.GUID(guid)
	}
	return clientv3.GetPrefixRangeEnd(v.keys.GUID(""))
}

// hash gives nil for what is no recipient: all followers pass over that.
func (v *hashedView) hash(kv *mvccpb.KeyValue) *mvccpb.KeyValue {
	if len(kv.GetValue()) == 0 {
		return nil
	}
	o, err := protocol.FromKV(kv)
	if err != nil || o.GetRecipient() == nil {
		return nil
	}
	o = directory.Hashed(v.salt, o)
	value, err := protocol.Marshal(o)
	if err != nil {
		return nil
	}
	return &mvccpb.KeyValue{Key: []byte(v.keys.Object(directory.KeyOf(o))), Value: []byte(value), ModRevision: kv.ModRevision}
}

func (v *hashedView) scan(ctx context.Context, from, to string, revision, limit int64) ([]*mvccpb.KeyValue, error) {
	if from >= to {
		return nil, nil
	}
	r, err := v.store.Range(ctx, []byte(from), []byte(to), mvcc.RangeOptions{Rev: revision, Limit: limit})
	switch {
	case errors.Is(err, mvcc.ErrCompacted):
		return nil, rpctypes.ErrGRPCCompacted
	case errors.Is(err, mvcc.ErrFutureRev):
		return nil, rpctypes.ErrGRPCFutureRev
	case err != nil:
		return nil, err
	}
	return r.KVs, nil
}

// stored is a real key; nil if there is none.
func (v *hashedView) stored(ctx context.Context, key string, revision int64) (*mvccpb.KeyValue, error) {
	kvs, err := v.scan(ctx, key, key+"\x00", revision, 0)
	if len(kvs) == 0 {
		return nil, err
	}
	return kvs[0], nil
}

// admitWatch allows the watch of all objects alone: a narrower one would tell where a name lies.
func (v *hashedView) admitWatch(r *pb.WatchCreateRequest) error {
	if r == nil {
		return nil
	}
	if all := v.keys.Objects(); string(r.GetKey()) != all || string(r.GetRangeEnd()) != clientv3.GetPrefixRangeEnd(all) {
		return v.refusal()
	}
	r.PrevKv = true // the GUID of who was deleted is there alone
	return nil
}

// watched is the response of a watch in the view.
func (v *hashedView) watched(ctx context.Context, r *pb.WatchResponse) (*pb.WatchResponse, error) {
	if len(r.GetEvents()) == 0 {
		return r, nil
	}
	out := &pb.WatchResponse{Header: r.GetHeader(), WatchId: r.GetWatchId(), Fragment: r.GetFragment()}
	for _, e := range r.GetEvents() {
		events, err := v.events(ctx, e)
		if err != nil {
			return nil, err
		}
		if len(events) == 0 { // of no object: it tells the revision
			events = append(events, deletion([]byte(v.keys.Objects()), e.Kv.ModRevision))
		}
		out.Events = append(out.Events, events...)
	}
	return out, nil
}

func (v *hashedView) events(ctx context.Context, e *mvccpb.Event) (events []*mvccpb.Event, err error) {
	key, _ := v.keys.Key(string(e.Kv.Key))
	if shown(key.Kind) {
		return []*mvccpb.Event{{Type: e.Type, Kv: e.Kv}}, nil
	}
	if key.Kind != directory.KindRecipient {
		return nil, nil
	}
	if e.PrevKv == nil && e.Kv.CreateRevision != e.Kv.ModRevision {
		return []*mvccpb.Event{deletion([]byte(v.keys.Gap()), e.Kv.ModRevision)}, nil
	}
	before, after := v.hash(e.PrevKv), v.hash(e.Kv)
	if before != nil && string(before.Key) != string(after.GetKey()) {
		// Under another name it may live on.
		heir, err := v.stored(ctx, v.guard(string(before.Key)), e.Kv.ModRevision)
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(string(heir.GetValue()), directory.KindRecipient+"/") {
			events = append(events, deletion(before.Key, e.Kv.ModRevision))
		}
	}
	if after != nil {
		events = append(events, &mvccpb.Event{Kv: after})
	}
	return events, nil
}

func deletion(key []byte, revision int64) *mvccpb.Event {
	return &mvccpb.Event{Type: clientv3.EventTypeDelete, Kv: &mvccpb.KeyValue{Key: key, ModRevision: revision}}
}

// guardsAtOnce is the number of guard keys that a view reads in one step.
const guardsAtOnce = 1000
