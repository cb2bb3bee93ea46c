package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"

	"github.com/google/uuid"
	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// refusal is why a follower keeps what it has instead of what etcd has.
type refusal struct {
	identity string // of the directory that the follower has
	reason   string
}

func (r *refusal) Error() string { return r.reason }

// refusalCure is the way back, whatever the reason.
const refusalCure = "restore the organisation, or run `postroadctl directory accept` if what etcd has is right"

// Refused says why Watch does not take over what etcd has, and what to do; empty while it does.
func (d *Directory) Refused() string {
	if r := d.refused.Load(); r != nil {
		return r.reason + "; " + refusalCure
	}
	return ""
}

// evidence is what etcd has to show to a follower.
type evidence struct {
	revision     int64
	identity     string // empty: no change was ever made
	organization bool   // there is an Organization object
	succeeds     bool   // it takes the place of the follower's directory
	compacted    bool   // the history since the follower's position is gone
	otherView    bool   // the follower has hashes and gets details, or the reverse: its mark cannot be found
	// What was true at the follower's position, or is now if that is compacted.
	last    directory.Mark
	touched int64 // revision of the last change by a version that marks changes; 0: none
}

// judge compares that with what the follower knows: from is the revision after which it
// goes on, 0 if it needs a snapshot.
func judge(at directory.Position, now evidence) (from int64, reason string) {
	switch {
	case at.Identity == "":
		if now.identity != "" || now.otherView || at.Revision > now.revision {
			return 0, ""
		}
		return at.Revision, ""
	case now.succeeds && now.identity != at.Identity:
		return 0, ""
	case !now.organization:
		return 0, "etcd has no organisation"
	case now.identity != at.Identity:
		return 0, "etcd has another directory than the one that this node follows"
	case cmp.Or(at.Last.Revision, at.Revision) > now.revision:
		return 0, fmt.Sprintf("etcd went back to revision %d, and this node has revision %d", now.revision, max(at.Last.Revision, at.Revision))
	case now.otherView:
		return 0, ""
	case at.Last.Revision != 0 && !now.continues(at.Last):
		return 0, fmt.Sprintf("etcd has another history than this node, which knows revision %d of it differently", at.Last.Revision)
	case at.Revision == 0 || now.compacted:
		return 0, ""
	case at.Revision > now.revision || now.touched > at.Last.Revision && at.Last.Revision != 0:
		// A copy was restored that has all that the follower knows: what it has
		// confirmed since tells nothing about the changes that came after.
		return at.Last.Revision, ""
	}
	return at.Revision, ""
}

// continues says whether the follower's last change is part of the history.
func (e evidence) continues(last directory.Mark) bool {
	if e.compacted && (e.last.Revision == 0 || e.last.Revision > last.Revision) {
		return true // deleted or changed since, as far as anybody can tell
	}
	if last.Sum == 0 {
		return e.last.Revision == 0
	}
	// The sum of a DKIM key depends on whether the node signed at that time. That of an account depends on which
	// secrets the node's version knew: 0.5.0 does not leave the hashes of API keys out.
	if last.Key.Kind == directory.KindDKIMKey || last.Key.Kind == directory.KindAccount {
		return e.last.Revision == last.Revision
	}
	return e.last == last
}

// markOf is what a follower remembers of a change; nothing of a key that is no object's,
// which it could not find again.
func markOf(k protocol.Keys, kv *mvccpb.KeyValue, deleted bool) (m directory.Mark, ok bool) {
	key, ok := k.Key(string(kv.Key))
	if !ok {
		return m, false
	}
	m = directory.Mark{Key: key, Revision: kv.ModRevision}
	if !deleted {
		h := fnv.New64a()
		h.Write(protocol.WithoutAccountKeys(kv).Value) // it is the same history for those who do not get them
		m.Sum = h.Sum64() | 1                          // 0 is a deletion
	}
	return m, true
}

