package client

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// laggingNode has revision 6, and learns of the next one at a later question, or never.
type laggingNode struct {
	grpc.ClientConnInterface
	asked, catchesUpAt int
	refused            string
}

func (n *laggingNode) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	if s, ok := reply.(*nodev1.StatusResponse); ok {
		n.asked++
		s.DirectoryRevision = 6
		s.DirectoryRefused = n.refused
		if n.asked == n.catchesUpAt {
			s.DirectoryRevision = 7
		}
	}
	return nil
}

func TestEffectsAreUnknownToANodeWithAnOutdatedConfiguration(t *testing.T) {
	o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: "out", Revision: 7},
		Spec: &directoryv1.Object_SmtpConnector{SmtpConnector: &directoryv1.SMTPConnector{}}}
	for name, c := range map[string]struct {
		node  laggingNode
		known bool
	}{
		"current":        {laggingNode{catchesUpAt: 1}, true},
		"a moment late":  {laggingNode{catchesUpAt: 3}, true},
		"stuck":          {laggingNode{}, false},
		"refuses etcd's": {laggingNode{catchesUpAt: 1, refused: "etcd is empty"}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			if _, err := Effects(t.Context(), &c.node, []*directoryv1.Change{{Before: o}}); (err == nil) != c.known {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
