package vserver

import (
	"time"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

// ruleRun is a transaction that a mail rule may still refuse.
type ruleRun struct {
	rules        mailrule.Rules // that may match its sender and client
	message      mailrule.Message
	needsContent bool // the content decides for a recipient
}

// applyRulesAtMail asks the mail rules about a new transaction. Mail from another node or back from a
// scanner was asked about when it entered the organisation, and its client is not its sender.
func (s *session) applyRulesAtMail(r *rules) error {
	if len(r.mailRules) == 0 || s.client.isNode || s.env.Scanned {
		return nil
	}
	s.env.Screened = r.mailRules.Revision()
	run := &ruleRun{message: mailrule.Message{Node: r.serverName, VirtualServer: s.v.name, Envelope: s.env, Directory: s.v.deps.Directory}}
	run.message.Unknown = s.v.unknownFields
	if run.rules = r.mailRules.Narrow(&run.message, time.Now()); len(run.rules) > 0 {
		s.ruleRun = run
	}
	return ruleDenial(run.rules.RefusingAll(&run.message))
}

// applyRulesAtRcpt asks them about a recipient.
func (s *session) applyRulesAtRcpt(*rules) error {
	run := s.ruleRun
	if run == nil {
		return nil
	}
	run.message.Recipient, run.message.LookupErr = s.rcpt.Address, nil
	rule, open := run.rules.Refusing(&run.message)
	if err := run.message.LookupErr; err != nil {
		return denyDirectoryDown(err)
	}
	run.needsContent = run.needsContent || open
	return ruleDenial(rule)
}

// applyRulesToContent asks them about the whole message. SMTP has one reply for all recipients, so a
// rule that matches one of them refuses it for all.
func (s *session) applyRulesToContent(_ *mail.Submission, d *draft.Draft) error {
	m := &s.ruleRun.message
	m.Content = &mailrule.Content{Header: d.Header, MessageID: messageIDOf(d.Header), Size: d.Size()}
	for _, to := range s.env.Recipients {
		m.Recipient, m.LookupErr = to.Address, nil
		rule, _ := s.ruleRun.rules.Refusing(m)
		if m.LookupErr != nil {
			return denyDirectoryDown(m.LookupErr)
		}
		if rule != nil {
			s.env.MessageID = m.Content.MessageID // for tracking
			return ruleDenial(rule)
		}
	}
	return nil
}

// fieldLimitStep refuses a message whose header the mail rules would take too long to search.
func fieldLimitStep(limits mailrule.FieldLimits) contentStep {
	return func(_ *mail.Submission, d *draft.Draft) error {
		if name, limit := limits.Exceeded(d.Header); limit > 0 {
			return bySetting("MailRule", deny(reasonContent, 552, mail.StatusTooLarge,
				"Header field %s: longer than the %d bytes that this server's mail rules can search; shorten it", name, limit))
		}
		return nil
	}
}

func ruleDenial(rule *mailrule.Rule) error {
	if rule == nil {
		return nil
	}
	r := rule.Reply()
	return bySetting(RuleSetting(rule.Name), deny(reasonRule, r.Code, r.Status, "%s", r.Lines[0]))
}

// RuleSetting is the setting that the refusal of a mail rule names.
func RuleSetting(name string) string { return "MailRule " + name }
