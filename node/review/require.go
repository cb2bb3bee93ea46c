package review

import (
	"context"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// weakenedRules reports each require rule that the changes end or relax, unless they write another one that is as strict.
func (c *comparison) weakenedRules(context.Context) {
	for _, ch := range c.changes {
		was := ch.Before.GetMailRule()
		replaces := func(other directory.Change) bool {
			return directory.Requires(other.After.GetMailRule()) && relaxations(was, other.After.GetMailRule()) == nil
		}
		switch {
		case !directory.Requires(was) || slices.ContainsFunc(c.changes, replaces):
		case directory.Requires(ch.After.GetMailRule()):
			c.lossf("this change weakens %s: %s", ch.Key(), oneLine(strings.Join(relaxations(was, ch.After.GetMailRule()), ", and ")))
		default:
			c.lossf("this change ends %s, so its mail no longer needs %s", ch.Key(), oneLine(directory.Demands(was)))
		}
	}
}

// relaxations words the ways in which one require rule permits more than another.
func relaxations(was, is *directoryv1.MailRule) (ways []string) {
	added := slices.DeleteFunc(slices.Clone(is.GetConnectors()), func(name string) bool { return slices.Contains(was.GetConnectors(), name) })
	switch {
	case len(was.GetConnectors()) == 0:
	case len(is.GetConnectors()) == 0:
		ways = append(ways, "its mail may take any connector")
	case len(added) > 0:
		ways = append(ways, "its mail may also take connector "+named(added))
	}
	keepsTLS := is.GetTls() == was.GetTls() || is.GetTls() == directoryv1.TLSPolicy_TLS_POLICY_VERIFIED
	if was.GetTls() != directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED && !keepsTLS {
		ways = append(ways, "its mail no longer needs "+directory.Demands(&directoryv1.MailRule{Tls: was.GetTls()}))
	}
	before, errBefore := directory.RuleFilter(was)
	after, errAfter := directory.RuleFilter(is)
	keepsMail := was.GetMatch() == is.GetMatch() || errBefore == nil && errAfter == nil && implies(before.Expr(), after.Expr())
	if !keepsMail {
		ways = append(ways, "its new match may leave mail out")
	}
	return ways
}

// implies reports whether the structure of two conditions shows that b holds whenever a does. nil matches all mail.
func implies(a, b filter.Expr) bool {
	if a == nil || b == nil {
		return b == nil
	}
	if alternatives, ok := a.(filter.Or); ok {
		return !slices.ContainsFunc(alternatives, func(part filter.Expr) bool { return !implies(part, b) })
	}
	if parts, ok := b.(filter.And); ok {
		return !slices.ContainsFunc(parts, func(part filter.Expr) bool { return !implies(a, part) })
	}
	parts, _ := a.(filter.And)
	alternatives, _ := b.(filter.Or)
	return a.String() == b.String() || slices.ContainsFunc(parts, func(part filter.Expr) bool { return implies(part, b) }) ||
		slices.ContainsFunc(alternatives, func(part filter.Expr) bool { return implies(a, part) })
}

// ruleKeys words a set of rules, such as "MailRule/finance".
func ruleKeys(rules mail.Names) string {
	var keys []string
	for _, name := range rules.List() {
		keys = append(keys, directory.Key{Kind: directory.KindMailRule, Name: name}.String())
	}
	return strings.Join(keys, " and ")
}
