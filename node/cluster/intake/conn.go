package intake

import (
	"net"
	"sync"

	"github.com/postroad/postroad/internal/budget"
)

// meteredConn claims the memory of messages that have arrived in part. gRPC tells nobody of a message
// before it is whole, so only the connection can count it. A connection that gets no memory is
// closed, which clients take for a temporary failure.
type meteredConn struct {
	net.Conn
	server *Server
	holder string // the subject of the client's certificate; empty without one
	claim  *budget.Claim

	mu        sync.Mutex
	buffered  int64 // at least the octets that gRPC has read and not handed to a call
	claimed   int64
	calls     int64
	receiving int // calls that wait for a message
}

func (c *meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.change(func() { c.buffered += int64(n) }) {
		return 0, budget.ErrBusy
	}
	return n, err
}

func (c *meteredConn) Close() error {
	c.claim.Release()
	return c.Conn.Close()
}

// change adjusts the claim after a change of the counts. It reports whether the connection may go on.
func (c *meteredConn) change(count func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	count()
	windows := c.calls * int64(c.server.cfg.Window)
	if c.receiving == 0 { // flow control bounds the rest, so headers and pings do not add up
		c.buffered = min(c.buffered, windows)
	}
	if c.buffered > int64(c.server.cfg.MaxMessage)+windows+c.server.free() {
		return false
	}
	needed := max(c.buffered-c.server.free(), 0)
	if needed != c.claimed && c.claim.Resize(needed) == nil {
		c.claimed = needed
	}
	return needed <= c.claimed
}

// LocalAddr lets a call find its connection. gRPC passes nothing else of it on.
func (c *meteredConn) LocalAddr() net.Addr { return meteredAddr{c.Conn.LocalAddr(), c} }

type meteredAddr struct {
	net.Addr
	conn *meteredConn
}
