package deliver

import (
	"cmp"
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/envproxy"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/outbound/signin"
)

// Resolver finds mail hosts. An error that has the methods of [LookupError]
// decides the outcome; any other error counts as temporary.
type Resolver interface {
	// MX gives the hosts of a domain in the order to try them.
	MX(ctx context.Context, domain string) ([]mail.Host, error)
	// SmartHost finds a host that an administrator has named, by its MX records if byMX is set. Unlike
	// MX, it may use the hosts file and the search list.
	SmartHost(ctx context.Context, name string, byMX bool) ([]mail.Host, error)
}

// LookupError is a Resolver's error that knows its status code, and whether it is temporary.
type LookupError interface {
	error
	Status() mail.Status
	Temporary() bool
}

// Dialer opens connections; *net.Dialer is one.
type Dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// Timeouts limits each step of a session. A zero field gets the default beside it, which follows RFC 5321
// section 4.5.3.2 where that has one. The defaults for our own nodes are in brackets. Nodes get less time because
// they are fast, and because there is usually another route.
type Timeouts struct {
	Connect  time.Duration // one address; 30 s (5 s)
	Greeting time.Duration // and EHLO, STARTTLS, AUTH; 5 min (20 s)
	Mail     time.Duration // and RSET; 5 min (1 min)
	Rcpt     time.Duration // 5 min (1 min)
	Data     time.Duration // the 354; 2 min (1 min)
	Block    time.Duration // a write of content without progress; 3 min (1 min)
	End      time.Duration // the reply to the final dot or the last chunk; 10 min (3 min)
	Quit     time.Duration // 5 s
	Idle     time.Duration // an open connection without work; 30 s
}

// Options of an Agent. Hostname is needed; NodeTLS for HopNode, Resolver for
// HopMX, Local for HopLocal and HopDrop.
type Options struct {
	// Hostname is the FQDN for EHLO.
	Hostname string
	// Place is where the cures of failed sign-ins must work.
	Place container.Place
	// NodeTLS returns mutual TLS settings that accept only this server. It returns nil if this node has no
	// certificate for that.
	NodeTLS func(server mail.GUID) *tls.Config
	// DialNode connects to the "host:port" of a node; nil: Dialer does.
	DialNode func(ctx context.Context, address string) (net.Conn, error)
	// Connections ends the connections of withdrawn certificates. It may be nil.
	Connections *cutoff.Set
	// Members recognises our nodes behind a connector that joins routing groups (mail.HopOptions.Joins).
	// If it is nil, all hosts there count as outside hosts.
	Members Members
	// TLS is the base for hosts outside the organisation: roots for
	// TLSVerified, versions. nil: the system's.
	TLS      *tls.Config
	Resolver Resolver
	Dialer   Dialer // nil: &net.Dialer{}
	// Proxy chooses the HTTP proxy for Microsoft Graph. The default follows HTTPS_PROXY and NO_PROXY.
	Proxy func(*http.Request) (*url.URL, error)

	// Tokens is needed for hops that sign in with OAuth, and ACME for those whose client certificate
	// comes by ACME. ACME returns nil until the certificate has arrived.
	Tokens *signin.Tokens
	ACME   func(name string) (_ *tls.Certificate, file string)

	// Local writes the mail that stays on this host.
	Local LocalStore

	// Passport returns the MAIL parameter XPOSTROAD, which carries our own facts about a message to the
	// next node. An empty value is not sent.
	Passport func(*mail.Transaction, mail.Hop) string

	// Sign adds the DKIM signatures to a message for an outside host. It may be nil. converted says that
	// the body was re-encoded for that host.
	Sign func(e *mail.Envelope, content mail.Content, converted bool) (mail.Content, error)

	// Memory is the node's budget, from which a large header or winmail.dat is held. It may be nil.
	Memory *budget.Budget

	// Announced gets the SIZE from the EHLO reply of a smart host, or 0 if the host names no limit. host
	// is an entry of Hop.Hosts, and defaultPort is HopOptions.Port. It may be nil.
	Announced func(host string, defaultPort int, limit int64)

	// Settings returns the current settings of a hop's virtual server. It must be fast, and may be nil.
	Settings func(mail.Hop) Settings

	// Timeouts hold for hosts outside, NodeTimeouts for HopNode.
	Timeouts     Timeouts
	NodeTimeouts Timeouts
	// Window limits the number (default 16) and WindowBytes the size (default 1 MiB) of the transactions
	// that are sent and not answered yet. One transaction is always allowed.
	Window      int
	WindowBytes int64

	// Random returns a number in [0, 1) for the weighted choice of a smart host. The default is rand.Float64.
	Random func() float64

	// Tap gets the lines of all SMTP sessions, except those under a context from [WithListener]. It may be
	// nil.
	Tap *dialog.Tap

	Logger *zap.Logger      // nil: none
	Clock  func() time.Time // nil: time.Now
}

