package issuer

import (
	"context"
	"crypto/x509"
	"slices"
	"sync"

	"github.com/postroad/postroad/node/authority/trust"
)

// Distrusting returns the nodes that do not trust a root yet, and those that do not answer, both
// sorted. addresses has the admin address of each node by its name. It sends no petition, because
// the handshake already shows a node's roots; see [Issuer.TLSFor].
func Distrusting(ctx context.Context, id *trust.Identity, root *x509.Certificate, addresses map[string]string) (lacking, silent []string) {
	var mu sync.Mutex
	var asked sync.WaitGroup
	for name, address := range addresses {
		asked.Go(func() {
			conn, err := connect(ctx, dialDirectly, address, id.ClientTLS(name))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, name)
				return
			}
			defer conn.Close()
			if !slices.ContainsFunc(conn.ConnectionState().PeerCertificates, root.Equal) {
				lacking = append(lacking, name)
			}
		})
	}
	asked.Wait()
	slices.Sort(lacking)
	slices.Sort(silent)
	return lacking, silent
}
