package console

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"

	"github.com/postroad/postroad/internal/requestlimit"
)

// crowd keeps one of the console's connections free, so that a client who opens them all cannot shut
// the others out. The client who has the most connections loses the oldest.
type crowd struct {
	mu   sync.Mutex
	open []net.Conn // the oldest is first
}

// changed is the hook [http.Server.ConnState].
func (c *crowd) changed(conn net.Conn, state http.ConnState) {
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn() // closing TLS would wait for the client
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if state == http.StateNew {
		if c.open = append(c.open, conn); len(c.open) < maxConnections {
			return
		}
		held := map[netip.Prefix]int{}
		for _, other := range c.open {
			held[requestlimit.ClientOf(other)]++
		}
		conn = slices.MaxFunc(c.open, func(a, b net.Conn) int { return held[requestlimit.ClientOf(a)] - held[requestlimit.ClientOf(b)] })
		_ = conn.Close()
	} else if state != http.StateClosed {
		return
	}
	c.open = slices.DeleteFunc(c.open, func(other net.Conn) bool { return other == conn })
}
