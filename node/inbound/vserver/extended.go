package vserver

import (
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
)

func (s *session) MailExtended(from string, opts *smtp.MailOptions, ext *smtpd.MailExtensions) error {
	if err := s.Mail(from, opts); err != nil {
		return err
	}
	e := s.env
	e.DeliverBy = ext.DeliverBy
	if e.IsProbe() && e.DeliverBy.IsZero() { // The settings of this virtual server did not allow its BY.
		e.DeliverBy = mail.DeliverBy{Deadline: time.Now().Add(time.Minute), Return: true}
	}
	e.MTPriority = s.grantedPriority(ext.MTPriority)
	s.priorityLowered = e.MTPriority != ext.MTPriority
	if s.passport != nil {
		return nil // the first node has set the hold and the priority
	}
	e.HoldUntil, e.HoldFor = ext.HoldUntil, ext.HoldFor
	if e.MTPriority != 0 {
		e.Priority = e.MTPriority.Priority()
	}
	return nil
}

// grantedPriority is the priority that a client gets. Anybody may be modest; to go before
// others is for those who are known here (RFC 6710 section 4.1).
func (s *session) grantedPriority(asked mail.MTPriority) mail.MTPriority {
	if asked > 0 && !s.client.isNode && s.client.account == "" && !s.trusted {
		return 0
	}
	return asked
}
