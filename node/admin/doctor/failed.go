package doctor

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/store/directory"
)

// Codes of the checks about mail that has failed.
const (
	MailFailed = "mail-failed"
	Badmail    = "badmail"
)

// BadmailAge is how long a message in a badmail folder is reported.
const BadmailAge = 7 * 24 * time.Hour

// The checks are not Cheap, or every mistyped address would raise an alert for a week.
var failedChecks = []Check{
	{Code: MailFailed, Area: Cluster, Limit: LongestLimit, Passed: "No failed mail is kept.",
		Causes: []string{MailFailing}, Impact: Endangers, Title: "mail has failed and can be sent again",
		Explanation: "Mail has failed or expired, and the node keeps it so that `postroadctl message resend` can send it again. The warning " +
			"ends when the mail is sent again, is deleted, or reaches `failedMail.maxAge`. The check also warns if the disk had no room for failed mail. " +
			"It passes if all messages have failed because of a wrong address or a full or closed mailbox, and no rate limit has suppressed their " +
			"bounces. More than 20 must also be at most a quarter of the node's mail, with no outage that `mail-failing` has seen meanwhile. Suspected spam that a smart host has refused does not count."},
	{Code: Badmail, Area: Cluster, Limit: LongestLimit, Passed: "No badmail has arrived in the last seven days.",
		Causes: []string{MailFailing}, Impact: Endangers, Title: "mail could be neither delivered nor bounced",
		Explanation: "In the last seven days, the node could neither deliver nor bounce some mail. " +
			"Most such mail is a bounce that was refused, so a sender does not know that a message has failed. The mail is in a badmail folder, " +
			"unless it is a bounce whose original was kept as failed mail and `badmailDirectory` is not set. " +
			"If the disk was short of space, the folder `truncated` in it has only the beginning of the message."},
}

// FailedMail is what a node knows of the mail that has failed on it.
type FailedMail struct {
	Node     string
	Settings directory.FailedMail
	// Messages leaves out the suspected spam, which Spam counts.
	Messages, Spam int
	// Oldest is the time of the first failure, and LastError the reason for the latest.
	Oldest    time.Time
	LastError string
	// BadRecipients says that the messages are a small share of the mail, and that all have failed because of their recipients.
	BadRecipients bool
	// BouncesSuppressed says that a rate limit has stopped the bounce of a kept message.
	BouncesSuppressed bool
	// Lost is the number of messages for which there was no room.
	Lost int
	// Unreadable says why the folder cannot be read.
	Unreadable string
}

// Judge names the mail that is kept.
func (f FailedMail) Judge() []Finding { return f.withSpam(f.judgeBesidesSpam()) }

func (f FailedMail) judgeBesidesSpam() (found []Finding) {
	if f.Unreadable != "" {
		return append(found,
			Finding{Code: MailFailed, Result: Fail, Object: server(f.Node), Text: "The node cannot read its folder of " + sentence(f.Unreadable),
				Cure: "Repair the folder. Until then, mail that should bounce stays in its queue."})
	}
	if f.Lost > 0 {
		const sendersKnown = "Message tracking still names the senders."
		found = append(found, Finding{Code: MailFailed, Result: Warn, Object: server(f.Node),
			Text: fmt.Sprintf("Since it started, the node has had no room to keep %s, which cannot be sent again.", syntax.Count(f.Lost, "failed message")),
			Cure: "Free disk space, or raise the share with `postroadctl patch Organization failedMail.maxDiskPercent=PERCENT`. " +
				sendersKnown,
			InPod: advise("Enlarge the pod's volume, or", setInValues("the Organization", "failedMail.maxDiskPercent", "a larger share")+".", sendersKnown)})
	}
	if f.Messages == 0 {
		return found
	}
	on := " --node " + shellWord(f.Node)
	suppressed := ""
	if f.BouncesSuppressed {
		suppressed = " Some senders were not told, because a rate limit (`reports` of the Organization) suppressed their bounces."
	} else if f.BadRecipients {
		return append(found, Finding{Code: MailFailed, Result: Pass, Object: "failed mail of " + f.Node,
			Text: syntax.CountOf(f.Messages, "message has", "messages have") + " failed only because of a wrong address or a full or closed mailbox. " +
				"`postroadctl queue messages failed" + on + "` lists the mail."})
	}
	return append(found, Finding{Code: MailFailed, Result: Warn, Object: "failed mail of " + f.Node,
		Text: fmt.Sprintf("%s and can be sent again, the oldest until %s.%s",
			syntax.CountOf(f.Messages, "message has failed", "messages have failed"), date(f.Oldest.Add(f.Settings.MaxAge)), suppressed),
		LastError: f.LastError,
		Cure: "`postroadctl queue messages failed" + on + "` lists the mail, and `postroadctl queue delete failed --no-ndr --reason TEXT" + on +
			"` discards it. Fix the cause, then send it again:",
		Paste: "postroadctl message resend --all" + on, Remedy: &Remedy{Kind: Resend, Node: f.Node}})
}

// BouncesRefused is the finding for the undeliverable bounces that have skipped badmail, and that a file counts.
func BouncesRefused(file string, messages int, reason string) Finding {
	const (
		list = "postroadctl queue messages failed"
		fix  = "Tell the senders, or give them addresses that accept bounces. The warning ends after seven days, or when this file is deleted. " +
			"List the original messages before they expire:"
	)
	return Finding{Code: Badmail, Result: Warn, Object: file,
		Text: fmt.Sprintf("In the last seven days, %s could be neither delivered nor bounced. "+
			"Each was a bounce whose original was kept as failed mail, so none is in the badmail folder.", syntax.Count(messages, "message")),
		LastError: reason, Cure: fix, Paste: list}
}

// BadmailFound is the finding for a folder with recent badmail. reason is that of the newest message.
func BadmailFound(folder string, messages int, reason string) Finding {
	return Finding{Code: Badmail, Result: Warn, Object: folder,
		Text:      fmt.Sprintf("In the last seven days, %s could be neither delivered nor bounced.", syntax.Count(messages, "message")),
		LastError: reason,
		Cure:      "Read the files on the node's host, tell the senders, and delete the files. ID.eml is a message, and ID.json says why it is there.",
		Paste:     "ls -lt " + shellWord(folder),
		InImage: advise("Copy the folder out of the container, as with `docker cp`, and tell the senders. ID.eml is a message, and ID.json says " +
			"why it is there. Then delete the files in the volume, from outside the container."),
		InPod: advise("Mount the pod's claim in another pod that has a shell. The folder node of the claim is /var/lib/postroad. " +
			"Read the files there, tell the senders, and delete the files. ID.eml is a message, and ID.json says why it is there.")}
}

// BadmailTruncated is the finding for the messages of which a folder has only the beginning. It keeps at most limit of them.
func BadmailTruncated(folder string, messages, limit int, reason string) Finding {
	f := BadmailFound(folder, messages, reason)
	f.Text += fmt.Sprintf(" The disk was short of space, so only the beginning of each message was kept, and only of the latest %d. "+
		"Message tracking lists them all. Free disk space to keep such mail whole.", limit)
	return f
}
