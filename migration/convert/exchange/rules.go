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
	var added []*object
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
			if err := c.transportRule(o, now); err != nil {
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
			if c.diverted == nil && o.is("StopRuleProcessing", "true") && !o.is("RedirectMessageTo", "") {
				c.diverted = o
			}
			added = append(added, o)
		}
	}
	c.noteOvertaking(added)
}

// noteOvertaking reports the converted rules that now act on mail that another rule rejects or deletes. Journal rules and
// checks come before all other rules, whatever their priorities were.
func (c *conversion) noteOvertaking(added []*object) {
	first := slices.IndexFunc(added, endsDelivery)
	if first < 0 {
		return
	}
	for i, o := range added {
		if o.isSet("BlindCopyTo") {
			c.Differences = append(c.Differences, "The "+o.String()+" sends its copy even if a rule rejects or deletes the message, such as the "+
				added[first].String()+". Narrow its match to avoid that.")
		} else if i > first && o.isSet("AttachmentExtensionMatchesWords") {
			c.Differences = append(c.Differences, "The "+o.String()+" is now a check, so it also acts on mail that the "+
				added[first].String()+" rejected or deleted before it.")
		}
	}
}

// endsDelivery says whether the mail that a rule matches was rejected or deleted.
func endsDelivery(o *object) bool {
	return o.is("DeleteMessage", "true") || o.text("RejectMessageReasonText")+o.text("RejectMessageEnhancedStatusCode") != ""
}

// counterparts say what Postroad has for the parts of a rule that was left out. A name is the beginning of
// properties, and stands for their exceptions too.
var counterparts = []struct{ names, cure string }{
	{"AttachmentExtensionMatchesWords AttachmentNameMatchesPatterns",
		"A check of mime-header in a virtual server tests the names of attachments, and submitter = stranger limits it to mail from outside; see refusing.md."},
	{"AttachmentHasExecutableContent AttachmentContainsWords AttachmentMatchesPatterns AttachmentIs AttachmentProp AttachmentProc",
		"A milter such as rspamd looks into attachments, and a check of mime-header tests their names; see scanners.md and refusing.md."},
	{"AttachmentSizeOver", "A MailRule can test the size of the whole message."},
	// The words are not converted, because they would also be found by chance in the base64 of an attachment.
	{"SubjectOrBody", "A MailRule can test header.Subject, and a check of body-line in a virtual server tests the body; see refusing.md. " +
		"That check does not decode the text, and reads attachments too, so try it with dryRun."},
	{"BlindCopyTo CopyTo AddToRecipients",
		"A MailRule with the action journal sends a copy together with its envelope, and a check with the action BCC sends a plain copy."},
	{"ApplyHtmlDisclaimerText", "Let a milter or your provider add the text."},
}

func ruleCure(o *object) string {
	var cures []string
	for _, counterpart := range counterparts {
		if slices.ContainsFunc(strings.Fields(counterpart.names), o.setsAny) {
			cures = append(cures, counterpart.cure)
		}
	}
	return cmp.Or(strings.Join(cures, " "), "Write a MailRule that comes close, use a milter, or move the rule to your provider.")
}

// setsAny says whether a rule has a condition, an exception or an action whose name begins with prefix.
func (o *object) setsAny(prefix string) bool {
	return slices.ContainsFunc(o.properties, func(p string) bool {
		return strings.HasPrefix(strings.TrimPrefix(p, "ExceptIf"), prefix) && o.isSet(p)
	})
}

