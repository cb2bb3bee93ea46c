package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// The table of replies also serves webhooks and bounces. A row that is added for them must not change
// what happens to mail by accident.
func TestWhatASmartHostsReplyDoesToTheMail(t *testing.T) {
	const (
		bounce = "bounce"
		retry  = "retry"
		hold   = "hold for the account"
		streak = "hold if the host refuses everything"
	)
	const atMail, atRcpt, atData = mail.CommandMail, mail.CommandRcpt, mail.Command(0)
	for _, c := range []struct {
		command     mail.Command
		reply, want string
	}{
		{atMail, "550 5.2.241 The account is not properly set up for billing.", hold},
		{atRcpt, "550 5.2.241 The account is not properly set up for billing.", hold},
		{atData, "550 5.6.241 Mandatory From Header is missing or invalid.", hold},
		{atRcpt, "550 5.1.1 <a@example.com>: Recipient address rejected: User unknown in virtual mailbox table", bounce},
		{atRcpt, "550 5.1.1 The email account that you tried to reach does not exist. - gsmtp", bounce},
		{atData, "550 5.1.10 RESOLVER.ADR.RecipientNotFound; Recipient not found by SMTP address lookup", bounce},
		{atRcpt, "501 5.1.3 Invalid address", bounce},
		{atRcpt, "550 5.4.1 Recipient address rejected: Access denied. AS(201806281)", bounce},
		{atRcpt, "550 5.2.1 The email account that you tried to reach is disabled. - gsmtp", bounce},
		{atRcpt, "552 5.2.2 The recipient's inbox is out of storage space. - gsmtp", bounce},
		{atRcpt, "550 Unrouteable address", bounce},
		{atRcpt, "550 5.7.1 No such user!", bounce},
		{atRcpt, "553 5.3.0 <a@example.com>... No such user here", bounce},
		{atData, "552 5.3.4 Message size exceeds fixed limit", bounce},
		{atMail, "552 5.2.3 Your message exceeded Google's message size limits. - gsmtp", bounce},
		{atData, "554 5.2.270 Message size exceeds maximum size limit.", bounce},
		{atData, "552 Message too big", bounce},
		{atData, "554 5.2.0 STOREDRV.Submission.Exception:MapiExceptionMaxSubmissionExceeded", bounce},
		{atRcpt, "550 <sender@example.com>: User unknown", bounce},

		{atRcpt, "554 5.7.1 <a@example.com>: Relay access denied", streak},
		{atRcpt, "550 5.4.1 Relay Access Denied", streak},
		{atData, "550 5.4.1 Recipient address rejected: Access denied", streak},
		{atRcpt, "550 5.1.0 <me@example.org>: Sender address rejected: User unknown in virtual mailbox table", streak},
		{atRcpt, "553 5.1.8 <me@example.org>: Sender address rejected: Domain not found", streak},
		{atRcpt, "550 5.1.0 Address rejected", streak},
		{atMail, "550 5.1.1 <me@example.org> is unknown", streak},
		{atMail, "550 User unknown", streak},
		{atData, "550 No such user", streak},
		{atData, "552 5.2.2 Mailbox full", streak},
		{atData, "550 5.2.1 Mailbox disabled", streak},
		{atRcpt, "550 Requested action not taken: mailbox unavailable", streak},
		{atData, "554 5.6.0 Invalid message content", streak},
		{atRcpt, "550 Der Empfänger ist unbekannt", streak},

		{atData, "554 5.2.252 SendAsDenied; a@example.org not allowed to send as b@example.org", hold},
		{atData, "550 5.4.5 Daily user sending limit exceeded. - gsmtp", hold},
		{atRcpt, "550 5.1.90 Your message can't be sent because you've reached your daily limit for message recipients", hold},
		{atData, "554 5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException", hold},
		{atData, "454 Throttling failure: Daily message quota exceeded.", hold},
		{atRcpt, "550 5.7.64 TenantAttribution; Relay Access Denied", hold},
		{atMail, "530 5.7.57 Client not authenticated to send mail.", hold},

		{atRcpt, "450 4.1.1 <a@example.com>: Recipient address rejected: unverified address", retry},
		{atRcpt, "450 4.2.0 <a@example.com>: Recipient address rejected: Greylisted", retry},
		{atRcpt, "452 4.2.2 The recipient's inbox is out of storage space. - gsmtp", retry},
		{atMail, "421 4.4.2 Message submission rate for this client has exceeded the configured limit", retry},
	} {
		reply, _ := mail.ParseReply(c.reply)
		o := mail.FromReply(reply, "smtp.example.net [192.0.2.1]:25")
		o.Command = c.command
		f := (&link{hop: mail.Hop{Kind: mail.HopSmartHost}}).faultOf(&o)
		got := bounce
		switch {
		case f.culprit == codes.TheAccount:
			got = hold
		case o.Result == mail.Deferred:
			got = retry
		case f.mayBeTheHost(&o):
			got = streak
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.reply, got, c.want)
		}
	}
}
