package queue

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// overflows reports whether a host had no room for a recipient in the transaction (RFC 5321 section 4.5.3.1.10). A 452 without
// an enhanced status may also mean a full mailbox, which then costs one transaction in vain.
func overflows(o mail.Outcome) bool {
	if o.Result != mail.Deferred || o.Command != mail.CommandRcpt || o.Reply == nil {
		return false
	}
	unexplained := o.Reply.Code == 452 && o.Status == mail.Status{Class: 4}
	return o.Status == mail.StatusOverflow || unexplained
}

// markOverflow lets the recipients for whom the host had no room follow in the same attempt. They do so only after a
// transaction that has delivered to somebody, so each attempt comes to an end.
func (d *delivery) markOverflow(outcomes []mail.Outcome) {
	if !slices.ContainsFunc(outcomes, overflows) || !reached(outcomes) {
		return
	}
	for _, p := range d.parts {
		if p.Held.Why != "" {
			continue // the provider has refused our account
		}
		for i := p.from; i < p.to; i++ {
			outcomes[i].Follows = overflows(outcomes[i])
		}
	}
}

// goesOnAt returns the index in the plan at which the entry's attempt goes on in another transaction, if it does.
func (p part) goesOnAt(outcomes []mail.Outcome) (index int, goesOn bool) {
	if i := slices.IndexFunc(outcomes[p.from:p.to], func(o mail.Outcome) bool { return o.Follows }); i >= 0 {
		return p.plan[i], true
	}
	if len(p.later) > 0 {
		return p.later[0], true
	}
	return 0, false
}
