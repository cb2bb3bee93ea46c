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
	place
	closed  chan struct{}
	sharing atomic.Pointer[sharing] // nil until the socket is served
}

// sharing says which virtual server gets a connection to a socket. It is immutable.
type sharing struct {
	chooser *directory.Chooser
	shares  []share // in the order of the chooser; those that run come first
	// nodes takes the mail of other nodes while the virtual server for their address does not. It
	// is nil where no nodes deliver.
	nodes *virtual
}

// share is the claim of one virtual server to clients.
type share struct {
	directory.VirtualServer
	v       *virtual // nil if it is stopped, or cannot work with these settings
	proxies []netip.Prefix
}

// share tells each socket of its virtual servers, and serves the sockets that are new. Virtual
// servers that do not run keep their clients, who would otherwise come under other rules.
func (s *Set) share(all []directory.VirtualServer, conf *directory.Configuration) {
	self, _ := conf.ServerByGUID(s.deps.Self)
	for _, k := range s.sockets {
		var running, absent []share
		for _, e := range all {
			v := s.running[e.GUID]
			listens := v != nil && slices.Contains(slices.Collect(maps.Values(v.listeners)), k)
			if listens {
				running = append(running, share{VirtualServer: v.applied, v: v})
			}
			wants := slices.ContainsFunc(directory.Bindings(e.Spec), func(b string) bool { return directory.Overlap(directory.ParseBinding(b), k.at) })
			if wants && k.owner == nil && (!listens || v.applied.Spec != e.Spec) {
				absent = append(absent, share{VirtualServer: e})
			}
		}
		nodePort := len(conf.Servers()) > 1 && directory.NodeBinding(self.Spec).Port() == k.at.Port()
		if k.sharing.Swap(newSharing(append(running, absent...), nodePort)) == nil {
			s.accepting.Go(func() { s.serve(k) })
		}
	}
}

func newSharing(shares []share, nodePort bool) *sharing {
	t := &sharing{shares: shares}
	var list []directory.VirtualServer
	for i, sh := range shares {
		list = append(list, sh.VirtualServer)
		shares[i].proxies = parseNetworks(sh.Spec.GetProtocol().GetProxyNetworks())
		if nodePort && sh.serves() && len(sh.Spec.GetClients()) == 0 && directory.TakesNodes(sh.Spec) {
			t.nodes = sh.v
		}
	}
	t.chooser = directory.NewChooser(list)
	return t
}

func (sh *share) serves() bool { return sh.v != nil && !sh.v.rules.Load().paused }

func (sh *share) whyNot() error {
	switch {
	case sh.v != nil:
		return bySetting("state", paused())
	case sh.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED:
		return bySetting("state", notRunning())
	}
	return notRunning()
}

// serve accepts connections until the socket is closed. A socket that ends by itself leaves a
// fault, so that Run opens it again.
func (s *Set) serve(k *socket) {
	err := smtpd.Accept(k.Listener, k.closed, s.deps.Logger, func(c net.Conn) { s.arrive(k, c) })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sockets[k.place] != k || s.closed {
		return
	}
	s.closeSocket(k.place)
	for _, v := range s.running {
		for binding, on := range v.listeners {
			if on == k {
				delete(v.listeners, binding)
				s.faults = append(s.faults, &Fault{VirtualServer: v.name, Binding: binding, Err: err})
				v.log.Error("smtp_listener_failed", zap.String("binding", binding), zap.Error(err))
			}
		}
		v.rebound()
	}
	s.judgeRunning()
}

// arrive hands a new connection to its virtual server. It does not wait for the client.
func (s *Set) arrive(k *socket, c net.Conn) {
	t := k.sharing.Load()
	c, room := s.crowd.count(c)
	if sole := &t.shares[0]; room && len(t.shares) == 1 && len(sole.Spec.GetClients()) == 0 {
		s.start(sole, sole.v, c, smtpd.Terms{})
		return
	}
	local, peer := k.at, addrPort(c.RemoteAddr())
	if !local.Addr().IsValid() {
		local = netip.AddrPortFrom(addrPort(c.LocalAddr()).Addr(), local.Port())
	}
	if !room {
		sh, _ := t.choose(local, peer.Addr())
		s.turnAwayCrowd(sh, c)
		return
	}
	if !t.isProxy(local, peer.Addr()) {
		s.dispatch(t, c, local, peer, false)
		return
	}
	s.wg.Go(func() {
		c, client, err := smtpd.PeekProxy(s.stopping, c)
		if err != nil {
			s.deps.Logger.Warn("smtp_proxy_header_failed", zap.Stringer("proxy", peer), zap.Error(err))
			c.Close()
			return
		}
		s.dispatch(k.sharing.Load(), c, local, client, true)
	})
}

