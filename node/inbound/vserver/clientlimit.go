package vserver

import (
	"cmp"
	"net/netip"
	"sync"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// This file limits the connections of each client address, so that one client cannot occupy a virtual server.
// A node is another server of this cluster.

// These are the default limits for one address at one virtual server. Relay clients, proxies and nodes get the larger.
const (
	// strangerConnections is the default of Postfix too.
	strangerConnections = 50
	trustedConnections  = 500
)

// connectionsPerClient returns the function that gives the limit for a client address. A configured limit replaces the
// defaults, but a node's address never gets less than the larger default. A node proves itself only by AUTH, and its
// connection stops counting then. Until then the larger limit ensures that neither a burst nor a neighbour in its /64
// network keeps it out.
func (v *virtual) connectionsPerClient(r *rules, c smtpd.Config, conf *directory.Configuration) func(netip.Addr) int {
	// One address gets at most half of the virtual server's connections and a quarter of the node's.
	halfOfVirtualServer := int64(c.MaxConnections+1) / 2
	quarterOfNode := int64(v.deps.MaxConnections+3) / 4
	trustedLimit := int(stricterLimit(stricterLimit(trustedConnections, halfOfVirtualServer), quarterOfNode))

	serverAddresses := map[netip.Addr]bool{}
	for _, s := range conf.Servers() {
		if at, err := netip.ParseAddrPort(directory.SMTPAddress(s.Spec)); err == nil {
			serverAddresses[at.Addr().Unmap()] = true
		}
	}
	return func(ip netip.Addr) int {
		// Every user of the host can connect from loopback, so that address never counts as a node's.
		if !ip.IsLoopback() {
			if serverAddresses[ip] || v.nodes.has(ip) {
				return max(trustedLimit, c.MaxConnectionsPerClient)
			}
		}
		if mayRelay, _ := r.relay.trusts(client{ip: ip}); mayRelay || inNetworks(c.XClients, ip) {
			return cmp.Or(c.MaxConnectionsPerClient, trustedLimit)
		}
		return cmp.Or(c.MaxConnectionsPerClient, min(strangerConnections, trustedLimit))
	}
}

// nodeAddresses remembers the address from which each node has last authenticated.
type nodeAddresses struct {
	mu   sync.Mutex
	last map[mail.GUID]netip.Addr
}

// note records that a node has signed in from an address.
func (n *nodeAddresses) note(node mail.GUID, ip netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.last == nil {
		n.last = map[mail.GUID]netip.Addr{}
	}
	n.last[node] = ip
}

// has reports whether some node has last signed in from the address.
func (n *nodeAddresses) has(ip netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, last := range n.last {
		if last == ip {
			return true
		}
	}
	return false
}
