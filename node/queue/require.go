package queue

import (
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// A queue's class names the require rules that apply to its mail, and routing gives the queue only a hop that they permit. Rules
// change, so checkRules asks them again before each transaction. rematchLoop moves the mail that no connection takes.

// required names the require rules that apply to a target. A rule applies if a missing fact leaves its verdict open.
func required(rules mailrule.Requirements, env *mail.Envelope, t mail.Target, d *details) mail.Names {
	if len(rules.Rules) == 0 {
		return ""
	}
	// All rules share one record, because making it costs more than most judgements.
	it := requiredItem(env, t, "", d)
	record := it.record("", func(schedule.Info) string { return "" })
	return rules.For(mailrule.Question{Envelope: env}, t, func(r *mailrule.Rule, env *mail.Envelope, to string) filter.Verdict {
		it.Envelope, it.Recipients[0] = env, to
		return verdictOf(r.Filter.Judge(&record) != filter.No)
	})
}

// requiredItem is one recipient as a require rule sees it, which is without a queue.
func requiredItem(env *mail.Envelope, t mail.Target, to string, d *details) Item {
	return Item{Envelope: env, Target: t, Recipients: []string{to}, details: d, ruled: true, require: true}
}

// requiredIn is like required for a target in a queue.
func requiredIn(k ondisk.Key, rules mailrule.Requirements, env *mail.Envelope, t mail.Target, d *details) mail.Names {
	if !mailrule.Reach(k.Destination, k.Via) {
		return ""
	}
	return required(rules, env, t, d)
}

// required is like requiredIn for a new message. In a [Rehearsal], a rule whose verdict is open is only noted.
func (rs *ruleSet) required(k ondisk.Key, env *mail.Envelope, t mail.Target, d *details) mail.Names {
	rules := rs.c.Requirements()
	if rs.rehearsed == nil || !mailrule.Reach(k.Destination, k.Via) {
		return requiredIn(k, rules, env, t, d)
	}
	return rules.For(rs.question(env, t.Address), t, func(r *mailrule.Rule, env *mail.Envelope, to string) filter.Verdict {
		return rs.rehearsed(r, requiredItem(env, t, to, d))
	})
}

// checkRules reports whether the rules let a message take the connection's hop. Otherwise it gives the entries back, and has the
// misplaced ones moved.
func (f *connection) checkRules(d *delivery, rules mailrule.Requirements) bool {
	redirects := f.settler.ruleSet.unappliedRedirects()
	if len(rules.Rules)+len(redirects) == 0 {
		return true
	}
	facts := &details{c: f.c, id: d.Envelope.ID}
	var misplaced []part
	redirected := false
	for _, p := range d.parts {
		key, _ := ondisk.ParseName(p.queue) // the scheduler has made the name
		targets := d.Targets[p.from:p.to]
		if slices.ContainsFunc(targets, func(t mail.Target) bool { return requiredIn(key, rules, d.Envelope, t, facts) != key.Class.Rules }) {
			misplaced = append(misplaced, p)
		}
		for _, t := range targets {
			it := arriving(key, f.hop, d.Envelope, t, p.ref.Exempt, facts)
			redirected = redirected || slices.ContainsFunc(redirects, func(r Rule) bool { return !r.Action.idle(key) && r.waiting(it) })
		}
	}
	switch {
	case facts.err != nil:
		f.postpone(d, facts.err.Error(), diskWait)
	case redirected:
		f.postpone(d, "changed mail rules are being applied", time.Second)
	case misplaced != nil:
		f.giveBack(d, misplaced, f.settler.rematchAction())
	default:
		return true
	}
	return false
}

// headerOnly returns an envelope whose bounces have only the header, because a bounce is not bound by the rules of its message.
func headerOnly(env *mail.Envelope) *mail.Envelope {
	e := *env
	e.Return = "HDRS"
	return &e
}

// forReport returns the envelope for a report about some targets. The content is protected if it is so for any recipient.
func (c *Config) forReport(env *mail.Envelope, targets []mail.Target) *mail.Envelope {
	rules := c.Requirements()
	if len(rules.Rules) == 0 {
		return env
	}
	targets = slices.Clip(targets)
	for i, to := range env.Recipients {
		targets = append(targets, mail.Target{Address: to.Address, Recipient: i})
	}
	d := &details{c: c, id: env.ID}
	if slices.ContainsFunc(targets, func(t mail.Target) bool { return required(rules, env, t, d) != "" }) {
		return headerOnly(env)
	}
	return env
}

// forRedirect returns the envelope from which a message is redirected to an address. It keeps the rules of all targets that go there.
func (c *Config) forRedirect(env *mail.Envelope, list []diversion, to mail.Address) (*mail.Envelope, error) {
	rules, d, e := c.Requirements(), &details{c: c, id: env.ID}, *env
	for _, diverted := range list {
		for _, t := range diverted.targets {
			if diverted.action.Address.Key() == to.Key() {
				e.Required = e.Required.With(required(rules, env, t, d))
			}
		}
	}
	return &e, d.err
}

// forJournal returns the envelope for a journal report, which has the rules that would apply if the archive were a recipient.
func (pl *planner) forJournal(env *mail.Envelope, archive mail.Address) (*mail.Envelope, error) {
	rules := pl.c.Requirements()
	if len(rules.Rules) == 0 {
		return env, nil
	}
	plan, err := pl.resolve(&mail.Envelope{System: true, Local: true, Recipients: []mail.Recipient{{Address: archive, Notify: mail.NotifyNever}}})
	if err != nil {
		return nil, err
	}
	d := &details{c: pl.c, id: env.ID}
	var names []string
	for _, t := range append(plan.reached(), mail.Target{Address: archive}) {
		t.Recipient = -1
		names = append(names, required(rules, env, t, d).List()...)
	}
	e := *env
	e.Required = mail.NewNames(names...)
	return &e, d.err
}
