package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/cluster/paths"
	"github.com/postroad/postroad/node/cluster/transport"
)

// peerTimeout is how long one node may take to answer another's question. Like all limits for other nodes, it grows
// with the line, see [transport.Lines].
const peerTimeout = 2 * time.Second

// connectTimeout bounds one attempt to open a TCP connection. The next attempt looks the name up again, so a
// long one at an address that a host has left would keep commands from the new address.
const connectTimeout = 5 * time.Second

// handshakeTimeout bounds that attempt together with the handshakes of TLS and gRPC. It is long enough for any line.
const handshakeTimeout = 30 * time.Second

// answerWindow is the fixed size of gRPC's flow control. To find a size itself, gRPC would follow each answer with a ping.
const answerWindow = 4 << 20

// redialsPerSecond is about the number of failed connections that are kept. gRPC dials each of them every second, so that a
// question need not wait for a dead host. The others are closed, and the next question opens them again.
const redialsPerSecond = 50

// peers keeps a connection to each node that was asked before.
type peers struct {
	list    func() []Peer
	tls     func(node string) *tls.Config
	dial    transport.DialFunc
	paths   *paths.Record
	lines   *transport.Lines
	open    *cutoff.Set
	timeout time.Duration
	most    int64 // the memory that one answer may take
	// everyone returns the nodes to which a question for all nodes goes.
	everyone func(context.Context) []Peer

	// redials bounds the attempts to connect for which no question waits.
	redials *rate.Limiter

	mu    sync.Mutex
	conns map[Peer]*peerConn
}

// peerConn is the connection to one node.
type peerConn struct {
	*grpc.ClientConn
	users int // The mutex of peers guards it.
}

func newPeers(c Config, timeout time.Duration) *peers {
	p := &peers{list: c.Node.Peers, tls: c.ClientTLS, dial: transport.Dial, lines: c.Lines, open: c.Connections, most: c.Memory.Most(),
		timeout: cmp.Or(c.PeerTimeout, timeout), redials: rate.NewLimiter(redialsPerSecond, redialsPerSecond), conns: make(map[Peer]*peerConn)}
	if c.DialAdmin != nil {
		p.dial = c.DialAdmin
	} else if c.Dial != nil {
		p.dial = c.Dial
	}
	p.everyone = func(context.Context) []Peer { return p.list() }
	p.paths = p.newRecord(c)
	return p
}

// conn returns the connection to a node, which stays open until the caller calls release.
func (p *peers) conn(to Peer) (conn *grpc.ClientConn, release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.conns[to]
	if c == nil {
		if conn, err = p.newConn(to); err != nil {
			return nil, nil, err
		}
		c = &peerConn{ClientConn: conn}
		p.conns[to] = c
	}
	c.users++
	return c.ClientConn, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		c.users--
	}, nil
}

func (p *peers) newConn(to Peer) (*grpc.ClientConn, error) {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if p.dropFailed(to, p.redials.Allow) {
			return nil, net.ErrClosed
		}
		return p.lines.Limiting(p.dial, connectTimeout)(ctx, address)
	}
	again := backoff.DefaultConfig
	again.MaxDelay = time.Second // else a node that was away for long stays silent for minutes more
	return grpc.NewClient("passthrough:///"+to.Address, grpc.WithTransportCredentials(p.open.Credentials(p.tls(to.Name))),
		grpc.WithContextDialer(dial), grpc.WithConnectParams(grpc.ConnectParams{Backoff: again, MinConnectTimeout: handshakeTimeout}),
		grpc.WithStaticStreamWindowSize(answerWindow), grpc.WithStaticConnWindowSize(answerWindow), requestlimit.BoundAnswers(p.most/2, p.most))
}

// dropFailed closes an unused connection that cannot be opened, which gRPC would otherwise dial every second for half an hour.
// keep is asked only about such a connection.
func (p *peers) dropFailed(to Peer, keep func() bool) (dropped bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.conns[to]
	if c == nil || c.users > 0 || c.GetState() != connectivity.TransientFailure || keep() {
		return false
	}
	delete(p.conns, to)
	go c.Close() // The caller may be the connection's own dialer.
	return true
}

