package etcd

import (
	"sync"
	"time"

	"google.golang.org/grpc"
)

// directFor is how long a connection to one member stays open after its last question. Its keep-alives cost as much in that time as a new handshake.
const directFor = 5 * time.Minute

// directConns keeps a connection to each member that is asked about itself, because a handshake takes
// many seconds on a full line. The zero value is ready for use.
type directConns struct {
	mu   sync.Mutex
	open map[string]*directConn
}

// directConn is closed when it has been dropped and its last question has ended.
type directConn struct {
	*grpc.ClientConn
	address string
	users   int
	unused  *time.Timer
}

// use returns the connection to an address, and whether it has just been made. release must follow.
func (s *directConns) use(address string, dial func(string) (*grpc.ClientConn, error)) (c *directConn, fresh bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c = s.open[address]; c != nil {
		c.users++
		c.unused.Reset(directFor)
		return c, false, nil
	}
	conn, err := dial(address)
	if err != nil {
		return nil, false, err
	}
	if s.open == nil {
		s.open = map[string]*directConn{}
	}
	c = &directConn{ClientConn: conn, address: address, users: 1}
	c.unused = time.AfterFunc(directFor, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.drop(c)
	})
	s.open[address] = c
	return c, true, nil
}

// release ends one question. Unless keep is set, the next question gets a new connection.
func (s *directConns) release(c *directConn, keep bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.users--
	if !keep || s.open[c.address] != c {
		s.drop(c)
	}
}

// drop is called with mu held.
func (s *directConns) drop(c *directConn) {
	c.unused.Stop()
	if s.open[c.address] == c {
		delete(s.open, c.address)
	}
	if c.users == 0 {
		c.Close()
	}
}

func (s *directConns) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.open {
		s.drop(c)
	}
}