// evidenceFor reads what judge needs.
func (d *Directory) evidenceFor(ctx context.Context, at directory.Position) (evidence, error) {
	resp, err := d.txn(ctx, nil, []clientv3.Op{
		clientv3.OpGet(d.keys.Identity()),
		clientv3.OpGet(d.keys.Kind(directory.KindOrganization), clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly()),
		clientv3.OpGet(d.keys.Succeeds(at.Identity)),
	})
	if err != nil {
		return evidence{}, err
	}
	now := evidence{
		revision: resp.Header.Revision, identity: string(firstKV(resp, 0).GetValue()),
		organization: firstKV(resp, 1) != nil, succeeds: firstKV(resp, 2) != nil,
	}
	salt := d.salt.Load()
	now.otherView = *salt != at.Salt
	if now.otherView || at.Last.Revision == 0 || at.Last.Revision > now.revision || at.Identity != now.identity {
		return now, nil
	}
	err = d.recall(ctx, &now, at.Last.Key, min(max(at.Revision, at.Last.Revision), now.revision))
	if errors.Is(err, rpctypes.ErrCompacted) {
		now.compacted = true
		err = d.recall(ctx, &now, at.Last.Key, 0)
	}
	if err == nil && d.salt.Load() != salt {
		err = errViewChanged
	}
	return now, err
}

// recall reads the follower's last object as it was at a revision; 0: as it is.
func (d *Directory) recall(ctx context.Context, now *evidence, key directory.Key, revision int64) error {
	resp, err := d.txn(ctx, nil, []clientv3.Op{
		clientv3.OpGet(d.keys.Object(key), clientv3.WithRev(revision)),
		clientv3.OpGet(d.keys.Touched(), clientv3.WithRev(revision)),
	})
	if err != nil {
		return err
	}
	if kv := firstKV(resp, 0); kv != nil {
		now.last, _ = markOf(d.keys, kv, false)
	}
	now.touched = firstKV(resp, 1).GetModRevision()
	return nil
}

// check finds out whether etcd has the continuation of the position. It returns where to
// go on (0: with a snapshot) and the identity that holds then, or a *refusal.
func (d *Directory) check(ctx context.Context, at directory.Position) (from int64, identity string, err error) {
	now, err := d.evidenceFor(ctx, at)
	if err != nil {
		return 0, "", err
	}
	from, reason := judge(at, now)
	was := d.refused.Load()
	if reason == "" {
		if was != nil {
			d.refused.Store(nil)
			d.log.Info("directory_accepted", zap.String("identity", now.identity), zap.Int64("revision", now.revision))
		}
		return from, now.identity, nil
	}
	r := &refusal{at.Identity, reason}
	if was == nil || *was != *r {
		d.refused.Store(r)
		d.log.Error("directory_refused", zap.String("reason", reason), zap.String("cure", refusalCure))
	}
	return 0, "", r
}

// Accept makes what etcd has the continuation of the directory that Watch refuses to leave,
// for all who follow that one. It returns what the reason was and etcd's revision.
func (d *Directory) Accept(ctx context.Context) (reason string, revision int64, err error) {
	r := d.refused.Load()
	if r == nil {
		return "", 0, directory.ErrFollowed
	}
	entry := &record{}
	for range maxAttempts {
		s, err := d.readState(ctx)
		if err != nil {
			return "", 0, err
		}
		if !s.hasOrganization() {
			return "", 0, fmt.Errorf("%w: etcd has no organisation; restore it first", directory.ErrNotFound)
		}
		p := &plan{state: s, keys: d.keys}
		revision, err := d.logged(ctx, entry, p, func() (int64, error) {
			t := p.newTransaction()
			t.succeed(r.identity)
			return d.run(ctx, t)
		})
		if !errors.Is(err, errLostRace) {
			return r.reason, revision, err
		}
	}
	return "", 0, fmt.Errorf("%w: gave up after %d attempts", directory.ErrConflict, maxAttempts)
}

func (s *state) hasOrganization() bool {
	for k := range s.config {
		if k.Kind == directory.KindOrganization {
			return true
		}
	}
	return false
}

// succeed has those who follow the directory with the given identity take this one in its
// place. If it is the same directory with another history, it gets a new identity.
func (t *transaction) succeed(identity string) {
	t.put(t.keys.Succeeds(identity), "")
	if t.identity == identity {
		t.ifs[t.keys.Identity()] = clientv3.Compare(clientv3.Value(t.keys.Identity()), "=", identity)
		t.put(t.keys.Identity(), uuid.NewString())
	}
}
