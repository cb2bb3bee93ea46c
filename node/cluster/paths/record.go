// Package paths is a node's record of the other servers that it reaches, by calls and by mail.
//
// Calls fill the record as they end. It opens a connection only when a reader needs news, so an idle cluster has no
// probes. It dials as calls and mail do, and therefore never reports a closed path that forwarding replaces.
package paths

import (
	"context"
	"crypto/tls"
	"sync"
	"time"

	"github.com/postroad/postroad/node/cluster/transport"
)

// Server is another server with the "host:port" of its admin API and of its SMTP port.
type Server struct{ Name, Admin, SMTP string }

// Config has the node's shared dialers.
type Config struct {
	// DialAdmin may go through neighbours, and Via then names the first of them.
	DialAdmin transport.DialFunc
	Via       func(server string) string
	// DialMail connects directly, as mail does.
	DialMail transport.DialFunc
	TLS      func(server string) *tls.Config
	// Lines may be nil.
	Lines *transport.Lines
	// Timeout is for one exchange with a host in the same network.
	Timeout time.Duration
}

// Record is safe for many goroutines.
type Record struct {
	cfg Config

	mu      sync.Mutex
	servers map[string]*entry // The keys are names from the configuration, so the map stays small.
}

// entry is the record of one server.
type entry struct {
	called  time.Time
	arrived bool
	mail    MailPort
	// mailProbed is when the last probe ended. A probe fills mailTurn while it runs.
	mailProbed time.Time
	mailTurn   chan struct{}
}

// callsLast is longer than the pause between two surveys, so the sender of alerts needs no call of its own for the record.
const callsLast = 45 * time.Second

// New returns an empty record.
func New(c Config) *Record { return &Record{cfg: c, servers: map[string]*entry{}} }

// entry is called with mu held.
func (r *Record) entry(server string) *entry {
	if r.servers[server] == nil {
		r.servers[server] = &entry{mailTurn: make(chan struct{}, 1)}
	}
	return r.servers[server]
}

// NoteCall records whether a call has arrived at a server. A call that the server has refused has arrived.
func (r *Record) NoteCall(server string, arrived bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.entry(server)
	e.called, e.arrived = time.Now(), arrived
}

// LastCall reports whether the last call has arrived at a server. recent is false if that says nothing about the present.
func (r *Record) LastCall(server string) (arrived, recent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.entry(server)
	return e.arrived, time.Since(e.called) < callsLast
}

// Via returns the neighbour that forwards the calls to a server, or "".
func (r *Record) Via(server string) string { return r.cfg.Via(server) }

// Mail returns the present state of a server's SMTP port. Readers that ask at the same time share a probe, so
// that port never has more than one connection from the record.
func (r *Record) Mail(ctx context.Context, to Server) MailPort {
	asked := time.Now()
	r.mu.Lock()
	e := r.entry(to.Name)
	r.mu.Unlock()
	select {
	case e.mailTurn <- struct{}{}:
		defer func() { <-e.mailTurn }()
	case <-ctx.Done():
		return Unknown
	}
	if e.mail == Unknown || !e.mailProbed.After(asked) {
		e.mail = r.probeMail(ctx, to.SMTP)
		e.mailProbed = time.Now()
	}
	return e.mail
}
