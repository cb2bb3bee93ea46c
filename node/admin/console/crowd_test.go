package console

import (
	"net"
	"net/http"
	"net/netip"
	"testing"
)

type crowdedConn struct {
	net.Conn
	from   netip.Addr
	closed bool
}

func (c *crowdedConn) Close() error { c.closed = true; return nil }
func (c *crowdedConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.from, 1))
}

func TestOneClientCannotTakeAllConnections(t *testing.T) {
	var c crowd
	var all []*crowdedConn
	open := func(from netip.Addr) *crowdedConn {
		conn := &crowdedConn{from: from}
		c.changed(conn, http.StateNew)
		c.changed(conn, http.StateIdle)
		return conn
	}
	desk := netip.MustParseAddr("192.0.2.1")
	greedy := netip.MustParseAddr("2001:db8::1")
	early := open(desk)
	for range 2 * maxConnections {
		c.changed(open(desk), http.StateClosed)
		greedy = greedy.Next()
		all = append(all, open(greedy))
	}
	if late := open(desk); early.closed || late.closed {
		t.Error("the client with few connections has lost one")
	}
	for i, conn := range all {
		// The desk has two connections, and one is free.
		if want := i < len(all)-(maxConnections-3); conn.closed != want {
			t.Fatalf("connection %d is closed: %t, want %t", i, conn.closed, want)
		}
	}
}
