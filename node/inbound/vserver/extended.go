package vserver

import (
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
)

// This file handles the parameters of MAIL that set times and priorities: BY (RFC 2852), HOLDFOR and HOLDUNTIL (RFC
// 4865), and MT-PRIORITY (RFC 6710).

// MailExtended is Mail for a command that may have these parameters, and stores them in the envelope. A probe, which is
// a test message of the cluster, always gets a deadline. A message with a passport comes from another node, and the
// passport already has its hold and its priority in the queues.
func (s *session) MailExtended(from string, opts *smtp.MailOptions, ext *smtpd.MailExtensions) error {
	if err := s.Mail(from, opts); err != nil {
		return err
	}
	e := s.env
	e.DeliverBy = ext.DeliverBy
	if e.IsProbe() && e.DeliverBy.IsZero() { // This virtual server's settings have kept the probe from giving BY.
		e.DeliverBy = mail.DeliverBy{Deadline: time.Now().Add(time.Minute), Return: true}
	}
	e.MTPriority = s.grantedPriority(ext.MTPriority)
	s.priorityLowered = e.MTPriority != ext.MTPriority
	if s.passport != nil {
		return nil
	}
	e.HoldUntil, e.HoldFor = ext.HoldUntil, ext.HoldFor
	if e.MTPriority != 0 {
		e.Priority = e.MTPriority.Priority()
	}
	return nil
}

// grantedPriority returns the priority that the client gets. Every client may lower its priority, but only nodes,
// signed-in users and trusted relay clients may raise it (RFC 6710 section 4.1).
func (s *session) grantedPriority(asked mail.MTPriority) mail.MTPriority {
	isUntrusted := s.client.isStranger() && !s.trusted
	if asked > 0 && isUntrusted {
		return 0
	}
	return asked
}
