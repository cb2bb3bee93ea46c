package queue

import (
	"errors"
	"fmt"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// group is the targets of a message that share a queue.
type group struct {
	key     ondisk.Key
	name    string
	targets []int      // indexes into the plan
	rule    *Rule      // the rule that holds or redirects them, or nil
	part    *mail.Part // their state from before a takeover, or nil
	// block is the block of the client if it holds them, or nil.
	block *ClientBlock
}

// way is the key by which planner.group finds the group of a target.
type way struct {
	dest     mail.Destination
	required mail.Names
	rule     *Rule
	part     *mail.Part
}

// plan applies the rules to the categorizer's result, writes the plan with its reports and copies, and queues the message.
func (pl *planner) plan(it item, p Plan) error {
	// The rules must not change between the choice of a queue and the message entering it.
	pl.ruleSet.mu.RLock()
	defer pl.ruleSet.mu.RUnlock()
	if it.env.Inherited.HasPlan() {
		it.env = withQuarantine(it.env, "") // the inherited parts say which recipients are quarantined
	}
	if !it.slow && len(p.Targets)*(len(pl.ruleSet.list)+len(pl.c.Requirements().Rules)) > quickMatches {
		return errSlow
	}
	// The categorizer's result can be older than the routing table, above all after a takeover. A connection repeats a failed match.
	p.Sender, _ = pl.c.Reservations().match(it.env, p.Sender)
	d := &details{c: pl.c, id: it.id, quick: !it.slow}
	journals := pl.ruleSet.journalRules(it.env, &p, d)
	groups, targets := pl.group(it.env, &p, d)
	if d.err != nil {
		return unlessRemoved(d.err) // the rules could not be evaluated
	}
	reports, err := pl.reportFailures(it, p.Failed)
	if err != nil {
		return err
	}
	defer func() { discard(reports) }()
	reports = append(reports, pl.reportGroups(it, ReportExpanded, p.Expanded, "expanded into its members")...)
	reports = append(reports, pl.reportGroups(it, ReportSuccess, p.Listed, "delivered to the list")...)
	for _, env := range p.Copies {
		in, err := pl.c.Copy(env, &content{store: pl.c.Store, id: spool.ID(it.id), size: it.env.Size})
		if err != nil {
			return unlessRemoved(err)
		}
		reports = append(reports, in)
	}
	copies, err := pl.c.redirections(it.env, p.diverted, targets)
	if err != nil {
		return unlessRemoved(err)
	}
	reports = append(reports, copies...)
	others := len(reports)
	for _, rule := range journals {
		in, err := pl.journal(rule, it.env, &p)
		if err != nil {
			return unlessRemoved(err)
		}
		reports = append(reports, in)
	}
	p.notes = pl.c.planNotes(it.env, &p, targets, groups)
	if len(targets) == 0 {
		if err = pl.c.Store.End(spool.ID(it.id), spool.Merged, p.postings(it.env, 0), p.notes, reports...); err == nil {
			pl.announce(it.env, p)
		}
	} else {
		err = pl.enqueue(it, p, targets, groups, reports)
	}
	switch {
	case errors.Is(err, spool.ErrNotFound):
		return nil // removed by an administrator in the meantime
	case errors.Is(err, spool.ErrInvalid):
		// The spool has a plan already: its queues have the message.
		pl.log.Error("plan_refused", zap.Stringer("id", it.id), zap.Error(err))
		return nil
	case err != nil:
		return err
	}
	pl.intake.resolved(pl.c.now())
	pl.committer.accepted(reports[:others], it.id)
	for i, rule := range journals {
		pl.journaled(rule, it.env, reports[others+i])
	}
	return nil
}

// unlessRemoved returns err, or nil if it says that the message was removed meanwhile.
func unlessRemoved(err error) error {
	if errors.Is(err, spool.ErrNotFound) {
		return nil
	}
	return err
}

// discard drops the bodies of messages, unless the spool has accepted them.
func discard(list []spool.Incoming) {
	for _, in := range list {
		if in.Body != nil {
			in.Body.Discard()
		}
	}
}

func (c *Config) classOf(env *mail.Envelope, sender mail.Sender) mail.Class {
	return mail.Class{Priority: env.Priority, System: isReport(env), Size: mail.SizeBound(env.JudgedSize(), c.SizeLimits()),
		Sender: sender, RequireTLS: env.RequireTLS && !env.Null(), Passed: env.Passed}
}

// group sorts the targets into queues. Targets whose queue could not be named go
// to p.Failed.
func (pl *planner) group(env *mail.Envelope, p *Plan, d *details) ([]group, []mail.Target) {
	class := pl.c.classOf(env, p.Sender)
	held := env.HoldUntil.After(pl.c.Now())
	sent := pl.controlRecord.unroutedAction(env.ID).Sent
	var groups []group
	targets := make([]mail.Target, 0, len(p.Targets))
	// All targets share the visited groups and the rest of the class, so the destination and the require rules determine the key.
	keys := map[way]ondisk.Key{}
	seen := map[way]int{}
	noRoute := routeRefusals{}
	named := map[string]int{}
	parts := partsOf(env.Inherited)
	block := pl.controlRecord.blocks().of(env)
	for _, t := range p.Targets {
		if t.Destination.Place == mail.PlaceForeign && t.Destination.Connector.IsZero() {
			t.Destination.Connector = env.Connector
		}
		class.Rules = pl.ruleSet.required(ondisk.Key{Destination: t.Destination}, env, t, d)
		usual := way{dest: t.Destination, required: class.Rules}
		key, ok := keys[usual]
		if !ok {
			class.Bucket = 0
			class.Bucket = pl.c.Router.Bucket(t.Destination, class, env.Visited, env.Origin)
			key = ondisk.KeyOf(t.Destination, class, env.Visited)
			key.Held = held
			if !env.Connector.IsZero() && t.Destination.Place == mail.PlaceForeign {
				key = key.Chosen()
			}
			if env.Returns >= schedule.MostReturns && t.Destination.Place == mail.PlaceForeign {
				key = key.Travelled(env.Hops >= roundHops)
			}
			keys[usual] = key
		}
		part := parts.of(t)
		key, rule := pl.inheritKey(key, env, t, part, d)
		if pl.endByRule(p, t, key, rule) {
			continue
		}
		if key.Via != "" && t.Destination.Place != mail.PlaceForeign {
			key.Class.Rules = pl.ruleSet.required(key, env, t, d)
		}
		to := way{t.Destination, key.Class.Rules, rule, part}
		if isNew := sent == nil && !hadRoute(env, t); isNew && pl.failWithoutRoute(p, env, t, key, to, noRoute) {
			continue
		}
		g, ok := seen[to]
		if !ok {
			if sent != nil {
				key, rule = pl.sentOn(sent, env, t, key, rule)
			}
			var holder *ClientBlock
			if block != nil && key.Hold == "" {
				holder, key.Hold = block, block.hold()
			}
			name := key.Name()
			for g, ok = named[name]; ok && groups[g].part != part && key.Part < math.MaxUint8; g, ok = named[name] {
				key.Part++ // targets with different inherited state need separate entries
				name = key.Name()
			}
			if len(name) > ondisk.MaxName {
				p.Failed = append(p.Failed, addressTooLong(t))
				continue
			}
			// Targets that a rule and an administrator redirected to the same place share a queue.
			if !ok {
				g = len(groups)
				named[name] = g
				groups = append(groups, group{key: key, name: name, rule: rule, part: part, block: holder})
			}
			seen[to] = g
		}
		groups[g].targets = append(groups[g].targets, len(targets))
		targets = append(targets, t)
	}
	return groups, targets
}

// endByRule reports whether a rule diverts or bounces a target, and records that in p. rule may be nil.
func (pl *planner) endByRule(p *Plan, t mail.Target, key ondisk.Key, rule *Rule) bool {
	switch {
	case rule == nil:
		return false
	case rule.Action.Diverts:
		p.divert(&rule.Action, t)
	case rule.Action.Verb == VerbDelete:
		p.Failed = append(p.Failed, Failure{Target: t, Outcome: bounced(rule, pl.c.hop(key))})
	default:
		return false
	}
	return true
}

// routeRefusals has the results of refusedAsNew for one message, so that routing is asked once for each way.
type routeRefusals map[way]*mail.Outcome

// failWithoutRoute reports whether a new target has no route, and records its failure in p.
func (pl *planner) failWithoutRoute(p *Plan, env *mail.Envelope, t mail.Target, key ondisk.Key, to way, known routeRefusals) bool {
	refusal, asked := known[to]
	if !asked {
		refusal = pl.refusedAsNew(env, key)
		known[to] = refusal
	}
	if refusal != nil {
		p.Failed = append(p.Failed, Failure{Target: t, Outcome: *refusal, noRoute: true})
	}
	return refusal != nil
}

// addressTooLong is the failure of a target whose queue cannot be named.
func addressTooLong(t mail.Target) Failure {
	return Failure{Target: t, Outcome: mail.Fail(mail.StatusBadSyntax, fmt.Sprintf("the address is too long: %d octets", len(t.Destination.Domain)))}
}

// hadRoute reports whether another node has routed a target. A member of a list that is expanded here is new.
func hadRoute(env *mail.Envelope, t mail.Target) bool {
	if env.TakenOver {
		return true
	}
	isGiven := t.Recipient >= 0 && t.Recipient < len(env.Recipients) && env.Recipients[t.Recipient].Address == t.Address
	return isGiven && env.Resolved && !env.FromNode.IsZero()
}

// refusedAsNew returns the failure of new mail for a queue that has no route, or nil; see [mail.Hop.ForQueued].
func (pl *planner) refusedAsNew(env *mail.Envelope, k ondisk.Key) *mail.Outcome {
	if k.Hold != "" || pl.ruleSet.met != nil { // Held mail is for an administrator to judge. A Rehearsal lets routing explain the failure.
		return nil
	}
	k.Held = false
	if pl.dispatcher.isRouted(k.Name()) {
		return nil
	}
	hop := pl.c.hop(k)
	// Mail that was accepted before the last change may have had a route then. The time is read after the hop, so that it is not older.
	if !hop.RefusesNew || env.Received.Before(pl.c.Reconfigured()) {
		return nil
	}
	o := mail.Fail(hop.Status, hop.Reason)
	o.Exit = hop.Exit
	return &o
}

// sentOn returns the queue for a target of a message that an administrator redirected before routing. That overrides a
// redirecting rule. If the redirection is impossible, sentOn logs it and keeps the key.
func (pl *planner) sentOn(s *redirection, env *mail.Envelope, t mail.Target, key ondisk.Key, rule *Rule) (ondisk.Key, *Rule) {
	to, err := s.redirect(pl.c, key)
	if err == nil {
		if rule != nil && rule.Action.Verb == VerbRedirect {
			rule = nil
		}
		return to, rule
	}
	pl.log.Warn("redirect_refused", zap.Stringer("id", env.ID), zap.String("to", s.To.Name), zap.String("who", s.Note.By), zap.Error(err))
	e := eventOf(env, mail.EventRedirect, "ADMIN", pl.c.Now())
	e.Recipients = []string{addressOf(t)}
	e.Detail = "not to " + s.To.Name + ": " + err.Error()
	pl.c.Events(e)
	return key, rule
}

func (pl *planner) reportFailures(it item, failed []Failure) ([]spool.Incoming, error) {
	if len(failed) == 0 {
		return nil, nil
	}
	var sel selection
	for i := range failed {
		if failed[i].Outcome.At.IsZero() {
			failed[i].Outcome.At = pl.c.Now()
		}
		sel.add(failed[i].Target, failed[i].Outcome)
	}
	c := &content{store: pl.c.Store, id: spool.ID(it.id), size: it.env.Size}
	list, err := pl.c.write(ReportFailure, it.env, sel.targets, sel.outcomes, c)
	if why := c.damage.Load(); err != nil && why != nil {
		err = *why
	}
	return list, err
}

// reportGroups builds the success reports for expanded groups or lists (RFC 3461 section 5.2.7). An error is only logged,
// because mail must not wait for such a report.
func (pl *planner) reportGroups(it item, kind ReportKind, groups []mail.Target, text string) []spool.Incoming {
	if len(groups) == 0 {
		return nil
	}
	var sel selection
	for _, t := range groups {
		sel.add(t, mail.Outcome{Result: mail.Delivered, Status: mail.StatusOK, At: pl.c.Now(), Text: text})
	}
	list, err := pl.c.write(kind, it.env, sel.targets, sel.outcomes, &content{store: pl.c.Store, id: spool.ID(it.id), size: it.env.Size})
	if err != nil {
		pl.log.Error("success_report_dropped", zap.Stringer("id", it.id), zap.Error(err))
	}
	return list
}

// enqueue writes the plan and passes its entries to the scheduler. The entries are reserved first; see package schedule.
func (pl *planner) enqueue(it item, p Plan, targets []mail.Target, groups []group, reports []spool.Incoming) error {
	due := pl.c.now()
	if groups[0].key.Held {
		due = it.env.HoldUntil.UnixMilli()
	}
	entries := make([]spool.Entry, len(groups))
	refs := make([]schedule.Ref, len(groups))
	for i, g := range groups {
		due := due
		t := ondisk.Tag{Created: pl.controlRecord.begins(it.env), Multi: len(groups) > 1, Targets: g.targets, Notified: it.env.Notified}
		if wait := returnDelay(it.env, g.key); wait > 0 {
			t.Failed = due
			due += wait.Milliseconds()
		}
		// RFC 2852 section 4.1.4 allows one notice. If the deadline passed before the message arrived, the previous server has sent it.
		if by := it.env.DeliverBy; !by.IsZero() && (by.Return || by.Deadline.After(it.env.Received)) {
			t.By = by.Deadline.UnixMilli()
			t.ByReturn = by.Return
		}
		if len(groups) == 1 {
			t.Targets = nil
		}
		t = inheritTag(t, it.env, g.part)
		if it.env.Quarantine != "" {
			t.Note = &ondisk.Note{By: byQuarantine, Reason: it.env.Quarantine, At: due}
		} else if g.block != nil {
			t.Note = &g.block.action(pl.c.now()).Note
		} else if g.key.Hold != "" && t.Note == nil {
			t.Note = &ondisk.Note{By: g.rule.Action.Note.By, Reason: g.rule.Action.Note.Reason, At: due}
		}
		refs[i] = schedule.RefOf(it.id, due, t, t.Encode())
		refs[i].Client, refs[i].Size = quota.ClientOf(it.env), it.env.Size
		entries[i] = spool.Entry{Queue: g.name, Due: due, Tag: refs[i].Tag}
	}
	hops, reserved, hot := pl.reserve(it, groups)
	err := pl.c.Store.Plan(spool.ID(it.id), codec.EncodePlan(targets), entries, p.postings(it.env, len(targets)), p.notes, reports...)
	if err == nil {
		if hot {
			pl.cache.put(it.id, &message{it.env, targets})
		}
		// The events are published before a connection can take the message, so that they are in order.
		pl.announce(it.env, p)
		pl.announceRoutes(it.env, targets, groups, hops)
		pl.announceRules(it.env, targets, groups)
	}
	pl.dispatcher.do(func(now int64) {
		for i, g := range groups {
			switch {
			case err == nil:
				if it.env.Inherited != nil {
					pl.dispatcher.sched.Resume(refs[i].Created, now)
				}
				pl.dispatcher.sched.Commit(g.name, refs[i], now)
			case reserved[i]:
				// Only this worker's reservations are abandoned. Two workers can have the same message if it is read from
				// the spool while it is being enqueued.
				pl.dispatcher.sched.Abandon(g.name, it.id, now)
			}
		}
	})
	return err
}

// returnDelay is how long a message that came back waits in a queue.
func returnDelay(env *mail.Envelope, k ondisk.Key) time.Duration {
	if env.FromNode.IsZero() || k.Held || k.Destination.Place == mail.PlaceLocal {
		return 0
	}
	return schedule.ReturnDelay(env.Returns)
}

// reserve reserves the message in each group's queue. It returns the queues' hops and which reservations succeeded. hot
// means that a link can send now, so the message is worth caching.
func (pl *planner) reserve(it item, groups []group) (hops []mail.Hop, reserved []bool, hot bool) {
	pl.dispatcher.do(func(now int64) {
		for _, g := range groups {
			k := g.key
			if !pl.dispatcher.sched.Has(g.name) {
				pl.dispatcher.sched.AddQueue(k, pl.c.hop(k), false, now)
			}
			reserved = append(reserved, pl.dispatcher.sched.Reserve(g.name, it.id))
			hop, serving := pl.dispatcher.sched.Hop(g.name, now)
			hops = append(hops, hop)
			hot = hot || serving
		}
	})
	return hops, reserved, hot
}

func (pl *planner) announceRoutes(env *mail.Envelope, targets []mail.Target, groups []group, hops []mail.Hop) {
	now := pl.c.Now()
	for i, g := range groups {
		e := eventOf(env, mail.EventRoute, "ROUTING", now)
		e.Peer = hops[i].Name
		e.Connector = hops[i].ConnectorName
		e.Detail = hops[i].Reason
		e.Table = hops[i].TableVersion
		if wait := returnDelay(env, g.key); wait > 0 {
			e.Detail = join(e.Detail, fmt.Sprintf("deferred for %s, because it has been here %d times before", wait, env.Returns))
		}
		e.Recipients = make([]string, 0, len(g.targets))
		for _, t := range g.targets {
			e.Recipients = append(e.Recipients, addressOf(targets[t]))
		}
		pl.c.Events(e)
	}
}

// announce publishes the tracking events of the categorizer, and of failed and diverted recipients, and the events for webhooks.
func (pl *planner) announce(env *mail.Envelope, p Plan) {
	pl.c.written(p.notes)
	for _, e := range p.Events {
		pl.c.Events(e)
	}
	if resolved := p.resolved(env); resolved != nil {
		e := eventOf(env, mail.EventResolve, "CATEGORIZER", pl.c.Now())
		e.Recipients = resolved
		pl.c.Events(e)
	}
	for _, f := range p.Failed {
		source, path := "CATEGORIZER", mail.PathOther
		if f.noRoute {
			source, path = "ROUTING", mail.PathRouting
		}
		e := eventOf(env, mail.EventFail, source, f.Outcome.At)
		e.Recipients = []string{addressOf(f.Target)}
		e.Status = f.Outcome.Status.String()
		e.Detail = f.Outcome.Text
		e.Tally.Passage = env.Passage(path, &f.Outcome)
		pl.c.Events(e)
	}
	for _, d := range p.diverted {
		pl.c.Events(d.event(env, pl.c.Now()))
	}
}

// announceRules publishes the tracking events for a new message that is quarantined, held or redirected.
func (pl *planner) announceRules(env *mail.Envelope, targets []mail.Target, groups []group) {
	for _, g := range groups {
		if env.Quarantine != "" {
			pl.c.Events(quarantineEvent(env, shown(&message{env, targets}, g.targets), pl.c.Now()))
		} else if g.part != nil && g.part.Hold != "" {
			e := eventOf(env, mail.EventFreeze, "QUEUE", pl.c.Now())
			e.Recipients = shown(&message{env, targets}, g.targets)
			e.Detail = "as before the takeover; " + ondisk.Note(g.part.Note).Text()
			pl.c.Events(e)
		}
		if g.block != nil {
			pl.c.Events(g.block.event(pl.c, env, shown(&message{env, targets}, g.targets)))
		}
		if g.rule == nil {
			continue
		}
		kind := mail.EventFreeze
		if g.rule.Action.Verb == VerbRedirect {
			kind = mail.EventRedirect
		}
		e := eventOf(env, kind, "ADMIN", pl.c.Now())
		e.Detail = join("rule "+g.rule.Name, g.rule.Action.Note.Reason)
		for _, i := range g.targets {
			e.Recipients = append(e.Recipients, addressOf(targets[i]))
		}
		pl.c.Events(e)
	}
}
