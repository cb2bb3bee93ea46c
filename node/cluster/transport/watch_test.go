package transport

import (
	"context"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// What the kernel does with these options is shown by TestNewAddress in test/e2e/hosts.
func TestConnectionsAreWatched(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialled, err := Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if own, other := watched(t, dialled), watched(t, accepted); !own || other {
		t.Errorf("the connection of Dial is watched: %v, another one: %v", own, other)
	}

	once, cancel := context.WithCancel(t.Context())
	cancel()
	if err := WatchProcess(once); err != nil || !watched(t, accepted) {
		t.Errorf("WatchProcess has left out a connection (%v)", err)
	}
}

func watched(t *testing.T, conn net.Conn) bool {
	t.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	option := func(level, name int) (value int) {
		var failed error
		if err := raw.Control(func(fd uintptr) { value, failed = unix.GetsockoptInt(int(fd), level, name) }); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		return value
	}
	return option(unix.SOL_SOCKET, unix.SO_KEEPALIVE) == 1 && option(unix.IPPROTO_TCP, unix.TCP_KEEPIDLE) == int(probeAfter.Seconds()) &&
		option(unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) >= int(deadAfter.Milliseconds())-1
}

func TestPatienceFollowsTheRoundTrip(t *testing.T) {
	for roundTrip, want := range map[time.Duration]time.Duration{
		80 * time.Millisecond: 14 * time.Second, 600 * time.Millisecond: 18 * time.Second,
		3600 * time.Millisecond: 42 * time.Second, time.Minute: time.Minute,
	} {
		if got := patience(roundTrip); got != want {
			t.Errorf("a round trip of %v gets %v, want %v", roundTrip, got, want)
		}
	}
}
