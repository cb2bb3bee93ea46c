//go:build integration

package member

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

func TestFirstStartAfterACut(t *testing.T) {
	dir := t.TempDir()
	ids, err := proto.Marshal(&pb.Metadata{NodeID: new(uint64(1)), ClusterID: new(uint64(2))})
	succeeds(t, err)
	log, err := wal.Create(zap.NewNop(), datadir.ToWALDir(dir), ids)
	succeeds(t, err)
	succeeds(t, log.Save(&raftpb.HardState{Term: new(uint64(2))}, nil)) // as after a leader's first heartbeat
	succeeds(t, log.Close())
	if HasData(dir) {
		t.Error("a log without members counts as a database")
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m, err := Start(ctx, Config{Dir: dir})
	succeeds(t, err)
	m.Stop()
	if !HasData(dir) {
		t.Error("a member that has run has no database")
	}

	succeeds(t, os.WriteFile(filepath.Join(datadir.ToWALDir(dir), firstSegment), make([]byte, 4096), 0o600))
	if !HasData(dir) {
		t.Error("a damaged log counts as a first start, and would be set aside")
	}
}
