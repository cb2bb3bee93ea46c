package acme

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	protocol "github.com/mholt/acmez/v3/acme"
	"go.uber.org/zap"
	"golang.org/x/net/netutil"

	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	challengePath = "/.well-known/acme-challenge/"
	// Strangers reach the port, so its connections are few and short.
	maxHTTPClients = 128
	httpLimit      = 5 * time.Second
)

// answers are the open HTTP-01 challenges. Each server has at most one for each name.
type answers struct {
	self string
	mu   sync.Mutex
	open map[orderer]answer
}

type orderer struct{ server, name string }

type answer struct {
	token, body string
	ends        time.Time
}

func (a *answers) put(server string, c *acmev1.PresentRequest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open[orderer{server, c.GetName()}] = answer{c.GetToken(), c.GetKeyAuthorization(), time.Now().Add(orderLimit)}
}

// find gives another server's answer only for the name that it was presented for. Otherwise that
// server could get certificates for all names of this host.
func (a *answers) find(host, token string) (body string, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for by, c := range a.open {
		if time.Now().After(c.ends) {
			delete(a.open, by)
		} else if c.token == token && (by.name == host || by.server == a.self) {
			return c.body, true
		}
	}
	return "", false
}

func (a *answers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host, _, _ := strings.Cut(r.Host, ":")
	token, isChallenge := strings.CutPrefix(r.URL.Path, challengePath)
	body, ok := a.find(directory.DomainKey(host), token)
	if !isChallenge || !ok {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = io.WriteString(w, body) // the authority reports a lost answer
}

// port is the listener of one binding. It stays open between orders, so that the health checks of
// a load balancer pass and a conflict with a web server shows long before a renewal.
type port struct {
	err   error // why it is not open
	close func()
}

func openPort(listen func(string) (net.Listener, error), binding string, a *answers) port {
	if listen == nil {
		listen = func(binding string) (net.Listener, error) { return net.Listen("tcp", binding) }
	}
	l, err := listen(binding)
	if err != nil {
		return port{err, func() {}}
	}
	s := &http.Server{Handler: a, ReadTimeout: httpLimit, WriteTimeout: httpLimit, MaxHeaderBytes: 8 << 10, ErrorLog: log.New(io.Discard, "", 0)}
	s.SetKeepAlivesEnabled(false)
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(netutil.LimitListener(l, maxHTTPClients)) })
	return port{nil, func() { _ = s.Close(); serving.Wait() }}
}

// httpSolver has all nodes of a name answer a challenge, since DNS may lead the authority to any.
type httpSolver struct{ *hostName }

// Present goes on without a node that is silent: the name may not lead to that node.
func (h httpSolver) Present(ctx context.Context, c protocol.Challenge) error {
	req := &acmev1.PresentRequest{Name: h.name, Token: c.Token, KeyAuthorization: c.KeyAuthorization}
	h.set.answers.put(h.set.Self, req)
	var asking sync.WaitGroup
	for _, server := range h.others() {
		asking.Go(func() {
			if err := h.set.peers.PresentChallenge(ctx, server, req); err != nil {
				h.log.Warn("acme_challenge_not_shared", zap.String("server", server), zap.Error(err))
			}
		})
	}
	asking.Wait()
	return nil
}

// CleanUp leaves the answer to expire. It is no secret.
func (httpSolver) CleanUp(context.Context, protocol.Challenge) error { return nil }
