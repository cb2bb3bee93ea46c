package acme

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

type Config struct {
	Self    string // the name of this node's Server
	Version string
	Folder  string // is made at the first order
	// Directory returns the current configuration.
	Directory func() *directory.Configuration
	// Resolvers returns the "address:port" of the node's resolvers.
	Resolvers func() []string
	Logger    *zap.Logger
}

// Peers reaches the [Set] of another node.
type Peers interface {
	FetchCertificate(ctx context.Context, server, name string) (*acmev1.FetchResponse, error)
	PresentChallenge(ctx context.Context, server string, req *acmev1.PresentRequest) error
}

// Set keeps the certificates of all host names of one node.
type Set struct {
	Config
	// Listen opens the ports for HTTP-01. It may be nil, and is set before Run.
	Listen func(binding string) (net.Listener, error)

	peers   Peers
	account accountKey
	answers answers
	changed chan struct{}

	mu    sync.RWMutex // only Run writes
	names map[string]*hostName
	ports map[string]port // by binding
}

// New reads the stored certificates, so that listeners have them from their first connection.
func New(c Config) *Set {
	s := &Set{Config: c, account: accountKey{folder: c.Folder}, answers: answers{self: c.Self, open: map[orderer]answer{}}, changed: make(chan struct{}, 1)}
	s.keepNames(s.wanted())
	return s
}

// Reconfigured makes the set read the configuration again. It does not block.
func (s *Set) Reconfigured() { pace.Wake(s.changed) }

// Run orders, fetches and renews certificates until ctx ends.
func (s *Set) Run(ctx context.Context, peers Peers) {
	s.peers = peers
	for ctx.Err() == nil {
		wanted := s.wanted()
		s.keepPorts(wanted)
		s.keepNames(wanted)
		for name, settings := range wanted {
			s.names[name].follow(ctx, settings)
		}
		pace.Doze(ctx, 10*time.Second, s.changed) // a port that was taken may be free then
	}
	for _, h := range s.names {
		h.stop()
	}
	s.keepPorts(nil)
}

// wanted returns the settings of each host name of this node.
func (s *Set) wanted() map[string]*directoryv1.ACME {
	wanted := map[string]*directoryv1.ACME{}
	conf := s.Directory()
	for _, v := range conf.VirtualServersOf(s.Self) {
		for _, name := range conf.ACMENames(v.Spec) {
			wanted[name] = v.Spec.GetTls().GetAcme()
		}
	}
	return wanted
}

