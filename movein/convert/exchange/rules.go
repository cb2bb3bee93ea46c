package exchange

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// aboutRule are the properties that describe a rule, and are neither a condition nor an action.
const aboutRule = `Priority Comments Description RuleVersion Size RegexSize CreatedBy LastModifiedBy ManuallyModified RuleErrorAction RuleSubType
	UseLegacyRegex IsRuleConfigurationSupported RecipientAddressType SenderAddressLocation DlpPolicyId`

// transportRules converts each rule whole or not at all. The names keep the order of the priorities.
func (c *conversion) transportRules(now time.Time) {
	rules := slices.SortedStableFunc(slices.Values(c.objects[transportRule]), func(a, b *object) int {
		return cmp.Compare(a.number("Priority"), b.number("Priority"))
	})
	var lostStop *object // the first rule that was left out, and that keeps later rules away from mail
	for _, o := range rules {
		ends, err := time.Parse(time.RFC3339, o.text("ExpiryDate"))
		switch {
		case !o.is("State", "Enabled"):
			c.NotNeeded(o.String(), "It is disabled.")
		case strings.HasPrefix(o.text("Mode"), "Audit"):
			c.NotNeeded(o.String(), "It is in test mode, and changes no mail.")
		case err == nil && ends.Before(now):
			c.NotNeeded(o.String(), "It has expired.")
		case lostStop != nil:
			c.NotPossible(o.String(), "The whole rule was left out, because the "+lostStop.String()+
				" keeps some mail away from it, and could not be converted.",
				"Write a MailRule whose match excludes that mail, or disable the earlier rule in Exchange and export again.")
		default:
			rule, err := c.transportRule(o, now)
			if err != nil {
				c.NotPossible(o.String(), "The whole rule was left out: "+err.Error()+".", ruleCure(o))
				if o.is("StopRuleProcessing", "true") && !endsDelivery(o) {
					lostStop = o
				}
				continue
			}
			if !o.is("SetAuditSeverity", "") {
				c.NotNeeded(o.setting("SetAuditSeverity"),
					"It only marks the rule's entries in Exchange's log. Message tracking names the rule that has acted.")
			}
			c.Converted(o.String(), "the rule "+c.Add(fmt.Sprintf("%03d %s", o.number("Priority"), o.text("Name")), origin(o), rule))
		}
	}
}

// endsDelivery says whether the mail that a rule matches was rejected or deleted.
func endsDelivery(o *object) bool {
	return o.is("DeleteMessage", "true") || o.text("RejectMessageReasonText")+o.text("RejectMessageEnhancedStatusCode") != ""
}

func ruleCure(o *object) string {
	switch {
	case !o.is("BlindCopyTo", ""), !o.is("CopyTo", ""):
		return "A MailRule with the action journal sends a copy together with its envelope."
	case !o.is("ApplyHtmlDisclaimerText", ""):
		return "Let a milter or your provider add the text."
	}
	return "Write a MailRule that comes close, use a milter, or move the rule to your provider."
}

func (c *conversion) transportRule(o *object, now time.Time) (*directoryv1.MailRule, error) {
	m, err := c.conditions(o)
	if err != nil {
		return nil, err
	}
	rule, actions, err := action(o)
	if err != nil {
		return nil, err
	}
	rule.Match = m.text()
	if rule.Action != directoryv1.MailRuleAction_MAIL_RULE_ACTION_REWRITE {
		rule.Match = cmp.Or(rule.Match, "recipient ~ *")
		o.list("StopRuleProcessing") // the first such rule that matches is the only one anyway
	} else if m.perRecipient {
		return nil, errors.New("it changes the header for some recipients only, and Postroad would change it for all")
	}
	if begins, err := time.Parse(time.RFC3339, o.text("ActivationDate")); !o.is("ActivationDate", "") && (err != nil || begins.After(now)) {
		return nil, errors.New("it is not in force before " + o.text("ActivationDate"))
	}
	if rule.Expires = o.text("ExpiryDate"); rule.Expires != "" {
		if _, err := time.Parse(time.RFC3339, rule.Expires); err != nil {
			return nil, errors.New("its ExpiryDate has no time zone")
		}
	}
	conditions := len(o.list("Conditions")) + len(o.list("Exceptions"))
	listed := len(o.list("Actions")) - len(o.list("SetAuditSeverity"))
	if left := slices.DeleteFunc(o.unread(), func(p string) bool { return among(p, aboutRule) }); len(left) > 0 {
		return nil, errors.New("a MailRule has nothing like " + strings.Join(left, " and "))
	}
	if actions == 0 && !o.is("SetAuditSeverity", "") && listed == 0 {
		return nil, errors.New("it only writes to Exchange's log")
	}
	// The lists of types tell of parts whose values are false or that a later version names otherwise.
	if actions == 0 || conditions > len(m.parts) || listed > actions {
		return nil, errors.New("it has a condition or an action that the export does not spell out")
	}
	return rule, nil
}

// action gives a rule without its condition, and the number of Exchange's actions that it stands for.
func action(o *object) (rule *directoryv1.MailRule, n int, err error) {
	var rules []*directoryv1.MailRule
	if reason, code := o.text("RejectMessageReasonText"), o.text("RejectMessageEnhancedStatusCode"); reason+code != "" {
		// Exchange has accepted the message by then, and bounces it for the matching recipients only.
		rules = append(rules,
			&directoryv1.MailRule{Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_BOUNCE, Reason: strings.Join(strings.Fields(reason), " ")})
		if len(reason) > 200 {
			return nil, 0, errors.New("its RejectMessageReasonText is longer than 200 bytes")
		}
	}
	if o.is("DeleteMessage", "true") {
		rules = append(rules, &directoryv1.MailRule{Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_DISCARD})
	}
	for _, to := range o.list("RedirectMessageTo") {
		if _, err := mail.ParseAddress(to); err != nil || !strings.Contains(to, "@") {
			return nil, 0, fmt.Errorf("it redirects to %q, which is no mail address", to)
		}
		rules = append(rules, &directoryv1.MailRule{Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT, To: to})
	}
	edits, n := headerEdits(o)
	switch {
	case len(rules) == 0:
		return &directoryv1.MailRule{Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_REWRITE, Headers: edits}, n, nil
	case len(rules)+n > 1:
		return nil, 0, errors.New("it has several actions, and a MailRule has one")
	}
	return rules[0], 1, nil
}

func headerEdits(o *object) (edits []*directoryv1.HeaderEdit, actions int) {
	if prefix := o.text("PrependSubject"); prefix != "" {
		edits = append(edits, &directoryv1.HeaderEdit{Replace: "Subject", Pattern: "^(.*)$", Value: strings.ReplaceAll(prefix, "$", "$$") + "${1}"})
		if alone := strings.TrimSpace(prefix); alone != "" { // for a message without a subject
			edits = append(edits, &directoryv1.HeaderEdit{Add: "Subject", Value: alone})
		}
		actions++
	}
	if name := o.text("SetHeaderName"); name != "" {
		edits = append(edits, &directoryv1.HeaderEdit{Remove: name}, &directoryv1.HeaderEdit{Add: name, Value: o.text("SetHeaderValue")})
		actions++
	}
	if name := o.text("RemoveHeader"); name != "" {
		edits = append(edits, &directoryv1.HeaderEdit{Remove: name})
		actions++
	}
	return edits, actions
}
