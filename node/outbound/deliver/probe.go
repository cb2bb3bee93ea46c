package deliver

import (
	"time"

	"github.com/postroad/postroad/node/mail"
)

// probeRefusal gives the reason why a probe must not go to the peer, or "" if it may. Any host but
// a node that knows probes would treat it as mail.
func (r *receiver) probeRefusal() string {
	switch {
	case !r.node:
		return "the next hop is not a node of the organisation, and probes go only to nodes"
	case !r.ext.probes:
		return "the version of " + r.name + " is too old for probes"
	}
	return ""
}

// deadlineFor returns the deadline to pass on. A probe goes without its deadline to a node whose
// settings for DELIVERBY would refuse it, and that node sets a new one.
func deadlineFor(env *mail.Envelope, ext *extensions, now time.Time) mail.DeliverBy {
	if !env.IsProbe() {
		return env.DeliverBy
	}
	if left := env.DeliverBy.Remaining(now); left > 0 && (!ext.deliverBy || left < ext.minBy) {
		return mail.DeliverBy{}
	}
	return env.DeliverBy
}

// storeUnlessProbe hands a transaction to a maildir or a drop directory.
func storeUnlessProbe(t *mail.Transaction, deliver func(*mail.Transaction) []mail.Outcome) []mail.Outcome {
	if !t.Envelope.IsProbe() {
		outcomes := deliver(t)
		for i := range outcomes {
			outcomes[i].TLS = mail.NoNetwork
		}
		return outcomes
	}
	outcomes := make([]mail.Outcome, len(t.Targets))
	for i := range outcomes {
		outcomes[i] = mail.Fail(mail.StatusNotCapable, "the next hop is a folder, and probes go only to nodes")
	}
	return outcomes
}