// keepNames adds the names that are new and stops those that are gone. The files of a name stay, so
// that it has its key again if it comes back.
func (s *Set) keepNames(wanted map[string]*directoryv1.ACME) {
	names := map[string]*hostName{}
	for name, h := range s.names {
		if wanted[name] == nil {
			h.stop()
		} else {
			names[name] = h
		}
	}
	for name := range wanted {
		if names[name] == nil {
			names[name] = &hostName{
				set: s, name: name, folder: folder(filepath.Join(s.Folder, "names", name)), log: s.Logger.With(zap.String("name", name)), stop: func() {},
			}
			_ = names[name].load() // the first round reports the error
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = names
}

// keepPorts opens the listeners that the names need for HTTP-01, and closes the others.
func (s *Set) keepPorts(wanted map[string]*directoryv1.ACME) {
	bindings := map[string]bool{}
	ports := map[string]port{}
	for _, settings := range wanted {
		if b := directory.ACMEBinding(settings); b != "" {
			bindings[b] = true
		}
	}
	for b, p := range s.ports {
		if p.err == nil && bindings[b] {
			ports[b] = p
		} else {
			p.close()
		}
	}
	for b := range bindings {
		if _, open := ports[b]; !open {
			ports[b] = openPort(s.Listen, b, &s.answers)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ports = ports
}

func (s *Set) portProblem(binding string) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if err := s.ports[binding].err; err != nil {
		return problemf(causePort, "the node cannot answer HTTP-01 challenges: %v", err)
	}
	return nil
}

// Certificate returns the certificate of a host name and its file, or nil before the first arrives.
func (s *Set) Certificate(name string) (_ *tls.Certificate, file string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if h := s.names[name]; h != nil {
		if c := h.held.Load(); c != nil {
			return &c.pair, h.folder.certificateFile()
		}
	}
	return nil, ""
}

// shared returns a host name if both this node and another server serve it.
func (s *Set) shared(server, name string) (*hostName, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.ports == nil { // the other node would order before this one can answer the challenge
		return nil, fmt.Errorf("%s is starting", s.Self)
	}
	h := s.names[name]
	if h == nil || !slices.Contains(s.Directory().ACMEServers(name), server) {
		return nil, fmt.Errorf("%s and %s do not both have that name in tls.acme, as far as %[1]s knows", s.Self, server)
	}
	return h, nil
}

// Fetch gives another server the certificate and the key of a name that it serves.
func (s *Set) Fetch(server, name string) (*acmev1.FetchResponse, error) {
	h, err := s.shared(server, name)
	if err != nil {
		return nil, err
	}
	// The mark is read first: an order that ends in between has left its certificate.
	resp := &acmev1.FetchResponse{Ordering: h.ordering.Load()}
	if c := h.held.Load(); c != nil {
		resp.Certificate = c.Certificate
	}
	return resp, nil
}

// maxAnswer is several times the length of a token with a key authorization.
const maxAnswer = 1024

// Present answers an HTTP-01 challenge for another server that serves the name.
func (s *Set) Present(server string, req *acmev1.PresentRequest) error {
	if _, err := s.shared(server, req.GetName()); err != nil {
		return err
	}
	if len(req.GetToken())+len(req.GetKeyAuthorization()) > maxAnswer {
		return fmt.Errorf("the challenge has more than %d bytes", maxAnswer)
	}
	s.answers.put(server, req)
	return nil
}

// Status is the state of one host name.
type Status struct {
	Name string
	// Ends is when the certificate expires. It is zero before the first arrives.
	Ends time.Time
	// Problem is nil if all is well.
	Problem *Problem
	// Next is the time of the next order if that is held back. Removing WaitFile ends a wait that
	// follows a failed order.
	Next     time.Time
	WaitFile string
}

// Status returns the states of all host names, ordered by name.
func (s *Set) Status() (all []Status) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, name := range slices.Sorted(maps.Keys(s.names)) {
		h := s.names[name]
		st := Status{Name: name, WaitFile: h.folder.attemptFile()}
		if c := h.held.Load(); c != nil {
			st.Ends = c.pair.Leaf.NotAfter
		}
		if t := h.trouble.Load(); t != nil {
			st.Problem, st.Next = t.Problem, t.next
		}
		all = append(all, st)
	}
	return all
}

func descriptions() (expires, failing *prometheus.Desc) {
	return prometheus.NewDesc("postroad_acme_certificate_expires_timestamp_seconds",
			"When the ACME certificate of a host name expires; 0 until the first one arrives.", []string{"name"}, nil),
		prometheus.NewDesc("postroad_acme_failing",
			"Whether something keeps the node from getting or renewing the ACME certificate of a host name (1) or not (0).", []string{"name"}, nil)
}

func (s *Set) Describe(ch chan<- *prometheus.Desc) {
	expires, failing := descriptions()
	ch <- expires
	ch <- failing
}

func (s *Set) Collect(ch chan<- prometheus.Metric) {
	expires, failing := descriptions()
	for _, st := range s.Status() {
		fails := 0.0
		if st.Problem != nil {
			fails = 1
		}
		ch <- prometheus.MustNewConstMetric(expires, prometheus.GaugeValue, float64(max(st.Ends.Unix(), 0)), st.Name)
		ch <- prometheus.MustNewConstMetric(failing, prometheus.GaugeValue, fails, st.Name)
	}
}
