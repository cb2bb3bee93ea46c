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
	"github.com/postroad/postroad/store/directory"
)

// socket is a listening socket. Several virtual servers may share it.
type socket struct {
	net.Listener
	socketKey
	closed chan struct{}
	table  atomic.Pointer[dispatchTable] // nil until the socket is served
}

// dispatchTable says which virtual server gets a connection to a socket. It is immutable.
type dispatchTable struct {
	chooser *directory.Chooser
	claims  []claim // in the order of the chooser; those that run come first
	// nodeFallback takes the mail of other nodes while the virtual server for their address does not. It
	// is nil where no nodes deliver.
	nodeFallback *virtual
}

// claim is the claim of one virtual server to clients.
type claim struct {
	directory.VirtualServer
	v       *virtual // nil if it is stopped, or cannot work with these settings
	proxies []netip.Prefix
}

// publishDispatchTables tells each socket of its virtual servers, and serves the sockets that are new. Virtual
// servers that do not run keep their clients, who would otherwise come under other rules.
func (s *Set) publishDispatchTables(all []directory.VirtualServer, conf *directory.Configuration) {
	self, _ := conf.ServerByGUID(s.deps.Self)
	for _, sock := range s.sockets {
		var running, absent []claim
		for _, settings := range all {
			v := s.running[settings.GUID]
			listens := v != nil && slices.Contains(slices.Collect(maps.Values(v.listeners)), sock)
			if listens {
				running = append(running, claim{VirtualServer: v.applied, v: v})
			}
			wants := slices.ContainsFunc(directory.Bindings(settings.Spec), func(b string) bool { return directory.Overlap(directory.ParseBinding(b), sock.at) })
			if wants && sock.owner == nil && (!listens || v.applied.Spec != settings.Spec) {
				absent = append(absent, claim{VirtualServer: settings})
			}
		}
		nodePort := len(conf.Servers()) > 1 && directory.NodeBinding(self.Spec).Port() == sock.at.Port()
		if sock.table.Swap(newDispatchTable(append(running, absent...), nodePort)) == nil {
			s.accepting.Go(func() { s.serve(sock) })
		}
	}
}

func newDispatchTable(shares []claim, nodePort bool) *dispatchTable {
	table := &dispatchTable{claims: shares}
	var list []directory.VirtualServer
	for i, candidate := range shares {
		list = append(list, candidate.VirtualServer)
		shares[i].proxies = parseNetworks(candidate.Spec.GetProtocol().GetProxyNetworks())
		if nodePort && candidate.serves() && len(candidate.Spec.GetClients()) == 0 && directory.TakesNodes(candidate.Spec) {
			table.nodeFallback = candidate.v
		}
	}
	table.chooser = directory.NewChooser(list)
	return table
}

func (candidate *claim) serves() bool { return candidate.v != nil && !candidate.v.rules.Load().paused }

func (candidate *claim) stateDenial() error {
	switch {
	case candidate.v != nil:
		return bySetting("state", denyPaused())
	case candidate.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED:
		return bySetting("state", denyNotRunning())
	}
	return denyNotRunning()
}

// serve accepts connections until the socket is closed. A socket that ends by itself leaves a
// fault, so that Run opens it again.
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

// arrive hands a new connection to its virtual server. It does not wait for the client.
func (s *Set) arrive(sock *socket, c net.Conn) {
	table := sock.table.Load()
	c, room := s.connections.admit(c)
	if sole := &table.claims[0]; room && len(table.claims) == 1 && len(sole.Spec.GetClients()) == 0 {
		s.startSession(sole, sole.v, c, smtpd.Terms{})
		return
	}
	local, peer := sock.at, addrPort(c.RemoteAddr())
	if !local.Addr().IsValid() {
		local = netip.AddrPortFrom(addrPort(c.LocalAddr()).Addr(), local.Port())
	}
	if !room {
		candidate, _ := table.choose(local, peer.Addr())
		s.turnAwayOverLimit(candidate, c)
		return
	}
	if !table.isProxy(local, peer.Addr()) {
		s.dispatch(table, c, local, peer, false)
		return
	}
	s.background.Go(func() {
		c, client, err := smtpd.PeekProxy(s.stopping, c)
		if err != nil {
			s.deps.Logger.Warn("smtp_proxy_header_failed", zap.Stringer("proxy", peer), zap.Error(err))
			c.Close()
			return
		}
		s.dispatch(sock.table.Load(), c, local, client, true)
	})
}

func (table *dispatchTable) isProxy(local netip.AddrPort, peer netip.Addr) bool {
	for i, candidate := range table.claims {
		if inNetworks(candidate.proxies, peer) && table.chooser.Listens(i, local) {
			return true
		}
	}
	return false
}

// choose finds the share of a client. For a client that no share lists, it finds one that can refuse it.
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

func (s *Set) dispatch(table *dispatchTable, c net.Conn, local, client netip.AddrPort, proxied bool) {
	candidate, listed := table.choose(local, client.Addr())
	switch peer := addrPort(c.RemoteAddr()).Addr(); {
	case proxied && !inNetworks(candidate.proxies, peer):
		// The proxy of one virtual server must not be able to claim the clients of another.
		cause := fmt.Errorf("the client came through the proxy %s; add the proxy to protocol.proxyNetworks of %s", peer, candidate.Name)
		s.turnAway(candidate, c, client, bySetting("protocol.proxyNetworks", denyUnknownProxy(cause)))
	case listed && !candidate.serves() && table.nodeFallback != nil && directory.TakesNodes(candidate.Spec) && !proxied:
		s.startSession(candidate, table.nodeFallback, c, smtpd.Terms{NodesOnly: func() error { return s.logRefusal(candidate, client, candidate.stateDenial()) }})
	case candidate.v == nil:
		s.turnAway(candidate, c, client, candidate.stateDenial())
	case !listed:
		s.startSession(candidate, candidate.v, c, smtpd.Terms{Refusal: s.logRefusal(candidate, client, bySetting("clients", denyUnlistedClient()))})
	default:
		s.startSession(candidate, candidate.v, c, smtpd.Terms{})
	}
}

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

// turnAway refuses a connection that no protocol engine takes.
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
	candidate.sayAndClose(c, reply+"\r\n")
}

// sayAndClose does not wait for the client, because a short reply fits into the buffer of a new
// socket. A client that begins with TLS would not understand the reply.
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
