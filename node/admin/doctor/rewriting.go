package doctor

import (
	"fmt"

	"github.com/postroad/postroad/store/directory"
)

// Rewriting is the code of the check of rewrite rules.
const Rewriting = "rewriting"

var rewritingCheck = Check{Code: Rewriting, Area: World, Limit: localLimit, Passed: "The rewrite rules apply, and bounces reach somebody.",
	Impact: Hurts, OfWarning: Advice, Title: "a rewrite rule does not work as intended",
	Explanation: "The check fails if this node cannot read a [rewrite rule](../rules.md). It warns if a rule sends bounces to an address of " +
		"yours that no recipient has, or if a rule is meant for clients whose sender it may not rewrite. It also warns if mail is rewritten to " +
		"the mailbox with which a connector authenticates, while Postroad's own bounces are still sent over that connector with the null sender."}

// RewriteRule is what a node has found out about one rewrite rule.
type RewriteRule struct {
	Name string
	// IsPolicy says that the rule is the sender policy of the connector with that name.
	IsPolicy bool
	// Unreadable is why the node does not apply the rule, or nil.
	Unreadable error
	// Nobody is the address of the organisation that gets the bounces and that no recipient has, or "".
	Nobody string
	// Untrusted is a network in the rule's condition that may not relay, or "".
	Untrusted string
	// Mailbox is the sender that the rule gives to all mail. Connector signs in with it, and carries
	// reports that are not rewritten; it is "" if there is no such connector.
	Mailbox, Connector string
}

// JudgeRewriting judges the rewrite rules of a node.
func JudgeRewriting(rules []RewriteRule) (found []Finding) {
	for _, r := range rules {
		object := directory.KindMailRule + "/" + r.Name
		reportsTo := "reportsTo"
		if r.IsPolicy {
			object = directory.KindSMTPConnector + "/" + r.Name
			reportsTo = "senderPolicy.reportsTo"
		}
		warn := func(text, cure, rule string) {
			f := Finding{Code: Rewriting, Result: Warn, Object: object, Text: text, Cure: cure}
			if rule != "" {
				f = f.adding(rule)
			}
			found = append(found, f)
		}
		if r.Unreadable != nil {
			found = append(found, Finding{Code: Rewriting, Result: Fail, Object: object,
				Text: fmt.Sprintf("The node cannot read the rule, so mail passes unchanged (%v).", r.Unreadable),
				Cure: "Upgrade the node to the version that stored the rule."})
		}
		if r.Nobody != "" {
			warn("Bounces for the rewritten mail go to "+r.Nobody+", but no recipient has that address.",
				"Give the address to a Recipient, or set "+reportsTo+" of "+object+" to an address that somebody reads.", "")
		}
		if r.Untrusted != "" {
			warn("The rule is meant for the clients in "+r.Untrusted+", but they may not relay, so their sender addresses are not rewritten.",
				"Add the network to relay.networks of their VirtualServer, or let the clients authenticate.", "")
		}
		if r.Connector != "" {
			warn(fmt.Sprintf("Mail is sent as %s, but Postroad's bounces are sent over connector %s with the null sender, which the provider may refuse.",
				r.Mailbox, r.Connector),
				"Apply this rule, which also rewrites bounces and delay notices.",
				fmt.Sprintf("{kind: MailRule, name: reports-%s, spec: {match: connector = %[1]s and submitter = system, "+
					"action: rewrite, addresses: [{to: %q}]}}",
					r.Connector, r.Mailbox))
		}
	}
	return Shortened(found)
}
