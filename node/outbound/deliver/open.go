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
	list, err := a.endpoints(ctx, hop)
	if err != nil {
		return nil, err
	}
	a.awaitPolicy(ctx, hop, list)
	return a.openAny(ctx, hop, list, a.order(ctx, hop, list), level)
}

// order returns a function like [mail.Chooser].NextAddress for a list, which it may sort.
func (a *Agent) order(ctx context.Context, hop mail.Hop, list []endpoint) func(*mail.Outcome) int {
	if chooser, ok := mail.OpeningOf(ctx).(mail.Chooser); ok {
		addresses, timeoutSet := make([]mail.HostAddress, len(list)), a.settings(hop).Timeouts.Greeting > 0
		for i, at := range list {
			addresses[i] = mail.HostAddress{Address: at.address, Name: at.host, Listed: at.listed, GreetingTimeoutSet: timeoutSet}
		}
		if chooser.Resolved(addresses) {
			return chooser.NextAddress
		}
	}
	a.unreliable.unreached.putLast(list, a.opts.Clock())
	return inTurn(list)
}

// inTurn goes through a list. A host that has refused our login gets no second one.
func inTurn(list []endpoint) func(*mail.Outcome) int {
	i := -1
	return func(failure *mail.Outcome) int {
		locked := failure != nil && failure.Status == statusCredentials
		for failed := i; i+1 < len(list); {
			if i++; !locked || list[i].listed != list[failed].listed {
				return i
			}
		}
		return -1
	}
}

func (a *Agent) openAny(ctx context.Context, hop mail.Hop, list []endpoint, next func(*mail.Outcome) int, level zapcore.Level) (*peer, error) {
	if a.log.Core().Enabled(zap.DebugLevel) {
		var hosts []string
		for _, at := range list {
			hosts = append(hosts, at.remote())
		}
		a.log.Debug("hosts_found", zap.String("next_hop", hop.Name), zap.String("hosts", strings.Join(hosts, ", ")))
	}
	var failed, unproven, busy error
	prover := a.prover(hop)
	var last *mail.Outcome
	tried, busyHost := 0, ""
	for i := next(nil); i >= 0; i = next(last) {
		at := list[i]
		tried, last = tried+1, nil
		if at.smart && unproven != nil {
			continue // a smart host might deliver to the host that has just failed DANE or MTA-STS
		}
		p, err := prover.connect(ctx, at)
		if err == nil {
			a.log.Debug("connection_opened", zap.String("next_hop", hop.Name), zap.String("virtual_server", hop.VirtualServerName),
				zap.String("remote", p.remote), zap.Bool("tls", p.tls))
			p.set.MayDetour = p.set.MayDetour || len(list) > len(hop.Hosts) // a name has several addresses
			a.opened.note(hop, at, a.opts.Clock())
			return p, nil
		}
		if isUnproven(err) && ctx.Err() == nil {
			// The address is not marked unreliable, because it may be fine for other domains, and must
			// stay ahead of the smart hosts.
			unproven = cmp.Or(unproven, err)
			continue
		}
		if busyHost == "" || at.listed == busyHost { // a backup's refusal must not stand for a host that may be back in a moment
			failed = worse(failed, err)
		}
		if last = new(outcomeOf(err)); last.Result == mail.Deferred && last.Reply != nil {
			busy = err
			if last.Reply.Code/100 == 4 {
				busyHost = cmp.Or(busyHost, at.listed)
			}
		}
		if ctx.Err() != nil {
			level = zap.DebugLevel // we have cancelled the attempt ourselves
		}
		a.log.Log(level, "connection_failed", zap.String("next_hop", hop.Name), zap.String("virtual_server", hop.VirtualServerName),
			zap.String("remote", at.remote()), zap.Error(err))
		a.unreliable.unreached.note(at.address, a.opts.Clock())
		if ctx.Err() != nil || tried >= maxEndpoints {
			break
		}
	}
	if unproven != nil {
		// A temporary refusal wins, because that host may be taking mail over other connections.
		return nil, cmp.Or(busy, unproven)
	}
	if failed = cmp.Or(failed, errClosed); tried < len(list) && outcomeOf(failed).Result == mail.Failed {
		return nil, temporary(failed)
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
	knownClassic := a.unreliable.classicHello.holds(at.address, a.opts.Clock())
	at.classicHello = knownClassic || a.unreliable.hangingHello.holds(at.address, a.opts.Clock())
	at.smallPackets = a.unreliable.stalling.holds(at.address, a.opts.Clock())
	p, err := a.connectOnce(ctx, hop, at)
	for a.adapt(err, &hop, &at) {
		p, err = a.connectOnce(ctx, hop, at)
	}
	if at.classicHello && !knownClassic {
		a.unreliable.hangingHello.forget(at.address) // The second try has been made.
		if err == nil && p.tls {
			a.noteClassic(hop, at)
		}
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
	case errors.Is(err, errClassicNext):
		at.classicHello = true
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
	a.explainUnverified(p, c)
	a.offerClearText(p, c)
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
