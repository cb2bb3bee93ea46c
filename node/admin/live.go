package admin

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/observe/livelog"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
)

const (
	// pulse is how often a live stream says something even if it has no lines. A node that
	// misses three pulses counts as silent, although its connection may look sound.
	pulse = 2 * time.Second
	// askAgain is the pause before a silent node is asked again.
	askAgain = time.Second
	// gathering is the pause after a batch. It spares a busy node a wake-up for each line.
	gathering = 20 * time.Millisecond
)

// batch is the lines of a live stream that travel together.
type batch[L any] struct {
	lines    []L
	progress *logv1.Progress
}

func (b *batch[L]) add(more batch[L]) {
	b.lines = append(b.lines, more.lines...)
	b.progress.Notices = append(b.progress.Notices, more.progress.GetNotices()...)
	maps.Copy(b.progress.Positions, more.progress.GetPositions())
}

func noticed[L any](n *logv1.Notice) batch[L] {
	return batch[L]{progress: &logv1.Progress{Notices: []*logv1.Notice{n}}}
}

// live is a stream of lines from one node or from all, such as the log or an SMTP trace.
//
// Each node has a ring, which drops lines if its reader is slow. On the way from there to the
// caller every step waits for the next, so a slow caller costs one batch for each node.
type live[L any] struct {
	s        *Server
	node     string
	allNodes bool
	// once ends the stream after the first batch.
	once  bool
	after map[string]uint64
	// own passes this node's batches to emit, the first one at once, until emit returns false.
	own func(ctx context.Context, emit func(batch[L]) bool)
	// ask opens the same stream on another node, from a position on.
	ask func(ctx context.Context, conn grpc.ClientConnInterface, node string, after uint64) (recv func() (batch[L], error), err error)
	// send gives a batch to the caller. The first batch has the first lines of all nodes.
	send func(b batch[L], first bool) error
}

// errRenew ends a stream without an error, so that the caller opens a new one with a fresh signature.
var errRenew = errors.New("the administrator's signature is too old for a node that has returned")

// ending returns the error for the caller of a stream whose context has ended.
func ending(ctx context.Context) error {
	if s, ok := status.FromError(context.Cause(ctx)); ok {
		return s.Err()
	}
	return nil
}

// run serves the stream until the caller leaves or this node stops.
func (l *live[L]) run(ctx context.Context) error {
	self := l.s.cfg.Node.Status().GetName()
	if !l.allNodes && l.node != "" && l.node != self {
		if _, err := l.s.peers.find(l.node, "node: "+unknownServer); err != nil {
			return err
		}
	}
	var sources sync.WaitGroup
	defer sources.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	// Each source sends its first batch to firsts, so that no later batch can be taken for it.
	firsts, batches := make(chan batch[L]), make(chan batch[L])
	started := map[string]bool{}
	start := func(to chan batch[L]) {
		for _, name := range l.nodes(self) {
			if started[name] {
				continue
			}
			started[name] = true
			emit := emitter(ctx, to, batches)
			if name == self {
				sources.Go(func() { l.own(ctx, emit) })
			} else {
				sources.Go(func() { l.relay(ctx, end, name, emit) })
			}
		}
	}
	start(firsts)
	first := batch[L]{progress: &logv1.Progress{Positions: map[string]uint64{}}}
	for range started {
		select {
		case b := <-firsts:
			first.add(b)
		case <-ctx.Done():
			return ending(ctx)
		}
	}
	if err := l.send(first, true); err != nil || l.once {
		return err
	}
	tick := time.NewTicker(pulse)
	defer tick.Stop()
	for {
		var b batch[L]
		select {
		case b = <-batches:
		case <-tick.C:
			start(batches) // A server may have been added.
		case <-ctx.Done():
			return ending(ctx)
		case <-l.s.stopping:
			return status.Error(codes.Unavailable, "the node stops")
		}
		if err := l.send(b, false); err != nil {
			return err
		}
	}
}

// nodes returns the names of the nodes that the stream is about.
func (l *live[L]) nodes(self string) []string {
	if !l.allNodes && l.node != "" {
		return []string{l.node}
	}
	names := []string{self}
	if l.allNodes {
		for _, p := range l.s.peers.list() {
			names = append(names, p.Name)
		}
	}
	return names
}

