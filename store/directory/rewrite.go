package directory

import (
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// IsRewrite says whether a rule rewrites mail. Such a rule is none of the queues'.
func IsRewrite(r *directoryv1.MailRule) bool {
	return r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REWRITE
}

// Rewrites are the rewrite rules of all servers, and the sender policies of all connectors. It lacks a rule that [CompileRewrite] refuses.
func (c *Configuration) Rewrites() rewrite.Set {
	if c.rewrites == nil {
		return nil
	}
	return c.rewrites()
}

// deriveRewrites leaves the work to the first message: most configurations are replaced without
// having seen one, and a table may be long.
func (c *Configuration) deriveRewrites() {
	c.rewrites = sync.OnceValue(func() rewrite.Set { return CompileRewrites(c.MailRules(), c.SMTPConnectors()) })
}

// CompileRewrites is [Configuration.Rewrites] for lists of objects. The rules must be in order of name.
func CompileRewrites(rules []MailRule, connectors []SMTPConnector) (set rewrite.Set) {
	for _, r := range rules {
		if !IsRewrite(r.Spec) {
			continue
		}
		if rule, err := CompileRewrite(r); err == nil {
			set = append(set, rule)
		}
	}
	mailRules := set
	for _, k := range connectors {
		if k.Spec.GetSenderPolicy() == nil {
			continue
		}
		if rule, _ := compileSenderPolicy(mailRules, k.Name, k.Spec); rule != nil {
			set = append(set, rule)
		}
	}
	return set
}

// CompileRewrite makes a rewrite rule ready for use. It fails for a stored rule only if a newer
// version has written it.
func CompileRewrite(r MailRule) (*rewrite.Rule, error) {
	f, err := RuleFilter(r.Spec)
	if err != nil {
		return nil, err
	}
	end, err := RuleEnd(r.Spec)
	if err != nil {
		return nil, err
	}
	rule, faults := rewrite.Compile(r.Name, r.Spec, f, end)
	if len(faults) > 0 {
		return nil, faults[0]
	}
	return rule, nil
}

// maxFaults bounds the problems of one rule, because a long table may have one mistake in every entry.
const maxFaults = 20

// rewriteRule checks the fields of the action rewrite, which no other action may have.
func (c *checker) rewriteRule(r *directoryv1.MailRule, f *filter.Filter) {
	if !IsRewrite(r) {
		own := &directoryv1.MailRule{
			Stage: r.GetStage(), Addresses: r.GetAddresses(), Fields: r.GetFields(),
			KeepInReplyTo: r.GetKeepInReplyTo(), ReportsTo: r.GetReportsTo(), Headers: r.GetHeaders(),
			TagSeparators: r.GetTagSeparators(), DropTags: r.GetDropTags(),
		}
		if proto.Size(own) > 0 {
			c.failf("action",
				"is not rewrite, but the rule has stage, addresses, fields, keepInReplyTo, reportsTo or headers; write a rule of its own for them")
		}
		return
	}
	end, _ := RuleEnd(r) // mailRule reports its error
	_, faults := rewrite.Compile(c.at.Name, r, f, end)
	for _, fault := range faults[:min(len(faults), maxFaults)] {
		c.failf(fault.Field, "%s", fault.Text)
	}
	for i, e := range r.GetHeaders() {
		if strings.EqualFold(e.GetRemove(), "Received") && e.GetPattern() == "" {
			c.warnf(item("headers", i), "removes all Received fields, by which mail servers notice a loop; add a pattern that matches only your own hosts")
		}
	}
	for _, is := range f.Comparisons() {
		named := func(o *Object) bool { return strings.EqualFold(o.GetMetadata().GetName(), is.Text) }
		if is.Field == filter.Connector && is.Op == filter.Equal && is.Text != "" && !slices.ContainsFunc(c.byKind[KindSMTPConnector], named) {
			c.warnf("match", "no SMTP connector is called %q, so the rule rewrites nothing for it; create it, or correct the name", is.Text)
		}
	}
}
