package etcd

import (
	"context"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestOmittedSecurityKeepsItsValue(t *testing.T) {
	d := newDirectory(t)
	stored := func() *directory.Object { return get(t, d, directory.KindOrganization, "o") }
	set := func(spec string) (revision int64) {
		apply(t, d, decodeAll(t, "{kind: Organization, name: o, spec: {"+spec+"}}")...)
		return stored().GetMetadata().GetRevision()
	}
	want := func(after string, strict bool) {
		t.Helper()
		if directory.IsStrict(stored()) != strict {
			t.Fatalf("after %s the Organization is %v", after, stored())
		}
	}
	set("")
	want("the first apply", false)
	origin, objs := backup(t, d)
	earlier := set("maxRecipients: 700")
	succeeds(t, undo(t.Context(), d, set("maxRecipients: 700, security: strict")))
	want("an undo of the step to strict", false)

	set("security: strict")
	set("maxRecipients: 800")
	want("an apply", true)
	_, _, err := d.Restore(t.Context(), origin, objs, 0, false)
	succeeds(t, err)
	want("a restore", true)
	set("maxRecipients: 900")
	_, _, err = d.Undo(t.Context(), earlier, true, false)
	succeeds(t, err)
	want("a forced undo of another change", true)

	edited := stored()
	edited.GetOrganization().Security = directoryv1.Security_SECURITY_UNSPECIFIED
	editing := context.WithValue(t.Context(), directory.AuthorKey{}, directory.Author{Apply: &directoryv1.ApplyRequest{Edited: true}})
	_, _, _, err = d.Apply(editing, []*directory.Object{edited}, false)
	requireIs(t, err, directory.ErrInvalid)

	set("security: off")
	want("security: off", false)
}
