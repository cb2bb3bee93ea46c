package trustsync

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
)

// retryAfter is the pause before a follower tries again to store the record, on its disk or in etcd.
const retryAfter = 10 * time.Second

// Follower teaches a node's identity what the record in etcd says.
type Follower struct {
	Identity *trust.Identity
	Store    Store
	// Recheck asks etcd over a new connection, and returns its refusal of the present certificate, or nil.
	Recheck func(context.Context) error
	Logger  *zap.Logger

	last atomic.Pointer[trust.Record] // what etcd has shown

	mu       sync.Mutex
	state    State
	answered chan struct{}
}

// State is what a follower has found wrong. The zero value says that all is well.
type State struct {
	// Withdrawn says why the node's own certificate is refused.
	Withdrawn string
	// Unsaved says why the node's folder lacks a part of the record.
	Unsaved string
	// Unshared says why etcd lacks a part of what the node knows.
	Unshared string
}

// State returns what is wrong at the moment.
func (f *Follower) State() State {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.state
	if why := f.Identity.OwnWithdrawal(); why != nil {
		s.Withdrawn = why.Error()
	}
	return s
}

// Answered is closed when etcd has first shown the record, or has said that the node's certificate is withdrawn.
func (f *Follower) Answered() <-chan struct{} { return f.answeredChannel() }

func (f *Follower) answeredChannel() chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.answered == nil {
		f.answered = make(chan struct{})
	}
	return f.answered
}

// Run follows the record until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	behind := make(chan struct{}, 1)
	var beside sync.WaitGroup
	defer beside.Wait()
	// A write may take seconds, for which no withdrawal must wait.
	beside.Go(func() { f.repair(ctx, behind) })
	beside.Go(func() { f.followFiles(ctx) })
	answered := sync.OnceFunc(func() { close(f.answeredChannel()) })
	f.Store.FollowTrustRecord(ctx, func(stored []byte, err error) {
		if err == nil && !f.learn(stored) {
			pace.Wake(behind)
		}
		if err == nil || f.verifyWithdrawal(ctx, err) {
			answered()
		}
	})
	return nil
}

// learn reports whether the node's folder and etcd both have the whole record afterwards.
func (f *Follower) learn(stored []byte) (inStep bool) {
	r, damaged := Decode(stored)
	if damaged != nil {
		f.Logger.Error("trust_record_damaged", zap.Error(damaged))
	}
	f.last.Store(&r)
	grew, err := f.Identity.Learn(r)
	known := f.Identity.Record()
	if grew {
		f.Logger.Info("trust_record_changed", zap.Int("authorities", len(known.Authorities)), zap.Int("withdrawals", len(known.Withdrawn)))
	}
	_, knowsMore := r.Merge(known)
	return err == nil && !knowsMore && f.State() == State{}
}

// followFiles judges the last record again whenever the identity changes. A new CA file may vouch
// for authorities that were left out.
func (f *Follower) followFiles(ctx context.Context) {
	for {
		changed := f.Identity.Changed()
		if r := f.last.Load(); r != nil {
			_, _ = f.Identity.Learn(*r) // the next change of the record reports a disk that fails
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// verifyWithdrawal finds out from etcd's refusal that the node's own certificate is withdrawn, because
// etcd no longer shows the record to such a node. The first refusal may be about an earlier
// certificate, with which the connection was opened.
func (f *Follower) verifyWithdrawal(ctx context.Context, refusal error) (withdrawn bool) {
	shown := f.Identity.Certificate().Leaf
	if _, suspected := trust.WithdrawnAt(shown, refusal); !suspected {
		return false
	}
	if refusal = f.Recheck(ctx); refusal == nil {
		return false
	}
	at, withdrawn := trust.WithdrawnAt(shown, refusal)
	if !withdrawn {
		return false
	}
	if err := f.Identity.NoteWithdrawn(shown, at); err != nil {
		f.Logger.Error("trust_record_unsaved", zap.Error(err))
	}
	return f.Identity.OwnWithdrawal() != nil
}

// note sets one field of the state, and reports whether the fault has just begun.
func (f *Follower) note(field *string, fault error) (begun bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	begun = *field == "" && fault != nil
	*field = ""
	if fault != nil {
		*field = fault.Error()
	}
	return begun
}

// repair stores the record whenever behind says that a copy is incomplete, until that has worked.
func (f *Follower) repair(ctx context.Context, behind <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-behind:
		}
		for !f.store(ctx) && pace.Doze(ctx, retryAfter, behind) {
		}
	}
}

func (f *Follower) store(ctx context.Context) (done bool) {
	_, unsaved := f.Identity.Learn(trust.Record{})
	if f.note(&f.state.Unsaved, unsaved) {
		f.Logger.Error("trust_record_unsaved", zap.Error(unsaved))
	}
	unshared := Add(ctx, f.Store, f.Identity.Record())
	if ctx.Err() == nil && f.note(&f.state.Unshared, unshared) {
		f.Logger.Warn("trust_record_unshared", zap.Error(unshared))
	}
	return unsaved == nil && unshared == nil
}
