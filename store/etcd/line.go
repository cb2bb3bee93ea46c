package etcd

import (
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/tcpline"
)

// roundTrips is what a request may need beyond etcd's own work: TCP, TLS, the request itself, the
// member's question to the majority, and a lost packet.
const roundTrips = 6

// line knows how far away etcd is, so that a dead etcd nearby is reported soon and a slow line gets
// its time. The zero value has no connections, and adds no time.
type line struct {
	// inMember says that the process is a member of etcd, which shows its connections to nobody. All its sockets count.
	inMember bool

	mu    sync.Mutex
	conns []net.Conn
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
		if err == nil {
			l.conns = append(l.conns, conn)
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
			f, _ := tcpline.FlowOfSocket(fd) // Another kind of file has no round trip.
			longest = max(longest, roundTripOf(f))
		}
		return longest
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = slices.DeleteFunc(l.conns, func(conn net.Conn) bool {
		f, open := tcpline.FlowOf(conn)
		longest = max(longest, roundTripOf(f))
		return !open
	})
	return longest
}

// roundTripOf is 0 for a connection that is not established.
func roundTripOf(f tcpline.Flow) time.Duration {
	if !f.Established {
		return 0
	}
	return min(f.Smoothed+f.Variation, tcpline.SlowestRoundTrip)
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
	began := time.Now()
	return tcpline.Within(parent, nearby, func() time.Duration { return min(l.left(began, nearby), nearby) })
}
