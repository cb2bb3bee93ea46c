//go:build integration

package branches

import (
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// A connection that opened on an empty line gets more patience when the line's buffer fills. A limit that its owner has set stays.
func TestPatienceGrowsWithTheRoundTrip(t *testing.T) {
	t.Parallel()
	network := wan.New(t)
	paris, lyon := network.Host("paris-1", "paris"), network.Host("lyon-1", "lyon")
	network.Start()
	port, err := paris.Listen(t.Context(), "tcp", paris.Addr.String()+":691")
	harness.Must(t, err)
	defer port.Close()
	open := func() net.Conn {
		conn, err := lyon.Dial(t.Context(), "tcp", port.Addr().String())
		harness.Must(t, err)
		harness.Must(t, transport.Watch(conn))
		far, err := port.Accept()
		harness.Must(t, err)
		go func() { _, _ = io.Copy(far, far) }()
		t.Cleanup(func() { _, _ = conn.Close(), far.Close() })
		return conn
	}
	const ownLimit = 14_000
	owned, watched := open(), open()
	control(t, owned, func(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, ownLimit) })
	network.Between("paris", "lyon", wan.Path{Delay: 1800 * time.Millisecond})
	harness.Eventually(t, 2*time.Minute, func() error {
		for _, conn := range []net.Conn{owned, watched} {
			_, err := conn.Write([]byte{0})
			harness.Must(t, err)
		}
		_, err := watched.Read(make([]byte, 1))
		harness.Must(t, err)
		if limit := limitOf(t, watched); limit < 35_000 {
			return fmt.Errorf("the connection is given up after %d ms", limit)
		}
		return nil
	})
	if limit := limitOf(t, owned); limit != ownLimit {
		t.Errorf("the owner's limit of %d ms has become %d ms", ownLimit, limit)
	}
}

func limitOf(t *testing.T, conn net.Conn) (ms int) {
	t.Helper()
	control(t, conn, func(fd int) (err error) {
		ms, err = unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
		return err
	})
	return ms
}

func control(t *testing.T, conn net.Conn, f func(fd int) error) {
	t.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	harness.Must(t, err)
	var failed error
	harness.Must(t, raw.Control(func(fd uintptr) { failed = f(int(fd)) }))
	harness.Must(t, failed)
}
