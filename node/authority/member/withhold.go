package member

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/postroad/postroad/store/etcd/protocol"
)

// withholds says whether a client gets accounts without their keys, given what an administrator
// has signed for it.
func (a *admission) withholds(ctx context.Context, delegations []string) bool {
	c, err := a.caller(ctx)
	return err != nil || a.inPerimeter(c) && !a.readsSecrets(ctx, c, delegations)
}

// withholdsFromStream is withholds for each message of a stream that c has opened. The last verdict
// holds once the client is refused. A node stores what it hears until the stream ends, and would
// still lack those keys when it is admitted again.
func (a *admission) withholdsFromStream(ctx context.Context, c caller) func() bool {
	return func() bool {
		if now, err := a.caller(ctx); err == nil {
			c = now
		}
		return a.inPerimeter(c)
	}
}

// withheld takes the keys of accounts out of an answer.
func withheld(answer any) { replaceValues(answer, protocol.WithoutAccountKeys) }

// replaceValues passes each key that an answer has read through a filter.
func replaceValues(answer any, filter func(*mvccpb.KeyValue) *mvccpb.KeyValue) {
	switch r := answer.(type) {
	case *pb.RangeResponse:
		for i, kv := range r.GetKvs() {
			r.Kvs[i] = filter(kv)
		}
	case *pb.TxnResponse:
		for _, op := range r.GetResponses() {
			replaceValues(op.GetResponseRange(), filter)
			replaceValues(op.GetResponseTxn(), filter)
		}
	case *pb.WatchResponse:
		for i, e := range r.GetEvents() {
			if kv, previous := filter(e.GetKv()), filter(e.GetPrevKv()); kv != e.GetKv() || previous != e.GetPrevKv() {
				r.Events[i] = &mvccpb.Event{Type: e.GetType(), Kv: kv, PrevKv: previous}
			}
		}
	}
}

// comparesKeys says whether the outcome of a transaction tells something of the keys of accounts.
func comparesKeys(t *pb.TxnRequest) bool { return compares(t, protocol.HasAccountKeys) }

// compares says whether a transaction compares the value of a secret key.
func compares(t *pb.TxnRequest, secret func(key []byte) bool) bool {
	return slices.ContainsFunc(t.GetCompare(), func(c *pb.Compare) bool {
		return c.GetTarget() == pb.Compare_VALUE && (len(c.GetRangeEnd()) > 0 || secret(c.GetKey()))
	}) || slices.ContainsFunc(slices.Concat(t.GetSuccess(), t.GetFailure()), func(op *pb.RequestOp) bool {
		return compares(op.GetRequestTxn(), secret)
	})
}
