package queue

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// Rule is a mail rule with the action by which the queue carries it out, on new and on queued mail.
type Rule struct {
	mailrule.Rule
	// Action is VerbFreeze with the rule's own Hold, VerbDelete or VerbRedirect. A journal rule uses only its Match.
	Action Action
	// AppliesTo reports whether the rule applies on a server. It is nil for a rule of all servers.
	AppliesTo func(server mail.GUID) bool
	// Elsewhere marks a hold or redirect rule of other servers. It matches nothing here, but keeps its effect on the
	// mail that this server has got from them.
	Elsewhere bool

	// rehearsed replaces Action.Match in a [Rehearsal].
	rehearsed func(*mailrule.Rule, Item) filter.Verdict
}

// NewRule gives a rule its action. match is the [Matcher] of its filter.
func NewRule(r mailrule.Rule, match func(Item) bool) Rule {
	a := Action{Note: ondisk.Note{By: "rule " + r.Name, Reason: r.Reason}, byRule: true}
	if match != nil {
		a.Match = func(it Item) bool {
			it.ruled = true
			return match(it)
		}
	}
	switch r.Effect {
	case mailrule.Hold:
		a.Verb = VerbFreeze
		a.Hold = ondisk.RuleHold(r.Name)
	case mailrule.Bounce:
		a.Verb = VerbDelete
		a.Report = true
		a.Status = mail.StatusNoPermission
	case mailrule.Discard, mailrule.Redirect:
		a.Verb = VerbDelete
		a.Diverts = true
		a.Address = r.Address
	case mailrule.Reroute:
		a.Verb = VerbRedirect
		a.To = RouteOverride(r.Route)
	}
	return Rule{Rule: r, Action: a}
}

// overruled reports whether the rule holds mail, and a thaw on one of its servers has released the recipient.
func (r *Rule) overruled(it Item) bool {
	thawedOn := it.Envelope.ThawedOn
	return r.Action.Verb == VerbFreeze && (it.Exempt || len(thawedOn) > 0 && (r.AppliesTo == nil || slices.ContainsFunc(thawedOn, r.AppliesTo)))
}

// thawed returns the envelope for a message that was thawed on this server, so that later servers know of the thaw.
func (c *Config) thawed(env *mail.Envelope) *mail.Envelope {
	if slices.Contains(env.ThawedOn, c.Self) {
		return env
	}
	e := *env
	e.ThawedOn = append(slices.Clip(e.ThawedOn), c.Self)
	return &e
}

// judge evaluates the rule's filter for a recipient. A refuse rule judges a message once, on the
// node at which it enters, and by the address that its sender wrote. Mail that has passed the
// dialogue must not bounce because an alias was resolved or an address was rewritten.
func (r *Rule) judge(it Item) filter.Verdict {
	if r.Refuses {
		env := it.Envelope
		if !r.MayRefuseQueued(env) {
			return filter.No
		}
		if i := it.Target.Recipient; i >= 0 && i < len(env.Recipients) {
			it.Target.Address = env.Recipients[i].Address
			it.Target.Foreign = ""
		}
		it.Recipients = []string{it.Recipient()}
	}
	if r.rehearsed != nil {
		return r.rehearsed(&r.Rule, it)
	}
	return verdictOf(r.Action.Match(it))
}

func verdictOf(matches bool) filter.Verdict {
	if matches {
		return filter.Yes
	}
	return filter.No
}

