package node

import (
	"fmt"
	"net"
	"net/url"
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file decides which listener gets a port that several want. The ports of node.yaml come first, then the admin
// port and the link state port of the Server object, and then the virtual servers. So no stored object can take a port
// that is needed to undo it.

// The usual ports of a member of etcd.
const (
	etcdClientPort = "2379"
	etcdPeerPort   = "2380"
)

// reservation is an address on which no stored object may listen.
type reservation struct{ address, owner string }

// reservations lists the addresses of node.yaml. It includes those of etcd, which are free while a member on this host restarts.
func (c Config) reservations(self *directoryv1.Server) []reservation {
	all := []reservation{{c.Metrics, "metrics in node.yaml"}, {c.Admin, "admin in node.yaml"}, {c.Gossip, "gossip in node.yaml"}}
	if c.Console.Enabled {
		all = append(all, reservation{c.Console.address(self), "console.address in node.yaml"})
	}
	for _, endpoint := range c.Etcd.Endpoints {
		switch u, err := url.Parse(endpoint); {
		case err != nil:
		case u.Port() == etcdClientPort:
			all = append(all, reservation{":" + etcdClientPort, "etcd"}, reservation{":" + etcdPeerPort, "etcd"})
		case directory.ParseBinding(u.Host).Addr().IsLoopback():
			all = append(all, reservation{u.Host, "etcd"})
		}
	}
	// A host name would read as "all addresses". The kernel protects such a port once it is open.
	return slices.DeleteFunc(all, func(r reservation) bool {
		host, _, err := net.SplitHostPort(r.address)
		return err != nil || host != "" && net.ParseIP(host) == nil
	})
}

// Reserves reports whether node.yaml needs the port of a binding. An SMTP socket that has outlived a restart must then close.
func (c Config) Reserves(binding string) bool {
	// The Server is not known yet. With signIn, its console has the widest address.
	return checkReservations(binding, c.reservations(&directoryv1.Server{SignIn: true})) != nil
}

// checkReservations returns an error if a binding overlaps a reserved address.
func checkReservations(binding string, reserved []reservation) error {
	for _, r := range reserved {
		if directory.SharedBinding([]string{binding}, []string{r.address}) != "" {
			return fmt.Errorf("the port is reserved for %s", r.owner)
		}
	}
	return nil
}

// listenUnreserved opens a port that a stored object names.
func (n *Node) listenUnreserved(binding string) (net.Listener, error) {
	if err := checkReservations(binding, n.reserved); err != nil {
		return nil, err
	}
	return net.Listen("tcp", binding)
}

// listenForMail opens a port of a virtual server.
func (n *Node) listenForMail(binding string) (net.Listener, error) {
	reserved := slices.Clone(n.reserved)
	for _, c := range n.clusterPorts {
		address, _ := c.state()
		reserved = append(reserved, reservation{address, "the " + c.field + " with which the node has started"})
	}
	if err := checkReservations(binding, reserved); err != nil {
		return nil, err
	}
	if n.deps.ListenSMTP != nil {
		return n.deps.ListenSMTP(binding)
	}
	return net.Listen("tcp", binding)
}

// clusterService says where link state or the admin API may listen, in the order of preference.
type clusterService struct {
	name       string
	given      net.Listener
	configured string // in node.yaml
	field      string // of the Server
	stored     func(*directoryv1.Server) string
	onOpen     func(net.Addr)
}

// listenForCluster fails only for an address of node.yaml, which can be corrected without a running node. A port of the
// Server object stays closed until openClusterPorts.
func (n *Node) listenForCluster(p *parts, conf func() *directory.Configuration, s clusterService) (l net.Listener, err error) {
	switch {
	case s.given != nil:
		l = s.given
		s.onOpen(l.Addr())
	case s.configured != "":
		if l, err = net.Listen("tcp", s.configured); err != nil {
			return nil, fmt.Errorf("%s cannot listen: %w; stop the other program, or set another address in the node's configuration", s.name, err)
		}
		s.onOpen(l.Addr())
	default:
		wanted := func() string {
			self, _ := conf().Server(n.cfg.Name)
			return fmt.Sprintf(":%d", directory.ParseBinding(s.stored(self.Spec)).Port())
		}
		c := &clusterPort{field: s.field, wanted: wanted, listen: n.listenUnreserved, onOpen: s.onOpen, log: n.log, settled: make(chan struct{})}
		n.clusterPorts = append(n.clusterPorts, c)
		l = c
	}
	p.port(func() { _ = l.Close() })
	return l, nil
}

// openClusterPorts begins with the admin port, which the boot has made last.
func (n *Node) openClusterPorts(p *parts) {
	for _, c := range slices.Backward(n.clusterPorts) {
		if !c.tryOpen() {
			p.run("port of "+c.field, c.retry)
		}
	}
}

// closedPorts returns doctor's findings about the ports that belong to no virtual server.
func (n *Node) closedPorts() (found []doctor.Finding) {
	for _, c := range n.clusterPorts {
		if address, fault := c.state(); fault != nil {
			found = append(found, doctor.CannotListen("Server/"+n.cfg.Name, c.field+" of the Server", address, fault.Error()))
		}
	}
	if w := n.web.Load(); w != nil {
		found = append(found, w.unbound...)
	}
	return found
}
