package vserver

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file accepts connections and hands each one to a virtual server. Several virtual servers can share a listening
// socket, and their setting clients then says which of them gets a client. The choice is made by IP address, before TLS
// and the greeting. Behind a proxy, the address comes from the PROXY header. A node is another server of this cluster,
// and the engine (package smtpd) speaks SMTP for one virtual server.

// socket is a listening socket. Several virtual servers may share it.
type socket struct {
	net.Listener
	socketKey
	// closed is closed before the listener, and tells the accept loop that the end is intended.
	closed chan struct{}
	// table is nil until the socket accepts connections.
	table atomic.Pointer[dispatchTable]
}

// dispatchTable says which virtual server gets a connection to a socket. It is immutable.
type dispatchTable struct {
	chooser *directory.Chooser
	// claims are in the order of chooser's indexes. Those of running virtual servers come first.
	claims []claim
	// nodeFallback takes the mail of other nodes while the virtual server for their address is paused or does not run.
	// It is nil if nodes do not deliver to this socket, or no virtual server can stand in.
	nodeFallback *virtual
}

// claim is the claim of one virtual server to clients of a socket.
type claim struct {
	directory.VirtualServer
	// v is nil if the virtual server is stopped, or cannot run with these settings.
	v *virtual
	// proxies has the networks whose PROXY headers the virtual server believes.
	proxies []netip.Prefix
}

// publishDispatchTables gives each socket a new table, and starts accepting on the sockets that had none. The caller
// holds the Set's lock.
func (s *Set) publishDispatchTables(all []directory.VirtualServer, conf *directory.Configuration) {
	self, _ := conf.ServerByGUID(s.deps.Self)
	for _, sock := range s.sockets {
		isNodePort := len(conf.Servers()) > 1 && directory.NodeBinding(self.Spec).Port() == sock.at.Port()
		previous := sock.table.Swap(newDispatchTable(s.claimsTo(sock, all), isNodePort))
		if previous == nil {
			s.accepting.Go(func() { s.serve(sock) })
		}
	}
}

// claimsTo returns the claims to a socket: first those of the virtual servers that listen on it, and then those of
// settings that are not in effect, as of a stopped virtual server. These keep their clients, which would otherwise come
// under another virtual server's rules.
func (s *Set) claimsTo(sock *socket, all []directory.VirtualServer) []claim {
	overlapsSocket := func(binding string) bool { return directory.Overlap(directory.ParseBinding(binding), sock.at) }
	isShareable := sock.owner == nil
	var running, absent []claim
	for _, settings := range all {
		v := s.running[settings.GUID]
		listens := v != nil && slices.Contains(slices.Collect(maps.Values(v.listeners)), sock)
		if listens {
			running = append(running, claim{VirtualServer: v.applied, v: v})
		}
		wantsSocket := slices.ContainsFunc(directory.Bindings(settings.Spec), overlapsSocket)
		inEffect := listens && v.applied.Spec == settings.Spec
		if wantsSocket && isShareable && !inEffect {
			absent = append(absent, claim{VirtualServer: settings})
		}
	}
	return append(running, absent...)
}

// newDispatchTable builds the table for a socket. isNodePort says that other nodes deliver to its port.
func newDispatchTable(claims []claim, isNodePort bool) *dispatchTable {
	table := &dispatchTable{claims: claims}
	var list []directory.VirtualServer
	for i, candidate := range claims {
		list = append(list, candidate.VirtualServer)
		claims[i].proxies = parseNetworks(candidate.Spec.GetProtocol().GetProxyNetworks())
		takesAllNodes := len(candidate.Spec.GetClients()) == 0 && directory.TakesNodes(candidate.Spec)
		if isNodePort && candidate.serves() && takesAllNodes {
			table.nodeFallback = candidate.v
		}
	}
	table.chooser = directory.NewChooser(list)
	return table
}

// serves reports whether the virtual server runs and is not paused.
func (candidate *claim) serves() bool { return candidate.v != nil && !candidate.v.rules.Load().paused }

