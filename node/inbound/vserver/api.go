package vserver

import (
	"context"
	"crypto/tls"
	"net"
	"slices"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/node/inbound/smtpd"
)

// apiListener serves one of the api.bindings of a virtual server.
type apiListener struct {
	net.Listener
	server *httpd.Server
	closed chan struct{}
}

// bindAPI gives each virtual server the api.bindings of the settings that hold. A port can move from
// one virtual server to another, so all closing comes first.
func (s *Set) bindAPI() {
	for _, v := range s.running {
		s.closeAPI(v, v.applied.Spec.GetApi().GetBindings())
	}
	for _, v := range s.running {
		for _, binding := range v.applied.Spec.GetApi().GetBindings() {
			if v.api[binding] != nil || s.deps.API == nil {
				continue
			}
			if err := s.openAPI(v, binding); err != nil {
				s.faults = append(s.faults, &Fault{VirtualServer: v.name, Binding: binding, API: true, Err: err})
			}
		}
	}
}

func (s *Set) openAPI(v *virtual, binding string) error {
	socket, err := s.deps.Listen(binding)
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
		if v.api[binding] == l { // The socket has ended by itself, and the fault makes Run open it again.
			s.closeAPIListener(v, binding)
			s.faults = append(s.faults, &Fault{VirtualServer: v.name, Binding: binding, API: true, Err: err})
			s.refreshStatus()
		}
	})
	return nil
}

// arriveAtAPI holds a connection to the limits of SMTP connections. One that is refused gets no
// answer, because an answer would cost a TLS handshake.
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

// closeAPI closes all bindings of the API except those to keep.
func (s *Set) closeAPI(v *virtual, keep []string) {
	for binding := range v.api {
		if !slices.Contains(keep, binding) {
			s.closeAPIListener(v, binding)
		}
	}
}

// closeAPIListener frees the port at once, and lets the requests under way finish.
func (s *Set) closeAPIListener(v *virtual, binding string) {
	l := v.api[binding]
	delete(v.api, binding)
	if kept, able := l.Listener.(interface{ Leave() }); able && s.closed {
		kept.Leave()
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

// apiOf is "HTTP" or "GRPC", or "" for a client that speaks SMTP.
func apiOf(c *smtpd.Conn) string {
	if q := c.Request(); q != nil {
		return q.Protocol
	}
	return ""
}
