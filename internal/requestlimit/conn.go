package requestlimit

import (
	"net"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/budget"
)

// maxSilence is how long a client may send nothing while its unfinished request holds memory that others wait for.
const maxSilence = 2 * time.Minute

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
	receiving int         // calls that wait for a message
	collected int64       // the weight of the earlier messages that those calls keep
	silence   *time.Timer // nil unless the client owes the rest of a large request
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
	c.watchSilence()
	needed := max(c.buffered-c.server.free(), 0)
	if needed != c.claimed && c.claim.Resize(needed) == nil {
		c.claimed = needed
	}
	return needed <= c.claimed
}

// watchSilence gives the client maxSilence from now on, if a large request of it is unfinished.
func (c *meteredConn) watchSilence() {
	owes := c.receiving > 0 && c.buffered+c.collected > c.server.free()
	switch {
	case owes && c.silence == nil:
		c.silence = time.AfterFunc(maxSilence, func() { _ = c.Close() }) // gRPC then ends the calls
	case owes:
		c.silence.Reset(maxSilence)
	case c.silence != nil:
		c.silence.Stop()
		c.silence = nil
	}
}

// LocalAddr lets a call find its connection. gRPC passes nothing else of it on.
func (c *meteredConn) LocalAddr() net.Addr { return meteredAddr{c.Conn.LocalAddr(), c} }

type meteredAddr struct {
	net.Addr
	conn *meteredConn
}