// ruleSet has the rules of this server, in order of name.
type ruleSet struct {
	c          *Config
	dispatcher *dispatcher
	change     chan struct{}   // wakes rulesLoop
	met        *[]mailrule.Met // nil except in a Rehearsal
	// rehearsed judges the require rules in a Rehearsal.
	rehearsed func(*mailrule.Rule, Item) filter.Verdict

	// changes counts the lists of rules, and applied is that count when all queued mail last met them.
	changes, applied atomic.Uint64

	// routeRules counts the calls of SetRules whose list has a rule that depends on routes. routeRulesReady is that
	// count when the queues last got their hops from a table of the newest configuration.
	routeRules, routeRulesReady atomic.Uint64

	// mu is read-locked while a message is planned, so that no rule changes between choosing
	// its queues and adding it to them.
	mu       sync.RWMutex
	list     []Rule
	reroutes []Rule           // the rules of all servers that redirect to a route
	holds    map[string]int64 // the holds of the rules, each with the time when it expires
}

// set replaces the rules. mu must be locked.
func (rs *ruleSet) set(all []Rule) {
	rs.list, rs.reroutes = nil, nil
	rs.holds = map[string]int64{}
	for _, rule := range all {
		if !rule.Elsewhere {
			rs.list = append(rs.list, rule)
		}
		if rule.Action.Verb == VerbRedirect {
			rs.reroutes = append(rs.reroutes, rule)
		}
		if rule.Action.Verb != VerbFreeze {
			continue
		}
		rs.holds[ondisk.InheritedHold(rule.Name)] = rule.Until
		if !rule.Elsewhere {
			rs.holds[rule.Action.Hold] = rule.Until
		}
	}
}

// Rules returns the rules of this server.
func (rs *ruleSet) Rules() []Rule {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	return rs.list
}

// SetRules replaces the rules. Mail that a removed rule held is released. The new rules are
// applied to queued mail in the background.
func (rs *ruleSet) SetRules(list []Rule) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if slices.ContainsFunc(list, dependsOnRoutes) {
		rs.routeRules.Add(1)
		pace.Wake(rs.dispatcher.rerouted)
	}
	rs.set(list)
	rs.applyRules()
}

// dependsOnRoutes reports whether the routing table helps to decide which mail a rule acts on.
func dependsOnRoutes(r Rule) bool { return !r.Action.To.Connector.IsZero() || testsRoute(r) }

func testsRoute(r Rule) bool {
	return slices.ContainsFunc(r.Filter.Comparisons(), func(c filter.Compare) bool {
		return slices.Contains([]filter.Field{filter.Connector, filter.NextHop, filter.Kind, filter.State}, c.Field)
	})
}

// mayClaim reports whether a new routing table may let one of the rules act on a recipient.
func mayClaim(undecided []Rule, it Item) bool {
	return slices.ContainsFunc(undecided, func(r Rule) bool { return testsRoute(r) || r.judge(it) == filter.Yes })
}

// applyRules tells the scheduler which holds exist, and wakes rulesLoop. mu must be locked, so
// that the scheduler gets concurrent changes in the right order.
func (rs *ruleSet) applyRules() {
	rs.changes.Add(1)
	rs.dispatcher.do(func(now int64) { rs.dispatcher.sched.SetRules(rs.holds, now) })
	pace.Wake(rs.change)
}

// unappliedRedirects returns the redirect rules while rulesLoop has yet to apply them to some queued mail.
func (rs *ruleSet) unappliedRedirects() []Rule {
	if rs.applied.Load() == rs.changes.Load() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(rs.Rules()), func(r Rule) bool {
		return r.Effect != mailrule.Reroute && r.Effect != mailrule.Redirect || r.Over(rs.c.Now())
	})
}

// firstRule chooses among a list of rules for a recipient; see [mailrule.Choose].
func (rs *ruleSet) firstRule(list []Rule, it Item) (first *Rule, applies bool) {
	judge := func(r *Rule) filter.Verdict {
		if verdict := r.judge(it); verdict != filter.Yes || !r.overruled(it) {
			return verdict
		}
		return filter.No
	}
	return mailrule.Choose(list, rs.question(it.Envelope, it.Target.Address), judge, func(r *Rule) error { return rs.c.refuses(&r.Action, it.Key) })
}

