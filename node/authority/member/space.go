package member

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/etcd/protocol"
)

const (
	spaceInterval = 10 * time.Second
	spaceWithin   = 10 * time.Minute // one step; 8 GiB on a slow disk
)

// spaceKeeper keeps an embedded server below its quota. etcd forgets history after a day, by
// default never gives back what that has freed, and refuses all writes from its quota on until
// somebody says that there is space again.
type spaceKeeper struct {
	s   *etcdserver.EtcdServer
	log *zap.Logger
	// compacted is what was in use after the last time that the history was dropped.
	compacted int64
	told      bool   // that it is full
	measured  uint64 // the entry of the log that had been applied at the last measurement
}

type spaceStep int

const (
	stepNone       spaceStep = iota
	stepCompact              // drop the history: nodes that were away read everything anew
	stepDefragment           // give back what is free
	stepDisarm               // take writes again
)

// spaceUse is in octets; full: writes are refused.
type spaceUse struct {
	size, inUse, compacted, quota int64
	full                          bool
}

// isTight reports whether the database is near its quota.
func (u spaceUse) isTight() bool { return u.size >= u.quota/4*3 || u.full }

// next is what helps most. Each step changes what led to it, by more than a few writes could
// undo.
func (u spaceUse) next() spaceStep {
	switch {
	case !u.isTight():
		return stepNone
	case u.inUse > u.compacted+u.quota/20:
		return stepCompact
	case u.size > u.inUse+u.quota/10:
		return stepDefragment
	case u.full && u.size < u.quota/20*19:
		return stepDisarm
	}
	return stepNone
}

// run looks after the space until ctx ends.
func (k *spaceKeeper) run(ctx context.Context) {
	pace.NowAndEvery(ctx, spaceInterval, func() {
		if k.isTurn(time.Now()) || len(k.alarms()) > 0 {
			k.keep(ctx)
		}
	})
}

// isTurn lets the members take turns: one that defragments answers nobody.
func (k *spaceKeeper) isTurn(now time.Time) bool {
	members := k.s.Cluster().Members() // by ID
	own := slices.IndexFunc(members, func(m *membership.Member) bool { return m.ID == k.s.MemberID() })
	return now.Unix()/int64(spaceInterval/time.Second)%int64(max(len(members), 1)) == int64(max(own, 0))
}

// keep does what is to be done now.
func (k *spaceKeeper) keep(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, spaceWithin)
	defer cancel()
	before := k.use()
	u := before
	for step := u.next(); step != stepNone; step = u.next() {
		if err := k.take(ctx, step); err != nil {
			if ctx.Err() == nil {
				k.log.Warn("etcd_space_failed", zap.Error(err))
			}
			return
		}
		u = k.use()
	}
	if u != before {
		k.log.Info("etcd_space_freed", zap.Int64("before", before.size), zap.Int64("size", u.size), zap.Int64("quota", u.quota))
	}
	if u.full && !k.told {
		k.log.Error("etcd_full", zap.Int64("size", u.size), zap.Int64("quota", u.quota), zap.String("cure", protocol.FullCure))
	}
	k.told = u.full
}

// use measures the database. Its sizes are those of the last commit, and a fast disk takes megabytes
// between two. But even an empty commit syncs the disk twice, so an idle member with room makes none.
func (k *spaceKeeper) use() spaceUse {
	if applied := k.s.AppliedIndex(); applied != k.measured || k.committed().isTight() {
		k.measured = applied
		k.s.Backend().ForceCommit()
	}
	u := k.committed()
	k.compacted = min(k.compacted, u.inUse) // what a compaction frees shows a moment later
	u.compacted = k.compacted
	return u
}

func (k *spaceKeeper) committed() spaceUse {
	b := k.s.Backend()
	return spaceUse{size: b.Size(), inUse: b.SizeInUse(), quota: k.s.Cfg.QuotaBackendBytes, full: len(k.alarms()) > 0}
}

// alarms are those that this member has raised, and those of members that are gone.
func (k *spaceKeeper) alarms() (own []*pb.AlarmMember) {
	for _, a := range k.s.Alarms() {
		if a.GetAlarm() == pb.AlarmType_NOSPACE && (a.GetMemberID() == uint64(k.s.MemberID()) || k.s.Cluster().Member(types.ID(a.GetMemberID())) == nil) {
			own = append(own, a)
		}
	}
	return own
}

func (k *spaceKeeper) take(ctx context.Context, step spaceStep) error {
	switch step {
	case stepCompact:
		_, err := k.s.Compact(ctx, &pb.CompactionRequest{Revision: k.s.KV().Rev(), Physical: true})
		k.compacted = k.s.Backend().SizeInUse()
		if errors.Is(err, mvcc.ErrCompacted) {
			return nil // by another member
		}
		return err
	case stepDefragment:
		return k.s.Defragment()
	}
	for _, a := range k.alarms() {
		if _, err := k.s.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.GetMemberID(), Alarm: a.GetAlarm()}); err != nil {
			return err
		}
	}
	return nil
}
