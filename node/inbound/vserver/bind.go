package vserver

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"go.uber.org/zap"

	"github.com/postroad/postroad/store/directory"
)

// socketKey identifies a socket. Port 0 is another port each time, so such a socket has an owner.
type socketKey struct {
	at    netip.AddrPort
	owner *virtual
}

func socketKeyOf(v *virtual, binding string) socketKey {
	p := socketKey{at: directory.ParseBinding(binding)}
	if p.at.Port() == 0 {
		p.owner = v
	}
	return p
}

// wildcard is the place with the same port on all addresses.
func (p socketKey) wildcard() socketKey {
	return socketKey{netip.AddrPortFrom(netip.Addr{}, p.at.Port()), p.owner}
}

// listenPlan says with which settings a virtual server is going to listen.
type listenPlan struct {
	v                *virtual
	settings         directory.VirtualServer
	keepsOldSettings bool // the settings are the old ones, because the new ones cannot work
	idle             bool // it is not going to listen at all
}

func (p *listenPlan) bindings() []string {
	if p.idle {
		return nil
	}
	return directory.Bindings(p.settings.Spec)
}

// moves says whether a virtual server that listens now is going to listen elsewhere.
func (p *listenPlan) moves() bool {
	return len(p.v.listeners) > 0 && !slices.Equal(p.bindings(), directory.Bindings(p.v.applied.Spec))
}

// isUnchanged says whether a virtual server is going to take the same connections as now.
func (p *listenPlan) isUnchanged() bool {
	return len(p.v.listeners) > 0 && !p.moves() && slices.Equal(p.settings.Spec.GetClients(), p.v.applied.Spec.GetClients())
}

// fallBack goes back to the old settings. A virtual server is better reached at its old address than
// nowhere, and settings that were meant for the new address must not hold at the old one.
func (p *listenPlan) fallBack() {
	if p.idle = len(p.v.listeners) == 0; !p.idle {
		p.settings, p.keepsOldSettings = p.v.applied, true
	}
}

// bind opens and closes sockets until each virtual server has its bindings, or keeps those that it
// had. A socket that is still needed stays open, even if it now serves other virtual servers.
func (s *Set) bind(plans []*listenPlan) {
	failed := map[socketKey]error{}
	for {
		s.resolveTies(plans)
		s.openSockets(plans, failed)
		stuck := slices.IndexFunc(plans, func(p *listenPlan) bool {
			return p.moves() && slices.ContainsFunc(p.bindings(), func(b string) bool { return s.socketFor(p.v, b) == nil })
		})
		if stuck < 0 {
			break
		}
		s.noteFaults(plans[stuck], failed)
		plans[stuck].fallBack()
	}
	used := map[*socket]bool{}
	for _, p := range plans {
		s.noteFaults(p, failed)
		listeners := map[string]*socket{}
		for _, b := range p.bindings() {
			if sock := s.socketFor(p.v, b); sock != nil {
				listeners[b], used[sock] = sock, true
			}
		}
		p.v.listenOn(listeners)
	}
	for at, sock := range s.sockets {
		if !used[sock] {
			s.closeSocket(at)
		}
	}
}

// resolveTies holds back a virtual server that wants the clients of one that could not move away.
func (s *Set) resolveTies(plans []*listenPlan) {
	for again := true; again; {
		again = false
		for _, p := range plans {
			for _, other := range plans {
				if p.idle || p.isUnchanged() || !other.isUnchanged() {
					continue
				}
				if tie, ok := directory.TieOf(p.settings.Spec, other.settings.Spec); ok {
					err := fmt.Errorf("virtual server %s still listens there", other.v.name)
					s.faults = append(s.faults, &Fault{VirtualServer: p.v.name, Binding: tie.Binding, Err: err})
					p.fallBack()
					again = true
				}
			}
		}
	}
}

