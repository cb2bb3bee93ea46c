package queue

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

// markOverflow lets the recipients for whom the host had no room follow in the same attempt. They do so only after a
// transaction that has delivered to somebody, so each attempt comes to an end.
func (d *delivery) markOverflow(outcomes []mail.Outcome) {
	if !slices.ContainsFunc(outcomes, schedule.Overflows) || !reached(outcomes) {
		return
	}
	for _, p := range d.parts {
		if p.Held.Why != "" {
			continue // the provider has refused our account
		}
		for i := p.from; i < p.to; i++ {
			outcomes[i].Follows = outcomes[i].Follows || schedule.Overflows(outcomes[i])
		}
	}
}

// goesOnAt returns the index in the plan at which the entry's attempt goes on in another transaction, if it does.
func (p part) goesOnAt(outcomes []mail.Outcome) (index int, goesOn bool) {
	if i := slices.IndexFunc(outcomes[p.from:p.to], func(o mail.Outcome) bool { return o.Follows }); i >= 0 {
		return p.plan[i], true
	}
	if len(p.later) > 0 && p.MovesTo == nil {
		return p.later[0], true
	}
	return 0, false
}
