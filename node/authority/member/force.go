package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/safefile"
)

const (
	// keptPrefix begins the name of the database that a member had before it dropped the others, or joined them anew.
	keptPrefix = "member.before-"
	// leaderlessFor is longer than an election, so that a member that has just started finds the others first.
	leaderlessFor = 3 * time.Second
	lookAtRequest = 250 * time.Millisecond
)

// ForceNewCluster makes the member with this data folder the only member of its etcd, with all the
// data that it has. The member must run under [Serve], or be started while the call waits. It
// obeys only while it has no majority. kept is the folder with a copy of its earlier state.
//
// The other members count as removed, and stop when they reach this member again. Two of them that
// reach only each other still form a quorum, which the nodes on their own hosts may use.
func ForceNewCluster(ctx context.Context, dir string) (kept string, err error) {
	if !HasData(dir) {
		return "", fmt.Errorf("the member of etcd in %s has no data, so it cannot go on alone; use a host whose member has survived, or a backup", dir)
	}
	if err := forceRequest.make(dir); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, requestLife/2)
	defer cancel()
	for forceRequest.pending(dir) {
		if !pace.Sleep(ctx, lookAtRequest) {
			return "", errors.Join(fmt.Errorf("the member of etcd in %s has not become the only member: %w; it must be running in this version, "+
				"have a vote and reach no majority; 'journalctl -u postroad-etcd' or its container has its log", dir, ctx.Err()), forceRequest.remove(dir))
		}
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if is, _ := filepath.Match(keptPrefix+"*Z", e.Name()); is {
			kept = filepath.Join(dir, e.Name())
		}
	}
	return kept, err
}

// awaitForce calls c.startAlone when root has asked for that and it is safe. A learner would be
// left with no voter at all, and a member that has a leader would split a working etcd.
func (c Config) awaitForce(ctx context.Context, s *etcdserver.EtcdServer) {
	if c.alone {
		select { // the request that this start fulfils is still there
		case <-s.ReadyNotify():
		case <-ctx.Done():
		}
	}
	for led := time.Now(); c.startAlone != nil && pace.Sleep(ctx, pace.Aligned(forcePause(s))); {
		if s.Leader() != 0 && len(s.Cluster().Members()) > 1 {
			led = time.Now()
		}
		if self := s.Cluster().Member(s.MemberID()); self != nil && !self.IsLearner && time.Since(led) > leaderlessFor && forceRequest.pending(c.Dir) {
			c.startAlone()
			return
		}
	}
}

// forcePause lets a member that has a leader look for a request only when it wakes anyway.
func forcePause(s *etcdserver.EtcdServer) time.Duration {
	if s.Leader() != 0 {
		return lookAtTrust
	}
	return lookAtRequest
}

// keepData copies the database of a stopped member, because etcd discards the changes that no
// majority had confirmed when it drops the other members.
func (c Config) keepData(now time.Time) error {
	kept := c.keptFolder(now)
	partial := filepath.Join(c.Dir, "member"+safefile.Suffix)
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	err := os.CopyFS(partial, os.DirFS(filepath.Join(c.Dir, "member")))
	if err == nil {
		err = filepath.WalkDir(partial, func(path string, _ fs.DirEntry, err error) error { return cmp.Or(err, syncFile(path)) })
	}
	if err == nil {
		err = cmp.Or(os.Rename(partial, kept), safefile.SyncFolder(c.Dir))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy the database before the other members are dropped: %w", err), os.RemoveAll(partial))
	}
	cmp.Or(c.Logger, zap.NewNop()).Warn("etcd_cluster_forced", zap.String("kept", kept))
	return nil
}

func (c Config) keptFolder(now time.Time) string {
	return filepath.Join(c.Dir, keptPrefix+now.UTC().Format("20060102T150405Z"))
}

func syncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// closeRequests removes the requests that a start has fulfilled.
func (c Config) closeRequests() error {
	err := errors.Join(foundRequest.remove(c.Dir), os.RemoveAll(filepath.Join(c.Dir, rejoinFile)))
	if c.alone {
		return errors.Join(err, forceRequest.remove(c.Dir))
	}
	return err
}
