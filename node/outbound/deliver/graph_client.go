package deliver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/postroad/postroad/internal/envproxy"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/outbound/graph"
	"github.com/postroad/postroad/node/outbound/signin"
)

const portHTTPS = 443

// graphClient is one connection to Microsoft Graph, directly or through an HTTP proxy. It connects again if Graph has closed the
// connection between two calls.
type graphClient struct {
	receiver
	agent     *Agent
	limits    Timeouts
	tap       dialog.Recorder
	root      string   // the URL of the API, with a final slash
	proxy     *url.URL // nil without one
	transport *http.Transport
	line      atomic.Pointer[graphLine] // the transport dials in a goroutine of its own

	tlsVersion       uint16 // of the last answer
	roundTrip        time.Duration
	sent, lastAnswer time.Time // when the last upload had left, and when the last answer came
	failed           error     // why the client takes no more mail
}

// graphLine is the TCP connection of a client. remote names its other end for logs.
type graphLine struct {
	socket net.Conn
	remote string
}

// GraphProxy returns the HTTP proxy through which this node reaches the smart host of a hop. It is nil if there is none, as for
// every host that speaks SMTP.
func (a *Agent) GraphProxy(hop mail.Hop) (*url.URL, error) {
	if !usesGraph(hop) || len(hop.Hosts) == 0 {
		return nil, nil
	}
	return a.opts.Proxy(&http.Request{URL: &url.URL{Scheme: "https", Host: parseHost(hop.Hosts[0], portHTTPS).address}})
}

// openGraph returns a client that has reached Graph, and has a token if the hop has an account. The error is a [*ConnectError].
//
// That shows no right to send. An application that may only send can ask Graph nothing else, so only a message tests its right.
func (a *Agent) openGraph(ctx context.Context, hop mail.Hop, level zapcore.Level) (*graphClient, error) {
	if len(hop.Hosts) == 0 {
		return nil, refuse(mail.Defer(mail.StatusNoAnswer, "no host is known for "+hop.Name))
	}
	c := a.newGraphClient(ctx, hop)
	w := watchWait(hop, mail.OpeningOf(ctx), func() bool { return c.line.Load() != nil && !c.flow().inFlight })
	defer w.stop()
	err := c.reach(ctx)
	w.restart()
	if err == nil && (hop.Options.Account != "" || !a.checking) {
		_, err = c.token(ctx)
	}
	if err != nil {
		if ctx.Err() != nil {
			level = zap.DebugLevel // we have cancelled the attempt ourselves
		}
		a.log.Log(level, "connection_failed", zap.String("next_hop", hop.Name), zap.String("virtual_server", hop.VirtualServerName),
			zap.String("remote", c.remote()), zap.Error(err))
		c.failed = err
		c.close()
		return nil, err
	}
	a.noteSize(&c.receiver)
	a.opened.note(hop, c.at, a.opts.Clock())
	return c, nil
}

func (a *Agent) newGraphClient(ctx context.Context, hop mail.Hop) *graphClient {
	at := parseHost(hop.Hosts[0], portHTTPS)
	at.smart, at.listed = true, hop.Hosts[0]
	c := &graphClient{agent: a, root: "https://" + strings.TrimSuffix(at.address, ":443") + "/v1.0/"}
	// Without SMTPUTF8, every address in the header is ASCII. Microsoft does not say how Graph reads others.
	c.receiver = receiver{hop: hop, at: at, set: a.settings(hop), ext: extensions{eightBit: true}, tls: true, verified: true}
	c.limits = a.limits(&c.set, hop)
	c.tap = a.record(ctx, &c.set, hop, at)
	c.transport = &http.Transport{
		DialContext: c.dial, TLSClientConfig: a.opts.TLS.Clone(), TLSHandshakeTimeout: c.limits.Greeting, ExpectContinueTimeout: time.Second,
		DisableCompression: true, MaxResponseHeaderBytes: writeBuffer, WriteBufferSize: writeBuffer,
	}
	return c
}

// reach asks for the root of the API, which needs no token. Any answer but a fault of the server shows that Graph is there.
func (c *graphClient) reach(ctx context.Context) (err error) {
	if c.proxy, err = c.agent.GraphProxy(c.hop); err != nil {
		return c.refused(PhaseConnect, mail.Defer(mail.StatusNoAnswer, err.Error())).withCure(envproxy.Fix)
	}
	c.transport.Proxy = http.ProxyURL(c.proxy)
	ctx, cancel := context.WithTimeout(ctx, c.limits.Connect+c.limits.Greeting)
	defer cancel()
	var asked atomic.Pointer[time.Time]
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { asked.Store(new(time.Now())) }})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.root, nil)
	if err != nil {
		return c.unreached(err)
	}
	c.tap.Say(dialog.Command, "GET "+c.root)
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return c.unreached(err)
	}
	c.roundTrip = time.Since(*asked.Load())
	if answer := c.hear(response, ""); answer.Status >= http.StatusInternalServerError {
		return c.refused(PhaseGreeting, answer.Unavailable(c.remote()))
	}
	return nil
}