// stateDenial returns the refusal for the clients of a claim that does not serve, because its virtual server is paused,
// is stopped or has failed.
func (candidate *claim) stateDenial() error {
	switch {
	case candidate.v != nil:
		return bySetting("state", denyPaused())
	case candidate.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED:
		return bySetting("state", denyNotRunning())
	}
	return denyNotRunning()
}

// serve accepts connections until the socket is closed. If the socket ends by itself, serve records a fault for each of
// its bindings, so that [Set.Run] opens it again.
func (s *Set) serve(sock *socket) {
	err := smtpd.Accept(sock.Listener, sock.closed, s.deps.Logger, func(c net.Conn) { s.arrive(sock, c) })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sockets[sock.socketKey] != sock || s.closed {
		return
	}
	s.closeSocket(sock.socketKey)
	for _, v := range s.running {
		for binding, on := range v.listeners {
			if on == sock {
				delete(v.listeners, binding)
				s.faults = append(s.faults, &Fault{VirtualServer: v.name, Binding: binding, Err: err})
				v.log.Error("smtp_listener_failed", zap.String("binding", binding), zap.Error(err))
			}
		}
		v.publishBindings()
	}
	s.refreshStatus()
}

// arrive hands a new connection to its virtual server, or refuses it if the node has too many. It runs in the accept
// loop and must not wait for the client, so a PROXY header is read in another goroutine.
func (s *Set) arrive(sock *socket, c net.Conn) {
	table := sock.table.Load()
	c, room := s.connections.admit(c)
	first := &table.claims[0]
	needsNoChoice := len(table.claims) == 1 && len(first.Spec.GetClients()) == 0
	if room && needsNoChoice {
		s.startSession(first, first.v, c, smtpd.Terms{})
		return
	}
	peer := addrPort(c.RemoteAddr())
	local := sock.at
	if !local.Addr().IsValid() { // The socket listens on all addresses.
		local = netip.AddrPortFrom(addrPort(c.LocalAddr()).Addr(), local.Port())
	}
	if !room {
		chosen, _ := table.choose(local, peer.Addr())
		s.turnAwayOverLimit(chosen, c)
		return
	}
	if !s.isProxy(table, local, peer.Addr()) {
		s.dispatch(table, c, connectionEnds{local: local, client: peer})
		return
	}
	s.background.Go(func() {
		c, client, err := smtpd.PeekProxy(s.stopping, c)
		if err != nil {
			if err != smtpd.ErrProxyCheck {
				s.deps.Logger.Warn("smtp_proxy_header_failed", zap.Stringer("proxy", peer), zap.Error(err))
			}
			c.Close()
			return
		}
		s.dispatch(sock.table.Load(), c, connectionEnds{local: local, client: client, proxied: true})
	})
}

// connectionEnds has the addresses by which a virtual server is chosen.
type connectionEnds struct {
	local, client netip.AddrPort
	// proxied is true if client comes from a PROXY header.
	proxied bool
}

// isProxy reports whether a virtual server that listens at local expects a PROXY header from peer.
func (s *Set) isProxy(table *dispatchTable, local netip.AddrPort, peer netip.Addr) bool {
	for i := range table.claims {
		if table.chooser.Listens(i, local) && s.isProxyOf(&table.claims[i], peer) {
			return true
		}
	}
	return false
}

// isProxyOf reports whether one virtual server expects a PROXY header from peer.
func (s *Set) isProxyOf(c *claim, peer netip.Addr) bool {
	return inNetworks(c.proxies, peer) && s.deps.mayNameClients(c.Name, c.Spec.GetProtocol().GetProxyNetworks())(peer)
}

// choose returns the claim that gets a client. If no claim admits the client, listed is false, and the claim is only
// the one in whose name the client is refused.
func (table *dispatchTable) choose(local netip.AddrPort, client netip.Addr) (_ *claim, listed bool) {
	if i, _ := table.chooser.Choose(local, client); i >= 0 {
		return &table.claims[i], true
	}
	for i := range table.claims {
		if table.chooser.Listens(i, local) {
			return &table.claims[i], false
		}
	}
	return &table.claims[0], false
}

