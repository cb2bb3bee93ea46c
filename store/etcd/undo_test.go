package etcd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// everything is the whole directory, without revisions.
func everything(t testing.TB, d *Directory) string {
	t.Helper()
	objs, _, err := d.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, o := range objs {
		o.Metadata.Revision = 0
	}
	if err := document.EncodeYAML(&b, objs); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// guards is what the guard keys say, which must fit the objects.
func guards(t testing.TB, d *Directory) string {
	t.Helper()
	var b strings.Builder
	resp, err := d.client.Get(t.Context(), string(d.keys)+"guard/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range resp.Kvs {
		fmt.Fprintf(&b, "%s=%s\n", kv.Key, kv.Value)
	}
	return b.String()
}

func undo(ctx context.Context, d *Directory, revision int64) error {
	_, _, err := d.Undo(ctx, revision, false, false)
	return err
}

const bergen = `
kind: RoutingGroup
name: bergen
spec: {}
---
kind: Server
name: bergen-1
spec: {routingGroup: bergen, fqdn: bergen-1.example.test, smtpAddress: "127.0.0.1:2599"}
---
kind: Recipient
name: bjarne
spec: {addresses: [bjarne@example.test], mailbox: {homeServer: bergen-1}}
---
kind: Recipient
name: folk
spec: {addresses: [folk@example.test], group: {members: [bjarne]}}
`

// Each kind of change, undone, leaves everything as it was, guards too, and undoing the undo
// brings it back.
func TestUndo(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	apply(t, d, decodeAll(t, "kind: Account\nname: ada\nspec: {password: first}")...)
	apply(t, d, mailbox("old", "oslo-1", "old@example.test", "second@example.test"))
	for _, tc := range []struct {
		name   string
		change func() (int64, error)
	}{
		{"created", func() (int64, error) {
			_, r, _, err := d.Apply(t.Context(), decodeAll(t, bergen), false)
			return r, err
		}},
		{"changed", func() (int64, error) {
			_, r, _, err := d.Apply(t.Context(), []*directoryv1.Object{mailbox("old", "paris-1", "other@example.test", "old@example.test")}, false)
			return r, err
		}},
		{"password", func() (int64, error) {
			_, r, _, err := d.Apply(t.Context(), decodeAll(t, "kind: Account\nname: ada\nspec: {password: second}"), false)
			return r, err
		}},
		{"deleted", func() (int64, error) {
			_, r, err := d.Delete(t.Context(), directory.KindRecipient, "old", 0, false)
			return r, err
		}},
		{"restored", func() (int64, error) {
			objs, _, err := d.List(t.Context(), "")
			if err != nil {
				return 0, err
			}
			var kept []*directoryv1.Object
			for _, o := range objs {
				if o.GetMetadata().GetName() != "old" {
					kept = append(kept, o)
				}
			}
			_, r, err := d.Restore(t.Context(), nil, append(kept, mailbox("new", "oslo-1", "old@example.test")), 0, false)
			return r, err
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			before := everything(t, d)
			beforeGuards := guards(t, d)
			revision, err := tc.change()
			if err != nil {
				t.Fatal(err)
			}
			after := everything(t, d)
			if after == before {
				t.Fatal("the change changed nothing")
			}
			shown, _, err := d.Undo(t.Context(), revision, false, true)
			if err != nil || len(shown) == 0 || everything(t, d) != after {
				t.Fatalf("a dry run: %d changes, %v", len(shown), err)
			}
			changes, undone, err := d.Undo(t.Context(), revision, false, false)
			if err != nil || len(changes) != len(shown) {
				t.Fatalf("%d changes, %v", len(changes), err)
			}
			if got := everything(t, d); got != before {
				t.Errorf("after the undo:\n%s\nbefore the change:\n%s", got, before)
			}
			if got := guards(t, d); got != beforeGuards {
				t.Errorf("guards after the undo:\n%s\nbefore the change:\n%s", got, beforeGuards)
			}
			if changes, _, err := d.Undo(t.Context(), revision, false, false); err != nil || len(changes) != 0 {
				t.Errorf("a second undo: %v, %v", changes, err)
			}
			if err := undo(t.Context(), d, undone); err != nil || everything(t, d) != after {
				t.Errorf("undoing the undo: %v\n%s", err, everything(t, d))
			}
			if _, _, err := d.Undo(t.Context(), revision, false, false); err != nil || everything(t, d) != before {
				t.Errorf("once more: %v", err)
			}
		})
	}
}

func TestUndoRefused(t *testing.T) {
	d := newDirectory(t)
	_, first, _, err := d.Apply(t.Context(), loadThreeSites(t), false)
	if err != nil {
		t.Fatal(err)
	}
	requireIs(t, undo(t.Context(), d, first), directory.ErrFinal)
	requireIs(t, undo(t.Context(), d, first+1), directory.ErrNotFound)
	requireIs(t, undo(t.Context(), d, 0), directory.ErrNotFound)

	_, began, _, err := d.Apply(t.Context(), decodeAll(t, bergen), false)
	if err != nil {
		t.Fatal(err)
	}
	// Objects that were not part of it use what would go.
	for _, user := range []*directoryv1.Object{mailbox("late", "bergen-1", "late@example.test"), group("late", "bjarne")} {
		apply(t, d, user)
		if err = undo(t.Context(), d, began); !strings.Contains(fmt.Sprint(err), "is still used by Recipient/late") {
			t.Errorf("error %v", err)
		}
		requireIs(t, err, directory.ErrInvalid)
		if _, _, err := d.Delete(t.Context(), directory.KindRecipient, "late", 0, false); err != nil {
			t.Fatal(err)
		}
	}
	// Somebody has changed one of them since.
	changed := apply(t, d, mailbox("bjarne", "bergen-1", "bjarne@example.test", "bb@example.test"))
	err = undo(t.Context(), d, began)
	requireIs(t, err, directory.ErrTouched)
	if want := fmt.Sprintf("Recipient/bjarne (revision %d)", changed[0].After.GetMetadata().GetRevision()); !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %s", err, want)
	}
	if _, _, err := d.Undo(t.Context(), began, true, false); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(everything(t, d), "bergen") || strings.Contains(guards(t, d), "bjarne") {
		t.Errorf("by force:\n%s", guards(t, d))
	}
}