// hear reads a response, and shows it to the tap.
func (c *graphClient) hear(response *http.Response, token string) graph.Answer {
	c.noteProtection(response.TLS)
	answer := graph.ReadAnswer(response, token, c.agent.opts.Clock())
	c.tap.Say(dialog.Reply, answer.String())
	return answer
}

// dial connects to the proxy, or else to the first address of Graph that answers. Behind a proxy, a host needs no DNS for Graph.
func (c *graphClient) dial(ctx context.Context, _, address string) (net.Conn, error) {
	hop := c.hop
	hop.Hosts = []string{address}
	list, err := c.agent.endpoints(ctx, hop)
	c.agent.unreliable.unreached.putLast(list, c.agent.opts.Clock())
	for _, at := range list {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, c.limits.Connect)
		socket, failure := c.agent.dial(limited, &c.set, hop, at)
		cancel()
		if failure != nil {
			c.agent.unreliable.unreached.note(at.address, c.agent.opts.Clock())
			err = errors.New(notConnected(failure, time.Since(began)))
			continue
		}
		line := &graphLine{socket, at.remote()}
		if c.proxy != nil {
			line.remote = c.at.remote()
		}
		c.line.Store(line)
		if f, _ := c.agent.flowOf(socket); mail.OpeningOf(ctx) != nil && f.leastDelay >= noticedRoundTrip {
			mail.OpeningOf(ctx).Measured(f.leastDelay)
		}
		return socket, nil
	}
	return nil, err
}

// unreached explains why a request got no answer.
func (c *graphClient) unreached(err error) *ConnectError {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return c.refused(PhaseTLS, mail.Defer(statusSecurity, "the TLS handshake failed: "+err.Error())).withCure(cure.Inspected(c.agent.opts.Place))
	}
	if c.proxy != nil {
		text := "no connection came through the proxy " + c.proxy.Host + ": " + printable([]byte(dialed(err)))
		return c.refused(PhaseConnect, mail.Defer(mail.StatusNoAnswer, text)).
			withCure(cure.CorrectProxy(c.agent.opts.Place, c.at.address))
	}
	if notFound, ok := errors.AsType[*ConnectError](err); ok {
		return notFound
	}
	return c.refused(PhaseConnect, mail.Defer(mail.StatusNoAnswer, printable([]byte(dialed(err))))).
		withCure("let the node reach " + c.at.address + ", or " + cure.SetProxy(c.agent.opts.Place))
}

func (c *graphClient) refused(phase Phase, o mail.Outcome) *ConnectError {
	o.Remote, o.At = c.remote(), c.agent.opts.Clock()
	return &ConnectError{Outcome: o, Temporary: true, phase: phase}
}

// token returns the token for the next call. The error is a [*ConnectError].
func (c *graphClient) token(ctx context.Context) (signin.Token, error) {
	if c.hop.Options.OAuth == nil {
		return signin.Token{}, c.refused(PhaseAuth, mail.Defer(statusCredentials, "Microsoft Graph takes only tokens")).
			withCure("give the connector credentials.oauth")
	}
	token, problem := c.agent.token(ctx, &c.hop.Options)
	if problem != nil {
		return token, c.refused(PhaseAuth, mail.Defer(statusCredentials, problem.Text)).withProblem(problem, c.hop.ConnectorName)
	}
	return token, nil
}

func (c *graphClient) remote() string {
	return cmp.Or(c.line.Load(), &graphLine{remote: c.at.remote()}).remote
}

// flow returns what the kernel knows of the connection. It is zero without one.
func (c *graphClient) flow() (f flow) {
	if line := c.line.Load(); line != nil {
		f, _ = c.agent.flowOf(line.socket)
	}
	return f
}

func (c *graphClient) close() {
	c.transport.CloseIdleConnections()
	if c.failed != nil {
		c.tap.Closed(c.failed.Error())
		return
	}
	c.tap.Closed("")
}

// checkGraph tests a hop as far as that is possible without a message. The error is that of a failed test.
func (a *Agent) checkGraph(ctx context.Context, hop mail.Hop) (Checked, error) {
	c, err := a.openGraph(ctx, hop, zap.DebugLevel)
	if err != nil {
		return notOpened(ctx, err), err
	}
	defer c.close()
	o := mail.Outcome{Result: mail.Delivered, Status: mail.StatusOK, Remote: c.remote(),
		Text: "Microsoft Graph answers; only a message shows whether it takes this sender and recipient"}
	return Checked{Outcome: o, TLS: true, Verified: true}, nil
}
