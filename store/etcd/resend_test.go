package etcd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// slowEtcd answers some writing transactions with a timeout.
type slowEtcd struct {
	pb.KVClient
	writes   int
	timesOut func(write int, commit func()) bool // write counts from 1
}

func (s *slowEtcd) Txn(ctx context.Context, r *pb.TxnRequest, opts ...grpc.CallOption) (*pb.TxnResponse, error) {
	if !protocol.Reads(r) {
		if s.writes++; s.timesOut(s.writes, func() { _, _ = s.KVClient.Txn(ctx, r, opts...) }) {
			return nil, rpctypes.ErrGRPCTimeout
		}
	}
	return s.KVClient.Txn(ctx, r, opts...)
}

// slowly returns the directory of a member that makes one signed change on a slow etcd.
func slowly(t *testing.T, d *Directory, timesOut func(write int, commit func()) bool) *Directory {
	client := clientv3.NewCtxClient(t.Context())
	client.KV = clientv3.NewKVFromKVClient(&slowEtcd{KVClient: clientv3.RetryKVClient(d.client), timesOut: timesOut}, nil)
	slow, err := Over(client, "", nil).For(t.Context(), Commission{Ticket: d.keys.Ticket(time.Now().Add(time.Hour), t.Name(), "apply")})
	succeeds(t, err)
	slow.requestTimeout = d.requestTimeout
	return slow
}

func numbered(prefix string, n int) (objs []*directoryv1.Object) {
	for i := range n {
		name := fmt.Sprintf("%s%05d", prefix, i)
		objs = append(objs, mailbox(name, "paris-1", name+"@example.test"))
	}
	return objs
}

// inSeveralSteps is a number of mailboxes that one transaction does not take.
const inSeveralSteps = protocol.MaxTxnOps/4 + 1

func TestLargeApplyOutlastsTimeouts(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	objs := numbered("u", inSeveralSteps)
	slow := slowly(t, d, func(write int, commit func()) bool {
		if write == 2 || write == 7 { // the first write is refused as too large
			commit()
		}
		return write == 2 || write == 5 || write == 7
	})
	changes := apply(t, slow, objs...)
	stored, _, err := d.List(t.Context(), directory.KindRecipient)
	succeeds(t, err)
	revisions := map[directory.Key]int64{}
	for _, o := range stored {
		revisions[directory.KeyOf(o)] = o.GetMetadata().GetRevision()
	}
	for i, o := range objs {
		if ch, key := changes[i], directory.KeyOf(o); ch.Action != directoryv1.Action_ACTION_CREATED || ch.After.GetMetadata().GetRevision() != revisions[key] {
			t.Fatalf("%s has revision %d, and its change is %v", key, revisions[key], ch)
		}
	}
}

func TestTimeoutHidesNoLostRace(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	slow := slowly(t, d, func(write int, _ func()) bool {
		if write == 3 {
			apply(t, d, mailbox("faster", "paris-1", "u00700@example.test"))
		}
		return write == 3
	})
	requireIs(t, applyError(t, slow, numbered("u", inSeveralSteps)...), directory.ErrInvalid)
}

func TestTimeoutSaysWhatMayBeWritten(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	for _, c := range []struct {
		objects, from int
		inPart        bool
	}{{1, 1, false}, {inSeveralSteps, 3, true}} {
		err := applyError(t, slowly(t, d, func(write int, _ func()) bool { return write >= c.from }), numbered("u", c.objects)...)
		requireIs(t, err, directory.ErrUnavailable)
		if text := err.Error(); !strings.Contains(text, "may still make the change") || strings.Contains(text, "apply the same again") != c.inPart {
			t.Errorf("%d objects: %v", c.objects, err)
		}
	}
}

func TestManyKeysAreReadAsOneRange(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	objs := numbered("u", 4*pageSize)
	_, revision, _, err := d.Apply(t.Context(), objs, false)
	succeeds(t, err)
	apply(t, d, mailbox("u00000-later", "paris-1", "later@example.test"))
	for step, byRange := range map[int]bool{2: true, 3: false} {
		keys := map[string]bool{d.keys.Recipients() + "u00000-later": true}
		for i := 0; i < len(objs); i += step {
			keys[d.keys.Object(directory.KeyOf(objs[i]))] = true
		}
		if found, err := d.getByRange(t.Context(), keys, revision); err != nil || (found != nil) != byRange {
			t.Errorf("one key in %d: the range gave %d, %v", step, len(found), err)
		}
		found, err := d.getAll(t.Context(), keys, revision)
		succeeds(t, err)
		for key := range keys {
			if (found[key] == nil) != strings.HasSuffix(key, "later") || len(found) != len(keys)-1 {
				t.Fatalf("one key in %d: %d of %d were found, and %s is %v", step, len(found), len(keys), key, found[key])
			}
		}
	}
}
