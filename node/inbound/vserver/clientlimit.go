package vserver

import (
	"cmp"
	"net/netip"
	"sync"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// In a strict organisation, one client address may have this many connections to a virtual server.
const (
	strangerConnections = 50 // as in Postfix
	trustedConnections  = 500
)

// connectionsPerClient gives the limit of each client address in a strict organisation. A node is
// known only after AUTH, and its connection stops counting then. Until then its address has the
// larger limit, so that neither a burst nor a neighbour in its /64 keeps it out.
func (v *virtual) connectionsPerClient(r *rules, c smtpd.Config, conf *directory.Configuration) func(netip.Addr) int {
	// Half of the virtual server and a quarter of the process leave room for others.
	trusted := stricterLimit(stricterLimit(trustedConnections, int64(c.MaxConnections+1)/2), int64(v.deps.MaxConnections+3)/4)
	configured := map[netip.Addr]bool{}
	for _, s := range conf.Servers() {
		if at, err := netip.ParseAddrPort(directory.SMTPAddress(s.Spec)); err == nil {
			configured[at.Addr().Unmap()] = true
		}
	}
	return func(ip netip.Addr) int {
		if !ip.IsLoopback() && (configured[ip] || v.nodes.has(ip)) { // every user of the host has loopback
			return max(int(trusted), c.MaxConnectionsPerClient)
		}
		if relays, _ := r.relay.trusts(client{ip: ip}); relays || inNetworks(c.XClients, ip) {
			return cmp.Or(c.MaxConnectionsPerClient, int(trusted))
		}
		return cmp.Or(c.MaxConnectionsPerClient, min(strangerConnections, int(trusted)))
	}
}

// nodeAddresses remembers the address from which each node has last authenticated.
type nodeAddresses struct {
	mu   sync.Mutex
	last map[mail.GUID]netip.Addr
}

func (n *nodeAddresses) note(node mail.GUID, ip netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.last == nil {
		n.last = map[mail.GUID]netip.Addr{}
	}
	n.last[node] = ip
}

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
