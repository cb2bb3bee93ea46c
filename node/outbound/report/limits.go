package report

import (
	"cmp"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/directory"
)

// Defaults of ReportLimits: more than people send by hand, less than hurts whose
// address was forged.
const (
	reportsPerSender = 200
	reportsPerSource = 2000
	reportsInAll     = 20000
)

// These replace the defaults for trusted senders, and only stop a loop. Each is larger than the one before, so that a loop
// leaves room for the other senders of its client, and for other clients.
const (
	trustedPerSender = 20000
	trustedPerSource = 40000
	trustedInAll     = 60000
)

// The names of pools are stored with the counts. Failures and delay notices have the pool without a name.
const (
	receiptPool = "receipt-"
	trustedPool = "trusted-"
	copyPool    = "copy-"
)

// bounceCopy is the kind, in metrics and in the log, of a suppressed copy for ndrCopyTo or reportsTo.
const bounceCopy = "copy"

// reportLimits returns the limits for a report. A limit that an administrator has set counts all senders together.
// See isTrustedSender for trusted.
func reportLimits(conf *directory.Configuration, kind dsn.Kind, trusted bool) (l dsn.Limits) {
	pool := receiptPool
	if kind == dsn.Failure || kind == dsn.Delay {
		pool = ""
	}
	choose := func(set int32, usual, ceiling int) (int, string) {
		if set == 0 && trusted {
			return ceiling, trustedPool + pool
		}
		return cmp.Or(int(set), usual), pool
	}
	set := conf.Organization().Spec.GetReports()
	l.PerSender, l.Pools.Sender = choose(set.GetPerSender(), reportsPerSender, trustedPerSender)
	l.PerSource, l.Pools.Source = choose(set.GetPerSource(), reportsPerSource, trustedPerSource)
	l.Total, l.Pools.Total = choose(set.GetTotal(), reportsInAll, trustedInAll)
	return l
}

// copyLimits are the defaults that a trusted sender's bounce was spared. They still apply to its copy for the administrator.
func copyLimits(conf *directory.Configuration) dsn.Limits {
	spared := func(set int32, usual int) int {
		if set != 0 {
			return 0
		}
		return usual
	}
	set := conf.Organization().Spec.GetReports()
	return dsn.Limits{
		PerSender: spared(set.GetPerSender(), reportsPerSender),
		PerSource: spared(set.GetPerSource(), reportsPerSource),
		Total:     spared(set.GetTotal(), reportsInAll),
		Pools:     dsn.Pools{Sender: copyPool, Source: copyPool, Total: copyPool},
	}
}

// sourceOf names the account or the client. A node hands over what its own client sent, and is no source.
func sourceOf(env *mail.Envelope) string {
	if !env.FromNode.IsZero() {
		return env.Account
	}
	return cmp.Or(env.Account, env.ClientHost)
}

// over says whether a report to that address is one too many. It is counted either way.
func (r *Writer) over(kind string, id mail.ID, l dsn.Limits, to mail.Address, source string) bool {
	if r.exceeds(kind, id, l, to, source) {
		return true
	}
	r.metrics.made.WithLabelValues(kind).Inc()
	return false
}

// exceeds takes one report from the allowance, or records that it is suppressed.
func (r *Writer) exceeds(kind string, id mail.ID, l dsn.Limits, to mail.Address, source string) bool {
	over := r.bound.Take(time.Now(), l, to.Key(), source)
	if over == "" {
		return false
	}
	r.metrics.suppressed.WithLabelValues(kind, over).Inc()
	r.Logger.Warn("report_suppressed", zap.Stringer("id", id), zap.String("kind", kind), zap.String("bound", over),
		zap.Stringer("sender", to), zap.String("source", source))
	return true
}
