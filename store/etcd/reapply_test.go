package etcd

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// A file keeps the revision that `get` wrote into it, however often it is applied.
func TestFileIsEditedAndAppliedAgain(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	alice := directory.Author{Who: "alice", Apply: &directoryv1.ApplyRequest{FilesId: "a"}}
	for name, c := range map[string]struct {
		earlier []directory.Author
		last    directory.Author
		want    error
	}{
		"second edit":                {[]directory.Author{alice}, alice, nil},
		"fourth edit":                {[]directory.Author{alice, alice, alice}, alice, nil},
		"another administrator":      {[]directory.Author{{Who: "bruno", Apply: &directoryv1.ApplyRequest{FilesId: "a"}}}, alice, directory.ErrConflict},
		"same login, another file":   {[]directory.Author{{Who: "alice", Apply: &directoryv1.ApplyRequest{FilesId: "b"}}}, alice, directory.ErrConflict},
		"standard input":             {[]directory.Author{{Who: "alice"}}, directory.Author{Who: "alice"}, directory.ErrConflict},
		"another change since":       {[]directory.Author{alice, {Who: "bruno"}}, alice, directory.ErrConflict},
		"another change in between":  {[]directory.Author{alice, {Who: "bruno"}, alice}, alice, directory.ErrConflict},
		"another change before mine": {[]directory.Author{{Who: "bruno"}, alice}, alice, directory.ErrConflict},
	} {
		file := get(t, d, directory.KindRoutingGroup, "oslo")
		edit := func(by directory.Author, revision int64, dryRun bool) error {
			o := proto.CloneOf(file)
			o.Metadata.Revision = revision
			o.GetRoutingGroup().Description = get(t, d, directory.KindRoutingGroup, "oslo").GetRoutingGroup().GetDescription() + "x"
			_, _, _, err := d.Apply(context.WithValue(t.Context(), directory.AuthorKey{}, by), []*directoryv1.Object{o}, dryRun)
			return err
		}
		for _, by := range c.earlier {
			if err := edit(by, 0, false); err != nil {
				t.Fatal(err)
			}
		}
		for _, dryRun := range []bool{true, false} {
			if err := edit(c.last, file.GetMetadata().GetRevision(), dryRun); !errors.Is(err, c.want) {
				t.Errorf("%s, dry run %t: %v, want %v", name, dryRun, err, c.want)
			}
		}
	}
}
