package client

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/phrase"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// A watch that was cut off is resumed after rewatchFirst. The pause doubles up to rewatchLast.
const (
	rewatchFirst = 200 * time.Millisecond
	rewatchLast  = 2 * time.Second
)

// WatchLinkState calls tell for each change of link state until ctx ends. With all it begins with
// the present state. When the node stops answering it calls lost, waits for the node, and then
// tells what has changed in the meantime.
func WatchLinkState(ctx context.Context, conn grpc.ClientConnInterface, req *linkstatev1.WatchRequest, all bool,
	tell func(*linkstatev1.LinkChange) error, lost func(error),
) error {
	w := &watcher{known: make(map[statement]string), all: all, tell: tell}
	pause := rewatchFirst
	for {
		heard, err := w.listen(ctx, conn, req)
		if ctx.Err() != nil {
			return nil
		}
		if !w.begun || !endsWithRestart(err) {
			return err
		}
		if heard {
			pause = rewatchFirst
			lost(err)
		}
		if !pace.Sleep(ctx, pause) {
			return nil
		}
		pause = min(2*pause, rewatchLast)
	}
}

// endsWithRestart reports whether an error goes away when the node is back.
func endsWithRestart(err error) bool {
	code := status.Code(err)
	// A node cuts the connection of a withdrawn certificate without a word, and then refuses the next one.
	if code == codes.Unavailable && phrase.FaultOf(status.Convert(err).Message()) == phrase.FaultRejected {
		return false
	}
	return errors.Is(err, io.EOF) || code == codes.Unavailable || code == codes.Canceled || code == codes.Internal
}

// watcher remembers the state that it has seen, so that it reports only news after a pause.
type watcher struct {
	known map[statement]string
	all   bool
	begun bool
	tell  func(*linkstatev1.LinkChange) error
}

// statement identifies one fact of link state.
type statement struct{ server, connector, what string }

// listen reports changes until the stream ends. heard is true if the node sent anything.
func (w *watcher) listen(ctx context.Context, conn grpc.ClientConnInterface, req *linkstatev1.WatchRequest) (heard bool, err error) {
	stream, err := linkstatev1.NewLinkStateServiceClient(conn).Watch(ctx, req)
	if err != nil {
		return false, err
	}
	for {
		m, err := stream.Recv()
		if err != nil {
			return heard, err
		}
		heard = true
		for _, k := range w.news(m) {
			if err := w.tell(k); err != nil {
				return heard, err
			}
		}
		w.begun = true
	}
}

// news returns the changes that were not reported before. A snapshot is complete, so a statement
// that it lacks no longer holds.
func (w *watcher) news(m *linkstatev1.WatchResponse) []*linkstatev1.LinkChange {
	var out []*linkstatev1.LinkChange
	said := make(map[statement]bool)
	for _, k := range m.GetChanges() {
		s := statement{k.GetServer(), k.GetConnector(), k.GetWhat()}
		said[s] = true
		was, knew := w.known[s]
		if m.GetSnapshot() && knew {
			k.Was = was
		}
		appeared := !knew && (w.begun || w.all)
		changed := knew && was != k.GetNow()
		if !m.GetSnapshot() || appeared || changed {
			out = append(out, k)
		}
		w.known[s] = k.GetNow()
		if k.GetNow() == "" {
			delete(w.known, s)
		}
	}
	if !m.GetSnapshot() {
		return out
	}
	for s, was := range w.known {
		if !said[s] {
			out = append(out, &linkstatev1.LinkChange{TimeUnixMs: time.Now().UnixMilli(), Server: s.server, Connector: s.connector, What: s.what, Was: was})
			delete(w.known, s)
		}
	}
	return out
}
