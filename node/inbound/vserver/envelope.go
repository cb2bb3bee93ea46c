package vserver

import (
	"strings"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file turns the arguments of MAIL and RCPT into a message's envelope.

// parseSender parses the path of MAIL. The empty path is the null sender of bounces, and becomes the zero Address.
func parseSender(from string) (mail.Address, error) {
	if from == "" {
		return mail.Address{}, nil
	}
	return mail.ParseAddress(from)
}

// newEnvelope returns the envelope of a new transaction, still without recipients. It records the parameters of MAIL
// and how the client is known. If the client is another node of the cluster, the passport that it has sent adds what
// earlier nodes knew about the message.
func (s *session) newEnvelope(sender mail.Address, o *smtp.MailOptions) *mail.Envelope {
	e := &mail.Envelope{
		From:       sender,
		UTF8:       o.UTF8,
		RequireTLS: o.RequireTLS,
		Return:     string(o.Return),
		EnvelopeID: o.EnvelopeID,
		ClientName: s.conn.Hostname(),
		Account:    s.client.account,
		API:        apiOf(s.conn),
		APIKey:     s.credential.apiKey.GetName(),
		TLS:        s.protection,
		FromNode:   s.node,
		Trusted:    s.trusted && !s.client.isNode && !s.conn.Turned(),

		VirtualServer: s.rules().guid,
	}
	if request := s.conn.Request(); request != nil {
		e.Metadata = request.Metadata
		e.Given = request.Given
	}
	if s.client.ip.IsValid() {
		e.ClientHost = s.client.ip.String()
	}
	switch o.Body {
	case smtp.Body8BitMIME:
		e.Body = mail.Body8BitMIME
	case smtp.BodyBinaryMIME:
		e.Body = mail.BodyBinaryMIME
	}
	// The recipients of a scanner's mail were resolved before, and only outbound mail stays trusted. The ticket restores
	// what was known then.
	if e.Trusted && s.isScanner() {
		e.Scanned = true
		e.Resolved = true
		e.Trusted = s.rules().relay.scanner == directoryv1.Scanner_SCANNER_OUTBOUND
		scanticket.Redeem(s.v.deps.Directory.Config(), e)
	}
	if s.passport != nil {
		s.passport.Apply(e)
	}
	return e
}

// parseRecipient parses the path of RCPT. Only postmaster may lack a domain (RFC 5321 section 4.5.1).
func parseRecipient(to string) (mail.Address, error) {
	if strings.EqualFold(to, "postmaster") {
		return mail.Address{Local: to}, nil
	}
	return mail.ParseAddress(to)
}

// notifyFlags converts the values of the parameter NOTIFY (RFC 3461) to the envelope's flags.
func notifyFlags(list []smtp.DSNNotify) (n mail.Notify) {
	for _, v := range list {
		switch v {
		case smtp.DSNNotifyNever:
			n |= mail.NotifyNever
		case smtp.DSNNotifySuccess:
			n |= mail.NotifySuccess
		case smtp.DSNNotifyFailure:
			n |= mail.NotifyFailure
		case smtp.DSNNotifyDelayed:
			n |= mail.NotifyDelay
		}
	}
	return n
}
