package forward

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"

	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// The pause between two probes of a blocked path doubles within these bounds.
	shortestProbePause = 10 * time.Second
	longestProbePause  = 10 * time.Minute
	// longestBackoff bounds the pause after forwarding has failed. gRPC dials a dead target every second, and each attempt costs handshakes.
	longestBackoff = 30 * time.Second
	// spareLife is less than the time for which a server waits for a handshake.
	spareLife = 10 * time.Second
	// When the direct path opens, a forwarded connection is closed once it is idle for moveWhenIdle, or after moveAtLast.
	moveWhenIdle = 2 * time.Second
	moveAtLast   = 5 * time.Minute
	forgetAfter  = time.Hour
)

// route is the state of a target whose direct path has failed. The Forwarder's mutex guards it.
type route struct {
	via   string // It is the latest neighbour, and empty unless the direct path is blocked.
	hops  []*hop
	spare net.Conn
	used  time.Time
	// changed is when the direct path closed or opened, or forwarding began to fail.
	changed, probed time.Time

	failingSince time.Time
	failure      error // of this node's own last attempt
	retry        time.Time
	tableVersion uint64 // at that attempt
}

// route is called with mu held.
func (f *Forwarder) route(to target) *route {
	if f.routes[to] == nil {
		f.routes[to] = &route{}
	}
	f.routes[to].used = time.Now()
	return f.routes[to]
}

// Via returns the neighbour through which this node reaches a server's admin API, or "".
func (f *Forwarder) Via(server string) string {
	s, _ := f.cfg.Configuration().Server(server)
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.routes[target{admin, server, directory.AdminAddress(s.Spec)}]; r != nil {
		return r.via
	}
	return ""
}

func (f *Forwarder) isBlocked(to target) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.routes[to] != nil && f.routes[to].via != ""
}

// beginAttempt returns a spare connection, or the reason not to try forwarding now, or neither.
func (f *Forwarder) beginAttempt(to target, own bool) (spare net.Conn, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.route(to)
	news := r.via != "" && r.tableVersion != f.table().Version()
	switch {
	case r.via == "" && to.service == admin && f.down(f.cfg.Configuration(), to.name):
		return nil, errNoRoute
	case !own:
	case r.spare != nil:
		spare, r.spare = r.spare, nil
	case time.Now().Before(r.retry) && !news:
		return nil, r.failure
	}
	return spare, nil
}

// keepSpare never keeps a connection that was opened with another origin's rights.
func (f *Forwarder) keepSpare(to target, own bool, conn net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.route(to)
	if !own || r.via == "" || r.spare != nil {
		_ = conn.Close()
		return
	}
	r.spare = conn
	time.AfterFunc(spareLife, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if r.spare == conn {
			r.spare = nil
			_ = conn.Close()
		}
	})
}

func (f *Forwarder) noteFailure(to target, own bool, err, directErr error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r, now := f.route(to), time.Now()
	if r.failingSince.IsZero() {
		r.failingSince, r.changed = now, now
	}
	if !own || errors.Is(err, errNoRoute) { // An attempt without a route has cost nothing.
		return
	}
	pause := now.Sub(r.failingSince) / 4
	if errors.Is(directErr, syscall.ECONNREFUSED) {
		pause = 4 * max(pause, time.Second)
	}
	r.failure, r.retry, r.tableVersion = err, now.Add(min(pause, longestBackoff)), f.table().Version()
}

func (f *Forwarder) noteForwarded(to target, h *hop) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.route(to)
	if r.via == "" {
		r.changed, r.probed = r.used, r.used
		f.cfg.Logger.Info("forwarding_started", zap.String("service", serviceName(to.service)), zap.String("target", to.name), zap.String("via", h.via))
	}
	r.via, r.hops = h.via, append(r.hops, h)
	h.viaWasUp = !f.down(f.cfg.Configuration(), h.via)
	r.failingSince, r.retry = time.Time{}, time.Time{}
}

func (f *Forwarder) noteDirect(to target) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.routes[to]
	if r == nil {
		return
	}
	if r.via != "" {
		r.via, r.changed = "", time.Now()
		f.cfg.Logger.Info("forwarding_stopped", zap.String("service", serviceName(to.service)), zap.String("target", to.name))
	}
	r.failingSince, r.retry = time.Time{}, time.Time{}
}

// reviewRoutes probes the blocked paths, and moves connections back to those that have opened. mu is held.
func (f *Forwarder) reviewRoutes(now time.Time) {
	lost := !f.search.due.IsZero()
	for to, r := range f.routes {
		r.hops = slices.DeleteFunc(r.hops, func(h *hop) bool { return h.open.Err() != nil })
		switch {
		case len(r.hops) == 0 && now.Sub(r.used) > forgetAfter:
			delete(f.routes, to)
		case r.via == "":
			r.closeIdle(now)
		// A forwarder may accept connections to etcd and deliver nothing.
		case r.probeDue(now), lost && to.service == etcd && now.Sub(r.probed) >= shortestProbePause:
			r.probed = now
			go f.probe(to)
		}
	}
}

// reviewHops closes the connections through a node that has failed or has moved to the perimeter. TCP cannot notice a
// process that hangs, because its kernel still answers. A node that link state has always called down is spared: it
// works, and only shares no link state with this node. mu is held.
func (f *Forwarder) reviewHops(conf *directory.Configuration, now time.Time) {
	for to, r := range f.routes {
		for _, h := range r.hops {
			down := f.down(conf, h.via)
			h.viaWasUp = h.viaWasUp || !down
			hangs := down && h.viaWasUp && h.idle(now)
			if hangs || to.service != admin && inPerimeter(conf, h.via) {
				h.cut()
			}
		}
	}
}

func (h *hop) idle(now time.Time) bool {
	return now.Sub(time.Unix(0, h.lastRead.Load())) >= moveWhenIdle
}

func (r *route) closeIdle(now time.Time) {
	for _, h := range r.hops {
		if h.idle(now) || now.Sub(r.changed) >= moveAtLast {
			h.cut()
		}
	}
}

func (r *route) probeDue(now time.Time) bool {
	longest := longestProbePause
	if !r.failingSince.IsZero() {
		longest = time.Minute // The direct path may be the only one left.
	}
	return now.Sub(r.probed) >= min(max(r.probed.Sub(r.changed), shortestProbePause), longest)
}

func (f *Forwarder) probe(to target) {
	ctx, cancel := context.WithTimeout(f.ctx, connectTimeout)
	defer cancel()
	if conn, err := f.cfg.Dial(ctx, to.address); err == nil {
		_ = conn.Close()
		f.noteDirect(to)
	}
}

func serviceName(s forwardv1.Service) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "SERVICE_"))
}
