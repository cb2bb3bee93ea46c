package etcd

import (
	"context"
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestRenameOfARoutingGroup(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, decodeAll(t, `{kind: Organization, name: example}
---
{kind: RoutingGroup, name: oslo}
---
{kind: Server, name: a, spec: {routingGroup: oslo, fqdn: a.example.test}}`)...)
	g, server := get(t, d, directory.KindRoutingGroup, "oslo"), get(t, d, directory.KindServer, "a")
	g.Metadata.Name, server.GetServer().RoutingGroup = "bergen", "bergen"
	edit := func(objs ...*directoryv1.Object) (int64, error) {
		ctx := context.WithValue(t.Context(), directory.AuthorKey{}, directory.Author{Apply: &directoryv1.ApplyRequest{Edited: true}})
		_, revision, _, err := d.Apply(ctx, objs, false)
		return revision, err
	}

	requireIs(t, applyError(t, d, g, server), directory.ErrConflict) // A copied file renames nothing.
	_, err := edit(g)
	requireIs(t, err, directory.ErrInvalid) // The server still names the group.
	_, err = edit(g, server, get(t, d, directory.KindRoutingGroup, "oslo"))
	requireIs(t, err, directory.ErrConflict)
	outdated := proto.CloneOf(g)
	outdated.Metadata.Revision++
	_, err = edit(outdated, server)
	requireIs(t, err, directory.ErrConflict)

	revision, err := edit(g, server)
	succeeds(t, err)
	now := get(t, d, directory.KindRoutingGroup, "bergen").GetMetadata()
	if now.GetGuid() != g.GetMetadata().GetGuid() || now.GetRevision() != revision || get(t, d, directory.KindServer, "a").GetMetadata().GetRevision() != revision {
		t.Errorf("got %v, want the GUID %s, and revision %d for the group and its server", now, g.GetMetadata().GetGuid(), revision)
	}
	_, err = d.Get(t.Context(), directory.KindRoutingGroup, "oslo")
	requireIs(t, err, directory.ErrNotFound)
	g.Metadata.Name, g.Metadata.Revision = "twin", 0
	requireIs(t, applyError(t, d, g), directory.ErrInvalid) // The GUID is still guarded.
}
