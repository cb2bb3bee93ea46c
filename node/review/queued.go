package review

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// followTime bounds the time for following queued mail. It is reached only with slow rules, or a slow catalog.
const followTime = 2 * time.Second

// MovesQueuedMail reports whether nodes may bounce or move their queued mail as soon as an object of a kind changes. The
// queues must then be read before the change.
func MovesQueuedMail(kind string) bool {
	return kind == directory.KindMailRule || kind != directory.KindSchedule && slices.Contains(routingKinds(), kind)
}

// queuedMail tells what becomes of the mail that is queued now.
func (c *comparison) queuedMail(ctx context.Context) {
	if !slices.ContainsFunc(c.changes, c.concernsQueuedMail) {
		return
	}
	if c.nodes == nil {
		c.mayBounceOn(c.lastingServers(), "the queues cannot be read")
		return
	}
	answers, missing := c.nodes.Queued(ctx)
	ctx, cancel := context.WithTimeout(ctx, followTime)
	defer cancel()
	f := &forecast{c: c, counts: map[queueEffect]*queueCount{}}
	for _, ch := range c.changes {
		if stopsMail(ch.Before) || stopsMail(ch.After) {
			f.written = append(f.written, ch.Key().Name)
		}
		if ch.Before == nil && isConnector(ch) && c.request.Undo == nil && c.request.Origin != Restored {
			f.unsettled = append(f.unsettled, ch.Key().Name)
		}
	}
	f.rules = simulate.RuleChangeOf(c.before.conf, c.after.conf, f.written)
	// Other checks leave their own undecided rules there.
	others := c.after.live.Undecided
	c.after.live.Undecided = map[string]bool{}
	defer func() { c.after.live.Undecided = others }()
	for _, s := range c.lastingServers() {
		if queues, answered := answers[s.Name]; answered {
			f.followAll(ctx, s, queues)
		} else if _, asked := missing[s.Name]; asked {
			f.silent = append(f.silent, s)
		}
	}
	f.reportEffects()
	f.reportLimits()
}

// concernsQueuedMail adds the addresses that a change may take away. Mail for them bounces only when it reaches another server.
func (c *comparison) concernsQueuedMail(ch directory.Change) bool {
	switch kind := ch.Key().Kind; {
	case kind == directory.KindMailRule:
		return stopsMail(ch.Before) || stopsMail(ch.After)
	case MovesQueuedMail(kind):
		return true
	case len(c.after.conf.Servers()) < 2:
		return false
	case kind == directory.KindRecipient:
		kept := ch.After.GetRecipient().GetAddresses()
		return slices.ContainsFunc(ch.Before.GetRecipient().GetAddresses(), func(a string) bool { return !slices.Contains(kept, a) })
	default:
		return kind == directory.KindRecipientPolicy
	}
}

// stopsMail reports whether an object is a rule that acts in the queues.
func stopsMail(o *directory.Object) bool {
	return o.GetMailRule() != nil && !directory.IsRewrite(o.GetMailRule())
}

// forecast is the work of [comparison.queuedMail].
type forecast struct {
	c *comparison
	// written names the mail rules among the changes.
	written []string
	rules   simulate.RuleChange
	// unsettled names the connectors that a preview creates. The real change gives them other GUIDs.
	unsettled []string

	counts map[queueEffect]*queueCount
	// silent servers have not answered, skimmed ones may have more queues than were read, and listed ones tell a perimeter node too little for rules.
	silent, skimmed, listed []directory.Server
	// followed is the number of messages that were tried, and queued the number for which they stand.
	followed int
	queued   float64
}

// queueCount is the mail that meets one effect.
type queueCount struct {
	messages float64
	example  string
}

