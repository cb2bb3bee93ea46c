package vserver

import (
	"errors"

	"github.com/postroad/postroad/node/inbound/smtpd"
)

// settingOf names the setting behind a refusal, as users write it, for message tracking and rehearsals. The refusal is
// either err, which a session has returned, or a limit that the protocol engine (package smtpd) enforces by itself.
// Where both the virtual server and the organisation have a limit, it names the one that applied. It returns "" if no
// setting is the cause.
func (v *virtual) settingOf(c *smtpd.Conn, err error, limit smtpd.Limit) string {
	if d, ok := errors.AsType[*denial](err); ok {
		return d.setting
	}
	r := v.rules.Load()
	switch limit {
	case smtpd.LimitConnections:
		return "limits.maxConnections"
	case smtpd.LimitConnectionsPerClient:
		return "limits.maxConnectionsPerAddress"
	case smtpd.LimitHandshakes:
		return "limits.maxHandshakes"
	case smtpd.LimitIdleCommands:
		return "limits.maxIdleCommands"
	case smtpd.LimitMessages:
		return "limits.maxMessagesPerConnection"
	case smtpd.LimitMessageSize:
		if r.maxMessageSize == r.organizationMaxSize {
			return "Organization maxMessageSize"
		}
		return "limits.maxMessageSize"
	case smtpd.LimitHeaderSize:
		return "limits.maxHeaderSize"
	case smtpd.LimitHeaderLines:
		return "limits.maxHeaderLines"
	case smtpd.LimitRecipients:
		if s := sessionOf(c); s != nil && s.MaxRecipients() < r.maxRecipients {
			return "Organization maxRecipients"
		}
		return "limits.maxRecipients"
	case smtpd.LimitRecipientDomains:
		return "limits.maxRecipientDomains"
	case smtpd.LimitTLSRequired:
		return "tls.required"
	case smtpd.LimitAuthRequired:
		return "authentication.required"
	}
	return ""
}