func (p *peers) close() {
	p.mu.Lock()
	conns := p.conns
	p.conns = make(map[Peer]*peerConn)
	p.mu.Unlock() // Their dialers take the mutex.
	for _, c := range conns {
		c.Close()
	}
}

// named finds a node by name.
func (p *peers) named(name string) (Peer, bool) {
	for _, n := range p.list() {
		if n.Name == name {
			return n, true
		}
	}
	return Peer{}, false
}

// among returns the other nodes that have one of these names.
func (p *peers) among(names []string) []Peer {
	names = slices.Sorted(slices.Values(names))
	return slices.DeleteFunc(slices.Clone(p.list()), func(n Peer) bool {
		_, listed := slices.BinarySearch(names, n.Name)
		return !listed
	})
}

// These formats report a name that is no node's. Calls that ask a question use the first, after
// the name of the request's field; calls that act use the second.
const (
	unknownServer = "no Server is called %q; `postroadctl get Server` lists them"
	unknownNode   = "no node is called %q; `postroadctl node list` shows them"
)

// find returns the other node of that name, or NotFound in the words of the format unknown.
func (p *peers) find(name, unknown string) (Peer, error) {
	to, ok := p.named(name)
	if !ok {
		return Peer{}, status.Errorf(codes.NotFound, unknown, name)
	}
	return to, nil
}

// question is a call that can be put to any other node.
type question[T any] func(context.Context, grpc.ClientConnInterface) (T, error)

// asking returns the question that sends req to a method of a service.
func asking[C, Q, A any](newClient func(grpc.ClientConnInterface) C, method func(C, context.Context, Q, ...grpc.CallOption) (A, error), req Q) question[A] {
	return func(ctx context.Context, c grpc.ClientConnInterface) (A, error) {
		return method(newClient(c), ctx, req)
	}
}

// forward passes a question on to the node that a field of the request names. done is false if
// that is this node, which is also the default; the caller then answers itself.
func forward[T any](ctx context.Context, s *Server, field, node string, within time.Duration, ask question[*T]) (answer *T, done bool, err error) {
	if node == "" || node == s.cfg.Node.Status().GetName() {
		return nil, false, nil
	}
	to, err := s.peers.find(node, field+": "+unknownServer)
	if err == nil {
		answer, err = passOn(ctx, s.peers, to, within, ask)
	}
	return answer, true, err
}

// oneWithin asks one node.
func oneWithin[T any](ctx context.Context, p *peers, to Peer, within time.Duration, ask question[T]) (T, error) {
	began := time.Now()
	ctx, release := leavingTime(onBehalf(ctx), within)
	defer release()
	ctx, cancel := p.lines.Within(ctx, to.Address, within)
	defer cancel()
	c, done, err := p.conn(to)
	if err != nil {
		var none T
		return none, err
	}
	defer done()
	retryNow(ctx, c)
	answer, err := ask(ctx, redialing{c})
	p.noteCall(ctx, to, err)
	if waited := time.Since(began).Truncate(time.Second); status.Code(err) == codes.DeadlineExceeded && waited > within {
		return answer, lateError{err, waited}
	}
	return answer, err
}

// retryWithin is how long a question waits for a new attempt to connect, if the last one has failed.
const retryWithin = 200 * time.Millisecond

// retryNow keeps a node that has just started from being reported with the failure of an earlier attempt, which gRPC repeats until its next one.
func retryNow(ctx context.Context, c *grpc.ClientConn) {
	if c.GetState() != connectivity.TransientFailure {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retryWithin)
	defer cancel()
	c.ResetConnectBackoff()
	c.WaitForStateChange(ctx, connectivity.TransientFailure)
}

// leavingTime keeps a slow line from extending a limit into the time that the caller needs for its own reply.
func leavingTime(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, max(limit, spared(ctx, limit+transport.LongestExtension)))
}

// lateError is the timeout of a question whose limit has grown with the line.
type lateError struct {
	error
	waited time.Duration
}

func (e lateError) GRPCStatus() *status.Status { return status.Convert(e.error) }

