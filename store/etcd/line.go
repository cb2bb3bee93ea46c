package etcd

import (
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// roundTrips is what a request may need beyond etcd's own work: TCP, TLS, the request itself, the
// member's question to the majority, and a lost packet.
const roundTrips = 6

// longestRoundTrip is more than a satellite link with a full buffer takes. No peer can make a request wait longer by answering slowly.
const longestRoundTrip = 5 * time.Second

// line knows how far away etcd is, so that a dead etcd nearby is reported soon and a slow line gets
// its time. The zero value has no connections, and adds no time.
type line struct {
	// inMember says that the process is a member of etcd, which shows its connections to nobody. All its sockets count.
	inMember bool

	mu    sync.Mutex
	conns []syscall.RawConn
	// unknownUntil is when the first attempt to connect is over. Before that, silence says nothing about etcd.
	unknownUntil time.Time
	tried        bool
}

// measuring returns a dial function whose connections the line measures.
func (l *line) measuring(dial dialFunc) dialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		l.mu.Lock()
		if !l.tried {
			l.tried, l.unknownUntil = true, time.Now().Add(dialTimeout)
		}
		l.mu.Unlock()
		conn, err := dial(ctx, address)
		l.roundTrip() // It forgets the closed connections.
		l.mu.Lock()
		defer l.mu.Unlock()
		l.unknownUntil = time.Time{}
		if tcp, ok := conn.(*net.TCPConn); ok && err == nil {
			if raw, err := tcp.SyscallConn(); err == nil {
				l.conns = append(l.conns, raw)
			}
		}
		return conn, err
	}
}

// roundTrip is the longest that the kernel has measured on an open connection, with its variation.
// The farthest member counts, because a near member may have to ask it.
func (l *line) roundTrip() (longest time.Duration) {
	if l.inMember {
		open, _ := os.ReadDir("/proc/self/fd") // Without the list, the line counts as short.
		for _, entry := range open {
			fd, _ := strconv.Atoi(entry.Name())
			longest = max(longest, roundTripOf(fd))
		}
		return longest
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = slices.DeleteFunc(l.conns, func(raw syscall.RawConn) bool {
		closed := raw.Control(func(fd uintptr) { longest = max(longest, roundTripOf(int(fd))) })
		return closed != nil
	})
	return longest
}

// roundTripOf is 0 for a file that is no open TCP connection.
func roundTripOf(fd int) time.Duration {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.State != unix.BPF_TCP_ESTABLISHED {
		return 0
	}
	return min(time.Duration(info.Rtt+info.Rttvar)*time.Microsecond, longestRoundTrip)
}

// allow adds the line's share to a time that is enough for an etcd nearby.
func (l *line) allow(nearby time.Duration) time.Duration { return nearby + roundTrips*l.roundTrip() }

// left is the time that remains of a request.
func (l *line) left(began time.Time, nearby time.Duration) time.Duration {
	left := l.allow(nearby) - time.Since(began)
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(left, time.Until(l.unknownUntil))
}

// within is [context.WithTimeout] for the time that allow gives. That time is not known at the
// start, because the request itself may open the connection that shows the line to be slow.
func (l *line) within(parent context.Context, nearby time.Duration) (context.Context, context.CancelFunc) {
	ctx := &lineContext{Context: parent, done: make(chan struct{})}
	if err := parent.Err(); err != nil {
		ctx.end(err)
		return ctx, func() {}
	}
	began := time.Now()
	go func() {
		for left := nearby; left > 0; left = l.left(began, nearby) {
			select {
			case <-ctx.done:
				return
			case <-parent.Done():
				ctx.end(parent.Err())
				return
			case <-time.After(min(left, nearby)):
			}
		}
		ctx.end(context.DeadlineExceeded)
	}()
	return ctx, func() { ctx.end(context.Canceled) }
}

// lineContext ends with [context.DeadlineExceeded] at a time that can move. The contexts of the standard library cannot do that.
type lineContext struct {
	context.Context
	done chan struct{}
	once sync.Once
	err  error // It is set before done is closed.
}

func (c *lineContext) end(err error) {
	c.once.Do(func() {
		c.err = err
		close(c.done)
	})
}

func (c *lineContext) Done() <-chan struct{} { return c.done }

func (c *lineContext) Err() error {
	if err := c.Context.Err(); err != nil {
		c.end(err)
	}
	select {
	case <-c.done:
		return c.err
	default:
		return nil
	}
}
