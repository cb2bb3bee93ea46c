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

// This file opens and closes the SMTP sockets when the configuration changes. A binding is a configured listening
// address, such as ":25" or "192.0.2.1:25". Several virtual servers can share a socket, and a wildcard socket also
// serves the bindings of single addresses on its port. A virtual server that cannot move to its new bindings keeps its
// old settings. All functions need the Set's lock.

// socketKey identifies a socket. The address in at is the zero Addr for a wildcard socket.
type socketKey struct {
	at netip.AddrPort
	// owner is set only for port 0. The system then picks a new port for each socket, so it cannot be shared.
	owner *virtual
}

// socketKeyOf returns the key of the socket that a binding of a virtual server asks for.
func socketKeyOf(v *virtual, binding string) socketKey {
	p := socketKey{at: directory.ParseBinding(binding)}
	if p.at.Port() == 0 {
		p.owner = v
	}
	return p
}

// wildcard returns the key of the socket that listens on the same port at all addresses.
func (p socketKey) wildcard() socketKey {
	return socketKey{netip.AddrPortFrom(netip.Addr{}, p.at.Port()), p.owner}
}

// listenPlan says with which settings a virtual server will listen after the current update.
type listenPlan struct {
	v        *virtual
	settings directory.VirtualServer
	// keepsOldSettings is true if the new settings cannot work, so that settings has the old ones.
	keepsOldSettings bool
	// idle is true if the virtual server will not listen at all.
	idle bool
	// releasedAPI has the API bindings that this update has closed to make way for SMTP.
	releasedAPI []string
}

// bindings returns the bindings on which the virtual server will listen. Old settings keep their listeners but get no
// new one, because they may lack the TLS, authentication or filter that the configuration now asks for.
func (p *listenPlan) bindings() []string {
	if p.idle {
		return nil
	}
	if p.keepsOldSettings {
		return slices.Sorted(maps.Keys(p.v.listeners))
	}
	return directory.Bindings(p.settings.Spec)
}

// moves reports whether the virtual server listens now and will have other bindings.
func (p *listenPlan) moves() bool {
	return len(p.v.listeners) > 0 && !p.keepsOldSettings && !slices.Equal(p.bindings(), directory.Bindings(p.v.applied.Spec))
}

// isUnchanged reports whether the virtual server listens now and will keep both its bindings and its list of clients.
func (p *listenPlan) isUnchanged() bool {
	return len(p.v.listeners) > 0 && !p.moves() && slices.Equal(p.settings.Spec.GetClients(), p.v.applied.Spec.GetClients())
}

// fallBack gives up the new settings. A virtual server that listens keeps all its old settings, and any other stays
// idle. It is better reached at its old address than nowhere, and settings that were meant for the new address must not
// apply at the old one.
func (p *listenPlan) fallBack() {
	p.idle = len(p.v.listeners) == 0
	if !p.idle {
		p.settings = p.v.applied
		p.keepsOldSettings = true
	}
}

// bind opens and closes sockets until each virtual server has its new bindings, or has fallen back to its old ones. A
// socket that is still needed stays open, even if it now serves other virtual servers.
func (s *Set) bind(plans []*listenPlan) {
	failed := s.openOrFallBack(plans)
	used := map[*socket]bool{}
	for _, p := range plans {
		s.noteFaults(p, failed)
		listeners := map[string]*socket{}
		for _, binding := range p.bindings() {
			if sock := s.socketFor(p.v, binding); sock != nil {
				listeners[binding] = sock
				used[sock] = true
			}
		}
		p.v.listenOn(listeners)
	}
	for key, sock := range s.sockets {
		if !used[sock] {
			s.closeSocket(key)
		}
	}
}

