package directory

import (
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// redirectRule is a redirect rule with its parsed filter.
type redirectRule struct {
	MailRule
	match filterTerm
}

func (c *Configuration) redirectsInForce(now time.Time) (rules []redirectRule) {
	for _, r := range c.MailRules() {
		end, _ := RuleEnd(r.Spec) // validation reports a wrong time, and a wrong filter
		expired := !end.IsZero() && !now.Before(end)
		if expired || r.Spec.GetAction() != directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT {
			continue
		}
		if f, err := RuleFilter(r.Spec); err == nil {
			rules = append(rules, redirectRule{r, termOf(f.Expr(), false)})
		}
	}
	return rules
}