func (rs *ruleSet) question(env *mail.Envelope, to mail.Address) mailrule.Question {
	return mailrule.Question{Envelope: env, Recipient: to, Now: time.UnixMilli(rs.c.now()), Met: rs.met}
}

// preceded reports whether one of the earlier rules is chosen for a queued recipient in place of a rule that matches. A rule that has
// redirected the recipient still counts if it matches only the original route, as "connector = NAME" does.
func (rs *ruleSet) preceded(later *Rule, earlier []Rule, it Item) bool {
	if rule, applies := rs.firstRule(earlier, it); rule != nil {
		return !later.Follows(&rule.Rule, applies)
	}
	if later.Effect == mailrule.Redirect { // it follows any redirect to a route
		return false
	}
	usual := it.Key
	usual.Via = ""
	usual.Destination.Connector = it.Target.Destination.Connector
	if usual.Via == it.Key.Via && usual.Destination == it.Key.Destination {
		return false
	}
	rule, _ := rs.firstRule(earlier, arriving(usual, rs.c.hop(usual), it.Envelope, it.Target, it.Exempt, it.details))
	return rule != nil && rule.Action.Verb == VerbRedirect && rule.Action.To.Host == it.Key.Via && rule.Action.To.Connector == it.Key.Destination.Connector
}

// ruled returns the queue for a new recipient after the rules, and the rule that applies, or nil.
// mu must be locked.
func (rs *ruleSet) ruled(key ondisk.Key, env *mail.Envelope, t mail.Target, exempt bool, d *details) (ondisk.Key, *Rule) {
	if env.Quarantine != "" {
		key.Hold = ondisk.HoldByHand
		return key, nil // the rules apply when the message is released
	}
	if key.Hold != "" {
		return key, nil // it was held when it was taken over
	}
	if len(rs.list) == 0 || mailrule.AboveRules(env) {
		return key, nil
	}
	rule, applies := rs.firstRule(rs.list, arriving(key, rs.c.hop(key), env, t, exempt, d))
	if !applies {
		return key, nil
	}
	return rule.Action.to(key), rule
}

// arriving describes a recipient on its way into a queue.
func arriving(key ondisk.Key, hop mail.Hop, env *mail.Envelope, t mail.Target, exempt bool, d *details) Item {
	return Item{details: d, Exempt: exempt, Key: key, Hop: hop, Envelope: env, Target: t,
		Recipients: []string{addressOf(t)}, Errors: []string{""}, Created: env.Begins().UnixMilli(),
		Queue: schedule.Info{NextHop: hop.Name, Connector: hop.ConnectorName, Kind: schedule.KindOf(key.Destination, hop),
			State: schedule.Ready, Destination: key.Destination}}
}

// bounced is the outcome of recipients that a rule bounces.
func bounced(rule *Rule, hop mail.Hop) mail.Outcome {
	text := "refused by rule " + rule.Name
	if why := rule.Action.Note.Reason; why != "" {
		text += ": " + why
	}
	o := mail.Delete(rule.Action.Status, text)
	o.Exit = hop.Exit
	return o
}

// rulesLoop applies the rules to queued messages after each change of the rules. Rules arrive before the routing table
// of their configuration. Rules that depend on routes therefore act in a second pass, which [Runner.rerouteLoop] starts.
func (r *Runner) rulesLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.ruleSet.change:
		}
		changes := r.ruleSet.changes.Load()
		list := r.Rules()
		early := r.routeRulesReady.Load() != r.routeRules.Load()
		if complete := r.applyToQueued(ctx, list, early); complete && ctx.Err() == nil {
			r.ruleSet.applied.Store(changes)
			r.recallRedirects(ctx)
		}
	}
}

// inForce reports whether a rule still exists. A rule may be deleted while it is being applied to
// a long queue, or while its action waits for a delivery to end.
func (rs *ruleSet) inForce(name string) bool {
	return slices.ContainsFunc(rs.Rules(), func(rule Rule) bool { return rule.Name == name })
}

