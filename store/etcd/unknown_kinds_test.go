package etcd

import (
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/postroad/postroad/store/directory"
)

func TestAFollowerNamesTheObjectsOfUnknownKinds(t *testing.T) {
	f := follower{d: &Directory{keys: "/postroad/", log: zap.NewNop()}}
	stored := func(path string) *clientv3.Event {
		return &clientv3.Event{Kv: &mvccpb.KeyValue{Key: []byte(f.d.keys.Config() + path)}}
	}
	var e directory.Event
	f.fill(&e, []*clientv3.Event{stored("Robot/r2"), stored("Server/damaged")})
	if len(e.Put) > 0 || !slices.Equal(e.UnknownKinds, []directory.Key{{Kind: "Robot", Name: "r2"}}) {
		t.Errorf("got %v and %v", e.Put, e.UnknownKinds)
	}
}