// openSockets opens the sockets that the plans lack. Those for all addresses come first, because
// such a socket also serves the bindings with a single address, and excludes sockets for them.
func (s *Set) openSockets(plans []*listenPlan, failed map[socketKey]error) {
	wide := map[socketKey]bool{}
	for _, everywhere := range []bool{true, false} {
		for _, p := range plans {
			for _, b := range p.bindings() {
				at := socketKeyOf(p.v, b)
				if (at == at.wildcard()) != everywhere || wide[at.wildcard()] || failed[at] != nil {
					continue
				}
				if s.sockets[at] == nil {
					failed[at] = s.openSocket(at, b)
				}
				wide[at] = everywhere && failed[at] == nil
			}
		}
	}
}

func (s *Set) openSocket(at socketKey, binding string) error {
	for other := range s.sockets {
		if other.owner == at.owner && directory.Overlap(other.at, at.at) {
			s.closeSocket(other)
		}
	}
	l, err := s.deps.Listen(binding)
	if err == nil {
		s.sockets[at] = &socket{Listener: l, socketKey: at, closed: make(chan struct{})}
	}
	return err
}

// closeSocket leaves the connections open that came in by the socket.
func (s *Set) closeSocket(at socketKey) {
	sock := s.sockets[at]
	delete(s.sockets, at)
	close(sock.closed)
	sock.Close()
}

// socketFor is nil if no open socket serves the binding.
func (s *Set) socketFor(v *virtual, binding string) *socket {
	at := socketKeyOf(v, binding)
	if sock := s.sockets[at]; sock != nil {
		return sock
	}
	return s.sockets[at.wildcard()]
}

func (s *Set) noteFaults(p *listenPlan, failed map[socketKey]error) {
	for _, b := range p.bindings() {
		if f := (&Fault{VirtualServer: p.v.name, Binding: b, Err: failed[socketKeyOf(p.v, b)]}); f.Err != nil && !slices.ContainsFunc(s.faults, f.same) {
			s.faults = append(s.faults, f)
		}
	}
}

// listenOn records the socket of each binding, and logs what has changed.
func (v *virtual) listenOn(listeners map[string]*socket) {
	for _, b := range slices.Sorted(maps.Keys(listeners)) {
		if v.listeners[b] == nil {
			v.log.Info("smtp_listening", zap.String("binding", b), zap.Stringer("address", listeners[b].addressOf(b)))
		}
	}
	for _, b := range slices.Sorted(maps.Keys(v.listeners)) {
		if listeners[b] == nil {
			v.log.Info("smtp_listener_closed", zap.String("binding", b))
		}
	}
	v.listeners = listeners
	v.publishBindings()
}

// addressOf is the address at which the socket listens for one of the bindings that it serves.
func (sock *socket) addressOf(binding string) net.Addr {
	if ip := directory.ParseBinding(binding).Addr(); ip != sock.at.Addr() {
		return net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, addrPort(sock.Addr()).Port()))
	}
	return sock.Addr()
}

// Entrances are the virtual servers at which other nodes may deliver to a server: those that
// are bound to its smtpAddress, else to the port of it, else all that let nodes sign in, because
// the address may be translated on the way.
func Entrances(conf *directory.Configuration, server string) []directory.VirtualServer {
	self, _ := conf.Server(server)
	host, port, _ := net.SplitHostPort(directory.SMTPAddress(self.Spec))
	var atAddress, atPort, all []directory.VirtualServer
	// A virtual server for printers does not show that all nodes can deliver.
	general := slices.ContainsFunc(conf.VirtualServersOf(server), func(v directory.VirtualServer) bool {
		return len(v.Spec.GetClients()) == 0 && !v.Spec.GetAuthentication().GetNoIntegrated()
	})
	for _, v := range conf.VirtualServersOf(server) {
		if v.Spec.GetAuthentication().GetNoIntegrated() || general && len(v.Spec.GetClients()) > 0 {
			continue
		}
		all = append(all, v)
		for _, binding := range directory.Bindings(v.Spec) {
			switch h, p, _ := net.SplitHostPort(binding); {
			case p == port && h == host:
				atAddress = append(atAddress, v)
			case p == port:
				atPort = append(atPort, v)
			}
		}
	}
	switch {
	case len(atAddress) > 0:
		return atAddress
	case len(atPort) > 0:
		return atPort
	}
	return all
}
