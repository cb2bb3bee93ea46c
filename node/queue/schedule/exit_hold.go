package schedule

import (
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// Only a bridgehead sees a provider's refusal, but mail for its connector also waits on earlier nodes. Link state carries
// the hold to those nodes, so that their mail gets the same longer lifetime.

// holdLingers is how long (ms) another server's hold counts after its last announcement. It covers the restart of a bridgehead.
const holdLingers = 15 * minute

// Holds names the connectors whose mail lives longer because their smart hosts have refused this server.
func (p *policies) Holds() []string { return slices.Sorted(maps.Keys(p.spareUntil)) }

// HearHolds records the [policies.Holds] of other servers. The caller must repeat the call while the holds last.
func (p *policies) HearHolds(connectors []string, now int64) {
	for _, name := range connectors {
		p.heardUntil[name] = now + holdLingers
	}
}

// exitHeld reports whether any server holds the mail of the connector by which the hop's mail will leave the organisation.
func (p *policies) exitHeld(h mail.Hop) bool {
	return h.Exit != "" && (p.heardUntil[h.Exit] != 0 || p.spareUntil[h.Exit] != 0)
}

// sweepHeardHolds restores the usual lifetime of mail when a hold is no longer announced.
func (s *Scheduler) sweepHeardHolds(now int64) {
	before := len(s.heardUntil)
	maps.DeleteFunc(s.heardUntil, func(_ string, until int64) bool { return until <= now })
	if len(s.heardUntil) < before {
		for _, q := range s.queues.sorted() {
			s.applyPolicy(q, s.sender(q.hop).Retry, now)
		}
	}
}

// stepHeardHolds shifts the ends of the holds after a clock step.
func (p *policies) stepHeardHolds(by int64) {
	for name := range p.heardUntil {
		p.heardUntil[name] += by
	}
}