// dispatch chooses the virtual server for a connection, and starts its session or refuses it. If that virtual server is
// paused or does not run, the table's nodeFallback may take the connection on the terms that only a node is served.
func (s *Set) dispatch(table *dispatchTable, c net.Conn, ends connectionEnds) {
	client := ends.client
	chosen, listed := table.choose(ends.local, client.Addr())
	peer := addrPort(c.RemoteAddr()).Addr()
	mayBeNode := listed && !ends.proxied && directory.TakesNodes(chosen.Spec)
	switch {
	case ends.proxied && !s.isProxyOf(chosen, peer):
		// The proxy of one virtual server must not be able to claim the clients of another.
		cause := fmt.Errorf("the client came through the proxy %s; add the proxy to protocol.proxyNetworks of %s", peer, chosen.Name)
		s.turnAway(chosen, c, client, bySetting("protocol.proxyNetworks", denyUnknownProxy(cause)))
	case mayBeNode && !chosen.serves() && table.nodeFallback != nil:
		refuseOthers := func() error { return s.logRefusal(chosen, client, chosen.stateDenial()) }
		s.startSession(chosen, table.nodeFallback, c, smtpd.Terms{NodesOnly: refuseOthers})
	case chosen.v == nil:
		s.turnAway(chosen, c, client, chosen.stateDenial())
	case !listed:
		refusal := s.logRefusal(chosen, client, bySetting("clients", denyUnlistedClient()))
		s.startSession(chosen, chosen.v, c, smtpd.Terms{Refusal: refusal})
	default:
		s.startSession(chosen, chosen.v, c, smtpd.Terms{})
	}
}

// startSession hands a connection to the engine of v. If that engine is shutting down, the client is refused in the
// name of candidate.
func (s *Set) startSession(candidate *claim, v *virtual, c net.Conn, terms smtpd.Terms) {
	if !v.engine.Start(c, terms) {
		s.turnAway(candidate, c, addrPort(c.RemoteAddr()), denyNotRunning())
	}
}

// logRefusal counts and logs the refusal of a connection, and returns err.
func (s *Set) logRefusal(candidate *claim, client netip.AddrPort, err error) error {
	log := s.deps.Logger.With(zap.String("virtual_server", candidate.Name))
	return s.metrics.refuse(candidate.Name, log, "smtp_connection_refused", err, zap.Stringer("client", client))
}

// turnAway refuses a connection that no engine takes. It logs and tracks err, which must be a denial, and writes the
// reply itself.
func (s *Set) turnAway(candidate *claim, c net.Conn, client netip.AddrPort, err error) {
	d, _ := errors.AsType[*denial](err)
	status := fmt.Sprintf("%d.%d.%d", d.EnhancedCode[0], d.EnhancedCode[1], d.EnhancedCode[2])
	reply := fmt.Sprintf("%d %s %s", d.Code, status, d.Message)
	s.logRefusal(candidate, client, err)
	e := mail.Event{Kind: mail.EventRefuse, Source: "SMTP", Command: "CONNECT", VirtualServer: candidate.Name, Status: status, Detail: reply}
	e.Setting = d.setting
	e.Tally.Client = client.Addr().Unmap().String()
	e.Peer = "[" + e.Tally.Client + "]"
	s.deps.Refused(e)
	if s.deps.Devices != nil && d.reason == reasonProxy { // The other reasons are pauses.
		s.deps.Devices.TurnedAway(client.Addr().Unmap().WithZone(""), &trackingv1.RefusedClient{
			LastUnix: time.Now().Unix(), VirtualServer: candidate.Name, Reply: reply, Setting: d.setting,
		})
	}
	candidate.sayAndClose(c, reply+"\r\n")
}

// sayAndClose writes a reply and closes the connection. It does not wait for the client, because a short reply fits
// into the buffer of a new socket. With implicit TLS it writes nothing, because the client would not understand it.
func (candidate *claim) sayAndClose(c net.Conn, reply string) {
	defer c.Close()
	if candidate.Spec.GetTls().GetImplicit() {
		return
	}
	c.SetWriteDeadline(time.Now().Add(time.Second))
	c.Write([]byte(reply))
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
}