// Whatever is done to some mailboxes and groups, undoing it all from the last to the first ends at the
// beginning.
func TestUndoAll(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	before := everything(t, d)
	beforeGuards := guards(t, d)
	seed := rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 0))
	var done []int64
	for range 60 {
		name := fmt.Sprint("m", r.IntN(6))
		var revision int64
		var err error
		switch r.IntN(4) {
		case 0:
			_, revision, err = d.Delete(t.Context(), directory.KindRecipient, name, 0, false)
		case 1:
			_, revision, _, err = d.Apply(t.Context(), []*directoryv1.Object{group(name, fmt.Sprint("m", r.IntN(6)))}, false)
		default:
			address := func() string { return fmt.Sprintf("a%d@example.test", r.IntN(8)) }
			_, revision, _, err = d.Apply(t.Context(), []*directoryv1.Object{
				mailbox(name, "oslo-1", address()), mailbox("x"+name, "paris-1", address(), "x"+address()),
			}, false)
		}
		if err == nil { // others break a rule
			done = append(done, revision)
		}
	}
	for i := range done {
		if err := undo(t.Context(), d, done[len(done)-1-i]); err != nil {
			t.Fatalf("seed %d: revision %d: %v", seed, done[len(done)-1-i], err)
		}
	}
	if got := everything(t, d); got != before {
		t.Errorf("seed %d: everything is\n%s\nwant\n%s", seed, got, before)
	}
	if got := guards(t, d); got != beforeGuards {
		t.Errorf("seed %d: the guards are\n%s\nwant\n%s", seed, got, beforeGuards)
	}
}
