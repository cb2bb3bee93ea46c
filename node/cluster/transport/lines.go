package transport

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/tcpline"
)

const (
	// roundTrips is how many round trips a limit grows by. A question on a new connection needs four, and a lost packet costs as many again.
	roundTrips = 8
	// LongestExtension is the most time that a line adds to a limit.
	LongestExtension = roundTrips * tcpline.SlowestRoundTrip
	// firstSign is how long a distant host may take for its first packet. A buffer can fill between two measurements.
	firstSign = 6 * time.Second
	// A host is near if a connection opened within nearOpening, and no connection has a round trip of nearRoundTrip. The
	// second figure is larger because a host may delay its acknowledgements.
	nearOpening, nearRoundTrip = 5 * time.Millisecond, 250 * time.Millisecond
)

// Lines lets time limits follow the line to each host, as TCP measures it on all connections that were dialled to the host.
// A limit stays as it is for a host in the same network, and for a host that is known to be out of reach.
//
// The zero value is ready for use, and a nil Lines extends no limit. It is safe for many goroutines.
type Lines struct {
	mu    sync.Mutex
	hosts map[string]*line // The keys are the hosts of the organisation, so the map stays small.
}

// line is the record of one host.
type line struct {
	conns   []net.Conn
	opened  time.Time     // At this time the newest connection opened.
	opening time.Duration // This is the round trip of that connection's first packet.
	// All attempts to connect have failed from failingSince to failed. Both are zero after a success.
	failingSince, failed time.Time
}

// outlook is what all connections to a host say together.
type outlook struct {
	roundTrip time.Duration
	heard     time.Time
	fixed     bool // The host is near or out of reach.
}

// Measuring returns a function that dials as dial does, and shows each connection to l.
func (l *Lines) Measuring(dial DialFunc) DialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		began := time.Now()
		conn, err := dial(ctx, address)
		l.mu.Lock()
		defer l.mu.Unlock()
		to := l.lineTo(address)
		if err != nil {
			to.failed = time.Now()
			if to.failingSince.IsZero() {
				to.failingSince = began
			}
			return nil, err
		}
		if f, ok := tcpline.FlowOf(conn); ok {
			open := slices.DeleteFunc(to.conns, func(c net.Conn) bool { _, ok := tcpline.FlowOf(c); return !ok })
			*to = line{conns: append(open, conn), opened: time.Now(), opening: f.Smoothed}
		}
		return conn, nil
	}
}

// lineTo is called with mu held.
func (l *Lines) lineTo(address string) *line {
	host, _, _ := net.SplitHostPort(address)
	if l.hosts == nil {
		l.hosts = map[string]*line{}
	}
	if l.hosts[host] == nil {
		l.hosts[host] = &line{}
	}
	return l.hosts[host]
}

func (l *Lines) look(address string) outlook {
	if l == nil {
		return outlook{fixed: true}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	to := l.lineTo(address)
	o := outlook{roundTrip: min(to.opening, tcpline.SlowestRoundTrip), heard: to.opened}
	for _, c := range to.conns {
		if f, ok := tcpline.FlowOf(c); ok {
			o.roundTrip = max(o.roundTrip, f.RoundTrip)
			if f.Heard.After(o.heard) {
				o.heard = f.Heard
			}
		}
	}
	near := !to.opened.IsZero() && to.opening < nearOpening && o.roundTrip < nearRoundTrip
	gone := to.failed.Sub(to.failingSince) >= tcpline.SlowestRoundTrip && o.heard.Before(to.failingSince)
	o.fixed = near || gone
	return o
}

// limit returns the time that an exchange may take which began at that time, and which would get base in the same network.
func (o outlook) limit(began time.Time, base time.Duration) time.Duration {
	switch {
	case o.fixed:
		return base
	case o.heard.Before(began):
		return max(base, firstSign, min(3*o.roundTrip, 2*firstSign))
	}
	return max(base+roundTrips*o.roundTrip, firstSign)
}

// RoundTrip returns the longest round trip to the host of a "host:port", or 0 if none is known.
func (l *Lines) RoundTrip(address string) time.Duration { return l.look(address).roundTrip }

// Longest returns the most time that [Lines.Within] would now allow. It is for a limit that cannot change once it is set.
func (l *Lines) Longest(address string, base time.Duration) time.Duration {
	if l.look(address).fixed {
		return base
	}
	return base + LongestExtension
}

// Within is [context.WithTimeout] for an exchange with the host of a "host:port". When base has passed, the context goes on
// for as long as the line explains the delay. Its Deadline is the latest time at which it can end.
func (l *Lines) Within(ctx context.Context, address string, base time.Duration) (context.Context, context.CancelFunc) {
	began, longest := time.Now(), l.Longest(address, base)
	ctx, cancel := context.WithTimeout(ctx, longest)
	if longest == base {
		return ctx, cancel
	}
	ctx, end := tcpline.Within(ctx, base, func() time.Duration {
		return min(l.look(address).limit(began, base)-time.Since(began), time.Second)
	})
	return ctx, func() { end(); cancel() }
}

// Limiting returns a function that dials as dial does, and gives up after base, or later if the line is slow.
func (l *Lines) Limiting(dial DialFunc, base time.Duration) DialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := l.Within(ctx, address, base)
		defer cancel()
		return dial(ctx, address)
	}
}
