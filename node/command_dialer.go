package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/forward"
	"github.com/postroad/postroad/node/cluster/transport"
	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// directHeadStart is how long the direct path may be silent before nodes are asked to forward.
	directHeadStart = 300 * time.Millisecond
	// askAgainAfter is the pause after an entry has refused.
	askAgainAfter = time.Second
	// maxEntries bounds the nodes that one dial asks.
	maxEntries = 8
)

// CommandDialer reaches admin ports and etcd for a command that can rely neither on its host's node nor on its copy
// of the configuration. It races the direct path against entries, which are the nodes that it asks to forward.
// It ignores the setting forwarding, which may be newer than the copy, and which each entry enforces itself.
// It is safe for many goroutines.
type CommandDialer struct {
	id     *trust.Identity
	direct transport.DialFunc
	saved  []forward.Neighbour

	mu    sync.Mutex
	conf  *directory.Configuration
	graph forward.Graph
	// worked has the entry that last led to an address.
	worked map[string]forward.Neighbour
	// silent are the entries that have accepted no connection, and alive the names of those that showed signs of a node.
	silent map[forward.Neighbour]bool
	alive  map[string]bool
}

// NewCommandDialer returns a dialer for the host with that data folder. id is a node certificate of the host's Server.
// The caller's own TLS runs inside the connections.
func NewCommandDialer(data string, id *trust.Identity, conf *directory.Configuration, direct transport.DialFunc) *CommandDialer {
	d := &CommandDialer{id: id, direct: direct, saved: savedNeighbours(data),
		worked: map[string]forward.Neighbour{}, silent: map[forward.Neighbour]bool{}, alive: map[string]bool{}}
	d.Use(conf)
	return d
}

// Use replaces the configuration by which entries are chosen.
func (d *CommandDialer) Use(conf *directory.Configuration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.conf, d.graph = conf, forward.GraphOf(conf)
}

// DialAdmin connects to the admin port of a Server. If all paths fail, it returns the error of the direct one.
func (d *CommandDialer) DialAdmin(ctx context.Context, s directory.Server) (net.Conn, error) {
	entries := []forward.Neighbour{entryOf(s)} // Even a node in the perimeter opens its own admin port.
	if s.Name != d.id.Name.Name {
		entries = append(entries, d.entriesTowards(s.Name)...)
	}
	return d.race(ctx, directory.AdminAddress(s.Spec), entries, forwardv1.Service_SERVICE_ADMIN, s.Name)
}

// DialEtcd connects to the "host:port" of a member of etcd, which runs on or near that server.
func (d *CommandDialer) DialEtcd(ctx context.Context, address, server string) (net.Conn, error) {
	return d.race(ctx, address, d.entriesTowards(server), forwardv1.Service_SERVICE_ETCD, address)
}

// Alive reports whether a server's host has shown signs of a node when it was asked to forward, even if it has refused.
func (d *CommandDialer) Alive(server string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.alive[server]
}

// Hidden returns the servers among the silent ones that a firewall may hide, because they are neighbours neither of
// this host nor of a running node that forwards. Without forwarding, firewalls must let each host reach all others.
func (d *CommandDialer) Hidden(silent, running []string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.conf.Forwards() && len(d.saved) == 0 {
		return nil
	}
	sees := func(name string) bool {
		return name == d.id.Name.Name || slices.Contains(running, name) && !d.exposed(name)
	}
	return slices.DeleteFunc(slices.Clone(silent), func(name string) bool { return slices.ContainsFunc(d.graph.Neighbours(name), sees) })
}

func entryOf(s directory.Server) forward.Neighbour {
	return forward.Neighbour{Name: s.Name, Gossip: directory.GossipAddress(s.Spec), SMTP: directory.SMTPAddress(s.Spec)}
}

// entriesTowards returns the internal nodes, the most promising first: the host's own node, which has link state and
// callbacks, then its neighbours, and then the others, which may have become neighbours since the copy was made.
func (d *CommandDialer) entriesTowards(server string) []forward.Neighbour {
	d.mu.Lock()
	defer d.mu.Unlock()
	self := d.id.Name.Name
	list := slices.Clone(d.saved)
	for _, s := range d.conf.Servers() {
		list = append(list, entryOf(s))
	}
	list = slices.DeleteFunc(list, func(n forward.Neighbour) bool { return d.exposed(n.Name) })
	neighbours := d.graph.Neighbours(self)
	class := func(n forward.Neighbour) int {
		switch {
		case n.Name == self:
			return 0
		case slices.Contains(d.saved, n), slices.Contains(neighbours, n.Name):
			return 1
		}
		return 2
	}
	nearness := d.nearness(server)
	slices.SortStableFunc(list, func(a, b forward.Neighbour) int {
		return cmp.Or(cmp.Compare(class(a), class(b)), cmp.Compare(nearness[b.Name], nearness[a.Name]))
	})
	return list
}