// openOrFallBack opens the sockets of the plans, and returns the errors of those that cannot be opened. A virtual
// server that would lack a socket after its move falls back. It then needs its old sockets again, and may be in the way
// of another, so the work is repeated until no move is stuck.
func (s *Set) openOrFallBack(plans []*listenPlan) map[socketKey]error {
	failed := map[socketKey]error{}
	isStuck := func(p *listenPlan) bool { return p.moves() && len(s.blocked(p)) > 0 }
	cannotMove := func(p *listenPlan) bool { return isStuck(p) && !s.waitsOnlyForAPI(p, plans, failed) }
	for {
		s.resolveTies(plans)
		s.openSockets(plans, failed)
		stuck, lost := slices.IndexFunc(plans, isStuck), slices.IndexFunc(plans, cannotMove)
		switch {
		case lost >= 0: // This comes first, because a virtual server that falls back keeps its API.
			s.noteFaults(plans[lost], failed)
			plans[lost].fallBack()
		case stuck >= 0:
			s.releaseAPIPorts(plans[stuck], plans)
			clear(failed) // openSockets skips the sockets that have failed.
		default:
			return failed
		}
	}
}

// blocked returns the bindings of a plan that have no socket.
func (s *Set) blocked(p *listenPlan) (bindings []string) {
	for _, binding := range p.bindings() {
		if s.socketFor(p.v, binding) == nil {
			bindings = append(bindings, binding)
		}
	}
	return bindings
}

// resolveTies makes a new or changed virtual server fall back if it would claim the same clients at the same binding as
// one that stays as it is. Such a tie arises when the other virtual server was meant to move away but could not.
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

// openSockets opens the sockets that the plans lack, and records the errors in failed. Wildcard sockets come first,
// because such a socket also serves the single addresses on its port, and the system would refuse further sockets for
// them.
func (s *Set) openSockets(plans []*listenPlan, failed map[socketKey]error) {
	openWildcards := map[socketKey]bool{}
	for _, wildcardPass := range []bool{true, false} {
		for _, p := range plans {
			for _, binding := range p.bindings() {
				key := socketKeyOf(p.v, binding)
				isWildcard := key == key.wildcard()
				if isWildcard != wildcardPass {
					continue
				}
				if openWildcards[key.wildcard()] || failed[key] != nil {
					continue
				}
				if s.sockets[key] == nil {
					failed[key] = s.openSocket(key, binding)
				}
				openWildcards[key] = isWildcard && failed[key] == nil
			}
		}
	}
}

// openSocket listens on a binding. It first closes the sockets whose addresses overlap, which would keep the port busy.
func (s *Set) openSocket(at socketKey, binding string) error {
	for other := range s.sockets {
		if other.owner == at.owner && directory.Overlap(other.at, at.at) {
			s.closeSocket(other)
		}
	}
	l, err := s.listenAt(binding)
	if err == nil {
		s.sockets[at] = &socket{Listener: l, socketKey: at, closed: make(chan struct{})}
	}
	return err
}

// closeSocket stops listening. The connections that the socket has accepted stay open.
func (s *Set) closeSocket(at socketKey) {
	sock := s.sockets[at]
	delete(s.sockets, at)
	close(sock.closed)
	sock.Close()
}

// socketFor returns the socket that serves a binding, which is its own or the wildcard socket of its port. It returns
// nil if neither is open.
func (s *Set) socketFor(v *virtual, binding string) *socket {
	at := socketKeyOf(v, binding)
	if sock := s.sockets[at]; sock != nil {
		return sock
	}
	return s.sockets[at.wildcard()]
}

// noteFaults records a fault for each binding of the plan whose socket could not be opened, unless it is recorded
// already.
func (s *Set) noteFaults(p *listenPlan, failed map[socketKey]error) {
	for _, binding := range p.bindings() {
		fault := &Fault{VirtualServer: p.v.name, Binding: binding, Err: failed[socketKeyOf(p.v, binding)]}
		if fault.Err != nil && !slices.ContainsFunc(s.faults, fault.same) {
			s.faults = append(s.faults, fault)
		}
	}
}

// listenOn records the socket of each binding, and logs the bindings that were added or removed.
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

// addressOf returns the address at which the socket listens for a binding. For a single address that a wildcard socket
// serves, this is that address with the socket's port.
func (sock *socket) addressOf(binding string) net.Addr {
	if ip := directory.ParseBinding(binding).Addr(); ip != sock.at.Addr() {
		return net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, addrPort(sock.Addr()).Port()))
	}
	return sock.Addr()
}
