package setup

import (
	"context"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

func TestFlagsAreFollowedAfterTheGroupIsRenamed(t *testing.T) {
	f, d := newFollower(t)
	f.host.File = ""
	described, err := f.answers.objects(organizationFile)
	noError(t, err)
	var stored layout.Layout
	for _, o := range described {
		o, err = find(t.Context(), d, o)
		noError(t, err)
		stored = append(stored, o)
	}
	rename, err := stored.RenameGroup(f.answers.Group, "lyon")
	noError(t, err)
	edited := directory.Author{Apply: &directoryv1.ApplyRequest{Edited: true}}
	_, _, _, err = d.Apply(context.WithValue(t.Context(), directory.AuthorKey{}, edited), rename.Put, false)
	noError(t, err)

	f.answers.RelayNetworks, f.answers.SmartHost = "10.2.0.0/16", "other.example.net"
	noError(t, f.applyFlags(t.Context(), d))
	d.relaysFor(t, "10.2.0.0/16")
}
