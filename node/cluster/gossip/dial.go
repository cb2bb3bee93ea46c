package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/mail"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// startDialer keeps a stream to n; mu is held.
func (r *Runner) startDialer(n *neighbour) {
	if r.running == nil || n.hangUp != nil {
		return
	}
	ctx, cancel := context.WithCancel(r.running)
	n.hangUp = cancel
	r.sessions.Go(func() { r.dialLoop(ctx, n) })
}

func (r *Runner) dialLoop(ctx context.Context, n *neighbour) {
	unreached := 0
	for failures := 0; r.turn(ctx, n); failures++ {
		began := time.Now()
		err := r.dial(ctx, n, &unreached)
		if ctx.Err() != nil {
			return
		}
		least, most := r.patience()
		if time.Since(began) > most {
			failures = 0 // that stream was a good one
		}
		r.noteFailure(n, err)
		select {
		case <-ctx.Done():
		case <-time.After(jitter(min(least<<min(failures, 16), most), r.conf.Random)):
		case <-n.wake:
		}
	}
}

// turn waits until this side has to dial: there is no stream, and for the higher
// of the two GUIDs there has been none for longer than the other side needs to open
// one. False: ctx has ended.
func (r *Runner) turn(ctx context.Context, n *neighbour) bool {
	standsBy := linkstate.GUID(r.conf.Self).Compare(n.guid) > 0
	for ctx.Err() == nil {
		_, most := r.patience()
		r.mu.Lock()
		connected := n.session != nil
		wait := n.since.Add(2 * most).Sub(r.conf.Now())
		callBack := n.callBack
		n.callBack = false
		r.mu.Unlock()
		ourTurn := !standsBy || wait <= 0
		mustConnect := !connected && ourTurn
		if callBack || mustConnect {
			return true
		}
		if connected {
			wait = time.Hour // or until it is lost
		}
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		case <-n.lost:
		}
	}
	return false
}

// patience bounds the wait between two dials. It follows the keep-alive, so
// that a cluster told to notice deaths quickly notices returns quickly too.
func (r *Runner) patience() (least, most time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.keepalive
	return min(max(k/4, 20*time.Millisecond), time.Second), min(max(3*k, 200*time.Millisecond), 15*time.Second)
}

// jitter gives between half of d and all of it.
func jitter(d time.Duration, random func(int) int) time.Duration {
	half := int(d / 2)
	return d - time.Duration(random(half+1))
}

func (r *Runner) noteFailure(n *neighbour, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := err.Error(); n.lastErr != s {
		n.lastErr = s
		r.log.Info("gossip_dial_failed", r.server("peer", n.guid), zap.String("address", n.address), zap.Error(err))
	} else {
		r.log.Debug("gossip_dial_failed", r.server("peer", n.guid), zap.String("address", n.address), zap.Error(err))
	}
}

// dialGRPC opens one stream, gossips over it until it ends, and tells why it did. It sets offered when the peer can accept the stream.
func (r *Runner) dialGRPC(ctx context.Context, n *neighbour, offered *atomic.Bool) (opened bool, err error) {
	var reached atomic.Bool
	conn, err := r.connect(n, &reached)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The handshake has a deadline, the stream has none.
	began := time.Now()
	giveUp := func() { cancel(fmt.Errorf("no answer within %v", time.Since(began).Truncate(time.Second))) }
	stopUnreached := r.afterLimit(n, connectTimeout, func() {
		if !reached.Load() {
			giveUp()
		}
	})
	defer stopUnreached()
	stopBusy := r.afterLimit(n, busyTimeout, giveUp)
	stream, with, err := r.open(ctx, conn, n.guid, offered)
	stopBusy()
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	if err != nil {
		return false, plain(err)
	}
	s := newSession(ctx, with, stream)
	s.dialled = true
	defer s.end(nil)
	if err := r.attach(s); err != nil {
		return false, err
	}
	cause := plain(s.wait())
	r.detach(s, cause)
	return true, cause
}

// afterLimit is [time.AfterFunc] with a time that follows the line to a neighbour.
func (r *Runner) afterLimit(n *neighbour, base time.Duration, f func()) (stop func()) {
	limit, cancel := r.conf.Lines.Within(context.Background(), r.addressOf(n), base)
	keepFrom := context.AfterFunc(limit, f)
	return func() {
		keepFrom()
		cancel()
	}
}

func (r *Runner) addressOf(n *neighbour) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return n.address
}

// connect prepares a connection, which sets reached when TCP has got through.
func (r *Runner) connect(n *neighbour, reached *atomic.Bool) (*grpc.ClientConn, error) {
	address := r.addressOf(n)
	if address == "" {
		return nil, errors.New("the directory gives no gossip address")
	}
	creds := insecure.NewCredentials()
	if r.conf.ClientTLS != nil {
		c, err := r.conf.ClientTLS(mail.GUID(n.guid))
		if err != nil {
			return nil, err
		}
		creds = r.conf.Connections.Credentials(c)
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := r.conf.Dial(ctx, address)
		if err == nil {
			reached.Store(true)
		}
		return conn, err
	}
	return grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(creds), grpc.WithContextDialer(dial), grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		requestlimit.BoundAnswers(maxFrame, maxFrameWeight),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 2*busyTimeout + transport.LongestExtension}))
}

// open begins a stream and makes sure that it leads to the expected server.
func (r *Runner) open(ctx context.Context, conn *grpc.ClientConn, expected linkstate.GUID, offered *atomic.Bool) (frames, greeting, error) {
	stream, err := linkstatev1.NewGossipServiceClient(conn).Exchange(ctx)
	if err != nil {
		return nil, greeting{}, err
	}
	offered.Store(true)
	with, err := r.greet(caller{stream}, expected)
	return caller{stream}, with, err
}

// greet exchanges Hellos and checks that the expected server answered.
func (r *Runner) greet(stream frames, expected linkstate.GUID) (greeting, error) {
	if err := stream.Send(r.hello()); err != nil {
		_, err = stream.Recv() // gRPC tells the reason there
		return greeting{}, err
	}
	f, err := stream.Recv()
	if err != nil {
		return greeting{}, err
	}
	with, err := r.greeted(f)
	if err != nil {
		return greeting{}, err
	}
	if with.server != expected {
		return greeting{}, fmt.Errorf("server %s answered, expected %s", with.server, expected)
	}
	return with, nil
}

// plain removes gRPC's frame around a message.
func plain(err error) error {
	s, ok := status.FromError(err)
	if !ok || s == nil {
		return err
	}
	if s.Message() == "error reading from server: EOF" {
		return errPeerClosed
	}
	text, _ := transport.Cause(s.Message())
	return errors.New(text)
}

// caller adapts the stream of the calling side.
type caller struct {
	grpc.BidiStreamingClient[linkstatev1.ExchangeRequest, linkstatev1.ExchangeResponse]
}

func (c caller) Send(f *linkstatev1.Frame) error {
	return c.BidiStreamingClient.Send(&linkstatev1.ExchangeRequest{Frame: f})
}

func (c caller) Recv() (*linkstatev1.Frame, error) {
	m, err := c.BidiStreamingClient.Recv()
	return m.GetFrame(), err
}
