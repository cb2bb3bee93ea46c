package view

import (
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Outlook says when a message will leave one queue, and what it waits for. Each row is a label and
// its value, so the columns have no names.
func Outlook(o *queuev1.Outlook, now time.Time) Table {
	t := NewTable("", "")
	outcome, failing := messageOutcome(o)
	t.Add("status", outcome)
	t.Add("next attempt", nextAttemptOf(o, now))
	for _, b := range o.GetBlocks() {
		t.Add(blockRow(b, o, now))
	}
	t.Rows = append(t.Rows, OutlookDetails(o, now).Rows...)
	if failing {
		t.Notes = []string{retriesByItself}
	}
	return t
}

// messageOutcome says how a queued message fares, and whether a failure is the reason.
func messageOutcome(o *queuev1.Outlook) (text string, failing bool) {
	m := o.GetMessage()
	failed := slices.ContainsFunc(o.GetBlocks(), func(b *queuev1.Block) bool { return b.GetKind() == "link" || b.GetKind() == "retry" })
	connector := aside(clause("connector ", m.GetConnector()))
	switch {
	case m.GetHold() != "" || m.GetState() == "frozen":
		return queueOnHold, false
	case m.GetKind() == UnreachableKind:
		return "queued " + queueUnrouted + connector, true
	case failed:
		return queueDeferred + connector, true
	case o.GetInFlight():
		return queueActive + connector, false
	}
	return "queued" + connector, false
}

// attemptWords counts the attempts of the message itself. While its next hop fails, the message's own retry interval does not apply.
func attemptWords(o *queuev1.Outlook) string {
	n := o.GetMessage().GetAttempts()
	if n == 0 && slices.ContainsFunc(o.GetBlocks(), func(b *queuev1.Block) bool { return b.GetKind() == "link" }) {
		return "0 for this message; failed connections to the next hop are not counted"
	}
	return fmt.Sprintf("%d; the next retry interval is %s", n, syntax.RoundAge(o.GetRetryAfterMs()))
}

// blockRow words one reason for waiting. It leaves out a kind that the text implies, and an end that is the next attempt.
func blockRow(b *queuev1.Block, o *queuev1.Outlook, now time.Time) (label, text string) {
	text = b.GetText()
	if until := b.GetUntilUnixMs(); until != 0 && until != o.GetLeavesUnixMs() {
		text += ", until " + timeAndDistance(until, now)
	}
	switch b.GetKind() {
	case "link", "site", "schedule":
		return "waiting for", text
	case "retry", "unreachable", "expiration":
		return "reason", text
	}
	return "reason", b.GetKind() + ": " + text
}

// lastErrorsOf gives each reply once, with its recipients and its latest time.
func lastErrorsOf(o *queuev1.Outlook, now time.Time) (lines []string) {
	recipients, latest := map[string][]string{}, map[string]int64{}
	for _, a := range o.GetAttempts() {
		reply := lastReply(a)
		recipients[reply] = append(recipients[reply], a.GetRecipient())
		latest[reply] = max(latest[reply], a.GetAtUnixMs())
	}
	for _, reply := range sortedKeys(recipients) {
		lines = append(lines, fmt.Sprintf("%s; for %s, at %s", reply, Some(recipients[reply], ", "), timeAndDistance(latest[reply], now)))
	}
	return lines
}

// OutlookDetails is the part of [Outlook] that follows the status, the next attempt and the reasons.
func OutlookDetails(o *queuev1.Outlook, now time.Time) Table {
	t := NewTable("", "")
	for _, text := range lastErrorsOf(o, now) {
		t.Add("last error", text)
	}
	line := func(label, format string, args ...any) { t.Add(label, fmt.Sprintf(format, args...)) }
	m := o.GetMessage()
	line("message", "%s on %s, <%s>, %s", m.GetQueueId(), m.GetNode(), m.GetMessageId(), syntax.RoundSize(m.GetSize()))
	line("from", "<%s>, accepted %s", m.GetSender(), timeAndDistance(m.GetReceivedUnixMs(), now))
	line("to", "%s", Dash(Some(m.GetRecipients(), ", ")))
	if a := m.GetAuthentication(); a != "" {
		line("authentication", "%s", a)
	}
	line("queue", "%s, %s%s%s", m.GetQueue(), m.GetKind(), clause(", ", m.GetDestination()), clause(", ", o.GetClass()))
	if m.GetNextHop() != "" {
		hop := m.GetNextHop() + clause(" by connector ", m.GetConnector()) + clause(", virtual server ", m.GetVirtualServer())
		line("next hop", "%s, %s", hop, syntax.Count(o.GetConnections(), "connection"))
	}
	line("state", "%s", Dash(m.GetState()))
	if on := o.GetSecondCopyOn(); on != "" {
		line("stored", "second copy on %s", on)
	} else if o.GetSecondCopyWanted() {
		line("stored", "NO second copy yet; `postroadctl node list` says why")
	}
	if m.GetKind() != "" && o.GetClass() != "" {
		line("queued behind", "%s", ahead(o))
		line("attempts", "%s", attemptWords(o))
	}
	still := ""
	if m.GetHold() != "" {
		still = ", if released now"
	}
	switch {
	case o.GetDelayNotified():
		line("delay notice", "sent")
	case o.GetDelayNoticeUnixMs() != 0:
		line("delay notice", "%s%s", timeAndDistance(o.GetDelayNoticeUnixMs(), now), still)
	}
	if o.GetDeliverByUnixMs() != 0 {
		line("deliver by", "%s", timeAndDistance(o.GetDeliverByUnixMs(), now))
	}
	if o.GetExpiresUnixMs() != 0 {
		line("expires", "%s%s", timeAndDistance(o.GetExpiresUnixMs(), now), still)
	}
	return t
}

// ahead says which mail goes before a message.
func ahead(o *queuev1.Outlook) string {
	count := syntax.Count(o.GetAhead(), "message")
	if o.GetAheadOpen() {
		count += " or more"
	}
	if o.GetClients() == 0 {
		return fmt.Sprintf("%s in its queue; %d in other queues have the same next hop", count, o.GetBeside())
	}
	text := count + " of the same client in its queue"
	if o.GetBeside() > 0 {
		text += ", and any older mail of that client in other queues"
	}
	if others := o.GetClients() - 1; others > 0 {
		text += "; the client takes turns with " + syntax.Count(others, "other client")
	}
	return text
}

// nextAttemptOf is the answer to "when will it leave?".
func nextAttemptOf(o *queuev1.Outlook, now time.Time) string {
	switch {
	case o.GetProgress() != "":
		return "in progress, waiting for " + o.GetProgress()
	case o.GetInFlight():
		return "in progress"
	case o.GetLeavesUnixMs() == 0 && len(o.GetBlocks()) == 0:
		return "unknown, because the message has just left this queue; run the command again"
	case o.GetLeavesUnixMs() == 0:
		return "not scheduled"
	case o.GetLeavesUnixMs() <= now.UnixMilli():
		return "due now"
	}
	return timeAndDistance(o.GetLeavesUnixMs(), now)
}

func lastReply(a *queuev1.LastAttempt) string {
	if _, quoted := mail.ParseReply(a.GetText()); quoted { // our own status would read as a part of the reply
		return a.GetText() + aside(a.GetRemote())
	}
	return withStatus(a.GetStatus(), a.GetText()) + aside(a.GetRemote())
}

// timeAndDistance writes a time together with its distance from now.
func timeAndDistance(ms int64, now time.Time) string {
	return time.UnixMilli(ms).Format(time.DateTime) + " (" + When(ms, now) + ")"
}