// LocalStore writes messages into files. Both methods return one outcome for each target.
type LocalStore interface {
	// Deliver stores a message in the mailboxes of its targets.
	Deliver(*mail.Transaction) []mail.Outcome
	// Drop leaves a message in the drop directory of a hop.
	Drop(mail.Hop, *mail.Transaction) []mail.Outcome
}

// Members tells the nodes of the organisation from other hosts.
type Members interface {
	// TLSFor returns the mutual TLS settings for a host with this EHLO name, or nil if no server of the
	// organisation has that name. Their VerifyConnection accepts only nodes.
	TLSFor(name string) *tls.Config
	// IsSelf says whether the node at the other end is this one.
	IsSelf(tls.ConnectionState) bool
}

// Agent delivers mail to next hops. Its methods may be called from many goroutines.
type Agent struct {
	opts       Options
	log        *zap.Logger
	unreliable *unreliableHosts
	dials      dialLog
	opened     openedHosts
	dialer     Dialer
	flowOf     func(net.Conn) (flow, bool)

	sessions tls.ClientSessionCache
	// refusedCertificates holds the answers of RefusedCertificate, by connector.
	refusedCertificates sync.Map
	// checking says that the agent only tests hosts.
	checking bool
}

// New builds an Agent; it opens nothing.
func New(o Options) *Agent {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Random == nil {
		o.Random = rand.Float64
	}
	if o.Dialer == nil {
		o.Dialer = &net.Dialer{}
	}
	if o.Proxy == nil {
		o.Proxy = envproxy.For
	}
	if o.DialNode == nil {
		o.DialNode = func(ctx context.Context, address string) (net.Conn, error) {
			return o.Dialer.DialContext(ctx, "tcp", address)
		}
	}
	if o.Window <= 0 {
		o.Window = 16
	}
	if o.WindowBytes <= 0 {
		o.WindowBytes = 1 << 20
	}
	o.Timeouts.fill(outsideTimeouts)
	o.NodeTimeouts.fill(nodeTimeouts)
	return &Agent{opts: o, log: cmp.Or(o.Logger, zap.NewNop()), unreliable: newUnreliableHosts(), dialer: o.Dialer,
		flowOf: tcpFlow, sessions: tls.NewLRUClientSessionCache(maxSessions)}
}

var (
	outsideTimeouts = Timeouts{
		Connect: 30 * time.Second, Greeting: 5 * time.Minute, Mail: 5 * time.Minute, Rcpt: 5 * time.Minute,
		Data: 2 * time.Minute, Block: 3 * time.Minute, End: 10 * time.Minute, Quit: 5 * time.Second, Idle: 30 * time.Second,
	}
	nodeTimeouts = Timeouts{
		Connect: 5 * time.Second, Greeting: 20 * time.Second, Mail: time.Minute, Rcpt: time.Minute,
		Data: time.Minute, Block: time.Minute, End: 3 * time.Minute, Quit: 5 * time.Second, Idle: 30 * time.Second,
	}
)

func (t *Timeouts) fill(from Timeouts) {
	for _, f := range []struct {
		d *time.Duration
		v time.Duration
	}{
		{&t.Connect, from.Connect}, {&t.Greeting, from.Greeting}, {&t.Mail, from.Mail}, {&t.Rcpt, from.Rcpt},
		{&t.Data, from.Data}, {&t.Block, from.Block}, {&t.End, from.End}, {&t.Quit, from.Quit}, {&t.Idle, from.Idle},
	} {
		if *f.d <= 0 {
			*f.d = f.v
		}
	}
}

