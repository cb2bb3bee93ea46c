package etcd

import (
	"fmt"
	"slices"
	"testing"

	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// contents is everything that the organisation has in etcd, guards included, without what
// only counts changes.
func contents(t *testing.T, d *Directory) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, prefix := range []string{d.keys.Objects(), string(d.keys) + "guard/"} {
		_, err := d.pages(t.Context(), prefix, 0, func(kvs []*mvccpb.KeyValue, _ int64, _ bool) error {
			for _, kv := range kvs {
				all[string(kv.Key)] = string(kv.Value)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func backup(t *testing.T, d *Directory) (*directoryv1.BackupOrigin, []*directoryv1.Object) {
	t.Helper()
	origin, err := d.Origin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	objs, _, err := d.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	return origin, objs
}

func requireSame(t *testing.T, got, want map[string]string) {
	t.Helper()
	for k, v := range want {
		if has, ok := got[k]; !ok || has != v {
			t.Errorf("%s is %q, want %q", k, has, v)
		}
	}
	for k := range got {
		if _, ok := want[k]; !ok {
			t.Errorf("%s is still there", k)
		}
	}
}

// upset changes a directory in all the ways that a restore has to turn back.
func upset(t *testing.T, d *Directory) {
	t.Helper()
	remove := func(kind, name string) {
		if _, _, err := d.Delete(t.Context(), kind, name, 0, false); err != nil {
			t.Fatal(err)
		}
	}
	// A recipient that is made anew has another GUID, and one that is gone has given its
	// address and GUID to another.
	gone := get(t, d, directory.KindRecipient, "lone")
	remove(directory.KindRecipient, "lone")
	heir := mailbox("heir", "paris-1", gone.GetRecipient().GetAddresses()...)
	heir.Metadata.Guid = gone.GetMetadata().GetGuid()
	server := proto.CloneOf(get(t, d, directory.KindServer, "oslo-1"))
	server.Metadata = &directoryv1.Metadata{Kind: directory.KindServer, Name: "oslo-7"}
	server.GetServer().SmtpAddress = "192.0.2.77:25"
	server.GetServer().GossipAddress = "192.0.2.77:7946"
	server.GetServer().AdminAddress = "192.0.2.77:6955"
	server.GetServer().Fqdn = "oslo-7.example.test"
	apply(t, d, heir, server)
	apply(t, d, mailbox("newcomer", "oslo-7", "newcomer@example.test"), group("crowd", "newcomer", "heir"))
}

func TestRestore(t *testing.T) {
	for name, maxOps := range map[string]uint{"one transaction": protocol.MaxTxnOps, "many": 24} {
		t.Run(name, func(t *testing.T) {
			d := limitedDirectory(t, maxOps)
			for part := range slices.Chunk(loadThreeSites(t), 5) {
				apply(t, d, part...)
			}
			apply(t, d, mailbox("lone", "oslo-1", "lone@example.test", "other@example.test"))
			want := contents(t, d)
			origin, objs := backup(t, d)
			upset(t, d)

			planned, seen, err := d.Restore(t.Context(), origin, objs, 0, true)
			if err != nil {
				t.Fatal(err)
			}
			actions := map[string]directoryv1.Action{}
			for _, ch := range planned {
				actions[ch.Key().String()] = ch.Action
			}
			if wanted := map[string]directoryv1.Action{
				"Recipient/lone": directoryv1.Action_ACTION_CREATED, "Recipient/heir": directoryv1.Action_ACTION_DELETED,
				"Recipient/newcomer": directoryv1.Action_ACTION_DELETED, "Recipient/crowd": directoryv1.Action_ACTION_DELETED,
				"Server/oslo-7": directoryv1.Action_ACTION_DELETED,
			}; fmt.Sprint(actions) != fmt.Sprint(wanted) {
				t.Fatalf("it would do %v, want %v", actions, wanted)
			}
			if _, _, err := d.Restore(t.Context(), origin, objs, seen, false); err != nil {
				t.Fatal(err)
			}
			requireSame(t, contents(t, d), want)
			if now, _ := backup(t, d); now.GetIdentity() != origin.GetIdentity() || len(now.GetSucceeds()) != 0 {
				t.Errorf("the same directory has the origin %v, was %v", now, origin)
			}
			if again, _, err := d.Restore(t.Context(), origin, objs, 0, false); err != nil || len(again) != 0 {
				t.Errorf("restored twice: %v, %v", again, err)
			}
			requireIs(t, firstError(d.Restore(t.Context(), origin, objs[:3], 1, false)), directory.ErrConflict)
		})
	}
}

func firstError(_ []directory.Change, _ int64, err error) error { return err }

// An emptied etcd gets everything back under a new identity, which says whose place it takes.
func TestRestoreIntoEmpty(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	want := contents(t, d)
	origin, objs := backup(t, d)
	origin.Succeeds = []string{"older"}
	for i := range 2 * restoreAtOnce {
		name := fmt.Sprintf("user%d", i)
		o := mailbox(name, "oslo-1", name+"@example.test")
		if i > 0 {
			objs = append(objs, o)
		}
	}

	small, large := newDirectory(t), newDirectory(t)
	for _, tc := range []struct {
		d    *Directory
		objs []*directoryv1.Object
	}{{small, objs[:len(objs)-2*restoreAtOnce+1]}, {large, objs}} {
		changes, _, err := tc.d.Restore(t.Context(), origin, tc.objs, 0, false)
		if err != nil || len(changes) != len(tc.objs) {
			t.Fatalf("%d changes for %d objects, %v", len(changes), len(tc.objs), err)
		}
		now, stored := backup(t, tc.d)
		if len(stored) != len(tc.objs) || now.GetIdentity() == "" || now.GetIdentity() == origin.GetIdentity() || len(now.GetSucceeds()) != 2 {
			t.Errorf("%d objects of %d, origin %v", len(stored), len(tc.objs), now)
		}
		for _, key := range []string{"older", origin.GetIdentity()} {
			if !slices.Contains(now.GetSucceeds(), key) {
				t.Errorf("it does not succeed %s", key)
			}
		}
	}
	requireSame(t, contents(t, small), want)
}

// What get -o yaml writes has revisions, which mean nothing to an etcd that was emptied.
func TestApplyWhatWasRead(t *testing.T) {
	d, emptied := newDirectory(t), newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	_, objs := backup(t, d)
	apply(t, emptied, objs...)
	requireSame(t, contents(t, emptied), contents(t, d))
	// Applied again nothing is in conflict, for nothing changes.
	objs[0].Metadata.Revision = 1
	apply(t, emptied, objs[0])
}

// A restore is an administrator's word: who refused what etcd had follows again by itself.
func TestFollowersTakeOverRestore(t *testing.T) {
	s := newSite(t)
	d := openDirectory(t, s.etcd.Endpoints())
	apply(t, d, loadThreeSites(t)...)
	older := s.restart(s.config.Dir)
	apply(t, d, mailbox("late", "oslo-1", "late@example.test"))
	origin, objs := backup(t, d)
	r := newReplica()
	stop := follow(t, d, r)
	defer stop()
	r.until(t, "the organisation", func() bool { return len(r.objects) == len(objs) })
	for i, from := range []string{t.TempDir(), older} {
		s.restart(from)
		refuses(t, d)
		if _, _, err := d.Restore(t.Context(), origin, objs, 0, false); err != nil {
			t.Fatal(err)
		}
		r.until(t, "a new snapshot", func() bool { return r.snapshots == i+2 && len(r.objects) == len(objs) })
		eventually(t, "the end of the refusal", func() bool { return d.Refused() == "" })
	}
}

// The certificate of a deleted host is good for a year: an etcd that is restored from nothing
// has to refuse it, too. A Server that the backup has is no deleted one.
func TestRestoreKeepsDeletions(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	for _, name := range []string{"spare", "back"} {
		apply(t, d, decodeAll(t, fmt.Sprintf(`{kind: Server, name: %s, spec: {routingGroup: paris, fqdn: x.example.test, smtpAddress: "192.0.2.9:25", gossipAddress: "192.0.2.9:691", adminAddress: "192.0.2.9:6910"}}`, name))...)
		if _, _, err := d.Delete(t.Context(), directory.KindServer, name, 0, false); err != nil {
			t.Fatal(err)
		}
	}
	origin, objs := backup(t, d)
	if !slices.Equal(origin.GetDeletedServers(), []string{"back", "spare"}) {
		t.Errorf("the backup has %v", origin.GetDeletedServers())
	}
	origin.DeletedServers = append(origin.DeletedServers, "paris-1") // by a version that leaves the mark
	empty := newDirectory(t)
	for _, from := range []*directoryv1.BackupOrigin{{Identity: "older version"}, origin, {Identity: "older version"}} {
		if _, _, err := empty.Restore(t.Context(), from, objs, 0, false); err != nil {
			t.Fatal(err)
		}
	}
	if has, _ := backup(t, empty); !slices.Equal(has.GetDeletedServers(), []string{"back", "spare"}) {
		t.Errorf("restored: %v", has.GetDeletedServers())
	}
}