// transportRule adds what stands for one rule, or adds nothing and says why.
func (c *conversion) transportRule(o *object, now time.Time) error {
	m, err := c.conditions(o)
	if err != nil {
		return err
	}
	rules, actions, err := action(o)
	if err != nil {
		return err
	}
	kind := rules[0].Action
	copies := kind == directoryv1.MailRuleAction_MAIL_RULE_ACTION_JOURNAL
	text := m.text()
	switch {
	case kind == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REWRITE && m.perRecipient:
		return errors.New("it changes the header for some recipients only, and Postroad would change it for all")
	case c.diverted != nil && (copies || m.readsAttachments):
		return errors.New("the " + c.diverted.String() + " keeps some mail away from it, and Postroad would apply it to that mail too")
	case kind != directoryv1.MailRuleAction_MAIL_RULE_ACTION_REWRITE && !copies:
		text = cmp.Or(text, "recipient ~ *")
		o.list("StopRuleProcessing") // the first such rule that matches is the only one anyway
	}
	if err := cmp.Or(checkPeriod(o, now), checkNothingIsLeft(o, len(m.parts), actions)); err != nil {
		return err
	}
	for _, rule := range rules {
		rule.Match = text
		rule.Expires = o.text("ExpiryDate")
	}
	if m.readsAttachments {
		return c.addAttachmentCheck(o, m, rules)
	}
	for _, rule := range rules {
		into := "the rule " + c.Add(fmt.Sprintf("%03d %s", o.number("Priority"), o.text("Name")), origin(o), rule)
		if copies {
			into += ", whose copy is a journal report with the message attached"
		}
		c.Converted(o.String(), into)
	}
	return nil
}

// checkPeriod fails for a rule whose dates a MailRule cannot have.
func checkPeriod(o *object, now time.Time) error {
	if begins, err := time.Parse(time.RFC3339, o.text("ActivationDate")); !o.is("ActivationDate", "") && (err != nil || begins.After(now)) {
		return errors.New("it is not in force before " + o.text("ActivationDate"))
	}
	if _, err := time.Parse(time.RFC3339, o.text("ExpiryDate")); err != nil && !o.is("ExpiryDate", "") {
		return errors.New("its ExpiryDate has no time zone")
	}
	return nil
}

// checkNothingIsLeft fails for a rule that has more than the given numbers of converted conditions and actions.
func checkNothingIsLeft(o *object, conditions, actions int) error {
	listedConditions := len(o.list("Conditions")) + len(o.list("Exceptions"))
	listedActions := len(o.list("Actions")) - len(o.list("SetAuditSeverity"))
	if left := slices.DeleteFunc(o.unread(), func(p string) bool { return among(p, aboutRule) }); len(left) > 0 {
		return errors.New("a MailRule has nothing like " + strings.Join(left, " and "))
	}
	if actions == 0 && !o.is("SetAuditSeverity", "") && listedActions == 0 {
		return errors.New("it only writes to Exchange's log")
	}
	// The lists of types tell of parts whose values are false or that a later version names otherwise.
	if actions == 0 || listedConditions > conditions || listedActions > actions {
		return errors.New("it has a condition or an action that the export does not spell out")
	}
	return nil
}

// action gives the rules without their condition, and the number of Exchange's actions that they stand for.
// Only blind copies make more than one rule.
func action(o *object) (rules []*directoryv1.MailRule, n int, err error) {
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
	redirects, redirectErr := rulesTo(o, "RedirectMessageTo", directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT)
	copies, copyErr := rulesTo(o, "BlindCopyTo", directoryv1.MailRuleAction_MAIL_RULE_ACTION_JOURNAL)
	if err := cmp.Or(redirectErr, copyErr); err != nil {
		return nil, 0, err
	}
	rules = append(rules, redirects...)
	edits, n := headerEdits(o)
	switch {
	case len(copies) > 0 && len(rules)+n > 0:
		return nil, 0, errors.New("it has another action beside BlindCopyTo, and a MailRule has one")
	case len(copies) > 0:
		return copies, 1, nil
	case len(rules) == 0:
		return []*directoryv1.MailRule{{Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_REWRITE, Headers: edits}}, n, nil
	case len(rules)+n > 1:
		return nil, 0, errors.New("it has several actions, and a MailRule has one")
	}
	return rules, 1, nil
}

// rulesTo makes a rule with the action for each address in a property.
func rulesTo(o *object, property string, action directoryv1.MailRuleAction) (rules []*directoryv1.MailRule, err error) {
	for _, to := range o.list(property) {
		if _, err := mail.ParseAddress(to); err != nil || !strings.Contains(to, "@") {
			return nil, fmt.Errorf("its %s has %q, which is no mail address", property, to)
		}
		rules = append(rules, &directoryv1.MailRule{Action: action, To: to})
	}
	return rules, nil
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
