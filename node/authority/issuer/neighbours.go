package issuer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"

	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// maxNeighbours keeps a token short enough to paste, and bounds the attempts of one join or renewal.
const maxNeighbours = 4

// Forward asks a neighbour for a connection to the issuer. config is for the connection to the neighbour, and
// prove returns the token proof for it.
type Forward func(ctx context.Context, via *issuerv1.Neighbour, config *tls.Config, prove Prove) (net.Conn, error)

// Prove returns the proof that [Issuer.AdmitApplicant] checks. It is empty for a host that shows a certificate.
type Prove func(tls.ConnectionState) ([]byte, error)

// neighboursOf lists the neighbours with a current certificate first, because many Servers may be added before
// their hosts join. The caller holds mu.
func (i *Issuer) neighboursOf(server string) []*issuerv1.Neighbour {
	if i.cfg.Neighbours == nil {
		return nil
	}
	certified := map[string]bool{}
	for _, der := range i.book.Issued {
		if c, err := x509.ParseCertificate(der); err == nil && i.now().Before(c.NotAfter) {
			certified[c.Subject.CommonName] = true
		}
	}
	var joined, others []*issuerv1.Neighbour
	for _, n := range i.cfg.Neighbours(server) {
		if certified[n.GetName()] {
			joined = append(joined, n)
		} else {
			others = append(others, n)
		}
	}
	return append(joined, others...)
}

// detour sends a petition through neighbours, after the direct connection has failed.
type detour struct {
	forward    Forward
	neighbours []*issuerv1.Neighbour
	tlsFor     func(*issuerv1.Neighbour) *tls.Config
	prove      Prove
	send       func(Dial) (*issuerv1.Reply, error)
}

// try returns the issuer's reply or refusal, or else the direct error with those of the neighbours.
func (d detour) try(ctx context.Context, direct error) (*issuerv1.Reply, error) {
	failed := direct
	for _, n := range d.neighbours[:min(len(d.neighbours), maxNeighbours)] {
		reply, err := d.through(ctx, n)
		if answered(err) {
			return reply, err
		}
		failed = fmt.Errorf("%w; through %s: %v", failed, n.GetName(), err)
	}
	return nil, failed
}

func (d detour) through(ctx context.Context, n *issuerv1.Neighbour) (*issuerv1.Reply, error) {
	// Each hop has a handshake of its own, so connectWithin would be too short for a slow WAN link.
	ctx, cancel := context.WithTimeout(ctx, greetWithin)
	defer cancel()
	conn, err := d.forward(ctx, n, d.tlsFor(n), d.prove)
	if err != nil {
		return nil, err
	}
	return d.send(func(context.Context, string) (net.Conn, error) { return conn, nil })
}

// answered reports whether a petition has reached its node.
func answered(err error) bool {
	_, refused := errors.AsType[refusal](err)
	return err == nil || refused
}

// askNeighbours also finds an issuer that has moved while the holder was off, because the neighbour chooses the target.
func (r *Renewer) askNeighbours(ctx context.Context, direct error) (*issuerv1.Reply, error) {
	neighbours := slices.Clone(r.Neighbours())
	rand.Shuffle(len(neighbours), func(a, b int) { neighbours[a], neighbours[b] = neighbours[b], neighbours[a] })
	return detour{
		forward: r.Forward, neighbours: neighbours,
		tlsFor: func(n *issuerv1.Neighbour) *tls.Config { return r.clientTLS(n.GetName(), r.Identity.Certificate()) },
		prove:  func(tls.ConnectionState) ([]byte, error) { return nil, nil },
		send:   func(dial Dial) (*issuerv1.Reply, error) { return r.askOver(ctx, dial, "") },
	}.try(ctx, direct)
}
