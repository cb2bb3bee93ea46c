package vserver

import (
	"time"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

// screening is a transaction that a mail rule may still refuse.
type screening struct {
	rules   mailrule.Rules // that may match its sender and client
	message mailrule.Message
	open    bool // the content decides for a recipient
}

// screenMail asks the mail rules about a new transaction. Mail from another node or back from a
// scanner was asked about when it entered the organisation, and its client is not its sender.
func (s *session) screenMail(r *rules) error {
	if len(r.mailRules) == 0 || s.client.node || s.env.Scanned {
		return nil
	}
	s.env.Screened = r.mailRules.Revision()
	sc := &screening{message: mailrule.Message{Node: r.server, VirtualServer: s.v.name, Envelope: s.env, Directory: s.v.deps.Directory}}
	sc.message.Unknown = s.v.untold
	if sc.rules = r.mailRules.Narrow(&sc.message, time.Now()); len(sc.rules) > 0 {
		s.screening = sc
	}
	return ruleDenial(sc.rules.RefusingAll(&sc.message))
}

// screenRcpt asks them about a recipient.
func (s *session) screenRcpt(*rules) error {
	sc := s.screening
	if sc == nil {
		return nil
	}
	sc.message.Recipient, sc.message.LookupErr = s.rcpt.Address, nil
	rule, open := sc.rules.Refusing(&sc.message)
	if err := sc.message.LookupErr; err != nil {
		return directoryDown(err)
	}
	sc.open = sc.open || open
	return ruleDenial(rule)
}

// screenContent asks them about the whole message. SMTP has one reply for all recipients, so a
// rule that matches one of them refuses it for all.
func (s *session) screenContent(_ *mail.Submission, d *draft.Draft) error {
	m := &s.screening.message
	m.Content = &mailrule.Content{Header: d.Header, MessageID: messageIDOf(d.Header), Size: d.Size()}
	for _, to := range s.env.Recipients {
		m.Recipient, m.LookupErr = to.Address, nil
		rule, _ := s.screening.rules.Refusing(m)
		if m.LookupErr != nil {
			return directoryDown(m.LookupErr)
		}
		if rule != nil {
			s.env.MessageID = m.Content.MessageID // for tracking
			return ruleDenial(rule)
		}
	}
	return nil
}

// withinLimits refuses a message whose header the mail rules would take too long to search.
func withinLimits(limits mailrule.FieldLimits) contentStep {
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
