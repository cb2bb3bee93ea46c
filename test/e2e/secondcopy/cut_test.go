//go:build integration

package secondcopy

import (
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// cable carries connections. While it is locked nothing passes, and nobody is told.
type cable struct{ sync.RWMutex }

func (c *cable) lay(s *site, from, to string) {
	l, err := net.Listen("tcp", from)
	harness.Must(s.T, err)
	s.Cleanup(func() { l.Close() })
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			go c.carry(near, far)
			go c.carry(far, near)
		}
	}()
}

func (c *cable) carry(from io.Reader, to io.WriteCloser) {
	defer to.Close()
	for b := make([]byte, 32<<10); ; {
		n, err := from.Read(b)
		c.RLock()
		_, gone := to.Write(b[:n])
		c.RUnlock()
		if err != nil || gone != nil {
			return
		}
	}
}

// The owner hears neither its keeper nor etcd, but reaches the next hop. Both have the mail then:
// what both send comes twice, what still waits when they meet again comes once.
func TestOwnerIsCutOff(t *testing.T) {
	s := up(t, "mode: prefer, takeOverAfter: 2s", two())
	s.Apply(s.connector("both", "never")).OK(s.T)
	var line cable
	port := harness.Ports(t, 3)
	move := func(node, address string) string {
		other := "127.0.0.1:" + strconv.Itoa(port)
		port++
		harness.WriteFile(s.T, s.Node(node).Config, strings.ReplaceAll(harness.ReadFile(s.T, s.Node(node).Config), address, other))
		return other
	}
	etcd := s.Endpoints().Etcd.Address
	line.lay(s, move("a", etcd), etcd)
	for _, node := range []string{"a", "b"} {
		s.kill(node)
		line.lay(s, s.Node(node).Gossip, move(node, s.Node(node).Gossip))
		s.start(node)
	}
	waiting := s.prime()
	s.mayRepeat(1, s.send("both.test")...)
	s.holds(2*batch, 2*batch)

	line.Lock()
	mend := sync.OnceFunc(line.Unlock)
	defer mend()
	s.send("flow.test")
	s.arrived("flow.test")
	s.lists(batch, "node = b and connector = both")
	s.lists(batch, "node = b and connector = wait")
	s.ctl("queue retry --connector both")
	s.lists(0, "connector = both")
	mend()

	s.holds(batch, batch)
	s.account()
	s.takenOver(waiting...)
}
