package deliver

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// A trial measures losses with NOOP, which every version of a node and every other host answers. A node gets full packets. Exim ends
// a session after ten such commands, so a foreign host gets only a few short ones.
const (
	nodeRounds, hostRounds = 16, 8
	// noopsPerRound lines of noopLength octets fill two packets, and each is within the limit of RFC 5321 section 4.5.3.1.4.
	noopsPerRound, noopLength = 6, 480
)

// Try tests a link with a session that sends no message. Like a delivery, it moves a host that fails behind the others.
func (a *Agent) Try(ctx context.Context, hop mail.Hop, t mail.Trial) (r mail.TrialResult) {
	opening := ctx
	if t.Within > 0 {
		var cancel context.CancelFunc
		opening, cancel = withPatience(ctx, t.Within, t.Delay)
		defer cancel()
	}
	if usesGraph(hop) {
		_, err := a.checkGraph(opening, hop)
		return openingResult(opening, err)
	}
	p, err := a.open(opening, hop, zap.DebugLevel)
	if err != nil {
		return openingResult(opening, err)
	}
	stop := context.AfterFunc(ctx, func() { abort(p.socket) })
	defer stop()
	if p.node && t.Within > 0 {
		line, _ := a.flowOf(p.socket)
		step := t.Within + 2*line.leastDelay
		p.limits.Mail, p.limits.Rcpt, p.limits.Quit, p.wire.block = step, step, min(p.limits.Quit, step), step
	}
	if t.Padded {
		err = p.pad()
	}
	if err == nil && len(t.To) > 0 && !p.node {
		r.Failure, err = a.offerAddresses(p, t)
	}
	now, _ := a.flowOf(p.socket)
	r.Line = now.since(flow{})
	if err != nil {
		r.Failure, r.Late = new(lost(err, "a trial")), errors.Is(err, os.ErrDeadlineExceeded)
		abort(p.socket)
		p.hangUp(err)
	} else {
		p.quit(p.limits.Quit)
	}
	if r.Failure != nil {
		a.unreliable.troubled(hop.Name, p.at.address, a.opts.Clock())
		a.strikes.deferred(hop, p.at, "", a.opts.Clock())
	}
	return r
}

// openingResult is the result of a trial that has ended with the opening of its connection. err may be nil.
func openingResult(opening context.Context, err error) mail.TrialResult {
	if err == nil {
		return mail.TrialResult{}
	}
	o := mail.Defer(mail.StatusNoAnswer, err.Error())
	if c, ok := errors.AsType[*ConnectError](err); ok {
		o = c.Outcome
	}
	return mail.TrialResult{Failure: new(inTime(opening, o)), Late: o.Reply == nil && (opening.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded))}
}

// pad sends packets that mean nothing, a few in each round trip, so that they fill no line.
func (p *peer) pad() error {
	rounds, lines, line := hostRounds, 1, "NOOP\r\n"
	if p.node {
		rounds, lines, line = nodeRounds, noopsPerRound, "NOOP "+strings.Repeat("x", noopLength)+"\r\n"
	}
	for range rounds {
		if _, err := p.out.WriteString(strings.Repeat(line, lines)); err != nil {
			return err
		}
		if err := p.out.Flush(); err != nil {
			return err
		}
		for range lines {
			if _, err := p.await(p.limits.Mail); err != nil {
				return err
			}
		}
	}
	return nil
}

// offerAddresses sends MAIL, and RCPT until the host accepts or judges a recipient. Otherwise it returns the deferral that
// proves least.
func (a *Agent) offerAddresses(p *peer, t mail.Trial) (*mail.Outcome, error) {
	tr := &mail.Transaction{Envelope: &mail.Envelope{From: t.From, Received: a.opts.Clock()}, Content: noContent{}}
	for i, to := range t.To {
		tr.Envelope.Recipients = append(tr.Envelope.Recipients, mail.Recipient{Address: to})
		tr.Targets = append(tr.Targets, mail.Target{Address: to, Recipient: i})
	}
	s := &session{agent: a, peer: p, lmtp: p.hop.Kind == mail.HopLMTP}
	d := newDelivery(tr)
	var err error
	if d.plan, err = a.forChecks().makePlan(tr, &p.receiver, a.opts.Clock(), func(int64) error { return nil }); err != nil || d.plan.refusal != nil {
		return nil, nil // these addresses cannot be offered to this host, which is no fault of the link
	}
	troubled := func(o mail.Outcome) bool {
		return s.ownTrouble(o.Reply, o.Command) || s.culprit(o.Reply, o.Command) == codes.AnAddress
	}
	var ofAddress *mail.Outcome
	f := &flight{d: d, plan: &d.plan}
	o, err := p.try(p.limits.Mail, s.appendMail(nil, f))
	o.Command = mail.CommandMail
	if err != nil || o.Result != mail.Delivered && !troubled(o) {
		return nil, err
	}
	for i := 0; i < len(t.To) && (o.Result == mail.Delivered || o.Command == mail.CommandRcpt && o.Reply.Code != 421); i++ {
		if d.plan.check(s.wireAddress(&d.plan.targets[i])) != nil {
			return nil, nil
		}
		p.phase = PhaseRcpt
		if o, err = p.try(p.limits.Rcpt, s.appendRcpt(nil, f, i)); err != nil || !troubled(o) {
			return nil, err
		}
		if !s.ownTrouble(o.Reply, o.Command) && ofAddress == nil {
			ofAddress = new(o)
		}
	}
	return cmp.Or(ofAddress, &o), nil
}

// noContent is the content of a transaction that ends before it.
type noContent struct{}

func (noContent) Open() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("\r\n")), nil }
func (noContent) Size() int64                  { return 2 }
