package admin

import (
	"context"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// fakeSources has sources that are named after their readers, and answers with who ran one for whom.
type fakeSources string

func (f fakeSources) Status(_ context.Context, name string) ([]*directoryv1.SourceStatus, error) {
	return []*directoryv1.SourceStatus{{Name: name, Reader: name, Url: string(f)}}, nil
}

func (f fakeSources) Sync(ctx context.Context, _ *directoryv1.SyncSourceRequest) (directory.Imported, error) {
	return directory.Imported{Hold: &directoryv1.ImportHold{Reason: string(f) + " for " + ctx.Value(directory.AuthorKey{}).(directory.Author).Who}}, nil
}

func TestSourcesThroughAnyNode(t *testing.T) {
	w := newWorld(t)
	start := func(name string, peers ...Peer) *running {
		return w.start(&fakeNode{name: name, peers: peers}, func(c *Config) {
			c.Sources = fakeSources(name)
			trustsNodes(c)
		})
	}
	old := grpc.NewServer(grpc.Creds(credentials.NewTLS(w.identity(trust.RoleServer, "old").ServerTLS())))
	l := listen(t)
	go func() { _ = old.Serve(l) }()
	defer old.Stop()
	berlin := start("berlin")
	paris := start("paris", Peer{"berlin", berlin.address}, Peer{"old", l.Addr().String()}, Peer{"gone", berlin.address})
	ada := w.remote(paris, trust.RoleAdmin, "ada")
	for _, tc := range []struct {
		conn                 *grpc.ClientConn
		reader, list, synced string
		code                 codes.Code
	}{
		{ada, "paris", "from paris", "paris for ada", codes.OK},
		{ada, "berlin", "from berlin", "berlin for ada", codes.OK},
		{ada, "old", "upgrade it", "", codes.FailedPrecondition},
		{ada, "gone", "UNKNOWN", "", codes.Unavailable},
		{w.remote(paris, trust.RoleServer, "oslo"), "paris", "from paris", "", codes.PermissionDenied},
	} {
		c := directoryv1.NewSourceServiceClient(tc.conn)
		m, err := c.ListSources(t.Context(), &directoryv1.ListSourcesRequest{Name: tc.reader})
		requireCode(t, err, codes.OK)
		if s := m.Sources[0]; !strings.Contains("from "+s.Url+s.Error+s.State.String(), tc.list) {
			t.Errorf("%v, want %q", s, tc.list)
		}
		var part, last *directoryv1.SyncSourceResponse
		parts, err := c.SyncSource(t.Context(), &directoryv1.SyncSourceRequest{Name: tc.reader})
		for err == nil {
			last = part
			part, err = parts.Recv()
		}
		if err == io.EOF {
			err = nil
		}
		requireCode(t, err, tc.code)
		if got := last.GetPart().GetHold().GetReason(); got != tc.synced {
			t.Errorf("run by %q, want %q", got, tc.synced)
		}
	}
}