func (f *forecast) followAll(ctx context.Context, s directory.Server, queues Queues) {
	messages, whole := sampledMessages(queues.Sample)
	rules := f.rules
	if queues.Page != nil {
		messages, whole = listedMessages(queues.Page, f.c.before.cluster.Server(s.GUID)), queues.Page.GetNextPageToken() == ""
		rules = simulate.RuleChange{}
		if len(queues.Page.GetMessages()) > 0 {
			f.listed = append(f.listed, s)
		}
	}
	for _, m := range messages {
		if ctx.Err() != nil {
			whole = false
			break
		}
		if f.c.request.Redacted {
			m.hideQuotedAddresses()
		}
		f.follow(s.GUID, m, rules)
	}
	if !whole || queues.Sample.GetGaps() {
		f.skimmed = append(f.skimmed, s)
	}
}

// follow counts a message once for each effect, however many of its recipients meet it.
func (f *forecast) follow(server directory.GUID, m queuedMessage, rules simulate.RuleChange) {
	f.followed++
	f.queued += m.weight
	var met []queueEffect
	note := func(to string, effects []queueEffect, is simulate.Outcome) {
		for _, e := range effects {
			if e.verb == "" || slices.Contains(met, e) {
				continue
			}
			met = append(met, e)
			example := fmt.Sprintf("mail from %s to %s", cmp.Or(m.envelope.From.String(), "<>"), to)
			if e.unroutable && is.Fate == simulate.Bounced {
				example += " (" + is.Text + ")"
			} else if e.unroutable && is.Hop.RefusesNew {
				example += " (" + is.Hop.Reason + ")"
			}
			count := cmp.Or(f.counts[e], &queueCount{example: example})
			count.messages += m.weight
			count.example = min(count.example, example) // A sample has no fixed order.
			f.counts[e] = count
		}
	}
	for _, entry := range m.entries {
		usual := f.c.before.cluster.Server(server).BeforeFailover(entry)
		for _, t := range entry.Targets {
			on := func(e *simulate.Entry) follower {
				return func(cluster *simulate.Cluster, changed bool, connector mail.GUID) simulate.Prospect {
					pinned, queue := *e, *e.Queue
					if !connector.IsZero() {
						queue.Connector, queue.Visited, pinned.Queue = connector, simulate.Redirected(queue.Visited, connector), &queue
					}
					if !changed {
						return cluster.Server(server).Queued(&pinned, t, simulate.RuleChange{})
					}
					return cluster.Server(server).Queued(&pinned, t, rules)
				}
			}
			var tied []string
			if len(f.unsettled) > 0 {
				tied = f.c.after.live.Server(server).Tied(entry, t, rules)
			}
			effects, is := f.effects(on(entry), on(usual), usual != entry, tied)
			note(cmp.Or(t.Foreign, t.Address.String()), effects, is)
		}
	}
	if len(m.entries) > 0 {
		return
	}
	for _, to := range m.envelope.Recipients {
		on := func(cluster *simulate.Cluster, _ bool, connector mail.GUID) simulate.Prospect {
			env := *m.envelope
			if !connector.IsZero() {
				env.Connector, env.Visited = connector, simulate.Redirected(env.Visited, connector)
			}
			return simulate.Prospect{Outcome: cluster.Server(server).Unrouted(env, to)}
		}
		effects, is := f.effects(on, on, false, nil)
		note(to.Address.String(), effects, is)
	}
}

