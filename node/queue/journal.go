package queue

import (
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// resolvedHere reports whether this node resolves the message's addresses into final recipients. Only one node on the path
// does that and sees them all, so that node writes the journal report.
func resolvedHere(env *mail.Envelope, p *Plan) bool {
	return !env.Resolved && !env.Inherited.HasPlan() && !slices.ContainsFunc(p.Targets, func(t mail.Target) bool { return t.Destination.Inside() })
}

// journalRules returns the journal rules that apply to a message. mu must be locked.
func (rs *ruleSet) journalRules(env *mail.Envelope, p *Plan, d *details) []*Rule {
	if len(rs.list) == 0 || env.System || !resolvedHere(env, p) {
		return nil
	}
	return mailrule.Journals(rs.list, rs.question(env, mail.Address{}), func(r *Rule) filter.Verdict { return r.judgeAny(env, p, d) })
}

// judgeAny evaluates the rule's filter for each recipient, as written and as resolved, until one matches.
func (r *Rule) judgeAny(env *mail.Envelope, p *Plan, d *details) filter.Verdict {
	best := filter.No
	matches := func(t mail.Target) bool {
		if v := r.judge(Item{Envelope: env, Target: t, Recipients: []string{addressOf(t)}, details: d}); v != filter.No {
			best = v
		}
		return best == filter.Yes
	}
	if r.Action.Match == nil ||
		slices.ContainsFunc(env.Recipients, func(to mail.Recipient) bool { return matches(mail.Target{Address: to.Address}) }) ||
		slices.ContainsFunc(p.reached(), matches) {
		return filter.Yes
	}
	return best
}

// reached returns the targets and the members of lists. The members have Recipient -1.
func (p *Plan) reached() []mail.Target {
	all := slices.Clip(p.Targets)
	for _, env := range p.Copies {
		for _, to := range env.Recipients {
			all = append(all, mail.Target{Address: to.Address, Recipient: -1})
		}
	}
	return all
}

// journal builds the report for one rule, and turns a panic into an error.
func (pl *planner) journal(r *Rule, env *mail.Envelope, p *Plan) (_ spool.Incoming, err error) {
	defer pl.c.caught("journal", env.ID, &err)
	if env, err = pl.forJournal(env, r.Address); err != nil {
		return spool.Incoming{}, err
	}
	return pl.c.Journal(r.Address, env, p.reached(), &content{store: pl.c.Store, id: spool.ID(env.ID), size: env.Size})
}

// journaled passes a journal report to the intake. The report has an ID of its own, which is recorded in the original message's tracking.
func (pl *planner) journaled(r *Rule, env *mail.Envelope, report spool.Incoming) {
	e := eventOf(env, mail.EventRedirect, "JOURNAL", pl.c.Now())
	e.Recipients = []string{r.Address.String()}
	e.Detail = "journal report by rule " + r.Name + ": " + mail.ID(report.ID).String()
	pl.c.Events(e)
	pl.committer.admit(report, env.ID, r)
}
