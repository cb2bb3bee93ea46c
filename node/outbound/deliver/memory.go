package deliver

import (
	"context"
	"errors"
	"io"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

var errNoMemory = errors.New("its large header or winmail.dat waits for memory until other such messages have been sent")

// reserve gets memory for the delivery in hand, since a message to many domains is held once for each
// connection. The claim is in the name of the next hop, so that a slow one cannot take the whole share.
func (s *session) reserve(octets int64) (err error) {
	if s.reserved == nil {
		s.flush() // the end of the message before must not wait too
		s.setScanning(true)
		defer s.setScanning(false)
	}
	s.reserved, err = s.agent.growClaim(s.ctx, s.reserved, s.peer.hop, octets)
	return err
}

// growClaim adds octets to a claim. If the claim is nil, it waits for a new one.
func (a *Agent) growClaim(ctx context.Context, claim *budget.Claim, hop mail.Hop, octets int64) (_ *budget.Claim, err error) {
	if claim != nil {
		err = claim.Grow(octets)
	} else {
		claim, err = a.opts.Memory.Take(ctx, budget.Accepted, hop.Name, octets)
	}
	if err != nil {
		return claim, errNoMemory
	}
	return claim, nil
}

// release gives the memory back once a delivery is written, because the host's reply may take minutes.
func (s *session) release(d *delivery) {
	if s.reserved != nil {
		s.reserved.Release()
		s.reserved = nil
		d.plan.content = nil
	}
}

// meteredContent reserves memory for a large header if anything reads it while the plan is made:
// a rewrite rule, a conversion or a signature.
type meteredContent struct {
	mail.Content
	meter *header.Meter // nil once the plan is made, because sending holds no header
}

func (c *meteredContent) Open() (io.ReadCloser, error) {
	r, err := c.Content.Open()
	if err != nil || c.meter == nil {
		return r, err
	}
	return struct {
		io.Reader
		io.Closer
	}{c.meter.Watch(r), r}, nil
}
