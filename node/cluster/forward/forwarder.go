package forward

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Identity is the node's certificate with the authorities that it trusts, see trust.Identity.
type Identity interface {
	Certificate() *tls.Certificate
	Roots() []*x509.Certificate
	ClientTLS(server string) *tls.Config
	PeerServer(tls.ConnectionState) (string, bool)
	Issuer() (authority *x509.Certificate, server string)
}

// LinkState says which servers are up, and when a connected neighbour last spoke, see gossip.Runner.
type LinkState interface {
	Table() *linkstate.Table
	Heard(server mail.GUID) time.Time
}

// Etcd is the node's own client of etcd, see etcd.Directory.
type Etcd interface {
	Connected() bool
	// Endpoints returns the URLs of the present members.
	Endpoints() []string
	// Embedded reports whether the members are known to run `postroad etcd`, which limits the rights of perimeter hosts.
	Embedded() bool
}

// Config configures a Forwarder. Only Admit, ServeIssuer, RevokedAt, NoteRevoked and Seeds may be nil.
type Config struct {
	Self        string
	Identity    Identity
	Connections *cutoff.Set
	// Configuration returns the node's own copy, which may be old or empty.
	Configuration func() *directory.Configuration
	// Members returns the "host:port" of the client port of each member of etcd.
	Members func() []string
	// Dial connects directly.
	Dial  transport.DialFunc
	Lines *transport.Lines
	// MaxStreams bounds the streams that the node serves for others.
	MaxStreams int
	// Admit checks the token or the old certificate of a caller that is no valid node, and returns the caller's name.
	Admit func(state tls.ConnectionState, tokenProof []byte) (server string, err error)
	// ServeIssuer answers a join or a renewal. The admin port cannot do that, because it would expose the admin API as well.
	ServeIssuer func(net.Conn)
	// RevokedAt returns when another host's certificate was revoked.
	RevokedAt func(chain []*x509.Certificate) (at time.Time, revoked bool)
	// NoteRevoked is called when the issuer has stated that this node's certificate is revoked.
	NoteRevoked func(own *x509.Certificate, at time.Time)
	// Seeds returns the neighbours that the node had at its join or its last contact with etcd.
	Seeds  func() []Neighbour
	Logger *zap.Logger
}

// Forwarder dials through neighbours, and forwards for them. It is safe for many goroutines.
type Forwarder struct {
	cfg  Config
	ctx  context.Context // It ends with Run.
	stop context.CancelFunc
	// attempts counts the connections that are being opened for others. They need their own bound, because they can outlive their streams.
	attempts atomic.Int64

	mu           sync.Mutex
	links        LinkState // It is nil early in the boot.
	etcd         Etcd      // It is nil early in the boot, in a command, and for an etcd that is not forwarded.
	search       search
	offersDue    time.Time
	graph        ownGraph
	ownAdmin     string
	routes       map[target]*route
	peers        map[string]*peer
	streams      map[*hop]request
	byOrigin     map[party]int
	adminStreams int
	lastLogged   time.Time // of a refusal
	offSince     time.Time // It is zero while forwarding is on.
}

// New returns a Forwarder that can dial at once.
func New(c Config) *Forwarder {
	f := &Forwarder{cfg: c, routes: map[target]*route{}, peers: map[string]*peer{}, streams: map[*hop]request{}, byOrigin: map[party]int{}}
	f.ctx, f.stop = context.WithCancel(context.Background())
	return f
}

// SetLinkState makes paths follow link state. Until then, they follow the configuration alone.
func (f *Forwarder) SetLinkState(links LinkState) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.links = links
}

// SetEtcd lets the node search for a path while it has lost etcd, and help other nodes while it has not.
func (f *Forwarder) SetEtcd(client Etcd) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.etcd = client
}

// SetAdminAddress names the node's own admin listener. The address in its Server may be that of a NAT router.
func (f *Forwarder) SetAdminAddress(address string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ownAdmin = address
}

// Run probes blocked paths and follows the configuration. When ctx ends, it closes all forwarded connections.
func (f *Forwarder) Run(ctx context.Context) error {
	defer f.stop()
	for pace.Sleep(ctx, pace.Aligned(time.Second)) {
		f.maintain(time.Now())
	}
	return nil
}

func (f *Forwarder) maintain(now time.Time) {
	conf := f.cfg.Configuration()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reviewStreams(conf, now)
	f.reviewPeers(conf)
	f.reviewRoutes(now)
	f.reviewHops(conf, now)
	f.reviewSearch(conf, now)
	f.reviewOffers(conf, now)
}

// watch closes a hop when the node stops, or when a certificate of the chain is revoked.
func (f *Forwarder) watch(h *hop, chain []*x509.Certificate) {
	stop := context.AfterFunc(f.ctx, h.cut)
	context.AfterFunc(h.open, func() { stop() })
	if len(chain) > 0 {
		context.AfterFunc(h.open, f.cfg.Connections.Watch(chain, h.cut))
	}
}
