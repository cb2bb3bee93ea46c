package vserver

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// connectionLimit bounds the connections of all virtual servers of a node together. Without it, clients could use up
// the file descriptors that the spool and deliveries need, and a store that cannot open its files stands still.
type connectionLimit struct {
	// max is 0 if there is no limit.
	max  int64
	open atomic.Int64
	// lastLogged is when a refusal was last logged, in Unix seconds.
	lastLogged atomic.Int64
}

// tooManyConnectionsReply is written straight to the socket, because a refused connection never reaches the protocol
// engine.
const tooManyConnectionsReply = "421 4.3.2 Too many connections, try again later\r\n"

// admit counts a new connection, and returns it wrapped so that Close frees its slot. If the limit is reached, room is
// false and the caller must close the connection. Only TCP connections are counted.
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

// turnAwayOverLimit answers and closes a connection for which the node has no room. The metric counts each refusal for
// the virtual server that would have got the client, but the log gets at most one line a minute.
func (s *Set) turnAwayOverLimit(candidate *claim, c net.Conn) {
	s.metrics.refused.WithLabelValues(candidate.Name, reasonCrowd).Inc()
	now := time.Now().Unix()
	if last := s.connections.lastLogged.Load(); now-last >= 60 && s.connections.lastLogged.CompareAndSwap(last, now) {
		s.deps.Logger.Warn("smtp_connections_exhausted", zap.String("virtual_server", candidate.Name),
			zap.Int64("connections", s.connections.max), zap.Stringer("client", c.RemoteAddr()))
	}
	candidate.sayAndClose(c, tooManyConnectionsReply)
}

// countedConn is a connection that occupies a slot of a connectionLimit.
type countedConn struct {
	*net.TCPConn
	limit *connectionLimit
	once  sync.Once
}

// Close closes the connection. Only the first call frees the slot.
func (c *countedConn) Close() error {
	c.once.Do(func() { c.limit.open.Add(-1) })
	return c.TCPConn.Close()
}
