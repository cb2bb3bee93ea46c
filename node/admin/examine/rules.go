package examine

import (
	"context"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// ruleAddresses asks of each address and connector to which a rule redirects whether mail can reach it.
func (w *world) ruleAddresses(ctx context.Context) (found []doctor.Finding) {
	found = w.idleRedirects()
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

// idleRedirects finds the rules of this server whose connector can take no mail.
func (w *world) idleRedirects() (found []doctor.Finding) {
	configured := w.Stages.Catalog.Configured()
	for _, r := range w.conf.MailRules() {
		rule, _ := mailrule.Read(w.conf, r, nil) // a route that cannot be read is among the faults
		if rule.On(w.Stages.Self.Name) && !rule.Over(time.Now()) {
			found = append(found, doctor.JudgeRedirect(r.Name, directory.RedirectFault(r, configured))...)
		}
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
