package catalog

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func added(revision int64, objs ...*directoryv1.Object) directory.Event {
	return directory.Event{Position: at(revision), Put: objs}
}

// beforeSync returns a file system that calls f before each sync.
func beforeSync(f func()) vfs.FS {
	return errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			f()
		}
		return nil
	}))
}

func TestAChangeOutlivesAPowerCut(t *testing.T) {
	for name, c := range map[string]struct {
		event  directory.Event
		owners map[string]string
	}{
		"a new recipient": {added(6, mailbox("b", "y@t")), map[string]string{"x@t": "a", "y@t": "b"}},
		"a new address":   {added(6, mailbox("a", "y@t")), map[string]string{"x@t": "", "y@t": "a"}},
		"a deletion": {
			directory.Event{Position: at(6), Deleted: []directory.Key{{Kind: directory.KindRecipient, Name: "a"}}},
			map[string]string{"x@t": ""},
		},
		"a page of a snapshot": {
			directory.Event{Position: at(6), Put: []*directoryv1.Object{organization(), mailbox("a", "y@t")}, Snapshot: true, Begin: true},
			map[string]string{"y@t": "a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			disk := vfs.NewCrashableMem()
			before := open(t, dir, Options{storeFS: disk})
			must(t, before.apply(snapshot(5, organization(), mailbox("a", "x@t"))))
			must(t, before.apply(c.event))
			synced := disk.CrashClone(vfs.CrashCloneCfg{})
			closed(t, before)

			after := open(t, dir, Options{storeFS: synced})
			defer closed(t, after)
			owners(t, after, c.owners)
		})
	}
}

func TestARecipientIsKnownOnlyAfterTheSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		release := make(chan struct{})
		c := opened(t, Options{storeFS: beforeSync(func() {
			if slow.Load() {
				<-release
			}
		})})
		must(t, c.apply(snapshot(5, organization(), mailbox("a", "x@t"))))
		slow.Store(true)
		applied := make(chan error)
		go func() { applied <- c.apply(added(6, mailbox("b", "y@t"))) }()
		synctest.Wait()

		owners(t, c, map[string]string{"x@t": "a", "z@t": ""}) // other lookups do not wait for the disk
		var known atomic.Bool
		go func() {
			_, found, _ := c.Lookup("y@t")
			known.Store(found)
		}()
		synctest.Wait()
		if known.Load() {
			t.Error("the recipient is known while a power cut could still take it away")
		}
		close(release)
		must(t, <-applied)
		synctest.Wait()
		if !known.Load() {
			t.Error("the recipient is unknown after the sync")
		}
	})
}

func TestAnIdleCatalogDoesNotSync(t *testing.T) {
	var syncs atomic.Int64
	c := opened(t, Options{storeFS: beforeSync(func() { syncs.Add(1) })})
	must(t, c.apply(snapshot(5, organization())))
	before := syncs.Load()
	for revision := range int64(100) {
		must(t, c.apply(directory.Event{Position: at(6 + revision)}))
	}
	if n := syncs.Load() - before; n != 0 {
		t.Errorf("%d syncs for events without changes", n)
	}
}
