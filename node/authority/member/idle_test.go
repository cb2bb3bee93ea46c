//go:build integration

package member

import (
	"os"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.uber.org/zap"
)

// Each commit syncs the disk, so looking after the space makes one only when there is something new to measure.
func TestIdleMemberCommitsNothing(t *testing.T) {
	e := startEtcd(t, Config{Dir: t.TempDir()})
	defer e.Stop()
	server := e.etcd.Server
	keeper := &spaceKeeper{s: server, log: zap.NewNop()}
	commits := server.Backend().(interface{ Commits() int64 }).Commits
	// etcd writes its version some time after the start, so a round may meet a commit of etcd's own.
	eventually(t, "a round of the keeper commits nothing", func() bool {
		before := commits()
		keeper.keep(t.Context())
		return commits() == before
	})

	const size = 1 << 20
	if _, err := openRaw(t, e.Endpoints(), nil).Put(t.Context(), "large", strings.Repeat("x", size)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the change counts as applied", func() bool { return server.AppliedIndex() == server.CommittedIndex() })
	if u := keeper.use(); u.inUse < size {
		t.Errorf("%d bytes are in use after a change of %d", u.inUse, size)
	}
}

// The database is committed some time after a change was acknowledged. A crash in between loses nothing.
func TestChangeOutlivesACrashBeforeItsCommit(t *testing.T) {
	dir := t.TempDir()
	e := startEtcd(t, Config{Dir: dir})
	e.Stop()
	database := datadir.ToBackendFileName(dir)
	uncommitted, err := os.ReadFile(database)
	if err != nil {
		t.Fatal(err)
	}
	e = startEtcd(t, Config{Dir: dir})
	_, err = openRaw(t, e.Endpoints(), nil).Put(t.Context(), "key", "acknowledged")
	e.Stop()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(database, uncommitted, 0o600); err != nil {
		t.Fatal(err)
	}

	e = startEtcd(t, Config{Dir: dir})
	defer e.Stop()
	got, err := openRaw(t, e.Endpoints(), nil).Get(t.Context(), "key")
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "acknowledged" {
		t.Errorf("after the crash: %v, %v", got, err)
	}
}