// effects lists what the change does to one recipient: now, after the outage, after all drains, and if its exit fails. stored
// follows the recipient as it is queued, and usual as if it had not failed over. tied is the result of [simulate.Server.Tied].
func (f *forecast) effects(stored, usual follower, failedOver bool, tied []string) ([]queueEffect, simulate.Outcome) {
	c := f.c
	was, is := stored.before(c.before.live), stored.after(c.after.live)
	now := c.fateEffect(was, is, stored)
	if is.Rule == "" {
		now = cmp.Or(c.tieEffect(was, tied, f.unsettled), now)
	}
	effects := []queueEffect{now, expiryEffect(was, is)}
	present := slices.Concat(tied, []string{is.Hop.Exit})
	for _, later := range slices.Compact([][2]*simulate.Cluster{{c.before.cluster, c.after.cluster}, {c.before.undrained, c.after.undrained}}) {
		wasLater, isLater := was, is
		if failedOver || later != [2]*simulate.Cluster{c.before.live, c.after.live} {
			wasLater, isLater = usual.before(later[0]), usual.after(later[1])
			e := c.fateEffect(wasLater, isLater, usual)
			isNewExit := e.verb == "sends" && (now.verb == "holds" || c.after.wayOut(isLater.Outcome) != c.after.wayOut(is.Outcome))
			if now.verb == "" || isNewExit {
				effects = append(effects, e.later())
			}
		}
		effects = append(effects, c.backupEffects(wasLater.Outcome, isLater.Outcome, present)...)
	}
	return effects, is.Outcome
}

// sampled reports whether the counts are estimates.
func (f *forecast) sampled() bool { return math.Round(f.queued) > float64(f.followed) }

func (f *forecast) reportEffects() {
	effects := slices.SortedFunc(maps.Keys(f.counts), queueEffect.compare)
	for _, e := range effects[:min(len(effects), maxNamed)] {
		count := syntax.Count(int64(math.Round(f.counts[e].messages)), "queued message")
		if f.sampled() {
			count = "about " + count
		} else if len(f.silent)+len(f.skimmed) > 0 {
			count = "at least " + count
		}
		text := fmt.Sprintf("this change %s %s%s, such as %s", e.verb, count, e.rest, oneLine(f.counts[e].example))
		if e.lost {
			f.c.lossf("%s", text)
		} else {
			f.c.warnAll([]directory.Problem{{Rule: text}})
		}
	}
	if more := len(effects) - maxNamed; more > 0 {
		f.c.warnAll([]directory.Problem{{Rule: "this change affects queued mail in " + syntax.Count(more, "more way")}})
	}
	f.c.mayBounce = f.c.mayBounce || slices.ContainsFunc(effects, func(e queueEffect) bool { return e.unroutable })
}

// reportLimits says which mail was not checked, but only if the change could matter to it.
func (f *forecast) reportLimits() {
	c := f.c
	silent := "there is no answer from " + named(serverNames(f.silent))
	if !c.mayBounce {
		c.mayBounceOn(f.silent, silent)
	}
	if !c.mayBounce {
		c.mayBounceOn(f.skimmed, "only some of the queued mail on "+named(serverNames(f.skimmed))+" was checked")
	}
	newRule := slices.ContainsFunc(c.changes, func(ch directory.Change) bool {
		return stopsMail(ch.After) && ch.After.GetMailRule().GetAction() != directoryv1.MailRuleAction_MAIL_RULE_ACTION_JOURNAL
	})
	affected := len(f.counts) > 0 || newRule || !c.mayBounce && c.changesProbes(slices.Concat(f.silent, f.skimmed), takesOtherExits)
	if affected && len(f.silent) > 0 {
		c.unknownf("some queued mail was not checked, because %s", silent)
	}
	if newRule && len(f.listed) > 0 {
		c.unknownf("the queued mail on %s was not checked against mail rules, because a node in the perimeter may not read enough of it", named(serverNames(f.listed)))
	}
	if affected && f.sampled() {
		c.unknownf("queued mail was checked with a sample of %d of about %.0f messages", f.followed, f.queued)
	} else if affected && len(f.skimmed) > 0 {
		c.unknownf("only some of the queued mail on %s was checked", named(serverNames(f.skimmed)))
	}
	for _, name := range f.written {
		if c.after.live.Undecided[name] {
			c.unknownf("%s may also act on queued mail, but it tests something that a review does not read, such as a header",
				directory.Key{Kind: directory.KindMailRule, Name: name})
		}
	}
}

func serverNames(servers []directory.Server) (names []string) {
	for _, s := range servers {
		names = append(names, s.Name)
	}
	return names
}
