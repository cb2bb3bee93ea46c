package catalog

import (
	"math/rand/v2"
	"slices"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func queryGroup(name, filter string) *directoryv1.Object {
	o := group(name)
	o.GetRecipient().GetGroup().Filter = filter
	return o
}

// Who fits a filter is what a search would find, after any events and restarts. Groups never fit.
func TestFitting(t *testing.T) {
	dir := t.TempDir()
	c := open(t, dir, Options{})
	r := rand.New(rand.NewPCG(3, 4))
	names := []string{"a", "b", "c", "d", "e", "f", "g"}
	office, wants := map[string]string{}, map[string]string{} // of mailboxes, of groups
	for revision := int64(1); revision < 400; revision++ {
		e := directory.Event{Position: at(revision)}
		if r.IntN(20) == 0 {
			e.Snapshot = true
			e.Begin = true
			e.End = true
			clear(office)
			clear(wants)
		}
		for _, name := range names {
			if r.IntN(3) > 0 {
				continue
			}
			delete(office, name)
			delete(wants, name)
			o := mailbox(name, name+"@example.test")
			where := []string{"Paris", "Oslo"}[r.IntN(2)]
			switch r.IntN(4) {
			case 0:
				e.Deleted = append(e.Deleted, directory.KeyOf(o))
				continue
			case 1:
				o = queryGroup(name, "office = "+where)
				wants[name] = where
			default:
				office[name] = where
			}
			o.GetRecipient().Person = &directoryv1.Person{Office: where}
			e.Put = append(e.Put, o)
		}
		must(t, c.apply(e))
		if revision%100 == 0 {
			closed(t, c)
			c = open(t, dir, Options{})
		}
		for _, name := range names {
			ask := c.GroupsOf
			where := office[name]
			others := wants
			if wants[name] != "" {
				ask = c.Fitting
				where = wants[name]
				others = office
			}
			want := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return where == "" || others[n] != where })
			if got, err := ask(name); err != nil || !slices.Equal(got, want) {
				t.Fatalf("revision %d, %s: %v (%v), want %v", revision, name, got, err, want)
			}
		}
		if n := len(c.queries.byFilter); n > len(wants) {
			t.Fatalf("%d filters are kept for %d groups", n, len(wants))
		}
	}
	closed(t, c)
}

// A filter that cannot be read does not mean everybody, nor nobody: mail waits.
func TestFilterOfANewerVersion(t *testing.T) {
	c := opened(t, Options{})
	must(t, c.apply(snapshot(1, mailbox("a", "a@example.test"), queryGroup("g", "planet = Mars"))))
	if names, err := c.Fitting("g"); err == nil {
		t.Errorf("members %v", names)
	}
	if groups, err := c.GroupsOf("a"); err != nil || len(groups) > 0 {
		t.Errorf("groups %v, %v", groups, err)
	}
}

func TestSweepPassesOverMemberships(t *testing.T) {
	c := opened(t, Options{})
	must(t, c.apply(snapshot(1, group("a"), group("g", "a", "b"))))
	ch := newChange(c)
	defer ch.batch.Close()
	must(t, ch.fill(snapshot(2, group("g", "b"))))
	if len(ch.deleted) != 1 || !ch.deleted[directory.KeyOf(group("a"))] {
		t.Errorf("deleted %v", ch.deleted)
	}
}
