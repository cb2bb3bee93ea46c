package issuer

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
)

func TestANodeBehindABridgeheadIsAskedForItsRoots(t *testing.T) {
	w := newWorld(t)
	root := must(trust.OpenAuthority(t.TempDir(), "example", time.Now())).Certificate()
	forwarded := func(ctx context.Context, server string) (net.Conn, error) {
		if server != "paris" {
			return nil, net.ErrClosed
		}
		return dialDirectly(ctx, w.paris.listener.Addr().String())
	}
	lacking, silent := Distrusting(t.Context(), w.paris.id, root, map[string]string{"paris": "", "off": ""}, forwarded)
	if !slices.Equal(lacking, []string{"paris"}) || !slices.Equal(silent, []string{"off"}) {
		t.Errorf("%v lack the root, and %v are silent", lacking, silent)
	}
}
