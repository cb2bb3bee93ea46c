package queue

import (
	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
)

// Rehearsal runs the planner on messages that do not exist, for `route explain`. It stores and
// sends nothing. It is not safe for concurrent use.
type Rehearsal struct {
	planner planner
	router  *fixedBucket
}

// fixedBucket is a Router that puts all mail that is spread over several routes into one given bucket.
type fixedBucket struct {
	Router
	bucket uint8
	spread bool // the last destination was one whose mail is spread
}

func (r *fixedBucket) Bucket(dest mail.Destination, class mail.Class, visited []mail.GUID, origin mail.ID) uint8 {
	if r.spread = r.Router.Bucket(dest, class, visited, origin) != 0; r.spread {
		return r.bucket
	}
	return 0
}

// Rehearse plans with this router and these size limits in place of the runner's own. judge evaluates
// the filters of the rules; if it is nil, no rule applies. The messages have no header: see [Item.Record].
func (r *Runner) Rehearse(router Router, sizeLimits []int64, judge func(*mailrule.Rule, Item) filter.Verdict) *Rehearsal {
	c := *r.c
	h := &Rehearsal{router: &fixedBucket{Router: router}}
	c.Router = h.router
	c.SizeLimits = func() []int64 { return sizeLimits }
	rules := &ruleSet{c: &c, rehearsed: judge}
	if judge == nil {
		c.Requirements = func() mailrule.Requirements { return mailrule.Requirements{} }
	} else {
		for _, rule := range r.Rules() {
			rule.rehearsed = judge
			rules.list = append(rules.list, rule)
		}
	}
	h.planner = planner{c: &c, dispatcher: r.dispatcher, controlRecord: r.controlRecord, ruleSet: rules}
	return h
}

// Placement is where the planner puts one recipient.
type Placement struct {
	Key ondisk.Key
	Hop mail.Hop
	// Client is empty if the envelope does not say where the message comes from.
	Client quota.Identity
	// Failed is set if the recipient bounces and gets no queue.
	Failed *mail.Outcome
	// Diverted is the order of a rule that discards the message, or sends it to another address.
	Diverted *Action
	// Required has the require rules that the message for that address keeps.
	Required mail.Names
	// Spread is set if a message in another bucket may get a different placement.
	Spread bool
	// Met has the rules that match the recipient, or may match it.
	Met []mailrule.Met
}

// Place finds the queue for one target of a message that is in this bucket.
func (h *Rehearsal) Place(env *mail.Envelope, sender mail.Sender, t mail.Target, bucket uint8) (at Placement) {
	h.router.bucket = bucket
	h.planner.ruleSet.met = &at.Met
	p := Plan{Targets: []mail.Target{t}, Sender: sender}
	switch groups, _ := h.planner.group(env, &p, &details{c: h.planner.c}); {
	case len(p.diverted) > 0:
		at.Diverted = p.diverted[0].action
		h.planner.ruleSet.met = nil
		outside := ondisk.Key{Destination: mail.Destination{Place: mail.PlaceForeign}} // The mail of a mailbox may leave now.
		at.Required = h.planner.ruleSet.required(outside, env, t, &details{c: h.planner.c})
	case len(groups) == 0:
		at.Failed = &p.Failed[0].Outcome
	default:
		at.Key = groups[0].key
		at.Hop = h.planner.c.hop(groups[0].key)
		if at.Hop.RefusesNew { // and this message is new
			at.Hop = h.router.Hop(at.Key.Destination, at.Key.Class, at.Key.Visited)
		}
	}
	if env.System || env.Authenticated() || env.Source().Client != "" {
		at.Client = quota.IdentityOf(env)
	}
	at.Spread = h.router.spread
	return at
}

// Obstacles lists the deliberate delays in a placement's queue; see [schedule.Scheduler.Obstacles].
func (h *Rehearsal) Obstacles(p Placement) (texts []string) {
	d := h.planner.dispatcher
	d.do(func(now int64) { texts = d.sched.Obstacles(p.Key, p.Hop, p.Client, now) })
	return texts
}

// Journals returns the journal rules that match a message, or may match it.
func (h *Rehearsal) Journals(env *mail.Envelope, p Plan) (met []mailrule.Met) {
	h.planner.ruleSet.met = &met
	h.planner.ruleSet.journalRules(env, &p, &details{c: h.planner.c})
	return met
}

// Record returns the item as a filter sees it, without the header.
func (it Item) Record(node string, destination func(schedule.Info) string) filter.Record {
	r := it.record(node, destination)
	return struct{ filter.Record }{&r}
}