// emitter returns a function that sends one batch to first and all further batches to rest.
func emitter[L any](ctx context.Context, first, rest chan<- batch[L]) func(batch[L]) bool {
	to := first
	return func(b batch[L]) bool {
		select {
		case to <- b:
			to = rest
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// relay passes on the stream of another node. It reports when that node falls silent, and asks
// it again until it answers.
func (l *live[L]) relay(ctx context.Context, end context.CancelCauseFunc, node string, emit func(batch[L]) bool) {
	position := l.after[node]
	silent := false
	wasAway := false
	for {
		err := l.listen(ctx, node, position, func(b batch[L]) bool {
			if b.progress == nil {
				return true // It is only a pulse.
			}
			if silent {
				b.progress.Notices = slices.Insert(b.progress.Notices, 0, &logv1.Notice{Node: node, Kind: logv1.NoticeKind_NOTICE_KIND_BACK})
			}
			if p, ok := b.progress.GetPositions()[node]; ok {
				position = p
			}
			silent = false
			return emit(b)
		})
		code := status.Code(err)
		switch {
		case code == codes.PermissionDenied && wasAway:
			end(errRenew)
		case !l.allNodes && code == codes.PermissionDenied:
			end(err)
		case !l.allNodes && code == codes.Unimplemented:
			end(status.Errorf(codes.Unavailable, "%s: %s", node, l.silence(err)))
		}
		if ctx.Err() != nil || l.once && errors.Is(err, io.EOF) {
			return
		}
		if !silent && !emit(noticed[L](&logv1.Notice{Node: node, Kind: logv1.NoticeKind_NOTICE_KIND_SILENT, Reason: l.silence(err)})) {
			return
		}
		if code == codes.PermissionDenied {
			return // Asking again would only fill that node's log with refusals.
		}
		silent, wasAway = true, true
		if !pace.Sleep(ctx, askAgain) {
			return
		}
	}
}

// errNoPulse is the reason for a node that is connected and says nothing.
var errNoPulse = errors.New("no answer in time")

// listen reads one stream of another node to its end. The time that emit takes does not count
// against that node.
func (l *live[L]) listen(ctx context.Context, node string, after uint64, emit func(batch[L]) bool) (err error) {
	to, err := l.s.peers.find(node, unknownServer)
	if err != nil {
		return err
	}
	conn, release, err := l.s.peers.conn(to)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithCancelCause(onBehalf(ctx))
	defer cancel(nil)
	slow := l.s.peers.lines.Longest(to.Address, l.s.peers.timeout)
	watchdog := time.AfterFunc(min(slow, max(l.s.peers.timeout, handshakeTimeout)), func() { cancel(errNoPulse) })
	defer watchdog.Stop()
	recv, err := l.ask(ctx, redialing{conn}, node, after)
	for err == nil {
		var b batch[L]
		if b, err = recv(); err != nil {
			break
		}
		watchdog.Stop()
		if !emit(b) {
			return ctx.Err()
		}
		watchdog.Reset(max(3*pulse, l.s.peers.timeout, min(slow, 6*pulse)))
	}
	if errors.Is(context.Cause(ctx), errNoPulse) {
		return errNoPulse
	}
	return err
}

// silence says why a node does not answer.
func (l *live[L]) silence(err error) string {
	reason := plain(err, l.s.peers.timeout)
	if phrase.ConnectionLost.Begins(reason) {
		return "the connection was lost"
	}
	return reason
}

// drain passes the items of a ring to emit as they come, beginning after a position. lines selects
// and converts the items of one page, and first says whether that page is the first.
func drain[T, L any](ctx context.Context, ring *livelog.Ring[T], node string, after uint64, lines func(items []T, first bool) []L, emit func(batch[L]) bool) {
	for first := true; ; first = false {
		page := ring.After(after)
		after = page.Position
		b := batch[L]{lines(page.Items, first), &logv1.Progress{Positions: map[string]uint64{node: after}}}
		if page.Dropped > 0 {
			b.progress.Notices = []*logv1.Notice{{Node: node, Kind: logv1.NoticeKind_NOTICE_KIND_DROPPED, Dropped: page.Dropped}}
		}
		if !emit(b) {
			return
		}
		select {
		case <-page.More:
			time.Sleep(gathering)
		case <-ctx.Done():
			return
		}
	}
}

// receiver returns a function that reads the batches of a stream from another node.
func receiver[L, R any, P interface {
	*R
	GetLines() []L
	GetProgress() *logv1.Progress
}](stream grpc.ServerStreamingClient[R]) func() (batch[L], error) {
	return func() (batch[L], error) {
		m, err := stream.Recv()
		return batch[L]{P(m).GetLines(), P(m).GetProgress()}, err
	}
}
