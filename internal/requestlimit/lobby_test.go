package requestlimit

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

type fakeConn struct {
	net.Conn
	from   netip.Addr
	closed bool
}

func (c *fakeConn) Read(p []byte) (int, error) { return len(p), nil }
func (c *fakeConn) Close() error               { c.closed = true; return nil }
func (c *fakeConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.from, 1))
}

// Bound on connections before a sign-in, on all ports but that of ACME: an estimated 64 MiB for each server. A byte of a
// header counts as 20. Beyond the bound, the client that costs most loses its oldest connection.
func TestTheCostliestClientLosesItsConnections(t *testing.T) {
	const maxHeader = 64 << 10
	for name, c := range map[string]struct{ connections, octets, mostOpen int }{
		"silent":       {3000, 0, lobbySize / connectionCost},
		"long headers": {200, maxHeader, lobbySize / (headerGrowth * maxHeader)},
	} {
		t.Run(name, func(t *testing.T) {
			var lobby Lobby
			server := &http.Server{MaxHeaderBytes: maxHeader}
			Guard(server)
			open := func(from netip.Addr, octets int) (*fakeConn, *http.Request) {
				conn := &fakeConn{from: from}
				entered := lobby.Enter(conn)
				r := new(http.Request).WithContext(server.ConnContext(t.Context(), entered))
				_, _ = entered.Read(make([]byte, octets))
				return conn, r
			}
			greedy := netip.MustParseAddr("2001:db8::1")
			early, _ := open(netip.MustParseAddr("192.0.2.1"), 4<<10)
			signedIn, r := open(greedy, 4<<10)
			Admit(r)
			var all []*fakeConn
			for range c.connections {
				greedy = greedy.Next()
				conn, _ := open(greedy, c.octets)
				all = append(all, conn)
			}
			if late, _ := open(netip.MustParseAddr("192.0.2.2"), 4<<10); early.closed || late.closed || signedIn.closed {
				t.Errorf("closed are: the earlier client %t, the later one %t, the one who has signed in %t", early.closed, late.closed, signedIn.closed)
			}
			if !all[len(all)-c.mostOpen-1].closed || all[len(all)-c.mostOpen/2].closed {
				t.Errorf("the greedy client does not have about its %d newest connections", c.mostOpen)
			}
			for len(lobby.visitors) > 0 {
				lobby.visitors[0].Close()
			}
			if lobby.cost != 0 {
				t.Errorf("the empty lobby costs %d", lobby.cost)
			}
		})
	}
}

// Bound on the header of an HTTP request: 256 fields. 64 KiB at the console and the submission API, 16 KiB for metrics, and
// 256 KiB at a member of etcd. Beyond the bound, the answer is 431.
func TestAGuardedServerRefusesManyFields(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{MaxHeaderBytes: 64 << 10, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { Admit(r) })}
	Guard(server)
	go server.Serve(new(Lobby).Listener(l))
	defer server.Close()
	for fields, want := range map[int]int{maxFields: http.StatusOK, maxFields + 1: http.StatusRequestHeaderFieldsTooLarge} {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\n%s\r\n", strings.Repeat("A: b\r\n", fields))
		if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != want {
			t.Errorf("%d fields: %v, %v", fields, resp, err)
		}
	}
}
