package console

import (
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Nodes say why mail waits in the words of the command line, and send the causes as values beside those words. This file
// makes clauses that need no shell from the values. The text of an unknown cause stays as it is.

const (
	retryButton = "“Retry” on the Queues page"
	onlyShell   = "; only the command line can end this freeze"
)

// whyQueueWaits rewords a text that contains the queue's reason for waiting.
func whyQueueWaits(text string, q *queuev1.Queue) string {
	for _, c := range q.GetCauses() {
		text = strings.Replace(text, c.GetText(), queueWords(c), 1)
	}
	return text
}

// whyMessageWaits rewords one obstacle of a message.
func whyMessageWaits(b *queuev1.Block) string {
	return strings.Replace(b.GetText(), b.GetCause().GetText(), messageWords(b.GetCause()), 1)
}

func queueWords(c *queuev1.Cause) string {
	switch c.GetKind() {
	case queuev1.CauseKind_CAUSE_KIND_RULE:
		if c.GetUntilUnixMs() != 0 {
			return ruleHolds(c) + " until " + time.UnixMilli(c.GetUntilUnixMs()).UTC().Format("2006-01-02 15:04:05Z")
		}
		return ruleHolds(c)
	case queuev1.CauseKind_CAUSE_KIND_FROZEN_MESSAGE:
		return "the mail is frozen"
	case queuev1.CauseKind_CAUSE_KIND_BLOCKED_CLIENT:
		return blockWords(c)
	case queuev1.CauseKind_CAUSE_KIND_SOME_FROZEN:
		return "some or all of the messages are frozen"
	case queuev1.CauseKind_CAUSE_KIND_FROZEN_QUEUE:
		return "the queue is " + frozenWords(c)
	case queuev1.CauseKind_CAUSE_KIND_FROZEN_PATTERN:
		return "all such queues are " + frozenWords(c)
	case queuev1.CauseKind_CAUSE_KIND_OUTBOUND_DISABLED:
		return outboundWords(c)
	case queuev1.CauseKind_CAUSE_KIND_REQUEST:
		return "the other side to ask for its mail (ETRN, ATRN or TURN), or " + retryButton
	case queuev1.CauseKind_CAUSE_KIND_NEVER_OPEN:
		return neverOpenWords(c)
	}
	return c.GetText()
}

func messageWords(c *queuev1.Cause) string {
	switch c.GetKind() {
	case queuev1.CauseKind_CAUSE_KIND_RULE:
		return ruleHolds(c) + reasonWords(c)
	case queuev1.CauseKind_CAUSE_KIND_FROZEN_MESSAGE:
		return frozenWords(c)
	case queuev1.CauseKind_CAUSE_KIND_BLOCKED_CLIENT:
		return blockWords(c) + "; an operator can unblock it on the Devices page"
	case queuev1.CauseKind_CAUSE_KIND_FROZEN_QUEUE:
		return frozenWords(c) + "; an operator can thaw the whole queue on the Queues page"
	case queuev1.CauseKind_CAUSE_KIND_FROZEN_PATTERN:
		return frozenWords(c) + onlyShell
	case queuev1.CauseKind_CAUSE_KIND_OUTBOUND_DISABLED:
		return outboundWords(c) + onlyShell
	case queuev1.CauseKind_CAUSE_KIND_SET_ASIDE:
		return "set aside" + reasonWords(c) + "; only the command line can release it"
	case queuev1.CauseKind_CAUSE_KIND_REQUEST:
		return "the other side has to ask for it (ETRN, ATRN or TURN), or " + retryButton
	case queuev1.CauseKind_CAUSE_KIND_NEVER_OPEN:
		return neverOpenWords(c)
	}
	return c.GetText()
}

func ruleHolds(c *queuev1.Cause) string { return "the rule " + c.GetName() + " holds the mail" }

func blockWords(c *queuev1.Cause) string {
	return "the client " + c.GetName() + " is blocked by " + c.GetBy() + reasonWords(c)
}

func outboundWords(c *queuev1.Cause) string {
	return "outbound mail of the server is " + frozenWords(c)
}

func neverOpenWords(c *queuev1.Cause) string {
	return c.GetName() + ", which is never open; " + retryButton + " sends it anyway"
}

func frozenWords(c *queuev1.Cause) string {
	if c.GetBy() == "" {
		return "frozen" + reasonWords(c)
	}
	return "frozen by " + c.GetBy() + reasonWords(c)
}

func reasonWords(c *queuev1.Cause) string {
	if c.GetReason() == "" {
		return ""
	}
	return ": " + c.GetReason()
}

// endRuleLink leads to the form that ends the rule among the causes. It is empty if no rule holds the mail.
func endRuleLink(causes ...*queuev1.Cause) string {
	for _, c := range causes {
		if c.GetKind() == queuev1.CauseKind_CAUSE_KIND_RULE {
			return link("/tasks/end-rule", "rule", c.GetName())
		}
	}
	return ""
}

// isProviderLimit reports whether the table of limits on the page Queues says more about a cause.
func isProviderLimit(c *queuev1.Cause) bool {
	return c.GetKind() == queuev1.CauseKind_CAUSE_KIND_CLIENT_SHARE || c.GetKind() == queuev1.CauseKind_CAUSE_KIND_PROVIDER_PAUSE
}

// rewordFrozen gives the findings about frozen mail the console's words, and returns their links to the end of a rule.
// A finding has no causes, so they come from the queue whose reason it quotes. Without that queue, it keeps its text.
func rewordFrozen(findings []*doctorv1.Finding, queues []*queuev1.Queue) map[*doctorv1.Finding]string {
	links := map[*doctorv1.Finding]string{}
	for _, f := range slices.DeleteFunc(slices.Clone(findings), func(f *doctorv1.Finding) bool { return !isAboutFrozenMail(f) }) {
		q := quotedQueue(f, queues)
		links[f] = endRuleLink(q.GetCauses()...)
		if why := whyQueueWaits(q.GetWaitingFor(), q); why != q.GetWaitingFor() {
			f.Text = strings.Replace(f.GetText(), " for "+q.GetWaitingFor(), " because "+why, 1)
		}
	}
	return links
}

func isAboutFrozenMail(f *doctorv1.Finding) bool { return f.GetCode() == doctor.MailFrozen }

// quotedQueue returns a queue whose whole reason for waiting stands in the finding, or nil. The longest reason wins,
// because the reason that somebody gave for a freeze may quote another.
func quotedQueue(f *doctorv1.Finding, queues []*queuev1.Queue) (found *queuev1.Queue) {
	for _, q := range queues {
		longer := len(q.GetWaitingFor()) > len(found.GetWaitingFor())
		if longer && slices.Contains(f.GetNodes(), q.GetNode()) && strings.Contains(f.GetText(), q.GetWaitingFor()) {
			found = q
		}
	}
	return found
}

// fitCureToRole fits the cure of a finding about stopped mail to the console, and to what the role may do.
func fitCureToRole(f *doctorv1.Finding, role trust.Role) {
	if !strings.HasPrefix(f.GetObject(), "queue ") {
		return
	}
	switch admin := role.Includes(trust.RoleAdmin); {
	case f.GetCode() == doctor.MailQuarantined && !admin:
		f.Cure = "Ask an administrator to read the messages, and to release or delete them."
	case f.GetCode() != doctor.MailFrozen:
		return
	case admin:
		f.Cure = "Read the messages, then thaw or delete them."
	case role.Includes(trust.RoleOperator):
		f.Cure = "Thaw or delete the messages. You can see their senders and recipients, but only an administrator can read them."
	default:
		f.Cure = "Ask an operator or an administrator to thaw or delete the messages."
	}
	f.Paste = ""
}
