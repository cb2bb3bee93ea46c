package review

import (
	"context"
	"maps"
	"slices"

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
	lost := map[string]map[simulate.ScanCause][]string{}
	for loss := range losses {
		if standing[loss] {
			continue
		}
		if lost[loss.Scan] == nil {
			lost[loss.Scan] = map[simulate.ScanCause][]string{}
		}
		lost[loss.Scan][loss.Cause] = append(lost[loss.Scan][loss.Cause], c.lostPart(loss))
	}
	for _, scan := range slices.Sorted(maps.Keys(lost)) {
		for _, cause := range slices.Sorted(maps.Keys(lost[scan])) {
			parts := slices.Sorted(slices.Values(lost[scan][cause]))
			c.warnings = append(c.warnings, directory.Problem{Kind: directory.KindMailRule, Name: scan, Rule: scanWarning(cause, named(parts))})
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

func scanWarning(cause simulate.ScanCause, parts string) string {
	const bySender = "scan with a milter instead, or select that mail by its sender, in a departure rule or in senderPolicy.allow"
	text := "your clients' mail that this rule sends to a scanner loses " + parts
	switch cause {
	case simulate.ReturnsUntrusted:
		return text + ", because it returns as inbound mail, which is not trusted; let the scanner return it to a virtual server or a local user " +
			"with `scanner: outbound`, or add `and submitter = stranger` to this rule's match"
	case simulate.DropsTicket:
		return text + ", unless the scanner offers DSN and passes ENVID on, as Amavis does; for any other scanner, " + bySender
	}
	return text + ", because the scanner takes the place of its client; " + bySender
}
