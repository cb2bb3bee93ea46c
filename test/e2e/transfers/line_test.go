//go:build integration

package transfers

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

const (
	// rate is the speed of each connection towards the receiver, in octets a second.
	rate = 400_000
	// handshake is more than a connection carries in one direction before its first message.
	handshake = 6000
	// quiet is how long a connection that loses its replies stays open after its last octet.
	quiet = 400 * time.Millisecond
)

// direction is the way that an octet takes.
type direction int

const (
	forth direction = iota
	back
)

// trap breaks the connection that carries a certain octet.
type trap struct {
	direction direction
	// after counts the octets that still pass, on all connections together.
	after int
	// losesReplies lets the connection go on towards the receiver until it is quiet, and discards all that comes back.
	losesReplies bool
	// halfOpen tells only the sender of the break.
	halfOpen bool
	// then, if set, runs just before the break, while the connection stands still.
	then func()
}

// line is a slow proxy before the receiver's mail port. It sees only TLS, so it knows a place in a transfer by counting octets.
type line struct {
	t    *testing.T
	host *wan.Host
	to   string

	mu      sync.Mutex
	traps   []trap // Only the first is armed.
	carried int    // These octets have gone to the receiver.
}

// newLine must be called during a visit to the host.
func newLine(t *testing.T, host *wan.Host, address, to string) *line {
	// A small buffer makes the sender's kernel see the line's rate, from which the node judges whether a transfer is long.
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		return errors.Join(c.Control(func(fd uintptr) {
			err = errors.Join(syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 16<<10),
				syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460))
		}), err)
	}}
	port, err := config.Listen(t.Context(), "tcp", address)
	harness.Must(t, err)
	t.Cleanup(func() { port.Close() })
	l := &line{t: t, host: host, to: to}
	go func() {
		for {
			sender, err := port.Accept()
			if err != nil {
				return
			}
			go l.serve(sender.(*net.TCPConn))
		}
	}()
	return l
}

// set replaces the traps, and returns how many of the earlier ones have not sprung.
func (l *line) set(traps ...trap) (left int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	left, l.traps = len(l.traps), traps
	return left
}

func (l *line) octets() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.carried
}

// admit returns how many of some octets pass, and the trap that springs behind them, if any.
func (l *line) admit(d direction, octets int, inSession bool) (passing int, sprung *trap) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.traps) > 0 && l.traps[0].direction == d {
		next := &l.traps[0]
		switch {
		case next.after >= octets:
			next.after -= octets
		case !next.losesReplies:
			octets, sprung, l.traps = next.after, next, l.traps[1:]
		case inSession: // Without the replies of the handshake, no message would come.
			sprung, l.traps = next, l.traps[1:]
		}
	}
	if d == forth {
		l.carried += octets
	}
	return octets, sprung
}

// connection is one connection through the line.
type connection struct {
	*line
	sender, receiver *net.TCPConn

	state   sync.Mutex
	deaf    *time.Timer // It is set once replies are lost, and ends the connection.
	stopped bool
}

func (l *line) serve(sender *net.TCPConn) {
	receiver, err := l.host.Dial(l.t.Context(), "tcp", l.to)
	if err != nil {
		reset(sender)
		return
	}
	c := &connection{line: l, sender: sender, receiver: receiver.(*net.TCPConn)}
	context.AfterFunc(l.t.Context(), func() { reset(c.sender); reset(c.receiver) })
	go c.carry(back, c.receiver, c.sender)
	c.carry(forth, c.sender, c.receiver)
}

func (c *connection) carry(d direction, from, to *net.TCPConn) {
	block := make([]byte, 8<<10)
	for total := 0; ; {
		n, err := from.Read(block)
		if err != nil {
			c.end(&trap{})
			return
		}
		total += n
		if deaf := c.stir(); deaf && d == back {
			continue
		}
		n, sprung := c.admit(d, n, total > handshake)
		if sprung != nil && sprung.losesReplies {
			c.deafen(sprung)
		}
		_, _ = to.Write(block[:n]) // The other direction notices a closed connection.
		if sprung != nil && !sprung.losesReplies {
			c.end(sprung)
			return
		}
		if d == forth {
			time.Sleep(time.Duration(n) * time.Second / rate)
		}
	}
}

// stir notes that the connection is not quiet, and reports whether it loses its replies.
func (c *connection) stir() bool {
	c.state.Lock()
	defer c.state.Unlock()
	if c.deaf != nil && !c.stopped {
		c.deaf.Reset(quiet)
	}
	return c.deaf != nil || c.stopped
}

func (c *connection) deafen(by *trap) {
	c.state.Lock()
	defer c.state.Unlock()
	c.deaf = time.AfterFunc(quiet, func() { c.end(by) })
}

// end breaks the connection as a trap says, unless it is broken already.
func (c *connection) end(by *trap) {
	c.state.Lock()
	stopped := c.stopped
	c.stopped = true
	c.state.Unlock()
	if stopped {
		return
	}
	if by.then != nil {
		by.then()
	}
	reset(c.sender)
	if !by.halfOpen {
		reset(c.receiver)
	}
}

func reset(c *net.TCPConn) {
	_ = c.SetLinger(0)
	c.Close()
}
