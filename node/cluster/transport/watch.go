package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/tcpline"
)

// The kernel probes a connection after it has been idle for probeAfter, and gives it up when
// probes or data stay unacknowledged for the time that [patience] allows. Data that is sent just before
// the probes would have failed starts the count again, so a dead peer is noticed within twice that time.
//
// An idle connection does not measure its round trip, and so does not know that the line has filled.
// Five of its probes can still be answered in time over a satellite link with a full buffer.
//
// gRPC's own pings cannot do this: a server of an earlier release, or an etcd of the user's
// own, closes a connection that pings more often than its policy allows.
const (
	probeAfter = 6 * time.Second
	probeEvery = time.Second
	deadAfter  = 14 * time.Second
	// deadAtLast bounds the patience on any line.
	deadAtLast = time.Minute
	// measureEvery is how often the patience follows the round trip.
	measureEvery = 3 * time.Second
)

// patience is how long packets may stay unacknowledged on a line with this round trip. TCP doubles
// its pause after each loss, so the fourth attempt is answered after eight round trips.
func patience(roundTrip time.Duration) time.Duration {
	return min(deadAfter+(8*roundTrip).Truncate(time.Second), deadAtLast)
}

// Dial opens a TCP connection that is watched, see [Watch].
func Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if err := Watch(conn); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// Watch makes a TCP connection fail soon after its peer has gone without a word, as a host does
// that loses its power or its address. Left alone, Linux repeats unacknowledged data for a
// quarter of an hour. Other kinds of connection stay as they are.
//
// Linux also gives up a peer whose receive window stays closed for that long, so Watch is only
// for peers that keep reading.
//
// The limit follows the connection's round trip until the caller sets a TCP_USER_TIMEOUT of its own.
func Watch(conn net.Conn) error {
	tcp, ok := conn.(tcpline.Socket)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var limit int
	var set error
	if err := raw.Control(func(fd uintptr) { limit, set = watch(int(fd)) }); err != nil || set != nil {
		return errors.Join(err, set)
	}
	follow(raw, limit)
	return nil
}

// follow keeps the limit in step with the line, until the connection is closed or has another limit than the last one from here.
func follow(raw syscall.RawConn, last int) {
	time.AfterFunc(pace.Aligned(measureEvery), func() {
		_ = raw.Control(func(fd uintptr) { // It fails for a closed connection.
			if limit, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); err != nil || limit != last {
				return
			}
			if limit, err := fitLimit(int(fd)); err == nil {
				follow(raw, limit)
			}
		})
	})
}

// fitLimit sets the limit for the round trip that the kernel has measured, and returns it in milliseconds.
func fitLimit(fd int) (int, error) {
	f, err := tcpline.FlowOfSocket(fd)
	if err != nil {
		return 0, err
	}
	// The odd millisecond tells this limit from a caller's own.
	limit := int(patience(f.Smoothed+f.Variation).Milliseconds()) - 1
	return limit, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, limit)
}

func watch(fd int) (limit int, err error) {
	limit, err = fitLimit(fd)
	return limit, errors.Join(err,
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(probeAfter.Seconds())),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(probeEvery.Seconds())),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1),
	)
}

// KeepAlive is for peers that may stop reading while they work, such as a mail filter. It ends a
// connection 25 seconds after its peer has gone, unless data is on its way; that case is left to
// the time limits of the protocol.
func KeepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}
}

// WatchProcess does what [Watch] does for every TCP connection that this process has or opens,
// until ctx ends. It is for a library that shows its connections to nobody: etcd waits for
// minutes on those between its members.
func WatchProcess(ctx context.Context) error {
	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		open, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			return err
		}
		for _, entry := range open {
			fd, _ := strconv.Atoi(entry.Name())
			// Only TCP sockets have this option. One that is closed meanwhile needs no watching.
			switch idle, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE); {
			case err != nil:
			case idle == int(probeAfter.Seconds()):
				_, _ = fitLimit(fd)
			default:
				_, _ = watch(fd)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}