func (t *sharing) isProxy(local netip.AddrPort, peer netip.Addr) bool {
	for i, sh := range t.shares {
		if inNetworks(sh.proxies, peer) && t.chooser.Listens(i, local) {
			return true
		}
	}
	return false
}

// choose finds the share of a client. For a client that no share lists, it finds one that can refuse it.
func (t *sharing) choose(local netip.AddrPort, client netip.Addr) (_ *share, listed bool) {
	if i, _ := t.chooser.Choose(local, client); i >= 0 {
		return &t.shares[i], true
	}
	for i := range t.shares {
		if t.chooser.Listens(i, local) {
			return &t.shares[i], false
		}
	}
	return &t.shares[0], false
}

func (s *Set) dispatch(t *sharing, c net.Conn, local, client netip.AddrPort, proxied bool) {
	sh, listed := t.choose(local, client.Addr())
	switch peer := addrPort(c.RemoteAddr()).Addr(); {
	case proxied && !inNetworks(sh.proxies, peer):
		// The proxy of one virtual server must not be able to claim the clients of another.
		cause := fmt.Errorf("the client came through the proxy %s; add the proxy to protocol.proxyNetworks of %s", peer, sh.Name)
		s.turnAway(sh, c, client, bySetting("protocol.proxyNetworks", unknownProxy(cause)))
	case listed && !sh.serves() && t.nodes != nil && directory.TakesNodes(sh.Spec) && !proxied:
		s.start(sh, t.nodes, c, smtpd.Terms{NodesOnly: func() error { return s.refused(sh, client, sh.whyNot()) }})
	case sh.v == nil:
		s.turnAway(sh, c, client, sh.whyNot())
	case !listed:
		s.start(sh, sh.v, c, smtpd.Terms{Refusal: s.refused(sh, client, bySetting("clients", notListed()))})
	default:
		s.start(sh, sh.v, c, smtpd.Terms{})
	}
}

func (s *Set) start(sh *share, v *virtual, c net.Conn, terms smtpd.Terms) {
	if !v.engine.Start(c, terms) {
		s.turnAway(sh, c, addrPort(c.RemoteAddr()), notRunning())
	}
}

// refused counts and logs the refusal of a connection, and returns err.
func (s *Set) refused(sh *share, client netip.AddrPort, err error) error {
	log := s.deps.Logger.With(zap.String("virtual_server", sh.Name))
	return s.metrics.refuse(sh.Name, log, "smtp_connection_refused", err, zap.Stringer("client", client))
}

// turnAway refuses a connection that no protocol engine takes.
func (s *Set) turnAway(sh *share, c net.Conn, client netip.AddrPort, err error) {
	d, _ := errors.AsType[*denial](err)
	status := fmt.Sprintf("%d.%d.%d", d.EnhancedCode[0], d.EnhancedCode[1], d.EnhancedCode[2])
	reply := fmt.Sprintf("%d %s %s", d.Code, status, d.Message)
	s.refused(sh, client, err)
	e := mail.Event{Kind: mail.EventRefuse, Source: "SMTP", Command: "CONNECT", VirtualServer: sh.Name, Status: status, Detail: reply}
	e.Setting = d.setting
	e.Tally.Client = client.Addr().Unmap().String()
	e.Peer = "[" + e.Tally.Client + "]"
	s.deps.Refused(e)
	sh.sayAndClose(c, reply+"\r\n")
}

// sayAndClose does not wait for the client, because a short reply fits into the buffer of a new
// socket. A client that begins with TLS would not understand the reply.
func (sh *share) sayAndClose(c net.Conn, reply string) {
	defer c.Close()
	if sh.Spec.GetTls().GetImplicit() {
		return
	}
	c.SetWriteDeadline(time.Now().Add(time.Second))
	c.Write([]byte(reply))
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
}
