package member

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Renewal renews the certificate of a member.
type Renewal interface {
	// Know gets the Organization and the Servers from the member's own database. They are there
	// without a majority, which a member with an expired certificate cannot be part of.
	Know(*directory.Configuration)
	Status() *directoryv1.Renewal
}

// informRenewal calls Know at the start and after each change, until ctx ends.
func (c Config) informRenewal(ctx context.Context, store mvcc.ReadView) {
	if c.Renewal == nil {
		return
	}
	var told int64
	pace.NowAndEvery(ctx, time.Second, func() {
		if revision := store.Rev(); revision != told {
			if conf, err := serversIn(ctx, store, protocol.KeysOf(c.Identity.Name.Organization)); err == nil {
				c.Renewal.Know(conf)
				told = revision
			}
		}
	})
}

func serversIn(ctx context.Context, store mvcc.ReadView, keys protocol.Keys) (*directory.Configuration, error) {
	var objs []*directory.Object
	for _, kind := range []string{directory.KindOrganization, directory.KindServer} {
		prefix := keys.Kind(kind)
		found, err := store.Range(ctx, []byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix)), mvcc.RangeOptions{})
		if err != nil {
			return nil, err
		}
		for _, kv := range found.KVs {
			o, err := protocol.Unmarshal(string(kv.Key), kv.Value, kv.ModRevision)
			if err != nil {
				return nil, err
			}
			objs = append(objs, o)
		}
	}
	return directory.NewConfiguration(0, objs)
}

// addRenewal puts the state of the member's renewal into the header of an answer.
func (c Config) addRenewal(header metadata.MD) {
	if c.Renewal == nil {
		return
	}
	if b, err := proto.Marshal(c.Renewal.Status()); err == nil {
		header.Append(protocol.RenewalKey, string(b))
	}
}
