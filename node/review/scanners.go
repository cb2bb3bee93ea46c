package review

import (
	"context"
	"maps"
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/simulate"
	"github.com/postroad/postroad/store/directory"
)

// scannedMail warns once, with the change that completes the combination, of the rewrite rules that a scanner keeps from the
// mail of trusted clients. It is no finding of doctor, because a scanner that passes ENVID on is healthy and looks the same.
func (c *comparison) scannedMail(ctx context.Context) {
	kinds := append(senderKinds(), directory.KindServer, directory.KindVirtualServer, directory.KindDevice, directory.KindAccount)
	if !c.touches(kinds...) {
		return
	}
	losses, complete := c.scanLosses(ctx, c.after)
	if !complete && c.touches(directory.KindMailRule) {
		c.unknownf("the effect of scanners on rewrite rules was checked for a sample of the clients")
	}
	if len(losses) == 0 {
		return
	}
	standing, _ := c.scanLosses(ctx, c.before)
	lost := map[string]map[simulate.ScanCause][]simulate.ScanLoss{}
	for loss := range losses {
		if standing[loss] {
			continue
		}
		if lost[loss.Scan] == nil {
			lost[loss.Scan] = map[simulate.ScanCause][]simulate.ScanLoss{}
		}
		lost[loss.Scan][loss.Cause] = append(lost[loss.Scan][loss.Cause], loss)
	}
	for _, scan := range slices.Sorted(maps.Keys(lost)) {
		for _, cause := range slices.Sorted(maps.Keys(lost[scan])) {
			c.warnings = append(c.warnings, directory.Problem{Kind: directory.KindMailRule, Name: scan, Rule: c.scanWarning(lost[scan][cause])})
		}
	}
}

// lostPart completes "the mail loses ...".
func (c *comparison) lostPart(loss simulate.ScanLoss) string {
	rules := c.after.conf.Rewrites()
	rule := rules[slices.IndexFunc(rules, func(r *rewrite.Rule) bool { return r.Name == loss.Rule })]
	name := directory.Key{Kind: directory.KindMailRule, Name: rule.Name}.String()
	if rule.Policy != nil {
		name = "the senderPolicy of " + directory.Key{Kind: directory.KindSMTPConnector, Name: rule.Policy.Connector}.String()
	}
	switch {
	case loss.Part == simulate.LostExemption:
		return "its exemption from " + name
	case loss.Part == simulate.LostReportsTo:
		return "the reportsTo of " + name
	case !rule.ReportsTo.IsZero():
		return name + " with its reportsTo"
	}
	return name
}

// scanWarning describes losses that have the same scanning rule and the same cause.
func (c *comparison) scanWarning(losses []simulate.ScanLoss) string {
	var parts []string
	for _, loss := range losses {
		parts = append(parts, c.lostPart(loss))
	}
	slices.Sort(parts)
	text := "your clients' mail that this rule sends to a scanner loses " + named(parts)
	bySender := "scan with a milter instead, or select that mail by its sender, in a departure rule or in senderPolicy.allow"
	if slices.ContainsFunc(losses, func(loss simulate.ScanLoss) bool { return loss.Part == simulate.LostReportsTo }) {
		bySender += "; an arrival rule loses its reportsTo even with a match by sender, so give it `stage: departure` too"
	}
	switch losses[0].Cause {
	case simulate.ReturnsUntrusted:
		return text + ", because it returns as inbound mail, which is not trusted; let the scanner return that mail, and no outside mail, " +
			"to a virtual server or a local user with `scanner: outbound`, or stop scanning your clients' mail with `" + c.unscanCommand(losses[0].Scan) + "`"
	case simulate.DropsTicket:
		return text + ", unless the scanner offers DSN and passes ENVID on, as Amavis does; for any other scanner, " + bySender
	}
	return text + ", because the scanner takes the place of its client; " + bySender
}

// unscanCommand limits a rule to the mail of untrusted clients. It deletes a rule that would then match nothing.
func (c *comparison) unscanCommand(scan string) string {
	rules := c.after.conf.MailRules()
	rule := rules[slices.IndexFunc(rules, func(r directory.MailRule) bool { return r.Name == scan })]
	match := "submitter = stranger"
	if present, err := directory.RuleFilter(rule.Spec); err == nil && present != nil {
		if present.Judge(untrustedMail{}) == filter.No {
			return "postroadctl delete MailRule " + directory.ShellWord(scan)
		}
		// The parentheses matter, because "and" binds more tightly than "or".
		match = "(" + present.String() + ") and " + match
	}
	return directory.PatchCommand(directory.Key{Kind: directory.KindMailRule, Name: scan}, "match="+match)
}

// untrustedMail is a message of which only the submitter is known.
type untrustedMail struct{}

func (untrustedMail) Text(f filter.Field) ([]string, bool) {
	return []string{"stranger"}, f == filter.Submitter
}

func (untrustedMail) Number(filter.Field) (int64, bool) { return 0, false }
