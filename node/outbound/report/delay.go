package report

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/dsn"
)

// delayField marks a delay notice whose recipient may not exist: the sender of an untrusted client may be forged, and that of a
// device may have no mailbox. Such a notice is dropped if it cannot be delivered. Nothing is lost, because the message is still
// queued. Like originalField, it counts only with Envelope.System.
const delayField = "X-Postroad-Delayed-Mail"

func markDelayNotice(text []byte) []byte {
	return append([]byte(delayField+": untrusted\r\n"), text...)
}

// delayedMail returns the link from a delay notice to its message, by which the queue drops a notice that has become false. It is
// nil for the notice of a missed deliver-by time, which stays true after the delivery (RFC 2852 section 4.1.4).
func delayedMail(env *mail.Envelope, list []dsn.Recipient) *mail.DelayedMail {
	about := &mail.DelayedMail{ID: env.ID}
	for _, r := range list {
		if !env.DeliverBy.IsZero() && r.Outcome.Status == mail.StatusExpired {
			return nil
		}
		if r.Target.Notify.WantsDelay() {
			about.Recipients = append(about.Recipients, mail.DelayedName(r.Target))
		}
	}
	return about
}
