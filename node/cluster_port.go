package node

import (
	"context"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/directory"
)

// clusterPortRetry is short, because a remote administrator may be waiting for the admin port.
const clusterPortRetry = time.Second

// clusterPort listens for link state or the admin API on the port that the Server object names. Only a running node can
// correct that object, so a busy port does not end the start: Accept waits until the port opens. A closed port follows
// changes of the object. An open port stays, because administrators may need it to undo a change.
type clusterPort struct {
	// field is the field of the Server, and wanted returns the address for its present value.
	field  string
	wanted func() string
	listen func(address string) (net.Listener, error)
	// onOpen is called when the port has opened.
	onOpen func(net.Addr)
	log    *zap.Logger
	// settled is closed when the port opens, or is closed without having opened.
	settled chan struct{}

	mu       sync.Mutex
	address  string // of the last attempt
	fault    error
	listener net.Listener
	closed   bool
}

// tryOpen reports whether no further attempt is needed.
func (c *clusterPort) tryOpen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.listener != nil {
		return true
	}
	c.address = c.wanted()
	l, err := c.listen(c.address)
	if err != nil {
		if c.fault == nil || c.fault.Error() != err.Error() {
			c.log.Error("cluster_listener_failed", zap.String("setting", c.field), zap.String("binding", c.address), zap.Error(err))
		}
		c.fault = err
		return false
	}
	c.listener = l
	c.fault = nil
	c.onOpen(l.Addr())
	close(c.settled)
	return true
}

// retry returns when the port is open or ctx has ended.
func (c *clusterPort) retry(ctx context.Context) error {
	for pace.Sleep(ctx, pace.Aligned(clusterPortRetry)) {
		if c.tryOpen() {
			break
		}
	}
	return nil
}

// state returns the address of the last attempt, and why that attempt failed.
func (c *clusterPort) state() (address string, fault error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.address, c.fault
}

// Accept implements net.Listener.
func (c *clusterPort) Accept() (net.Conn, error) {
	<-c.settled
	if c.listener == nil {
		return nil, net.ErrClosed
	}
	return c.listener.Accept()
}

// Close implements net.Listener.
func (c *clusterPort) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.listener != nil {
		return c.listener.Close()
	}
	if !c.closed {
		c.closed = true
		close(c.settled)
	}
	return nil
}

// Addr implements net.Listener.
func (c *clusterPort) Addr() net.Addr {
	address, _ := c.state()
	return net.TCPAddrFromAddrPort(directory.ParseBinding(address))
}
