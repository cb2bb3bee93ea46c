package webhook

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// causeOf sorts a failure. The reply of another host is looked up in the table of replies, unless this
// node has put a status of its own in its place, as it does for mail that expires.
func causeOf(o mail.Outcome) string {
	if o.Deleted {
		return "deleted"
	}
	fromReply := o.Reply != nil && o.Reply.Status.Subject == o.Status.Subject && o.Reply.Status.Detail == o.Status.Detail
	if !fromReply {
		return causeOfStatus(o.Status)
	}
	switch codes.Read(*o.Reply, o.Command).Meaning() {
	case codes.NoRecipient:
		return "address"
	case codes.BadSender:
		return "sender"
	case codes.MailboxClosed, codes.MailboxBusy:
		return "mailbox"
	case codes.MailboxFull:
		return "mailbox-full"
	case codes.TooLarge:
		return "too-large"
	case codes.AsItsStatus:
		return causeOfStatus(o.Status)
	case codes.Unknown:
		return "other"
	}
	return "policy" // The other meanings are all about this server or its account.
}

// causeOfStatus goes by RFC 3463.
func causeOfStatus(s mail.Status) string {
	switch [2]uint16{s.Subject, s.Detail} {
	case [2]uint16{1, 7}, [2]uint16{1, 8}:
		return "sender"
	case [2]uint16{2, 2}:
		return "mailbox-full"
	case [2]uint16{2, 3}, [2]uint16{3, 4}:
		return "too-large"
	case [2]uint16{4, 7}:
		return "expired"
	}
	subjects := [...]string{"other", "address", "mailbox", "system", "network", "protocol", "content", "policy"}
	if int(s.Subject) < len(subjects) {
		return subjects[s.Subject]
	}
	return "other"
}
