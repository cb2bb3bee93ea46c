package stories

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/test/standin"
)

// latency is how long data travels in one direction.
const latency = time.Millisecond

var errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

// network is the DNS and the hosts outside the organisation.
type network struct {
	journal   *journal
	authority *standin.Authority
	unknown   func() *standin.Authority // which the nodes do not trust
	witness   func(sighting)            // or nil
	graph     standin.Network
	dials     atomic.Int64
	sessions  sync.WaitGroup
	// diagnosis says that the nodes answer `status`, and send alerts.
	diagnosis bool

	mu    sync.Mutex
	hosts []*host
	names map[string][]string
	// exchangers are the MX hosts of all domains, if there are any.
	exchangers []string
}

// host returns a host, which exists from its first mention.
func (n *network) host(name string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if i := slices.IndexFunc(n.hosts, func(h *host) bool { return h.name == name }); i >= 0 {
		return n.hosts[i]
	}
	h := newHost(name, netip.AddrFrom4([4]byte{192, 0, 2, byte(len(n.hosts) + 1)}))
	n.hosts = append(n.hosts, h)
	return h
}

func (n *network) hostAt(address netip.Addr) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[address.As4()[3]-1]
}

func (n *network) MX(ctx context.Context, domain string) ([]mail.Host, error) {
	if n.exchangers == nil {
		return n.SmartHost(ctx, domain, true)
	}
	var hosts []mail.Host
	for _, name := range n.exchangers {
		hosts = append(hosts, mail.Host{Name: name + ".example", Addrs: []netip.Addr{n.host(name).address}})
	}
	return hosts, nil
}

func (n *network) SmartHost(_ context.Context, name string, _ bool) ([]mail.Host, error) {
	hosts, ok := n.names[name]
	if !ok {
		hosts = []string{strings.TrimSuffix(name, ".example")}
	}
	found := mail.Host{Name: name}
	for _, h := range hosts {
		found.Addrs = append(found.Addrs, n.host(h).address)
	}
	return []mail.Host{found}, nil
}

// uplink is the network as one node reaches it.
type uplink struct {
	*network
	node string
}

func (u uplink) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	if to.Port() == 443 {
		return u.graph.DialContext(ctx, "tcp", address)
	}
	// Goroutines that wake at the same instant run in any order, so no two connections have quite the same delay.
	line := &standin.Network{Delay: latency + time.Duration(u.dials.Add(1)%1000)}
	s := &session{uplink: u, host: u.hostAt(to.Addr()), hungUp: ctx.Done()}
	time.Sleep(2 * line.Delay)
	if !s.pause(atConnect, s.host.react(atConnect, u.node)) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}
	running := s.host.running()
	if running.Err() != nil {
		s.note("refuses a connection", "")
		return nil, errRefused
	}
	if offered := s.host.offered.Load(); offered != nil {
		s.offers = *offered
	} else if to.Port() == 587 {
		s.offers = verified
	}
	s.note("gets a connection", "")
	open, hangUp := context.WithCancel(running)
	s.hungUp = open.Done()
	l := line.Listen(address)
	u.sessions.Go(func() {
		conn, _ := l.Accept()
		defer conn.Close()
		defer context.AfterFunc(running, func() { time.Sleep(line.Delay); _ = conn.Close() })()
		s.serve(conn)
	})
	conn, err := line.DialContext(context.WithoutCancel(ctx), "tcp", address)
	return socket{conn, to, hangUp}, err
}

// socket gives a connection in memory the addresses of TCP, and tells a host that is not reading when it is closed.
type socket struct {
	net.Conn
	remote netip.AddrPort
	closed func()
}

func (s socket) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(s.remote) }
func (s socket) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.IPv4(198, 51, 100, 1)} }

func (s socket) Close() error {
	s.closed()
	return s.Conn.Close()
}
