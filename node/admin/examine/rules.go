package examine

import (
	"context"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
)

// ruleAddresses asks of each address and connector to which a rule redirects whether mail can reach it.
func (w *world) ruleAddresses(ctx context.Context) (found []doctor.Finding) {
	found = w.configured()
	failures := map[mail.Address]*mail.Outcome{}
	for _, rule := range w.Stages.Queues.Rules() {
		to := rule.Action.Address
		if to.IsZero() || rule.Over(time.Now()) || ctx.Err() != nil {
			continue
		}
		if _, asked := failures[to]; !asked {
			failures[to] = w.unreachable(to)
		}
		found = append(found, doctor.JudgeRuleAddress(rule.Name, to, failures[to])...)
	}
	return found
}

// unreachable is the failure that mail from any sender to an address would end in, or nil.
func (w *world) unreachable(to mail.Address) *mail.Outcome {
	x, err := w.Stages.Category.Explain(to.String(), categorize.Question{Anybody: true})
	if err != nil { // other checks report a catalog that cannot answer
		return nil
	}
	// Some senders may have a connector of their own.
	if o := w.Stages.PermanentFailure(x.Messages[0].Result, 0); o != nil && (len(x.Messages[0].Targets) == 0 || o.Status != mail.StatusNoPermission) {
		return o
	}
	return nil
}
