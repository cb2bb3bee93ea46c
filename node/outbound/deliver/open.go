package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/postroad/postroad/internal/dialfault"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
)

// open tries the hop's addresses in order, and returns the first session that is ready for MAIL. If all
// fail, it returns the error that stands for the hop. Failures are logged at level, which is low for
// probes because they repeat while a link is down.
func (a *Agent) open(ctx context.Context, hop mail.Hop, level zapcore.Level) (*peer, error) {
	return a.openInstead(ctx, hop, nil, level)
}

// openInstead is like open. If left is not nil, it tries only the hosts that may stand in for that one.
func (a *Agent) openInstead(ctx context.Context, hop mail.Hop, left *firstHost, level zapcore.Level) (*peer, error) {
	list, err := a.endpoints(ctx, hop)
	if err != nil {
		return nil, err
	}
	all := list
	if left != nil {
		if list = a.standIns(hop, all, left); len(list) == 0 {
			return nil, refuse(mail.Defer(mail.StatusNoAnswer, "no other host is known for "+hop.Name))
		}
	}
	if a.log.Core().Enabled(zap.DebugLevel) {
		var hosts []string
		for _, at := range list {
			hosts = append(hosts, at.remote())
		}
		a.log.Debug("hosts_found", zap.String("next_hop", hop.Name), zap.String("hosts", strings.Join(hosts, ", ")))
	}
	var failed, unproven, busy error
	prover := a.prover(hop)
	// These are the ranks of a smart host that is busy with our other connections, and of one that may be back in a moment.
	crowded, failing := len(hop.Hosts), len(hop.Hosts)
	for i, at := range list {
		if rank(hop, at) > crowded {
			continue
		}
		at.hasSuccessor = i+1 < len(list) && !a.strikes.down(hop, at, a.opts.Clock())
		if at.smart && unproven != nil {
			continue // a smart host might deliver to the host that has just failed DANE or MTA-STS
		}
		p, err := prover.connect(ctx, at)
		if err == nil {
			a.log.Debug("connection_opened", zap.String("next_hop", hop.Name), zap.String("virtual_server", hop.VirtualServerName),
				zap.String("remote", p.remote), zap.Bool("tls", p.tls))
			p.others = all
			return p, nil
		}
		if isUnproven(err) && ctx.Err() == nil {
			// The address is not marked unreliable, because it may be fine for other domains, and must
			// stay ahead of the smart hosts.
			unproven = cmp.Or(unproven, err)
			continue
		}
		if c, ok := err.(*ConnectError); ok && c.Temporary && c.Outcome.Reply != nil {
			busy = err
		}
		if ctx.Err() != nil {
			level = zap.DebugLevel // we have cancelled the attempt ourselves
		}
		a.log.Log(level, "connection_failed", zap.String("next_hop", hop.Name), zap.String("virtual_server", hop.VirtualServerName),
			zap.String("remote", at.remote()), zap.Error(err))
		a.unreliable.failed(at.address, a.opts.Clock())
		if !a.strikes.failed(hop, at, err, a.opts.Clock()) {
			crowded = rank(hop, at)
		}
		if rank(hop, at) <= failing { // a backup's refusal must not stand for such a host
			failed = worse(failed, err)
		}
		if !a.strikes.down(hop, at, a.opts.Clock()) {
			failing = min(failing, rank(hop, at))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if unproven != nil {
		// A temporary refusal wins, because that host may be taking mail over other connections.
		return nil, cmp.Or(busy, unproven)
	}
	return nil, failed
}

// errPlainNext asks connect for another try without STARTTLS.
var errPlainNext = errors.New("TLS failed")

// connect opens a session with one endpoint. If opportunistic TLS fails, it connects again in the clear,
// and skips STARTTLS at that address for a while.
func (a *Agent) connect(ctx context.Context, hop mail.Hop, at endpoint) (*peer, error) {
	knownWeak := a.unreliable.weakSuites.holds(at.address, a.opts.Clock())
	at.weakSuites = knownWeak
	at.smallPackets = a.unreliable.stalling.holds(at.address, a.opts.Clock())
	p, err := a.connectOnce(ctx, hop, at)
	for a.adapt(err, &hop, &at) {
		p, err = a.connectOnce(ctx, hop, at)
	}
	if err == nil && at.weakSuites && !knownWeak {
		if suite, weak := p.weakSuite(); weak {
			a.log.Info("tls_weak_suite", zap.String("next_hop", hop.Name), zap.String("remote", at.remote()), zap.String("suite", suite))
			a.unreliable.weakSuites.note(at.address, a.opts.Clock())
		}
	}
	if errors.Is(err, errPlainNext) {
		a.log.Info("tls_failed_continuing_in_the_clear", zap.String("next_hop", hop.Name), zap.String("remote", at.remote()), zap.Error(err))
		hop.Options.TLS = mail.TLSNone
		hop.Options.Joins = false
		if p, err = a.connectOnce(ctx, hop, at); err == nil {
			a.unreliable.brokenTLS.note(at.address, a.opts.Clock())
		}
	}
	return p, err
}

// adapt changes how the endpoint is tried, if the error asks for that, and says whether it did.
// No error asks for the same change twice.
func (a *Agent) adapt(err error, hop *mail.Hop, at *endpoint) bool {
	switch {
	case errors.Is(err, errFullHandshake):
		at.fullHandshake = true
	case errors.Is(err, errSmallPacketsNext):
		a.noteStall(*hop, *at, errSmallPacketsNext.Error(), stallCure)
		at.smallPackets = true
	case errors.Is(err, errNewTokenNext):
		at.newToken = true
	case errors.Is(err, errWeakNext):
		at.weakSuites = true
	case errors.Is(err, errNotImplicit):
		at.mayBePlain = hop.Options.TLS == mail.TLSOpportunistic && hop.Options.Account == ""
		at.greetsInClear = true
		hop.Options.TLS = max(hop.Options.TLS, mail.TLSRequired)
	default:
		return false
	}
	return true
}

func (a *Agent) connectOnce(ctx context.Context, hop mail.Hop, at endpoint) (*peer, error) {
	set := a.settings(hop)
	limits := a.limits(&set, hop)
	if at.hasSuccessor && hop.Kind == mail.HopSmartHost && set.Timeouts.Greeting <= 0 {
		limits.Greeting = min(limits.Greeting, mail.HostPatience)
	}
	tap := a.record(ctx, &set, hop, at)
	if tap.Heard() {
		tap.Say(dialog.Connect, "connecting to "+at.remote())
	}
	opening := mail.OpeningOf(ctx)
	if opening != nil && hop.Kind == mail.HopNode {
		limits.Connect += 2 * opening.Delay() // a full buffer may lose the first packet
	}
	began := time.Now()
	dctx, cancel := context.WithTimeout(ctx, limits.Connect)
	conn, err := a.dial(dctx, &set, hop, at)
	cancel()
	if ctx.Err() == nil {
		a.dials.note(hop, at, err, a.opts.Clock)
	}
	if err != nil {
		o := mail.Defer(mail.StatusNoAnswer, notConnected(err, time.Since(began)))
		o.Remote = at.remote()
		o.At = a.opts.Clock()
		tap.Say(dialog.Close, o.Text)
		return nil, &ConnectError{Outcome: o, Temporary: true, Err: err}
	}
	p := newPeer(hop, at, conn, limits, tap)
	p.set = set
	if opening != nil {
		defer a.measureOpening(p, opening)()
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if err := a.greet(ctx, p); err != nil {
		p.dismiss(err)
		return nil, a.asConnectError(p, err)
	}
	return p, nil
}

// notConnected describes a dial that has failed after some time, in the words of Postfix's log.
func notConnected(err error, took time.Duration) string {
	_, severalCauses := err.(interface{ Unwrap() []error })
	if severalCauses || errors.As(err, new(*net.DNSError)) {
		return dialed(err) // A plain timeout would blame the firewall for a fault of DNS.
	}
	after := " after " + cmp.Or(took.Round(time.Second), took.Round(time.Millisecond)).String()
	switch dialfault.Of(err) {
	case dialfault.Silent:
		return "connection timed out" + after
	case dialfault.GivenUp:
		return "still not connected" + after
	}
	return dialed(err)
}

// dialed returns the cause of a failed dial without the address. The outcome names the address already,
// and a link's reason must be short.
func dialed(err error) string {
	var op *net.OpError
	if !errors.As(err, &op) {
		return err.Error()
	}
	var call *os.SyscallError
	if errors.As(op.Err, &call) {
		return call.Err.Error()
	}
	return op.Err.Error()
}

// asConnectError turns any failure before MAIL into a [*ConnectError], except the errors that ask for
// another try.
func (a *Agent) asConnectError(p *peer, err error) error {
	if errors.Is(err, errPlainNext) || errors.Is(err, errNewTokenNext) {
		return err
	}
	var c *ConnectError
	if !errors.As(err, &c) {
		c = &ConnectError{Outcome: lost(err, "the greeting"), Temporary: true, Err: err}
	}
	a.refusedCertificates.Store(p.hop.Connector, p.explainCertificate(c))
	c.Outcome.Remote = p.remote
	c.Outcome.At = a.opts.Clock()
	c.phase = p.phase
	return c
}

// refusedBy returns the error for a negative reply before MAIL.
func refusedBy(result mail.Result, status mail.Status, what string, r *reply) *ConnectError {
	k := r.keep()
	return refuse(mail.Outcome{Result: result, Status: status, Reply: &k, Text: fmt.Sprintf("%s: %s", what, k)})
}