// nearness is highest for a server itself, and 0 for the nodes from which only this host or the perimeter leads to it. mu is held.
func (d *CommandDialer) nearness(server string) map[string]int {
	near := map[string]int{server: len(d.conf.Servers()) + 1}
	for queue := []string{server}; len(queue) > 0; queue = queue[1:] {
		for _, name := range d.graph.Neighbours(queue[0]) {
			if near[name] == 0 && name != d.id.Name.Name && !d.exposed(name) {
				near[name] = near[queue[0]] - 1
				queue = append(queue, name)
			}
		}
	}
	return near
}

// exposed is called with mu held.
func (d *CommandDialer) exposed(server string) bool {
	s, known := d.conf.Server(server)
	return known && directory.Exposed(s.Spec)
}

// choose returns the entry that has worked for an address, if any, and the others that are worth asking.
func (d *CommandDialer) choose(address string, entries []forward.Neighbour) (first, later []forward.Neighbour) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n, known := d.worked[address]; known && slices.Contains(entries, n) {
		first = append(first, n)
	}
	for _, n := range entries {
		if len(first)+len(later) < maxEntries && !d.silent[n] && !slices.Contains(first, n) && !slices.Contains(later, n) {
			later = append(later, n)
		}
	}
	return first, later
}

// race asks the later entries all at once, so that a dead host costs no more time than on the direct path alone.
func (d *CommandDialer) race(ctx context.Context, address string, entries []forward.Neighbour, service forwardv1.Service, name string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type attempt struct {
		via  forward.Neighbour // It is zero for the direct path.
		conn net.Conn
		err  error
	}
	ended, decided := make(chan attempt), make(chan struct{})
	defer close(decided)
	report := func(a attempt) {
		select {
		case ended <- a:
		case <-decided:
			if a.err == nil {
				_ = a.conn.Close()
			}
		}
	}
	pending := 1
	dialling, dialled := context.WithCancel(ctx)
	go func() {
		conn, err := d.direct(ctx, address)
		dialled()
		report(attempt{conn: conn, err: err})
	}()
	ask := func(list []forward.Neighbour) {
		for _, via := range list {
			pending++
			go func() {
				open := &forwardv1.Open{Service: service, Name: name}
				conn, err := d.enter(ctx, via, open)
				// An entry may learn of a path a moment later. Asking again costs no time while the direct path is silent.
				for errors.As(err, new(forward.RefusedError)) && dialling.Err() == nil && pace.Sleep(dialling, askAgainAfter) {
					conn, err = d.enter(ctx, via, open)
				}
				report(attempt{via, conn, err})
			}()
		}
	}
	first, later := d.choose(address, entries)
	ask(first)
	var directErr error
	for headStart := time.After(directHeadStart); pending > 0; {
		select {
		case a := <-ended:
			pending--
			if a.err == nil {
				d.remember(address, a.via)
				return a.conn, nil
			}
			if a.via == (forward.Neighbour{}) {
				directErr = a.err
			}
			if pending > 0 {
				continue
			}
		case <-headStart:
		}
		ask(later)
		later = nil
	}
	return nil, directErr
}

func (d *CommandDialer) remember(address string, via forward.Neighbour) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.worked[address] = via
}

// enter opens a stream through one entry, and notes what that shows about the entry's host.
func (d *CommandDialer) enter(ctx context.Context, via forward.Neighbour, open *forwardv1.Open) (net.Conn, error) {
	var connected, alive atomic.Bool
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := d.direct(ctx, address)
		if err == nil {
			connected.Store(true)
		}
		if err == nil && address == via.Gossip { // The SMTP port may be another MTA's, so only a certificate counts there.
			alive.Store(true)
		}
		return conn, err
	}
	config := d.id.ClientTLS(via.Name)
	verify := config.VerifyConnection
	config.VerifyConnection = func(s tls.ConnectionState) error {
		err := verify(s)
		if err == nil {
			alive.Store(true)
		}
		return err
	}
	conn, err := forward.Enter(ctx, dial, via, config, func(tls.ConnectionState) (*forwardv1.Open, error) { return open, nil })
	d.mu.Lock()
	defer d.mu.Unlock()
	d.alive[via.Name] = d.alive[via.Name] || alive.Load()
	if ctx.Err() == nil {
		d.silent[via] = !connected.Load()
	}
	return conn, err
}
