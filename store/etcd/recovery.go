package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Escrow reads the record of the recovery key. It is nil if the organisation has no such key.
func (d *Directory) Escrow(ctx context.Context) ([]byte, error) {
	return d.valueOf(ctx, d.keys.Escrow())
}

// PutEscrow writes that record. A member takes it from any node, because the root has signed it.
func (d *Directory) PutEscrow(ctx context.Context, stored []byte) error {
	return d.putValue(ctx, d.keys.Escrow(), stored)
}

// Deposit reads the sealed ACME keys of a server. It is nil if there are none.
func (d *Directory) Deposit(ctx context.Context, server string) ([]byte, error) {
	return d.valueOf(ctx, d.keys.Deposit(server))
}

// PutDeposit writes those keys. A member takes them from that server's node.
func (d *Directory) PutDeposit(ctx context.Context, server string, stored []byte) error {
	return d.putValue(ctx, d.keys.Deposit(server), stored)
}

func (d *Directory) valueOf(ctx context.Context, key string) ([]byte, error) {
	resp, err := d.get(context.WithValue(ctx, saltless{}, true), key)
	if err != nil || len(resp.Kvs) == 0 {
		return nil, err
	}
	return resp.Kvs[0].Value, nil
}

func (d *Directory) putValue(ctx context.Context, key string, value []byte) error {
	_, err := d.txn(context.WithValue(ctx, saltless{}, true), nil, []clientv3.Op{clientv3.OpPut(key, string(value))})
	return err
}

// Deposits reads the sealed ACME keys of all servers.
func (d *Directory) Deposits(ctx context.Context) (map[string][]byte, error) {
	resp, err := d.get(ctx, d.keys.Deposit(""), clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	all := map[string][]byte{}
	for _, kv := range resp.Kvs {
		all[strings.TrimPrefix(string(kv.Key), d.keys.Deposit(""))] = kv.Value
	}
	return all, nil
}

// LastChange returns a number that changes with anything that a backup holds.
func (d *Directory) LastChange(ctx context.Context) (sum int64, err error) {
	var reads []clientv3.Op
	for _, prefix := range []string{d.keys.Identity(), d.keys.Touched(), d.keys.TrustRecord(), d.keys.Escrow(), d.keys.Deposit("")} {
		reads = append(reads, clientv3.OpGet(prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly()))
	}
	resp, err := d.txn(ctx, nil, reads)
	if err != nil {
		return 0, err
	}
	for _, r := range resp.Responses {
		for _, kv := range r.GetResponseRange().GetKvs() {
			sum += kv.ModRevision
		}
	}
	return sum, nil
}

// NewestBackup fetches the newest automatic backup that a member hands out. It needs no majority.
func (d *Directory) NewestBackup(ctx context.Context) (name string, file []byte, err error) {
	members := d.Members(ctx)
	slices.SortStableFunc(members, func(a, b *directoryv1.Member) int {
		return cmp.Compare(b.GetBackups().GetNewestUnixMs(), a.GetBackups().GetNewestUnixMs())
	})
	var reasons []string
	for _, m := range members {
		reason := m.GetError()
		if m.GetRole() != "" {
			if name, file, err = d.backupOf(ctx, m.GetAddress()); err == nil {
				return name, file, nil
			}
			reason = d.why(err)
		}
		reasons = append(reasons, cmp.Or(m.GetName(), m.GetAddress())+": "+reason)
	}
	return "", nil, fmt.Errorf("automatic backup: %w (%s)", directory.ErrNotFound, strings.Join(reasons, "; "))
}

func (d *Directory) backupOf(ctx context.Context, address string) (name string, file []byte, err error) {
	conn, err := d.client.Dial(address)
	if err != nil {
		return "", nil, err
	}
	defer conn.Close()
	parts, err := directoryv1.NewRecoveryServiceClient(conn).NewestBackup(ctx, &directoryv1.NewestBackupRequest{})
	for err == nil {
		var part *directoryv1.NewestBackupResponse
		part, err = parts.Recv()
		name = cmp.Or(name, part.GetName())
		file = append(file, part.GetContent()...)
	}
	if !errors.Is(err, io.EOF) {
		return "", nil, err
	}
	return name, file, nil
}

// backupsIn returns nil for a member that makes no backups, or has not looked at etcd yet.
func backupsIn(header metadata.MD) *directoryv1.Backups {
	b := new(directoryv1.Backups)
	if values := header.Get(protocol.BackupsKey); len(values) == 0 || proto.Unmarshal([]byte(values[0]), b) != nil {
		return nil
	}
	return b
}
