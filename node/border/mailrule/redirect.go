package mailrule

import (
	"cmp"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Redirection returns the envelope with which a rule sends a target's mail to another address. The lifetime starts again,
// because the message may have been held for weeks.
func Redirection(env *mail.Envelope, t mail.Target, to mail.Address) *mail.Envelope {
	e := *env
	// A report of success would tell the sender where the mail has gone.
	e.Recipients = []mail.Recipient{{Address: to, Original: cmp.Or(t.Original, mail.OriginalRecipient("rfc822", t.Address.String())),
		Notify: t.Notify.WithoutSuccess()}}
	e.Redirected = true
	e.Resolved = false
	e.Split = false
	e.Notified = false
	e.TakenOver = false
	e.Entry = env.Source()
	e.FromNode = mail.GUID{}
	e.ClientHost = ""
	e.ClientName = ""
	e.Created = time.Time{}
	e.Visited = nil
	e.Connector = mail.GUID{}
	e.Inherited = nil
	e.Quarantine = ""
	return &e
}