// redialing hides that a host has died and returned since the last call. Its connection looks
// sound until something is sent; that call fails, and gRPC dials again for the next.
type redialing struct{ conn *grpc.ClientConn }

// Invoke repeats only what changes nothing: a call that failed may have been carried out.
func (r redialing) Invoke(ctx context.Context, method string, req, reply any, opts ...grpc.CallOption) error {
	if rights, _ := trust.RightsOf(method); rights.Acts() {
		r.probe(ctx)
	} else if err := r.conn.Invoke(ctx, method, req, reply, opts...); status.Code(err) != codes.Unavailable {
		return err
	}
	return r.conn.Invoke(ctx, method, req, reply, opts...)
}

func (r redialing) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	r.probe(ctx)
	return r.conn.NewStream(ctx, desc, method, opts...)
}

// probe fails in place of the call that follows.
func (r redialing) probe(ctx context.Context) {
	_, _ = healthv1.NewHealthClient(r.conn).Check(ctx, &healthv1.HealthCheckRequest{})
}

// passOn asks one node in place of the caller, who learns which one is silent.
func passOn[T any](ctx context.Context, p *peers, to Peer, within time.Duration, ask question[T]) (T, error) {
	within = spared(ctx, within)
	a, err := oneWithin(ctx, p, to, within, ask)
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded:
		err = status.Errorf(codes.Unavailable, "%s at %s: %s", to.Name, to.Address, plain(err, within))
	case codes.Unimplemented: // The caller would blame this node.
		err = status.Errorf(codes.FailedPrecondition, "%s: %s", to.Name, plain(err, within))
	}
	return a, err
}

type patienceKey struct{}

// patient is for questions that take a node longer than others do.
func patient(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, patienceKey{}, d)
}

func (p *peers) patience(ctx context.Context) time.Duration {
	if d, ok := ctx.Value(patienceKey{}).(time.Duration); ok {
		return spared(ctx, max(d, p.timeout))
	}
	return spared(ctx, p.timeout)
}

// replyMargin is the most time reserved for our own reply.
const replyMargin = time.Second

// spared is how long a node may take, so that the caller still learns in its own time who
// is silent, and what the others said and did.
func spared(ctx context.Context, d time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		d = min(d, left-min(left/5, replyMargin))
	}
	return d
}

// plain is why a node did not answer, without gRPC's frame and without the
// address, which everybody who asked knows.
func plain(err error, within time.Duration) string {
	if late, ok := errors.AsType[lateError](err); ok {
		within = late.waited
	}
	s := status.Convert(err)
	if s.Code() == codes.DeadlineExceeded {
		return fmt.Sprintf("no answer within %v", within.Round(100*time.Millisecond))
	}
	if s.Code() == codes.Unimplemented {
		return "its version is too old for this command; upgrade it"
	}
	return cause(s.Message())
}

func cause(text string) string {
	text, _ = transport.Cause(text)
	if i := strings.LastIndex(text, ": connect: "); i >= 0 {
		text = text[i+len(": connect: "):]
	}
	return text
}

// all asks every other node, many at a time. Answers come in no order; missing
// says of each node that did not answer why.
func all[T any](ctx context.Context, p *peers, ask question[T]) (answers map[string]T, missing map[string]string) {
	return allBut(ctx, p, nil, ask)
}

// allBut is all without the nodes that are known not to answer.
func allBut[T any](ctx context.Context, p *peers, silent map[string]string, ask question[T]) (answers map[string]T, missing map[string]string) {
	answers, missing = make(map[string]T), make(map[string]string)
	var mu sync.Mutex
	staggered(p.everyone(ctx), func(to Peer) {
		if _, ok := silent[to.Name]; ok {
			return
		}
		within := p.patience(ctx)
		a, err := oneWithin(ctx, p, to, within, ask)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			missing[to.Name] = to.Address + ": " + plain(err, within)
			return
		}
		answers[to.Name] = a
	})
	return answers, missing
}

// sortedByName returns the answers of nodes in the order of their names.
func sortedByName[T any](answers map[string]T) (list []T) {
	for _, name := range sortedNames(answers) {
		list = append(list, answers[name])
	}
	return list
}
