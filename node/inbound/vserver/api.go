package vserver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"syscall"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/store/directory"
)

// This file runs the listeners of the mail API, by which programs submit mail over HTTPS or gRPC. A request passes
// through the same protocol engine and the same rules as an SMTP session of its virtual server. A binding is a
// configured listening address, such as ":443". The functions that open and close listeners need the Set's lock.

// apiListener serves one of the api.bindings of a virtual server.
type apiListener struct {
	net.Listener
	server *httpd.Server
	// closed is closed before the listener, and tells the accept loop that the end is intended.
	closed chan struct{}
}

// waitsOnlyForAPI reports whether each blocked binding of p failed because its port is in use by an API listener that
// the new settings remove.
func (s *Set) waitsOnlyForAPI(p *listenPlan, plans []*listenPlan, failed map[socketKey]error) bool {
	for _, binding := range s.blocked(p) {
		inUse := errors.Is(failed[socketKeyOf(p.v, binding)], syscall.EADDRINUSE)
		givesUp := func(holder *listenPlan) bool { return len(holder.apiGivenUpAt(binding)) > 0 }
		if !inUse || !slices.ContainsFunc(plans, givesUp) {
			return false
		}
	}
	return true
}

// releaseAPIPorts closes the API listeners that are in the way of p. Otherwise a virtual server could never take the port
// of its own API: it would keep its old settings, and with them the listener. If another program holds the port at
// another address, each retry closes and reopens the listener.
func (s *Set) releaseAPIPorts(p *listenPlan, plans []*listenPlan) {
	for _, binding := range s.blocked(p) {
		for _, holder := range plans {
			for _, api := range holder.apiGivenUpAt(binding) {
				s.closeAPIListener(holder.v, api)
				holder.releasedAPI = append(holder.releasedAPI, api)
			}
		}
	}
}

// apiGivenUpAt returns the open API bindings that overlap an SMTP binding, and that the plan no longer has.
func (p *listenPlan) apiGivenUpAt(smtp string) (bindings []string) {
	for api := range p.v.api {
		stays := slices.Contains(p.settings.Spec.GetApi().GetBindings(), api)
		if !stays && directory.SharedBinding([]string{api}, []string{smtp}) != "" {
			bindings = append(bindings, api)
		}
	}
	return bindings
}

// bindAPI opens and closes listeners until each running virtual server has the api.bindings of its applied settings. A
// port can move from one virtual server to another, so all closing comes first. A binding that cannot be opened is
// recorded as a fault. As with SMTP, outdated settings get no new listener. A listener that was closed for a failed move
// is reopened.
func (s *Set) bindAPI(plans []*listenPlan) {
	for _, v := range s.running {
		s.closeAPI(v, v.applied.Spec.GetApi().GetBindings())
	}
	for _, p := range plans {
		v := p.v
		for _, binding := range v.applied.Spec.GetApi().GetBindings() {
			mayOpen := !v.outdated.Load() || slices.Contains(p.releasedAPI, binding)
			if v.api[binding] != nil || s.deps.API == nil || !mayOpen {
				continue
			}
			if err := s.openAPI(v, binding); err != nil {
				s.faults = append(s.faults, &Fault{VirtualServer: v.name, Binding: binding, API: true, Err: err})
			}
		}
	}
}

// openAPI listens on a binding and starts a goroutine that accepts its connections. If the listener ends by itself, the
// goroutine records a fault, so that [Set.Run] opens it again.
func (s *Set) openAPI(v *virtual, binding string) error {
	socket, err := s.listenAt(binding)
	if err != nil {
		return err
	}
	l := &apiListener{Listener: socket, closed: make(chan struct{})}
	l.server = s.deps.API.Serve(httpd.Binding{
		Engine: v.engine, Account: accountOf, Logger: v.log,
		Certificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) { return (*v.apiCertificate.Load())(hello) },
	})
	if v.api == nil {
		v.api = map[string]*apiListener{}
	}
	v.api[binding] = l
	v.log.Info("api_listening", zap.String("binding", binding), zap.Stringer("address", l.Addr()))
	s.accepting.Go(func() {
		err := smtpd.Accept(socket, l.closed, v.log, func(c net.Conn) { s.arriveAtAPI(v, l, c) })
		s.mu.Lock()
		defer s.mu.Unlock()
		if v.api[binding] == l { // Nobody has called closeAPIListener, so the socket has failed.
			s.closeAPIListener(v, binding)
			s.faults = append(s.faults, &Fault{VirtualServer: v.name, Binding: binding, API: true, Err: err})
			s.refreshStatus()
		}
	})
	return nil
}

// arriveAtAPI hands a new connection to the API server, if the connection limits of the node and of the virtual server
// allow it. A refused connection is closed without an answer, because an answer would cost a TLS handshake.
func (s *Set) arriveAtAPI(v *virtual, l *apiListener, c net.Conn) {
	c, room := s.connections.admit(c)
	if !room {
		s.metrics.refused.WithLabelValues(v.name, reasonCrowd).Inc()
	} else if admitted := v.engine.Admit(c); admitted != nil {
		l.server.Take(admitted)
		return
	}
	c.Close()
}

// closeAPI closes the API listeners of a virtual server, except those whose bindings are in keep.
func (s *Set) closeAPI(v *virtual, keep []string) {
	for binding := range v.api {
		if !slices.Contains(keep, binding) {
			s.closeAPIListener(v, binding)
		}
	}
}

// closeAPIListener closes a listener at once, and gives the requests under way removalGrace to finish. During the
// node's shutdown it first calls the listener's Leave, if there is one, which keeps the port open for the next process.
func (s *Set) closeAPIListener(v *virtual, binding string) {
	l := v.api[binding]
	delete(v.api, binding)
	if inheritable, ok := l.Listener.(interface{ Leave() }); ok && s.closed {
		inheritable.Leave()
	}
	close(l.closed)
	l.Close()
	v.log.Info("api_listener_closed", zap.String("binding", binding))
	s.background.Go(func() {
		ctx, cancel := context.WithTimeout(s.graceOver, removalGrace)
		defer cancel()
		l.server.Shutdown(ctx)
	})
}

// apiOf returns "HTTP" or "GRPC" for a request of the mail API, and "" for a client that speaks SMTP.
func apiOf(c *smtpd.Conn) string {
	if q := c.Request(); q != nil {
		return q.Protocol
	}
	return ""
}
