package secondcopy

import (
	"context"
	"net"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/tcpline"
	"github.com/postroad/postroad/node/cluster/transport"
)

// dialWatched connects to the keeper, and follows the connection until the stream ends with ctx.
func (c *call) dialWatched(ctx context.Context) transport.DialFunc {
	return func(dialling context.Context, address string) (net.Conn, error) {
		conn, err := c.c.Dial(dialling, address)
		if err == nil {
			go c.followLine(ctx, conn)
		}
		return conn, err
	}
}

// followLine keeps the time that octets spend on the line from counting as the keeper's silence. On a thin line, a single
// request takes longer than a keeper may be silent.
func (c *call) followLine(ctx context.Context, conn net.Conn) {
	var octets uint64
	for f, ok := tcpline.FlowOf(conn); ok; f, ok = tcpline.FlowOf(conn) {
		if f.Octets > octets {
			octets = f.Octets
			next := f.Heard.Add(2 * f.RoundTrip) // By then even a packet that had to be sent again is acknowledged.
			c.dead.Reset(time.Until(next) + deadAfter)
			c.change(func() { c.core.Moving(c.keeper, next) })
		}
		if !pace.Sleep(ctx, tickEvery) {
			return
		}
	}
}

// longestRequest is how long a keeper waits for the next request of an owner that link state shows as up.
const longestRequest = 2 * time.Minute

// awaitSilence returns when the owner has been silent for too long, or ctx has ended. The keeper sees only whole requests,
// which a thin line delays. Waiting for them delays no takeover, because that needs an owner that is down.
func (s *session) awaitSilence(ctx context.Context) {
	for wait := deadAfter; pace.Sleep(ctx, wait); {
		var silence time.Duration
		s.locked(func() { silence = time.Since(s.heard) })
		if silence >= longestRequest || silence >= deadAfter && !s.c.Alive(s.w.server) {
			return
		}
		wait = max(deadAfter-silence, tickEvery)
	}
}
