package etcd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Bounds of the pause before Watch connects again.
const (
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

// mostPatience is how many request timeouts Watch gives to one request after several have timed out.
const mostPatience = 8

// Watch calls fn with what happened after a position, one event after the other,
// until ctx ends or fn fails, and returns that error. It begins with a snapshot
// if from is the zero Position or so old that etcd has dropped the history since;
// it connects again whenever etcd comes back, and nothing is missed. While etcd has
// anything but the continuation of from, fn hears nothing and [Directory.Refused]
// says why. Values that are not objects of this version are logged and passed over.
func (d *Directory) Watch(ctx context.Context, from directory.Position, fn func(directory.Event) error) error {
	f := &follower{d: d, at: from, fn: fn}
	pause := firstPause
	limit := d.requestTimeout
	for {
		before := f.at
		err := f.session(context.WithValue(ctx, limitKey{}, limit))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if e, ok := errors.AsType[callbackError](err); ok {
			return e.error
		}
		if f.at != before {
			pause = firstPause
		}
		// A member that is only busy has worked in vain for each request that is given up, and a snapshot begins anew.
		if errors.Is(err, context.DeadlineExceeded) {
			limit = min(2*limit, mostPatience*d.requestTimeout)
		} else {
			limit = d.requestTimeout
		}
		if _, refused := errors.AsType[*refusal](err); !refused && !errors.Is(err, errCreated) {
			d.log.Warn("directory_watch_interrupted", zap.Error(err), zap.Duration("pause", pause))
		}
		// Jitter, because all nodes lose etcd at the same moment.
		if !pace.Sleep(ctx, pause/2+rand.N(pause)) {
			return ctx.Err()
		}
		pause = min(2*pause, lastPause)
	}
}

// errCreated ends a session because the organisation was just imported; it is not a fault.
var errCreated = errors.New("the organisation was created")

// errResumed ends a session whose connection was lost: another etcd may have come up at
// the same address, which a new session finds out.
var errResumed = errors.New("the connection to etcd was lost")

// errViewChanged ends a session in which some answers had hashed recipients and others not.
var errViewChanged = errors.New("hashedRecipients of this server was changed, or not all members of etcd know that field")

// callbackError marks an error of fn, which ends Watch.
type callbackError struct{ error }

type follower struct {
	d  *Directory
	at directory.Position
	fn func(directory.Event) error
	// member is the member of etcd that serves the watch. version is its version, or empty while that is unknown.
	member  uint64
	version string
	stream  int64   // the watch's; 0: it is not open yet
	missed  int     // beats without an answer
	salt    *string // of all answers in this session
	// lastChange is the revision up to which the follower has to come to catch up.
	lastChange int64
	caughtUp   bool
}

func (f *follower) emit(e directory.Event) error {
	if f.d.salt.Load() != f.salt {
		return errViewChanged
	}
	e.CaughtUp = f.caughtUp || e.End || !e.Snapshot && e.Position.Revision >= f.lastChange
	if err := f.fn(e); err != nil {
		return callbackError{err}
	}
	f.caughtUp = e.CaughtUp
	if !e.Snapshot || e.End {
		f.at = e.Position
	}
	return nil
}

// session follows changes until the watch ends.
func (f *follower) session(ctx context.Context) error {
	from, identity, err := f.d.check(ctx, f.at)
	if err != nil {
		return err
	}
	f.salt = f.d.salt.Load()
	anew := from == 0 || *f.salt != f.at.Salt || f.at.Partial
	if anew {
		if err := f.snapshot(ctx, identity); err != nil {
			return err
		}
	} else {
		f.at.Revision = from
		if err := f.findLastChange(ctx); err != nil {
			return err
		}
		if err := f.refreshDKIMKeys(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A member that is cut off from the others must not keep us waiting. The watch
	// begins with the revision that is known already: etcd answers no progress
	// request while a watcher's first revision lies in the future.
	watch := func() clientv3.WatchChan {
		return f.d.client.Watch(clientv3.WithRequireLeader(ctx), f.d.keys.Objects(),
			clientv3.WithPrefix(), clientv3.WithRev(f.at.Revision), clientv3.WithFragment(), clientv3.WithCreatedNotify())
	}
	watching := watch()
	tries := 2 * len(f.d.client.Endpoints())
	tick := time.NewTicker(f.d.beatEvery())
	defer tick.Stop()
	defer f.d.lull.Store(nil)
	f.stream, f.missed = 0, 0
	for {
		select {
		case resp, ok := <-watching:
			switch {
			case !ok:
				return errors.New("the watch ended")
			case errors.Is(resp.Err(), rpctypes.ErrNoLeader) && f.stream == 0 && tries > 0:
				// The members take turns. In a new session, the check would use up the turn of the working member again.
				watching = watch()
				tries = tries - 1
				continue
			case resp.Err() != nil: // told below
			case resp.Created:
				err = f.opened(ctx, resp.Header.MemberId, anew)
			case f.stream != f.d.streams.Load():
				err = errResumed
			}
			if err != nil {
				return err
			}
			if err := f.response(ctx, resp); err != nil {
				return err
			}
			f.missed = 0
		case <-tick.C:
			if err := f.beat(ctx); err != nil {
				return err
			}
		}
	}
}

// opened is called when a member has taken the watch. What answers may be another etcd
// than a moment ago.
func (f *follower) opened(ctx context.Context, member uint64, afterSnapshot bool) error {
	f.stream = f.d.streams.Load()
	f.member = member
	f.version = f.d.memberVersion(ctx, member)
	from, identity, err := f.d.check(ctx, f.at)
	if afterSnapshot && from != 0 {
		// It has all changes behind its newest object, deletions for example. To go back for
		// them where they are compacted would lead to the next snapshot, without end.
		from = f.at.Revision
	}
	if err == nil && (identity != f.at.Identity || from != f.at.Revision) {
		err = f.replaced()
	}
	return err
}

// replaced is why a session ends when etcd has another directory than at its beginning.
func (f *follower) replaced() error {
	if f.at.Identity == "" {
		return errCreated
	}
	return errResumed
}

func (f *follower) snapshot(ctx context.Context, identity string) error {
	begin := true
	var newest directory.Mark
	same := clientv3.Compare(clientv3.Value(f.d.keys.Identity()), "=", identity)
	if identity == "" {
		same = unchanged(f.d.keys.Identity(), 0)
	}
	_, err := f.d.pages(ctx, f.d.keys.Objects(), 0, func(kvs []*mvccpb.KeyValue, revision int64, last bool) error {
		// Another etcd may have taken the place of this one between two pages.
		if resp, err := f.d.txn(ctx, []clientv3.Cmp{same}, nil); err != nil {
			return err
		} else if !resp.Succeeded && identity == "" {
			return errCreated
		} else if !resp.Succeeded {
			return errResumed
		}
		for _, kv := range kvs {
			if kv.ModRevision <= newest.Revision {
				continue
			}
			if m, ok := markOf(f.d.keys, kv, false); ok {
				newest = m
			}
		}
		e := directory.Event{
			Position: directory.Position{Identity: identity, Revision: revision, Last: newest, Salt: *f.salt}, Snapshot: true, Begin: begin, End: last,
		}
		begin = false
		for _, kv := range kvs {
			f.put(&e, kv)
		}
		if err := f.emit(e); err != nil {
			return err
		}
		if !last {
			f.at.Revision = 0 // a snapshot that was begun has to be ended by one
		}
		return nil
	})
	return err
}

func (f *follower) object(kv *mvccpb.KeyValue) *directoryv1.Object {
	o, err := protocol.FromKV(kv)
	if err != nil {
		f.d.log.Error("directory_object_unreadable", zap.Error(err))
		return nil
	}
	return o
}

// put adds a stored object to an event, or only its key if its kind is unknown.
func (f *follower) put(e *directory.Event, kv *mvccpb.KeyValue) {
	if o := f.object(kv); o != nil {
		e.Put = append(e.Put, o)
	} else if key, ok := f.d.keys.Key(string(kv.Key)); ok && !directory.IsKind(key.Kind) {
		e.UnknownKinds = append(e.UnknownKinds, key)
	}
}

func (f *follower) response(ctx context.Context, resp clientv3.WatchResponse) error {
	if err := resp.Err(); err != nil {
		if resp.CompactRevision != 0 {
			// The history is gone: begin anew with a snapshot.
			f.at.Revision = 0
			return fmt.Errorf("etcd has compacted up to revision %d", resp.CompactRevision)
		}
		return classify(err)
	}
	f.d.touched()
	if resp.Created {
		return f.confirmNothingMissed() // the answer itself says nothing about events: those up to its revision may still come
	}
	e := directory.Event{Position: f.at}
	resp.Events = slices.DeleteFunc(resp.Events, func(ev *clientv3.Event) bool { return ev.Kv.ModRevision <= f.at.Revision })
	if gap := f.d.keys.Gap(); slices.ContainsFunc(resp.Events, func(ev *clientv3.Event) bool { return string(ev.Kv.Key) == gap }) {
		f.at.Revision = 0
		return errors.New("etcd has compacted what it was about to tell")
	}
	if n := len(resp.Events); n > 0 {
		// A watch that catches up comes in batches, each with etcd's newest
		// revision in its header; only the events tell how far it has come.
		e.Position.Revision = resp.Events[n-1].Kv.ModRevision
		f.d.lull.Store(nil)
		for _, ev := range slices.Backward(resp.Events) {
			if m, ok := markOf(f.d.keys, ev.Kv, ev.Type == clientv3.EventTypeDelete); ok {
				e.Position.Last = m
				break
			}
		}
	} else if resp.IsProgressNotify() && exactProgress(f.version) {
		e.Position.Revision = max(f.at.Revision, resp.Header.Revision)
		f.d.lull.Store(&lull{revision: resp.Header.Revision, heard: time.Now()})
	}
	f.fill(&e, resp.Events)
	if f.at.Identity == "" && len(resp.Events) > 0 {
		// The organisation has come into being under our eyes; a new session
		// reads its identity.
		return errCreated
	}
	if slices.ContainsFunc(e.Deleted, func(k directory.Key) bool { return k.Kind == directory.KindOrganization }) {
		// Nodes do not follow an organisation into its end.
		if _, _, err := f.d.check(ctx, f.at); err != nil {
			return err
		}
	}
	if changesSigners(e) {
		if err := f.addDKIMKeys(ctx, &e); err != nil {
			return err
		}
	}
	return f.emit(e)
}

// fill keeps the last event of each key: a response may span several revisions.
func (f *follower) fill(e *directory.Event, events []*clientv3.Event) {
	last := make(map[string]int, len(events))
	for i, ev := range events {
		last[string(ev.Kv.Key)] = i
	}
	for i, ev := range events {
		path := string(ev.Kv.Key)
		if last[path] != i {
			continue
		}
		if ev.Type == clientv3.EventTypeDelete {
			if key, ok := f.d.keys.Key(path); ok {
				e.Deleted = append(e.Deleted, key)
			}
		} else {
			f.put(e, ev.Kv)
		}
	}
}
