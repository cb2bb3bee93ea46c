package queue

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A rule's redirect lasts only as long as the rule. An administrator's lasts until another order.

// recallRedirects gives mail its usual route again if a rule has redirected it, and none does so now.
func (r *Runner) recallRedirects(ctx context.Context) {
	var ids []string
	for _, q := range r.queues() {
		if k, err := ondisk.ParseName(q.Name); err == nil && k.ByRule() {
			ids = append(ids, q.ID)
		}
	}
	if ids == nil {
		return
	}
	o := Action{Verb: VerbRedirect, To: RouteOverride{Name: "its usual route"}, Note: ondisk.Note{Reason: "no rule redirects it any more"}, byRule: true}
	unclaimed := func(it Item) bool { return it.Key.ByRule() && !r.stillRedirects(it) }
	if _, err := r.Act(ctx, Selection{Queues: ids, ByRule: true, Match: unclaimed}, o, false); err != nil && ctx.Err() == nil {
		r.log.Error("rule_not_applied", zap.Error(err))
	}
}

// stillRedirects reports whether a rule may still mean a recipient to go where it was redirected. In doubt it says yes, as for a rule
// of other servers, or one whose match tests the queue that the mail has left.
func (rs *ruleSet) stillRedirects(it Item) bool {
	rs.mu.RLock()
	rules := rs.reroutes
	rs.mu.RUnlock()
	return slices.ContainsFunc(rules, func(r Rule) bool {
		if r.Action.To.Host != it.Key.Via || it.Key.Via == "" && r.Action.To.Connector != it.Key.Destination.Connector {
			return false
		}
		return !r.Over(rs.c.Now()) && (r.Elsewhere || r.TestsQueue() || r.judge(it) != filter.No)
	})
}
