package etcd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/postroad/postroad/store/directory"
)

// maxTrustRecord has room for some thousand withdrawals, and fits into a request to an etcd with
// default limits.
const maxTrustRecord = 1 << 20

// TrustRecord reads the trust record. It is empty if none was ever written.
func (d *Directory) TrustRecord(ctx context.Context) ([]byte, error) {
	resp, err := d.get(ctx, d.keys.TrustRecord())
	if err != nil || len(resp.Kvs) == 0 {
		return nil, err
	}
	return resp.Kvs[0].Value, nil
}

// ChangeTrustRecord replaces the trust record by what change makes of it. If another client
// writes the record meanwhile, change is called again.
func (d *Directory) ChangeTrustRecord(ctx context.Context, change func(old []byte) ([]byte, error)) error {
	key := d.keys.TrustRecord()
	for range maxAttempts {
		resp, err := d.txn(ctx, nil, []clientv3.Op{clientv3.OpGet(key)})
		if err != nil {
			return err
		}
		old := firstKV(resp, 0)
		value, err := change(old.GetValue())
		if err != nil || bytes.Equal(value, old.GetValue()) {
			return err
		}
		if len(value) > maxTrustRecord {
			return fmt.Errorf("the list of authorities and withdrawn certificates would have %d bytes, and the limit is %d; nothing was changed",
				len(value), maxTrustRecord)
		}
		resp, err = d.txn(ctx, []clientv3.Cmp{unchanged(key, old.GetModRevision())}, []clientv3.Op{clientv3.OpPut(key, string(value))})
		if err != nil || resp.Succeeded {
			return err
		}
	}
	return fmt.Errorf("%w: gave up after %d attempts", directory.ErrConflict, maxAttempts)
}

// lookAtTrustRecord is the least pause between two looks, lookAgain the pause after a failure, and lookWithin the time
// that a member nearby has to answer. The members take turns, so a withdrawal arrives within ten seconds even if one hangs.
const (
	lookAtTrustRecord = 2 * time.Second
	lookAgain         = time.Second
	lookWithin        = 2 * time.Second
	// lookAtLeast holds during a lull. A member whose disk hangs goes on confirming its old revision to the watch.
	lookAtLeast = 20 * time.Second
)

// FollowTrustRecord calls fn with the trust record at once and after each change, and with the
// error whenever etcd does not show the record. It returns when ctx ends.
//
// It polls instead of watching. The record only grows, so a member without a majority may answer
// too, no history is needed, and a server with hashedRecipients needs no second kind of watch.
// It asks less often while [Directory.Watch] confirms that nothing in etcd has changed.
func (d *Directory) FollowTrustRecord(ctx context.Context, fn func(record []byte, err error)) {
	const unknown = -1
	known := int64(unknown)
	var seen trustLook
	for pause := time.Duration(0); d.rest(ctx, seen.revision, pause, lookAtLeast); {
		var err error
		seen, err = d.lookAtTrustRecord(ctx, clientv3.WithKeysOnly())
		pause = lookAtTrustRecord
		if err == nil && seen.changed == known {
			continue
		}
		if err == nil {
			seen, err = d.lookAtTrustRecord(ctx)
		}
		known = seen.changed
		if err != nil {
			known, pause = unknown, lookAgain // another etcd may come up at the same address
		}
		if ctx.Err() == nil {
			fn(seen.record, err)
		}
	}
}

// trustLook is what one member has shown.
type trustLook struct {
	record []byte
	// changed is the revision of the record, and revision that of the member.
	changed, revision int64
}

// lookAtTrustRecord asks one member. Its answer does not count as contact with the directory,
// because the member may be cut off from the others.
func (d *Directory) lookAtTrustRecord(ctx context.Context, opts ...clientv3.OpOption) (trustLook, error) {
	ctx, cancel := d.line.within(context.WithValue(ctx, saltless{}, true), lookWithin)
	defer cancel()
	resp, err := d.client.Get(ctx, d.keys.TrustRecord(), append(opts, clientv3.WithSerializable())...)
	if err != nil {
		return trustLook{}, classify(err)
	}
	kv := cmp.Or(resp.Kvs...)
	return trustLook{record: kv.GetValue(), changed: kv.GetModRevision(), revision: resp.Header.GetRevision()}, nil
}
