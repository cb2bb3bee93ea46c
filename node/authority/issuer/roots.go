package issuer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync"

	"github.com/postroad/postroad/node/authority/trust"
)

// maxForwardedChecks stays below a node's limit for one origin, because a refused check makes a running node look silent.
const maxForwardedChecks = 16

// Distrusting returns the nodes that do not trust a root yet, and those that do not answer, both
// sorted. addresses has the admin address of each node by its name. It sends no petition, because
// the handshake already shows a node's roots; see [Issuer.TLSFor]. forwarded dials a node by its name if the direct path fails.
func Distrusting(ctx context.Context, id *trust.Identity, root *x509.Certificate, addresses map[string]string, forwarded Dial) (lacking, silent []string) {
	var mu sync.Mutex
	var asked sync.WaitGroup
	slots := make(chan struct{}, maxForwardedChecks)
	for name, address := range addresses {
		asked.Go(func() {
			conn, err := connect(ctx, dialDirectly, address, id.ClientTLS(name))
			if err != nil {
				slots <- struct{}{}
				defer func() { <-slots }()
				conn, err = connectForwarded(ctx, forwarded, name, id.ClientTLS(name))
			}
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

// connectForwarded leaves the dial's timeout to the dialer, because connectWithin is too short for several hops.
func connectForwarded(ctx context.Context, forwarded Dial, server string, config *tls.Config) (*tls.Conn, error) {
	return connect(ctx, func(context.Context, string) (net.Conn, error) { return forwarded(ctx, server) }, "", config)
}
