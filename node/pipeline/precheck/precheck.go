// Package precheck finds recipients to whom mail could only bounce, so that RCPT is refused instead.
// It asks the categorizer and the routing table, and needs neither a spool nor queues.
package precheck

import (
	"fmt"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/local"
	"github.com/postroad/postroad/node/route"
)

// Check judges recipients for one server.
type Check struct {
	Category *categorize.Categorizer
	Routes   *route.Route
	// Full returns the refusal of a mailbox on this server that has no room, or nil.
	Full  func(t *mail.Target, size int64) *mail.Outcome
	Quota func(mail.Target) local.Quota
	// Announced returns the size limit of the smart hosts behind a hop, or 0. It may be nil.
	Announced func(mail.Hop) int64
	Log       *zap.Logger
}

// Forecast is the check for one transaction.
type Forecast struct {
	*Check
	env     mail.Envelope
	to      [1]mail.Recipient
	most    int             // the sender's own limit of recipients; 0: none
	reached map[string]bool // those who count for it so far
}

// Begin starts a transaction. size is what the client has declared, or 0.
func (p *Check) Begin(e *mail.Envelope, size int64) *Forecast {
	return p.BeginIn(new(Forecast), e, size)
}

// BeginIn is Begin in the memory of a forecast that is no longer needed.
func (p *Check) BeginIn(f *Forecast, e *mail.Envelope, size int64) *Forecast {
	f.Check = p
	f.most = p.Category.MaxRecipients(e)
	f.reached = nil
	f.env = mail.Envelope{From: e.From, Account: e.Account, Trusted: e.Trusted, SentSize: size, Resolved: e.Resolved, Scanned: e.Scanned, Recipients: f.to[:]}
	return f
}

func (f *Forecast) Counts() bool { return f.most > 0 }

func (f *Forecast) Recipient(to mail.Address) *mail.Outcome {
	f.to[0].Address = to
	r, err := f.Category.Precheck(&f.env)
	if err != nil {
		f.Log.Debug("recipient_not_foreseen", zap.Stringer("recipient", to), zap.Error(err))
		return nil // later it can be told
	}
	if o := f.Failure(r, f.env.SentSize); o != nil && !f.mayBeBound(r, f.env.SentSize) {
		return o
	}
	if !f.Counts() {
		return nil
	}
	return f.count(to, r.Targets)
}

// count takes all targets of a recipient, or none if that is too many.
func (f *Forecast) count(to mail.Address, targets []mail.Target) *mail.Outcome {
	var more []string
	for _, t := range targets {
		if key := t.Address.Key() + t.Foreign; !f.reached[key] {
			more = append(more, key)
		}
	}
	if len(f.reached)+len(more) > f.most {
		o := mail.Fail(mail.StatusTooMany, fmt.Sprintf("With %s the message would have more than the %d recipients that its sender is allowed.", to, f.most))
		return &o
	}
	if f.reached == nil {
		f.reached = map[string]bool{}
	}
	for _, key := range more {
		f.reached[key] = true
	}
	return nil
}

// Failure returns the permanent failure that mail to a recipient would end in with the
// current directory and routing table, at every priority; nil if there is none.
func (p *Check) Failure(r categorize.Result, size int64) *mail.Outcome {
	if len(r.Targets) == 0 {
		if len(r.Failed) == 0 {
			return nil
		}
		return &r.Failed[0].Outcome
	}
	t := r.Targets[0]
	if r.Shared || t.Destination.Place == mail.PlaceLocal {
		if o := p.tooLarge(r.Shared, t, size); o != nil || r.Shared {
			return o
		}
		return p.full(t, mail.Class{Sender: r.Sender}, size)
	}
	class := mail.Class{Sender: r.Sender}
	if size > 0 {
		class.Size = mail.SizeBound(size, p.Routes.SizeLimits())
	}
	var hop mail.Hop
	for _, class.Priority = range []mail.Priority{mail.PriorityNormal, mail.PriorityHigh, mail.PriorityLow} {
		if hop = p.Routes.Hop(t.Destination, class, nil); hop.Kind != mail.HopFail {
			return p.oversize(r, size)
		}
	}
	o := mail.Fail(hop.Status, hop.Reason)
	return &o
}

// tooLarge fails a message that is larger than the whole quota of the mailbox.
func (p *Check) tooLarge(group bool, t mail.Target, size int64) *mail.Outcome {
	if q := p.Quota(t).Size; !group && q > 0 && size > q {
		o := mail.Fail(mail.StatusTooLarge, "the message is larger than the whole mailbox may be")
		return &o
	}
	return nil
}

// full checks the mailbox if it is on this node.
func (p *Check) full(t mail.Target, class mail.Class, size int64) *mail.Outcome {
	if p.Routes.Hop(t.Destination, class, nil).Kind != mail.HopLocal {
		return nil // the store behind LMTP has a quota of its own
	}
	return p.Full(&t, size)
}