// waiting reports whether the rule matches a queued recipient and may act on it.
func (r *Rule) waiting(it Item) bool {
	if it.beyondRules() || r.Obstacle != nil {
		return false
	}
	return !r.overruled(it) && !r.Spent(it.Envelope, it.Target.Address) && r.judge(it) == filter.Yes
}

// beyondRules reports whether no rule may act on a queued recipient. An existing hold, of an administrator or of a rule, goes first.
func (it *Item) beyondRules() bool {
	return mailrule.AboveRules(it.Envelope) || it.Key.Hold != "" && !it.Key.Blocked()
}

// applyTo applies the rules to a message that is released, because they may have changed while it
// was held. They apply before a connection can take the message.
func (rs *ruleSet) applyTo(s *settled) {
	list := rs.Rules()
	if len(list) == 0 {
		return
	}
	rs.dispatcher.do(func(now int64) {
		info, ok := rs.dispatcher.sched.Info(s.to, now)
		if !ok {
			return
		}
		for i := range list {
			rule := &list[i]
			if rule.Effect == mailrule.Journal || rule.Over(time.UnixMilli(now)) {
				continue
			}
			o := rule.Action
			o.Note.At = now
			o.Match = func(it Item) bool {
				it.Queue = info
				it = rs.c.rematched(it)
				return rule.waiting(it) && !rs.preceded(rule, list[:i], it)
			}
			rs.dispatcher.sched.Act(s.to, *s.next, &o, now)
		}
	})
}

// dueRule is a rule that is being applied to queued mail, with the rules before it. Some of these may wait for the routing table.
type dueRule struct {
	*Rule
	earlier, undecided []Rule
}

// chosen reports whether a rule acts on a queued recipient. It does not if an earlier rule is chosen, or if an undecided one may be.
func (rs *ruleSet) chosen(d *dueRule, it Item) bool {
	return d.waiting(it) && !mayClaim(d.undecided, it) && !rs.preceded(d.Rule, d.earlier, it)
}

// applyToQueued applies the rules to queued mail. If it is early, it leaves out those that depend on routes, and is then not complete.
func (r *Runner) applyToQueued(ctx context.Context, list []Rule, early bool) (complete bool) {
	var undecided []Rule
	var due []*dueRule
	var actions []Action
	for i := range list {
		switch rule := &list[i]; {
		case early && dependsOnRoutes(*rule):
			undecided = append(undecided, *rule)
		case rule.Effect != mailrule.Journal && !rule.Over(time.UnixMilli(r.c.now())):
			d, o := &dueRule{rule, list[:i], undecided}, rule.Action
			o.Match = func(it Item) bool { return r.chosen(d, r.c.rematched(it)) && r.inForce(rule.Name) }
			due, actions = append(due, d), append(actions, o)
		}
	}
	tallies, err := r.actTogether(ctx, actions, func(it Item) []int { return r.pickRules(due, it) })
	if err != nil && ctx.Err() == nil {
		r.log.Error("rule_not_applied", zap.Error(err))
	}
	for i, tally := range tallies {
		if tally.Messages > 0 {
			r.log.Info("rule_applied", zap.String("rule", due[i].Name), zap.Stringer("action", actions[i].Verb),
				zap.Int("messages", tally.Messages), zap.Int64("bytes", tally.Octets))
		}
	}
	return undecided == nil
}

// pickRules returns the indexes of the rules that act on a queued recipient.
func (rs *ruleSet) pickRules(due []*dueRule, it Item) (picked []int) {
	if it.beyondRules() {
		return nil
	}
	it = rs.c.rematched(it)
	for i, d := range due {
		if !rs.chosen(d, it) {
			continue
		}
		picked = append(picked, i)
		if d.Action.Verb != VerbRedirect { // only a redirect to a route leaves room for another rule
			break
		}
	}
	return picked
}
