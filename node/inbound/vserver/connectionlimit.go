package vserver

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// connectionLimit bounds the connections of all virtual servers together. Without it anybody
// could take the descriptors that the spool and deliveries need, and a store that
// cannot open its files stands still.
type connectionLimit struct {
	max        int64 // 0: no bound
	open       atomic.Int64
	lastLogged atomic.Int64 // when it was last logged that there are too many, in Unix seconds
}

const tooManyConnectionsReply = "421 4.3.2 Too many connections, try again later\r\n"

// admit returns the connection in a form that makes room when it is closed, or says that there is
// no room for it.
func (l *connectionLimit) admit(c net.Conn) (_ net.Conn, room bool) {
	tcp, ok := c.(*net.TCPConn)
	if l.max == 0 || !ok {
		return c, true
	}
	if l.open.Add(1) <= l.max {
		return &countedConn{TCPConn: tcp, limit: l}, true
	}
	l.open.Add(-1)
	return c, false
}

// turnAwayOverLimit refuses a connection before it costs more than a descriptor for a moment.
func (s *Set) turnAwayOverLimit(candidate *claim, c net.Conn) {
	s.metrics.refused.WithLabelValues(candidate.Name, reasonCrowd).Inc()
	now := time.Now().Unix()
	if last := s.connections.lastLogged.Load(); now-last >= 60 && s.connections.lastLogged.CompareAndSwap(last, now) {
		s.deps.Logger.Warn("smtp_connections_exhausted", zap.String("virtual_server", candidate.Name),
			zap.Int64("connections", s.connections.max), zap.Stringer("client", c.RemoteAddr()))
	}
	candidate.sayAndClose(c, tooManyConnectionsReply)
}

// countedConn is a connection that makes room when it is closed.
type countedConn struct {
	*net.TCPConn
	limit *connectionLimit
	once  sync.Once
}

func (c *countedConn) Close() error {
	c.once.Do(func() { c.limit.open.Add(-1) })
	return c.TCPConn.Close()
}
