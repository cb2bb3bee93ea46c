package member

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/recovery"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// maxDeposit has room for the keys and chains of some hundred host names.
const maxDeposit = recovery.MaxDeposit

// forRecovery reports whether a request is one that every node may make for the backups, and why
// it is refused. A node may read the escrow, pass on a later one that the root has signed, and keep
// its own deposit.
func (a *admission) forRecovery(ctx context.Context, c caller, req any) (is bool, refusal error) {
	if c.standing != isNode {
		return false, nil
	}
	switch r := req.(type) {
	case *pb.RangeRequest:
		return len(r.GetRangeEnd()) == 0 && (string(r.GetKey()) == a.keys.Escrow() || string(r.GetKey()) == a.keys.Deposit(c.Name)), nil
	case *pb.TxnRequest:
		if len(r.GetCompare()) > 0 || len(r.GetFailure()) > 0 || len(r.GetSuccess()) != 1 {
			return false, nil
		}
		switch put := r.GetSuccess()[0].GetRequestPut(); {
		case put.GetLease() != 0:
		case string(put.GetKey()) == a.keys.Escrow():
			return true, a.refuseEscrow(ctx, put.GetValue())
		case string(put.GetKey()) == a.keys.Deposit(c.Name) && len(put.GetValue()) > maxDeposit:
			return true, fmt.Errorf("the ACME keys of %s have %d bytes, and backups have room for %d", c.Name, len(put.GetValue()), maxDeposit)
		case string(put.GetKey()) == a.keys.Deposit(c.Name):
			return true, nil
		}
	}
	return false, nil
}

func (a *admission) refuseEscrow(ctx context.Context, stored []byte) error {
	if record, _ := a.value(ctx, a.keys.TrustRecord()); record != nil {
		_ = learn(a.identity, record.Value) // the root may be a moment old; the follower of the record reports faults
	}
	next, err := recovery.ParseEscrow(stored, a.identity.Roots())
	if err != nil {
		return err
	}
	kv, err := a.value(ctx, a.keys.Escrow())
	if has, _ := recovery.ParseEscrow(kv.GetValue(), a.identity.Roots()); err == nil && !next.Follows(has) && !bytes.Equal(stored, kv.GetValue()) {
		return errors.New("etcd has a later record of the recovery key than this one")
	}
	return err
}

// backupService hands out the member's newest backup.
type backupService struct {
	directoryv1.UnimplementedRecoveryServiceServer
	maker *recovery.Maker
}

func (b backupService) NewestBackup(_ *directoryv1.NewestBackupRequest, out grpc.ServerStreamingServer[directoryv1.NewestBackupResponse]) error {
	if b.maker == nil || b.maker.Newest() == "" {
		return status.Error(codes.NotFound, "the member has no backup")
	}
	f, err := os.Open(b.maker.Newest())
	if err != nil {
		return err
	}
	defer f.Close()
	return recovery.Send(filepath.Base(f.Name()), f, out.Send)
}

// addBackups puts the state of the member's backups into the header of an answer.
func (c Config) addBackups(header metadata.MD) {
	if c.Backups == nil {
		return
	}
	if state := c.Backups.Status(); state != nil {
		if b, err := proto.Marshal(state); err == nil {
			header.Append(protocol.BackupsKey, string(b))
		}
	}
}
