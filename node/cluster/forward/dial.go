package forward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
	"github.com/postroad/postroad/store/directory"
)

// afterRefusal is how long a refused dial waits for forwarding. Most refusals come from a stopped service, and only some from a firewall.
const afterRefusal = 100 * time.Millisecond

var errNoRoute = errors.New("no neighbour that is up can forward the connection")

// DialAdmin connects to the admin API of the Server with that "host:port".
func (f *Forwarder) DialAdmin(ctx context.Context, address string) (net.Conn, error) {
	conf := f.cfg.Configuration()
	f.mu.Lock()
	name, known := f.graphOf(conf).byAdminAddress[address]
	f.mu.Unlock()
	if known && internal(conf, f.cfg.Self) {
		return f.originate(ctx, target{admin, name, address})
	}
	return f.cfg.Dial(ctx, address)
}

// DialEtcd connects to the client port of a member of etcd.
func (f *Forwarder) DialEtcd(ctx context.Context, address string) (net.Conn, error) {
	if !slices.Contains(f.cfg.Members(), address) {
		return f.cfg.Dial(ctx, address)
	}
	return f.originate(ctx, target{etcd, address, address})
}

// DialIssuer connects to an admin port for a renewal. It dials directly if it knows that the issuer has another address.
func (f *Forwarder) DialIssuer(ctx context.Context, address string) (net.Conn, error) {
	_, name := f.cfg.Identity.Issuer()
	if s, known := f.cfg.Configuration().Server(name); known && directory.AdminAddress(s.Spec) != address {
		return f.cfg.Dial(ctx, address)
	}
	return f.originate(ctx, target{service: issuer, address: address})
}

func (f *Forwarder) originate(ctx context.Context, to target) (net.Conn, error) {
	conn, err := f.dial(ctx, to, &forwardv1.Open{Service: to.service, Name: to.name})
	if _, forwarded := conn.(*hop); forwarded {
		return f.cfg.Lines.Measuring(func(context.Context, string) (net.Conn, error) { return conn, nil })(ctx, to.address)
	}
	return conn, err
}

// dial connects to a target, for this node or for the origin in open.
func (f *Forwarder) dial(ctx context.Context, to target, open *forwardv1.Open) (net.Conn, error) {
	if f.isLocal(to) {
		return f.cfg.Dial(ctx, to.address)
	}
	returned := make(chan struct{})
	defer close(returned)
	if !f.isBlocked(to) {
		return f.directFirst(ctx, to, open, returned)
	}
	select {
	case o := <-f.fallBack(to, open, nil, returned):
		return o.conn, o.err
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}
}

// isLocal reports whether a target is on this host. At a neighbour, a loopback address would lead somewhere else.
func (f *Forwarder) isLocal(to target) bool {
	host := hostOf(to.address)
	return host == "localhost" || net.ParseIP(host).IsLoopback() || to.service == etcd && serverAt(f.cfg.Configuration(), to.address) == f.cfg.Self
}

// directFirst races the direct path against forwarding, because firewalls drop packets silently. If both fail, it
// returns the error of the direct path.
func (f *Forwarder) directFirst(ctx context.Context, to target, open *forwardv1.Open, returned <-chan struct{}) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dial := f.cfg.Dial
	if len(open.GetPath()) > 0 {
		dial = f.cfg.Lines.Limiting(dial, connectTimeout)
	}
	direct := inBackground(returned, func() (net.Conn, error) { return dial(ctx, to.address) }, func(c net.Conn) { _ = c.Close() })
	var forwarded <-chan outcome
	var o outcome
	select {
	case o = <-direct:
	case <-time.After(f.headStart(to.address)):
		forwarded = f.fallBack(to, open, nil, returned)
		select {
		case o = <-direct:
		case o = <-forwarded:
			if o.err == nil {
				return o.conn, nil
			}
			o = <-direct
			cancel() // Forwarding has failed already.
		}
	}
	if o.err == nil {
		f.noteDirect(to)
		return o.conn, nil
	}
	if forwarded == nil && ctx.Err() == nil {
		forwarded = f.fallBack(to, open, o.err, returned)
	}
	return awaitFallback(ctx, forwarded, o.err)
}

