package etcd

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/postroad/postroad/node/authority/member"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestRemaining(t *testing.T) {
	now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		name     string
		starting bool
		left     time.Duration // by the time that was written
		want     time.Duration
	}{
		{"just applied", false, 5 * time.Minute, 5 * time.Minute},
		{"found a little later", false, 5*time.Minute - 15*time.Second, 5*time.Minute - 15*time.Second},
		{"the clock is ahead", false, -time.Hour, 5 * time.Minute},
		{"the clock is behind", false, time.Hour, 5 * time.Minute},
		{"started meanwhile", true, 2 * time.Minute, 2 * time.Minute},
		{"started too late", true, -time.Hour, 0},
		{"started with a clock that is behind", true, time.Hour, 5 * time.Minute},
	} {
		u := &directoryv1.Unconfirmed{Until: now.Add(tc.left).Format(time.RFC3339), WithinS: 300}
		if got := remaining(u, now, tc.starting, 20*time.Second); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

// provisionally applies objects that may wait for so long.
func provisionally(t *testing.T, d *Directory, within time.Duration, objs ...*directoryv1.Object) (int64, error) {
	t.Helper()
	_, revision, _, err := d.ApplyProvisionally(t.Context(), objs, within)
	return revision, err
}

// What is not confirmed goes, once, and what was changed again since stays.
func TestUndoUnconfirmed(t *testing.T) {
	e := startEtcd(t, member.Config{})
	t.Cleanup(e.Stop)
	d := openDirectory(t, e.Endpoints())
	apply(t, d, loadThreeSites(t)...)
	before := everything(t, d)
	revision, err := provisionally(t, d, time.Second, mailbox("new", "oslo-1", "new@example.test"), mailbox("kept", "oslo-1", "kept@example.test"))
	if err != nil {
		t.Fatal(err)
	}
	if everything(t, d) == before {
		t.Fatal("nothing was applied")
	}
	apply(t, d, mailbox("kept", "oslo-1", "kept@example.test", "more@example.test"))

	ctx, stop := context.WithCancel(t.Context())
	var nodes sync.WaitGroup
	for _, name := range []string{"oslo-1", "paris-1"} {
		node := openDirectory(t, e.Endpoints())
		nodes.Go(func() {
			node.UndoUnconfirmed(context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: name}), func() bool { return name == "oslo-1" })
		})
	}
	eventually(t, "the change is undone", func() bool {
		u, err := d.Unconfirmed(t.Context())
		return err == nil && u == nil
	})
	stop()
	nodes.Wait()
	list := readLog(t, d, 0)
	if len(list) != 4 || list[0].GetCommand() != fmt.Sprintf("undo %d", revision) || list[0].GetDeleted() != 1 || list[0].GetWho() == "" {
		t.Errorf("the log is %v", list)
	}
	if _, err := d.Get(t.Context(), directory.KindRecipient, "new"); err == nil {
		t.Error("what was not confirmed is there")
	}
	get(t, d, directory.KindRecipient, "kept")
}

func TestConfirm(t *testing.T) {
	d := newDirectory(t)
	_, err := provisionally(t, d, time.Hour, loadThreeSites(t)...)
	requireIs(t, err, directory.ErrFinal)
	apply(t, d, loadThreeSites(t)...)
	_, err = d.Confirm(t.Context())
	requireIs(t, err, directory.ErrNotFound)

	first, err := provisionally(t, d, time.Hour, mailbox("new", "oslo-1", "new@example.test"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = provisionally(t, d, time.Hour, mailbox("other", "oslo-1", "other@example.test"))
	requireIs(t, err, directory.ErrUnconfirmed)
	apply(t, d, mailbox("third", "oslo-1", "third@example.test")) // does not wait
	u, err := d.Confirm(t.Context())
	if err != nil || u.GetRevision() != first || u.GetWithinS() != 3600 {
		t.Fatalf("%v, %v", u, err)
	}
	// What was confirmed is not undone by a node that has seen it wait.
	d.takeBack(t.Context(), u)
	get(t, d, directory.KindRecipient, "new")

	// An undo by hand ends the waiting too, even if nothing is left to undo.
	for _, gone := range []bool{false, true} {
		second, err := provisionally(t, d, time.Hour, mailbox("other", "oslo-1", "other@example.test"))
		if err != nil {
			t.Fatal(err)
		}
		if gone {
			if _, _, err := d.Delete(t.Context(), directory.KindRecipient, "other", 0, false); err != nil {
				t.Fatal(err)
			}
		}
		if err := undo(t.Context(), d, second); err != nil {
			t.Fatal(err)
		}
		if u, err := d.Unconfirmed(t.Context()); u != nil || err != nil {
			t.Errorf("still waiting: %v, %v", u, err)
		}
	}
}

// A node of an organisation that is not strict can mark any change as unconfirmed.
func TestAutomaticUndoKeepsThePerimeter(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	server := get(t, d, directory.KindServer, "oslo-1")
	server.GetServer().Perimeter = true
	_, err := provisionally(t, d, time.Hour, server)
	requireIs(t, err, directory.ErrFinal)

	apply(t, d, server)
	entry, err := d.get(t.Context(), d.keys.LogEntries(), clientv3.WithLastRev()...)
	requireIs(t, err, nil)
	_, err = d.txn(t.Context(), nil, []clientv3.Op{
		clientv3.OpPut(string(entry.Kvs[0].Key), string(entry.Kvs[0].Value)), clientv3.OpPut(d.keys.Unconfirmed(), deadline(0, time.Now())),
	})
	requireIs(t, err, nil)
	u, err := d.Unconfirmed(t.Context())
	requireIs(t, err, nil)
	_, logged, err := d.Logged(t.Context(), u.GetRevision())
	if err != nil || len(logged) != 1 {
		t.Fatal(logged, err)
	}
	d.takeBack(t.Context(), u)
	if u, err := d.Unconfirmed(t.Context()); u != nil || err != nil || !get(t, d, directory.KindServer, "oslo-1").GetServer().GetPerimeter() {
		t.Errorf("the perimeter is open, or the change still waits: %v, %v", u, err)
	}
}
