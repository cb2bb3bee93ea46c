// Package policy asks programs that speak Postfix's policy delegation protocol, such as postgrey.
// A request is a list of attributes, and its reply is one action of an access table.
package policy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail/access"
)

// These limits are Postfix's defaults, which services are built for. Some services start a process
// for each connection, and rely on its end to release their memory.
const (
	maxConnections = 100
	maxIdle        = 300 * time.Second
	maxAge         = 1000 * time.Second
)

// Service is the address of a policy service, as [net.Dial] takes it.
type Service struct{ Network, Address string }

// Client keeps the connections to policy services open between requests. The zero value is ready for use.
type Client struct {
	mu     sync.Mutex
	pools  map[Service]*pool
	closed bool
}

// pool belongs to the lock of its Client, except for places.
type pool struct {
	places chan struct{} // has one entry for each request in progress
	idle   []*conn       // with the one that was used last at the end
}

type conn struct {
	net.Conn
	in     *bufio.Reader
	opened time.Time
	expiry *time.Timer // runs while the connection is idle
}

// Ask sends a request and waits for its reply until ctx ends.
func (c *Client) Ask(ctx context.Context, s Service, r Request) (access.Action, error) {
	p := c.poolOf(s)
	select {
	case p.places <- struct{}{}:
		defer func() { <-p.places }()
	case <-ctx.Done():
		return access.Action{}, fmt.Errorf("all %d connections are busy: %w", maxConnections, ctx.Err())
	}
	request := r.encode()
	if k := c.take(p); k != nil {
		// A service may close an idle connection at any time, so a failure here gets a second try.
		if a, err := c.exchange(ctx, p, k, request); err == nil || errors.Is(err, ErrAction) || ctx.Err() != nil {
			return a, err
		}
	}
	nc, err := new(net.Dialer).DialContext(ctx, s.Network, s.Address)
	if err != nil {
		return access.Action{}, err
	}
	return c.exchange(ctx, p, &conn{Conn: nc, in: bufio.NewReaderSize(nc, maxLine), opened: time.Now()}, request)
}

// exchange keeps the connection only if it is in step, so that no request gets the reply to another.
func (c *Client) exchange(ctx context.Context, p *pool, k *conn, request []byte) (a access.Action, err error) {
	stop := context.AfterFunc(ctx, func() { k.SetDeadline(time.Unix(1, 0)) })
	if _, err = k.Write(request); err == nil {
		a, err = readReply(k.in)
	}
	interrupted := !stop()
	inStep := !interrupted && err == nil && k.in.Buffered() <= 0
	if !inStep || time.Since(k.opened) > maxAge || !c.keep(p, k) {
		k.Close()
	}
	return a, err
}

func (c *Client) poolOf(s Service) *pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pools == nil {
		c.pools = map[Service]*pool{}
	}
	if c.pools[s] == nil {
		c.pools[s] = &pool{places: make(chan struct{}, maxConnections)}
	}
	return c.pools[s]
}

// take returns an idle connection, or nil.
func (c *Client) take(p *pool) *conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	k := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	k.expiry.Stop()
	return k
}

func (c *Client) keep(p *pool, k *conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	p.idle = append(p.idle, k)
	k.expiry = time.AfterFunc(maxIdle, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if i := slices.Index(p.idle, k); i >= 0 {
			p.idle = slices.Delete(p.idle, i, i+1)
			k.Close()
		}
	})
	return true
}

// Close ends the idle connections. Later requests still work, but keep no connection open.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, p := range c.pools {
		for _, k := range p.idle {
			k.expiry.Stop()
			k.Close()
		}
		p.idle = nil
	}
}