func awaitFallback(ctx context.Context, forwarded <-chan outcome, directErr error) (net.Conn, error) {
	var giveUp <-chan time.Time
	if errors.Is(directErr, syscall.ECONNREFUSED) {
		giveUp = time.After(afterRefusal)
	}
	select {
	case o := <-forwarded:
		if o.err == nil {
			return o.conn, nil
		}
	case <-giveUp:
	case <-ctx.Done():
	}
	return nil, directErr
}

// fallBack opens a forwarded connection. The handshakes of a slow path can take longer than any caller waits,
// so the attempt outlives its caller, and its connection serves the next one.
func (f *Forwarder) fallBack(to target, open *forwardv1.Open, directErr error, returned <-chan struct{}) <-chan outcome {
	own := len(open.GetPath()) == 0
	return inBackground(returned, func() (net.Conn, error) {
		if !own {
			defer f.attempts.Add(-1)
			if f.attempts.Add(1) > int64(f.cfg.MaxStreams) {
				return nil, errBusy
			}
		}
		if spare, err := f.beginAttempt(to, own); spare != nil || err != nil {
			return spare, err
		}
		ctx, cancel := context.WithTimeout(f.ctx, openTimeout)
		defer cancel()
		h, err := f.throughNeighbour(ctx, open)
		if err != nil {
			f.noteFailure(to, own, err, directErr)
			return nil, err
		}
		if conn := f.secondChance(to, h, directErr); conn != nil {
			h.cut()
			f.noteDirect(to)
			return conn, nil
		}
		f.noteForwarded(to, h)
		return h, nil
	}, func(conn net.Conn) { f.keepSpare(to, own, conn) })
}

// secondChance dials directly once more before a path counts as blocked. A packet may have been lost, or the target may just have started.
func (f *Forwarder) secondChance(to target, forwarded *hop, directErr error) net.Conn {
	if f.isBlocked(to) {
		return nil
	}
	flow, _ := forwarded.Flow()
	timeout := headStart/3 + 2*max(flow.Smoothed, f.cfg.Lines.RoundTrip(to.address))
	if directErr != nil {
		timeout += time.Second // This path fails without silence, so waiting costs nothing.
	}
	ctx, cancel := context.WithTimeout(f.ctx, min(timeout, connectTimeout))
	defer cancel()
	conn, _ := f.cfg.Dial(ctx, to.address)
	return conn
}

// throughNeighbour asks the best neighbour, and the next ones if it fails or is slow.
func (f *Forwarder) throughNeighbour(ctx context.Context, open *forwardv1.Open) (*hop, error) {
	list := f.withLeads(f.nextHops(open), open)
	if len(list) == 0 {
		return nil, errNoRoute
	}
	h, _, err := race(ctx, len(list), 3*f.headStart(list[0].Gossip), func(ctx context.Context, i int) (*hop, error) {
		open := proto.CloneOf(open)
		open.Detoured = open.Detoured || list[i].detour
		open.AnyMember = list[i].unlisted
		h, err := f.connectTo(ctx, list[i])
		if err != nil { // The cause is not wrapped, because a neighbour's closed port is not the target's.
			return nil, fmt.Errorf("cannot reach the neighbour %s (%s)", list[i].Name, causeOf(err))
		}
		if err := h.ask(ctx, open); err != nil {
			f.checkRevocation(revocationIn(err))
			return nil, fmt.Errorf("via %s: %w", list[i].Name, err)
		}
		h.via, h.unlisted = list[i].Name, list[i].unlisted
		return h, nil
	})
	return h, err
}

func causeOf(err error) string {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "its ports are closed"
	}
	if number, ok := errors.AsType[syscall.Errno](err); ok {
		return number.Error()
	}
	return err.Error()
}
