package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Messages lists waiting messages.
func Messages(list []*queuev1.Message, now time.Time) Table {
	t := NewTable("QUEUE ID", "NODE", "SENDER", "RECIPIENTS", "SIZE", "RECEIVED", "STATE", "ATTEMPTS", "LAST ERROR").
		Wide("QUEUE", "DESTINATION", "NEXT HOP", "CONNECTOR", "PRIORITY", "NEXT TRY", "MESSAGE-ID")
	for _, m := range list {
		t.Add(m.GetQueueId(), m.GetNode(), "<"+m.GetSender()+">", Some(m.GetRecipients(), ","), fmt.Sprint(m.GetSize()),
			time.UnixMilli(m.GetReceivedUnixMs()).Format(time.DateTime), Dash(m.GetState()), fmt.Sprint(m.GetAttempts()), whyWaiting(m),
			m.GetQueue(), Dash(m.GetDestination()), Dash(m.GetNextHop()), Dash(m.GetConnector()),
			Dash(m.GetPriority()), When(m.GetNextAttemptUnixMs(), now), Dash(m.GetMessageId()))
	}
	return t
}

// FailedMessages lists the mail that is kept after it has failed.
func FailedMessages(list []*queuev1.Message) Table {
	t := NewTable("QUEUE ID", "NODE", "SENDER", "RECIPIENTS", "SIZE", "FAILED", "LAST ERROR").Wide("KEPT UNTIL", "DESTINATION", "CONNECTOR", "MESSAGE-ID")
	for _, m := range list {
		t.Add(m.GetQueueId(), m.GetNode(), "<"+m.GetSender()+">", Some(m.GetRecipients(), ","), fmt.Sprint(m.GetSize()),
			time.UnixMilli(m.GetFailedUnixMs()).Format(time.DateTime), Dash(m.GetLastError()),
			time.UnixMilli(m.GetKeptUntilUnixMs()).Format(time.DateTime), Dash(m.GetDestination()), Dash(m.GetConnector()), Dash(m.GetMessageId()))
	}
	return t
}

// Quarantine lists the messages that a node cannot read.
func Quarantine(list []*queuev1.Message) Table {
	t := NewTable("QUEUE ID", "ORIGIN", "SENDER", "RECIPIENTS", "SIZE", "RECEIVED", "CANNOT BE READ")
	for _, m := range list {
		t.Add(m.GetQueueId(), Dash(m.GetOriginId()), Dash(m.GetSender()), Dash(Some(m.GetRecipients(), ",")),
			fmt.Sprint(m.GetSize()), time.UnixMilli(m.GetReceivedUnixMs()).Format(time.DateTime), Dash(m.GetLastError()))
	}
	return t
}

// whyWaiting gives a message's last error or, if it is frozen, who froze it and why.
func whyWaiting(m *queuev1.Message) string {
	if m.GetHold() == "" {
		return Dash(m.GetLastError())
	}
	by := clause(" by ", m.GetFrozenBy())
	if rule, ok := strings.CutPrefix(m.GetHold(), "rule/"); ok {
		by = " by rule " + rule
	}
	return "frozen" + by + clause(": ", m.GetFrozenReason())
}

// Outlook says when a message will leave one queue, and what it waits for. Each row is a label and
// its value, so the columns have no names.
func Outlook(o *queuev1.Outlook, now time.Time) Table {
	t := NewTable("", "")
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
		hop := m.GetNextHop() + clause(" over ", m.GetConnector()) + clause(", by virtual server ", m.GetVirtualServer())
		line("next hop", "%s, %s", hop, syntax.Count(o.GetConnections(), "connection"))
	}
	line("state", "%s", Dash(m.GetState()))
	if on := o.GetSecondCopyOn(); on != "" {
		line("stored", "second copy on %s", on)
	} else if o.GetSecondCopyWanted() {
		line("stored", "NO second copy yet; `postroadctl node list` says why")
	}
	line("leaves", "%s", leaves(o, now))
	for _, b := range o.GetBlocks() {
		until := ""
		if b.GetUntilUnixMs() != 0 {
			until = ", until " + timeAndDistance(b.GetUntilUnixMs(), now)
		}
		line("waits for", "%s: %s%s", b.GetKind(), b.GetText(), until)
	}
	if m.GetKind() != "" && o.GetClass() != "" {
		line("before it", "%s", ahead(o))
		line("attempts", "%d; after the next failure it waits %s", m.GetAttempts(), syntax.RoundAge(o.GetRetryAfterMs()))
	}
	for _, a := range o.GetAttempts() {
		line("last answer", "%s, %s: %s", a.GetRecipient(), timeAndDistance(a.GetAtUnixMs(), now), lastReply(a))
	}
	still := ""
	if m.GetHold() != "" {
		still = ", if it were let go now"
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
		return fmt.Sprintf("%s of its queue; %d of other queues want the same next hop", count, o.GetBeside())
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

// leaves is the answer to "when will it leave?".
func leaves(o *queuev1.Outlook, now time.Time) string {
	switch {
	case o.GetProgress() != "":
		return "it is being sent, and waits for " + o.GetProgress()
	case o.GetInFlight() && len(o.GetBlocks()) == 0:
		return "it is being sent, or worked on, at this moment"
	case o.GetInFlight():
		return "an attempt is under way; what is left of it then waits"
	case o.GetLeavesUnixMs() == 0 && len(o.GetBlocks()) == 0:
		return "it has just gone on; ask again"
	case o.GetLeavesUnixMs() == 0:
		return "nothing says when"
	case o.GetLeavesUnixMs() <= now.UnixMilli():
		return "now, when its turn comes"
	}
	return timeAndDistance(o.GetLeavesUnixMs(), now)
}

func lastReply(a *queuev1.LastAttempt) string {
	return withStatus(a.GetStatus(), a.GetText()) + aside(a.GetRemote())
}

// timeAndDistance writes a time together with its distance from now.
func timeAndDistance(ms int64, now time.Time) string {
	return time.UnixMilli(ms).Format(time.DateTime) + " (" + When(ms, now) + ")"
}
