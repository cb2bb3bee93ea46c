package member

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/store/safefile"
)

// firstSegment is the name of the file with which etcd begins a write-ahead log.
const firstSegment = "0000000000000000-0000000000000000.wal"

// HasData reports whether the member with this data folder has a database.
func HasData(dir string) bool { return wal.Exist(datadir.ToWALDir(dir)) && !hasBlankLog(dir) }

// hasBlankLog reports whether the member's log ends before its first commit and its first vote. Such a
// member knows no other member, and has promised nothing. A learner may have noted the leader's term.
func hasBlankLog(dir string) bool {
	segments, _ := filepath.Glob(filepath.Join(datadir.ToWALDir(dir), "*.wal")) // etcd reports a folder that cannot be read
	if len(segments) != 1 || filepath.Base(segments[0]) != firstSegment {
		return false
	}
	f, err := os.Open(segments[0])
	if err != nil {
		return false
	}
	defer f.Close()
	records := wal.NewDecoder(fileutil.NewFileReader(f))
	begun := false // etcd writes the beginning before it names the folder, so a log without one is damaged
	for {
		var r walpb.Record
		if err := records.Decode(&r); err != nil {
			return begun && errors.Is(err, io.EOF)
		}
		if r.GetType() == wal.StateType {
			var state raftpb.HardState
			if proto.Unmarshal(r.GetData(), &state) != nil || state.GetCommit() > 0 || state.GetVote() != 0 {
				return false
			}
		}
		begun = begun || r.GetType() == wal.SnapshotType
	}
}

// undoFirstStart sets aside what a crash has left of the member's first start. etcd makes its log before
// it writes the members into it, and would wait for ever for members that it does not know.
func (c Config) undoFirstStart(cfg *embed.Config) error {
	if !hasBlankLog(c.Dir) || !isFree(cfg.ListenPeerUrls[0].Host) {
		return nil
	}
	if err := os.Rename(datadir.ToMemberDir(c.Dir), c.keptFolder(time.Now())); err != nil {
		return fmt.Errorf("set an interrupted first start aside: %w", err)
	}
	return safefile.SyncFolder(c.Dir)
}
