package vserver

import (
	"time"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

// This file applies the organisation's MailRule objects that refuse mail. A rule is asked at MAIL, at each RCPT and at
// the end of the content, so that it refuses as early as its condition can be decided. Rules with other actions run
// after the message is accepted.

// ruleRun is one transaction on its way through the mail rules.
type ruleRun struct {
	// rules are the rules that may still match, given the sender and the client.
	rules mailrule.Rules
	// message has the facts that the rules' conditions compare.
	message mailrule.Message
	// needsContent is true if a rule is undecided for some recipient until the content has come.
	needsContent bool
}

// applyRulesAtMail selects the rules that may match a new transaction, and refuses it if one matches whoever the
// recipients will be. Mail from another node of the cluster or back from a content scanner is exempt: it met the rules
// when it entered the organisation.
func (s *session) applyRulesAtMail(r *rules) error {
	if len(r.mailRules) == 0 || s.client.isNode || s.env.Scanned {
		return nil
	}
	s.env.Screened = r.mailRules.Revision()
	run := &ruleRun{message: mailrule.Message{Node: r.serverName, VirtualServer: s.v.name, Envelope: s.env, Directory: s.v.deps.Directory}}
	run.message.Unknown = s.v.unknownFields
	run.rules = r.mailRules.Narrow(&run.message, time.Now())
	if len(run.rules) > 0 {
		s.ruleRun = run
	}
	return ruleDenial(run.rules.RefusingAll(&run.message))
}

// applyRulesAtRcpt refuses a recipient that a rule matches, and notes whether a rule needs the content to decide.
func (s *session) applyRulesAtRcpt(*rules) error {
	run := s.ruleRun
	if run == nil {
		return nil
	}
	run.message.Recipient = s.rcpt.Address
	run.message.LookupErr = nil
	rule, undecided := run.rules.Refusing(&run.message)
	if err := run.message.LookupErr; err != nil {
		return denyDirectoryDown(err)
	}
	run.needsContent = run.needsContent || undecided
	return ruleDenial(rule)
}

// applyRulesToContent is the content step that asks the rules again, now with the header and the size. SMTP has one
// reply for all recipients, so a rule that matches one of them refuses the message for all.
func (s *session) applyRulesToContent(_ *mail.Submission, d *draft.Draft) error {
	m := &s.ruleRun.message
	m.Content = &mailrule.Content{Header: d.Header, MessageID: messageIDOf(d.Header), Size: d.Size()}
	for _, to := range s.env.Recipients {
		m.Recipient = to.Address
		m.LookupErr = nil
		rule, _ := s.ruleRun.rules.Refusing(m)
		if m.LookupErr != nil {
			return denyDirectoryDown(m.LookupErr)
		}
		if rule != nil {
			s.env.MessageID = m.Content.MessageID // Message tracking finds the refusal by it.
			return ruleDenial(rule)
		}
	}
	return nil
}

// fieldLimitStep returns the content step that refuses a message whose header the mail rules would take too long to
// search.
func fieldLimitStep(limits mailrule.FieldLimits) contentStep {
	return func(_ *mail.Submission, d *draft.Draft) error {
		if name, limit := limits.Exceeded(d.Header); limit > 0 {
			return bySetting("MailRule", deny(reasonContent, 552, mail.StatusTooLarge,
				"Header field %s: longer than the %d bytes that this server's mail rules can search; shorten it", name, limit))
		}
		return nil
	}
}

// ruleDenial returns the refusal that a rule gives, or nil if rule is nil.
func ruleDenial(rule *mailrule.Rule) error {
	if rule == nil {
		return nil
	}
	r := rule.Reply()
	d := deny(reasonRule, r.Code, r.Status, "%s", r.Lines[0])
	d.rule = rule.Name
	return bySetting(RuleSetting(rule.Name), d)
}

// RuleSetting returns the name by which logs and message tracking call a mail rule that has refused.
func RuleSetting(name string) string { return "MailRule " + name }
