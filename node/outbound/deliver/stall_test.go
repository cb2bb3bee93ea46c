package deliver

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/mail"
)

// simulatedPath dials connections with a send buffer, behind which a line carries the octets to
// the host. It stands in for the kernel and the network, so that minutes cost no time.
type simulatedPath struct {
	pipeDialer
	buffer   int                 // octets that a write may leave behind
	perOctet time.Duration       // how slow the line is
	drops    func(conn int) bool // whether that connection loses large packets
	after    uint64              // octets that pass before it does

	notices []string
}

func (*simulatedPath) Progressed(mail.TransferProgress) bool { return false }

func (p *simulatedPath) Stalled(reason string) { p.notices = append(p.notices, reason) }

func (p *simulatedPath) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	drops := p.drops != nil && p.drops(p.dialed)
	host, err := p.pipeDialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	c := &simulatedConn{Conn: near}
	packets := make(chan []byte, p.buffer/1000)
	p.wg.Go(func() { _, _ = io.Copy(far, host) })
	p.wg.Go(func() {
		defer close(packets)
		defer host.Close()
		for {
			b := make([]byte, 1000)
			n, err := far.Read(b)
			if err != nil {
				return
			}
			packets <- b[:n]
		}
	})
	p.wg.Go(func() {
		lost := false
		for b := range packets {
			if lost = lost || drops && len(b) > 500 && c.flow.acked >= p.after; !lost {
				time.Sleep(time.Duration(len(b)) * p.perOctet)
				_, _ = host.Write(b)
			}
			c.mu.Lock()
			c.flow.repeating = lost
			if !lost {
				c.flow.acked += uint64(len(b))
			}
			c.mu.Unlock()
		}
	})
	return c, nil
}

type simulatedConn struct {
	net.Conn
	mu   sync.Mutex
	flow flow
}

// send runs the messages over the path to the host, and gives the feed.
func (p *simulatedPath) send(t *testing.T, host *fake, list ...*mail.Transaction) *listFeed {
	p.server = host.serve
	a := New(Options{Hostname: "me.example", Dialer: p})
	a.flowOf = func(conn net.Conn) (flow, bool) {
		c := conn.(*simulatedConn)
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.flow, true
	}
	for _, m := range list {
		m.Watcher = p
	}
	feed := newFeed(t, list...)
	if err := a.Serve(t.Context(), smartHost(), feed); err != nil {
		t.Error(err)
	}
	p.wg.Wait()
	return feed
}

func largeMessage(to string) *mail.Transaction {
	return message(body+strings.Repeat("all of this must arrive\r\n", 8000), to)
}

// inEachDialect runs a test in simulated time against hosts with each way to take content.
func inEachDialect(t *testing.T, test func(*testing.T, *fake)) {
	for _, ext := range []string{"", "PIPELINING", "PIPELINING CHUNKING"} {
		t.Run(ext, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, &fake{ext: strings.Fields(ext)}) })
		})
	}
}

// The large message fits into the send buffer, so that no write ever blocks.
func TestStalledDataGoesAgain(t *testing.T) {
	inEachDialect(t, func(t *testing.T, host *fake) {
		p := &simulatedPath{buffer: 1 << 20, drops: func(conn int) bool { return conn == 0 }}
		began := time.Now()
		feed := p.send(t, host, largeMessage("large@x.example"), message(body, "small@x.example"))
		feed.expect(map[string]string{"large@x.example": "delivered 2.0.0", "small@x.example": "delivered 2.0.0"})
		if took := time.Since(began); took > 70*time.Second || len(host.bodies) != 2 {
			t.Errorf("%d messages after %v", len(host.bodies), took)
		}
		if len(p.notices) == 0 || !strings.Contains(p.notices[0], "data stalls") || !strings.Contains(p.notices[0], "MTU") {
			t.Errorf("the watcher was told %q", p.notices)
		}
	})
}

func TestStallAfterLargePacketsDoesNotBlameTheMTU(t *testing.T) {
	inEachDialect(t, func(t *testing.T, host *fake) {
		p := &simulatedPath{buffer: 1 << 20, after: 50_000, drops: func(conn int) bool { return conn == 0 }}
		p.send(t, host, largeMessage("a@x.example")).expect(map[string]string{"a@x.example": "delivered 2.0.0"})
		if told := strings.Join(p.notices, "\n"); !strings.Contains(told, "congested") || strings.Contains(told, "MTU") {
			t.Errorf("the watcher was told %q", told)
		}
	})
}

// A message that also stalls in small packets waits by itself, so that other mail passes.
func TestMessageThatAlwaysStallsWaitsAlone(t *testing.T) {
	inEachDialect(t, func(t *testing.T, host *fake) {
		p := &simulatedPath{buffer: 1 << 20, drops: func(int) bool { return true }}
		feed := p.send(t, host, largeMessage("large@x.example"), message(body, "small@x.example"))
		if len(feed.todo) > 0 { // no connection had taken it yet, and the queue opens another one
			p.send(t, host, feed.todo...)
		}
		feed.check()
		if o := feed.got["large@x.example"]; o.Result != mail.Deferred || !o.Stalled || !strings.Contains(o.Text, "MTU") {
			t.Errorf("%+v", o)
		}
		if host.taken["small@x.example"] != 1 || len(host.bodies) != 1 {
			t.Errorf("the host has taken %v", host.taken)
		}
	})
}

// The message takes more than half an hour, in the send buffer or in blocked writes.
func TestSlowLineIsNotCut(t *testing.T) {
	for _, buffer := range []int{0, 1 << 20} {
		inEachDialect(t, func(t *testing.T, host *fake) {
			p := &simulatedPath{buffer: buffer, perOctet: 10 * time.Millisecond}
			p.send(t, host, largeMessage("a@x.example")).expect(map[string]string{"a@x.example": "delivered 2.0.0"})
			if p.dialed != 1 || len(p.notices) > 0 {
				t.Errorf("%d connections, notices %q", p.dialed, p.notices)
			}
		})
	}
}

// While the host thinks it reads nothing, so the next message fills the buffers.
func TestThinkingHostIsNotCut(t *testing.T) {
	inEachDialect(t, func(t *testing.T, host *fake) {
		host.script = func(verb, _ string) string {
			if verb == "DOT" || verb == "BDAT" {
				_ = host.w.Flush()
				time.Sleep(9 * time.Minute)
			}
			return ""
		}
		p := &simulatedPath{buffer: 10_000}
		feed := p.send(t, host, largeMessage("a@x.example"), largeMessage("b@x.example"))
		feed.expect(map[string]string{"a@x.example": "delivered 2.0.0", "b@x.example": "delivered 2.0.0"})
		if p.dialed != 1 || len(p.notices) > 0 {
			t.Errorf("%d connections, notices %q", p.dialed, p.notices)
		}
	})
}

// overFilter opens a connection at whose far end a socket filter drops large packets.
func overFilter(t *testing.T, smallPackets bool) (near, far net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err = New(Options{}).dial(t.Context(), &Settings{}, smartHost(), endpoint{network: "tcp", address: l.Addr().String(), smallPackets: smallPackets})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { abort(near) })
	if far, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = far.Close() })
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_LEN},
		{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K, K: 1000, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: 1000},
	}
	raw, err := far.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
	})
	if err != nil {
		t.Fatal(err)
	}
	return near, far
}