// Serve sends the feed's transactions to the hop, until the feed is closed or has been empty for
// Timeouts.Idle, or the connection ends. It returns nil after a clean end, and otherwise a
// [*ConnectError]. By then it has reported every transaction that it took. Cancelling ctx breaks the
// connection at once. For a clean end, close the feed.
func (a *Agent) Serve(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	switch hop.Kind {
	case mail.HopLocal:
		return a.serveStore(ctx, feed, a.opts.Local.Deliver)
	case mail.HopDrop:
		return a.serveStore(ctx, feed, func(t *mail.Transaction) []mail.Outcome { return a.opts.Local.Drop(hop, t) })
	case mail.HopNode, mail.HopSmartHost, mail.HopMX, mail.HopLMTP:
		if usesGraph(hop) {
			return a.serveGraph(ctx, hop, feed)
		}
		return a.serveDialog(ctx, hop, feed)
	case mail.HopFail:
		return refuse(mail.Fail(hop.Status, hop.Reason))
	}
	return refuse(mail.Defer(mail.StatusNoAnswer, "no route to the next hop: "+hop.Reason))
}

// serveDialog opens a connection and runs the feed over it. It opens another one for mail that is carried
// over after a clean end or a stall, or to the next host. The loop ends because each connection either settles
// a message or changes how the next one sends.
func (a *Agent) serveDialog(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	var carry []*delivery
	for {
		began := time.Now()
		if len(carry) > 0 && carry[0].t.Watcher != nil {
			carry[0].t.Watcher.Progressed(mail.TransferProgress{Message: carry[0].t.Envelope.ID, Connecting: true})
		}
		p, err := a.open(ctx, hop, zap.InfoLevel)
		for _, d := range carry {
			if t := d.t.Transfer; t != nil {
				t.Reconnecting += time.Since(began)
			}
		}
		if err != nil {
			a.giveBack(feed, carry, temporary(err)) // a reply to the greeting or the login is none to the mail

			// After a redial the hop has answered, so this failure is not that of the link.
			if len(carry) > 0 && carry[len(carry)-1].t.Redial {
				return nil
			}
		} else if carry, err = a.runSession(ctx, p, feed, carry); err != nil {
			a.giveBack(feed, carry, err)
		}
		if c, ok := err.(*ConnectError); ok && isUnproven(c) && ctx.Err() == nil {
			return a.serveUnproven(ctx, hop, feed, c.Outcome)
		}
		if err != nil || len(carry) == 0 {
			return err
		}
	}
}

// ServeConn runs the feed over a connection that the peer opened, after ATRN or TURN has swapped the roles
// (RFC 2645 section 5.3). The peer greets first. TLS and authentication were done before the swap.
func (a *Agent) ServeConn(ctx context.Context, conn net.Conn, hop mail.Hop, feed mail.Feed) error {
	set := a.settings(hop)
	at := endpoint{network: "tcp", address: conn.RemoteAddr().String()}
	hop.Options.TLS = mail.TLSNone
	hop.Options.Account = ""
	set.VerifyForPassword = false
	hop.Options.Joins = false
	p := newPeer(hop, at, conn, a.limits(&set, hop), a.record(ctx, &set, hop, at))
	p.set = set
	p.protection = turnedProtection(conn)
	p.tls = p.protection != mail.ClearText
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if err := a.greet(ctx, p); err != nil {
		p.tap.Closed(err.Error())
		return a.asConnectError(p, err)
	}
	carry, err := a.runSession(ctx, p, feed, nil)
	a.giveBack(feed, carry, errClosed)
	return err
}

// giveBack reports carried deliveries for which no new connection could be opened. Their undecided targets
// get the outcome of err.
func (a *Agent) giveBack(feed mail.Feed, list []*delivery, err error) {
	o, now := outcomeOf(err), a.opts.Clock()
	for _, d := range list {
		for i := range d.t.Targets {
			d.decide(i, d.outcomeWithout(o), "", "", now)
		}
		feed.Done(d.t, d.outcomes)
	}
}

// storeWorkers is how many transactions one Serve stores at a time. Each waits for two syncs, and a disk
// syncs many files as fast as one.
const storeWorkers = 32

// serveStore delivers the feed's transactions into maildirs or a drop directory.
func (a *Agent) serveStore(ctx context.Context, feed mail.Feed, deliver func(*mail.Transaction) []mail.Outcome) error {
	var busy sync.WaitGroup
	defer busy.Wait()
	slots := make(chan struct{}, storeWorkers)
	for ctx.Err() == nil {
		slots <- struct{}{}
		t := feed.Next()
		if t == nil {
			<-slots
			set := a.settings(mail.Hop{})
			if !feed.Wait(a.limits(&set, mail.Hop{}).Idle) {
				return nil
			}
			continue
		}
		busy.Go(func() {
			if t := filtered(feed, t); t != nil {
				feed.Done(t, storeUnlessProbe(t, deliver))
			}
			<-slots
		})
	}
	return nil
}
