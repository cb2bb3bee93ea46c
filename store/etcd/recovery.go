package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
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
