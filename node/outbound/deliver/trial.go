package deliver

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

// A trial measures losses with NOOP, which every version of a node and every other host answers. A node gets full packets. Exim ends
// a session after ten such commands, so a foreign host gets only a few short ones.
const (
	nodeRounds, hostRounds = 16, 8
	// noopsPerRound lines of noopLength octets fill two packets, and each is within the limit of RFC 5321 section 4.5.3.1.4.
	noopsPerRound, noopLength = 6, 480
)

// Try tests a link with a session that sends no message.
func (a *Agent) Try(ctx context.Context, hop mail.Hop, t mail.Trial) (r mail.TrialResult) {
	defer func() { r.Listed = t.Listed }()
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
	p, err := a.openTrial(opening, hop, t)
	if p == nil {
		return openingResult(opening, err)
	}
	r.Address = p.at.address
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
	now, _ := a.flowOf(p.socket)
	r.Line = now.since(flow{})
	if err != nil {
		r.Failure, r.Late = new(lost(err, "a trial")), errors.Is(err, os.ErrDeadlineExceeded)
		abort(p.socket)
		p.hangUp(err)
	} else {
		p.quit(p.limits.Quit)
	}
	return r
}

// openTrial returns neither a peer nor an error if the addresses in question have left DNS.
func (a *Agent) openTrial(ctx context.Context, hop mail.Hop, t mail.Trial) (*peer, error) {
	if !slices.Contains(hop.Hosts, t.Listed) {
		return a.open(ctx, hop, zap.DebugLevel)
	}
	hop.Hosts = []string{t.Listed}
	list, err := a.endpoints(ctx, hop)
	if list = slices.DeleteFunc(list, func(e endpoint) bool { return slices.Contains(t.Skip, e.address) }); err != nil || len(list) == 0 {
		return nil, err
	}
	list = slices.Concat(list[t.Turn%len(list):], list[:t.Turn%len(list)])
	return a.openAny(ctx, hop, list, inTurn(list), zap.DebugLevel)
}

// openingResult is the result of a trial that has ended with the opening of its connection. err may be nil.
func openingResult(opening context.Context, err error) mail.TrialResult {
	if err == nil {
		return mail.TrialResult{}
	}
	o := outcomeOf(err)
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
