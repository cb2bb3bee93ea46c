package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/postroad/postroad/internal/tcpline"
	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// StreamCost estimates the memory of a busy stream in octets: two buffers, two TLS connections and their goroutines.
	StreamCost = 192 << 10
	bufferSize = 16 << 10
	// issuerStreamLife is more than a join or a renewal may take.
	issuerStreamLife = 2 * time.Minute
	// offGrace lets the change that turns forwarding off reach the nodes that follow etcd through a stream. A node that
	// missed it would defer unknown recipients, and its doctor could not name the cause.
	offGrace = 2 * time.Second
)

var errBusy = errors.New("the node is forwarding too many connections; try again later")

func (f *Forwarder) addStream(h *hop, r request) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.streams) >= f.cfg.MaxStreams || f.byOrigin[r.origin] >= r.share(f.cfg.MaxStreams) {
		return errBusy
	}
	if r.service == admin {
		if f.adminStreams >= f.cfg.MaxStreams*3/4 { // The rest is reserved for etcd and renewals.
			return errBusy
		}
		f.adminStreams++
	}
	f.streams[h] = r
	f.byOrigin[r.origin]++
	return nil
}

func (f *Forwarder) removeStream(h *hop) {
	f.mu.Lock()
	defer f.mu.Unlock()
	origin := f.streams[h].origin
	if f.streams[h].service == admin {
		f.adminStreams--
	}
	delete(f.streams, h)
	f.byOrigin[origin]--
	if f.byOrigin[origin] == 0 {
		delete(f.byOrigin, origin)
	}
}

// reviewStreams ends the streams that a new configuration would refuse. A stream to etcd that only the setting
// forbids lasts for offGrace. mu is held.
func (f *Forwarder) reviewStreams(conf *directory.Configuration, now time.Time) {
	if conf.Forwards() {
		f.offSince = time.Time{}
	} else if f.offSince.IsZero() {
		f.offSince = now
	}
	inGrace := !conf.Forwards() && now.Sub(f.offSince) < offGrace
	for h, r := range f.streams {
		if r.conf == conf {
			continue
		}
		r.conf = conf
		if inGrace && r.service == etcd && r.checkRights() == nil {
			continue
		}
		f.streams[h] = r
		if _, err := decide(r); err != nil {
			h.cut()
		}
	}
}

// serve carries an admitted stream until it ends.
func (f *Forwarder) serve(h *hop, r request, to target, onward *forwardv1.Open) {
	defer f.removeStream(h)
	if to.service == callback {
		_ = writeMessage(h, &forwardv1.Reply{}) // awaitCallback drops a broken connection.
		f.keepCallback(r.sender.name, h)
		return
	}
	if to.service == offer {
		_ = writeMessage(h, &forwardv1.Reply{}) // A broken connection fails when it is used.
		f.keepLead(lead{Neighbour: Neighbour{Name: r.sender.name}, offered: h})
		return
	}
	defer h.cut()
	if to.service == probe {
		_ = writeMessage(h, &forwardv1.Reply{}) // The caller asks again if it gets no reply.
		return
	}
	if to.service == issuer {
		defer time.AfterFunc(issuerStreamLife, h.cut).Stop()
	}
	if _, issuing := f.cfg.Identity.Issuer(); to.service == issuer && issuing == r.self && f.cfg.ServeIssuer != nil {
		if writeMessage(h, &forwardv1.Reply{}) == nil {
			f.cfg.ServeIssuer(h)
		}
		return
	}
	next, err := f.dialOnward(h.open, to, onward)
	if err != nil {
		refuse(h, err)
		return
	}
	context.AfterFunc(h.open, func() { _ = next.Close() })
	flow, _ := tcpline.FlowOf(next)
	if writeMessage(h, &forwardv1.Reply{RoundTripUs: uint32(flow.Smoothed.Microseconds())}) == nil {
		go func() { pump(next, h); h.cut() }()
		pump(h, next)
	}
}

func (f *Forwarder) dialOnward(ctx context.Context, to target, onward *forwardv1.Open) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	switch {
	case to.service == issuer:
		return f.throughNeighbour(ctx, onward)
	case to.service == admin && to.name == f.cfg.Self:
		f.mu.Lock()
		address := f.ownAdmin
		f.mu.Unlock()
		return f.cfg.Dial(ctx, address)
	}
	return f.dial(ctx, to, onward)
}

// pump hides the connections' own methods for copying, which would bring larger buffers.
func pump(to io.Writer, from io.Reader) {
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, bufferSize))
}
