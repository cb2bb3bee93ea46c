package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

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

// NoMessages explains why a list has no message to show.
func NoMessages(req *queuev1.MessagesRequest, m *queuev1.MessagesResponse) string {
	selection := req.GetQueue() + req.GetFilter() + req.GetPageToken() + m.GetNextPageToken()
	if selection == "" && req.GetAllNodes() && len(m.GetMissing()) == 0 {
		return nothingQueued
	}
	return "No messages found."
}

// WithoutRepeatedErrors changes a list of messages for a person: a last error that repeats the row above only refers to it.
func WithoutRepeatedErrors(t Table) Table {
	column := slices.Index(t.Columns, Column{Name: "LAST ERROR"})
	for i := len(t.Rows) - 1; i > 0; i-- {
		if err := t.Rows[i][column]; err != Dash("") && err == t.Rows[i-1][column] {
			t.Rows[i][column] = "as above"
		}
	}
	return t
}

const noRouteForMessage = "no route; `postroadctl queue list` says why"

// whyWaiting gives a message's last error or, if it is frozen, who froze it and why.
func whyWaiting(m *queuev1.Message) string {
	if m.GetHold() == "" && m.GetLastError() == "" && m.GetKind() == UnreachableKind {
		return noRouteForMessage
	}
	if m.GetHold() == "" {
		return Dash(m.GetLastError())
	}
	by := clause(" by ", m.GetFrozenBy())
	if rule, ok := strings.CutPrefix(m.GetHold(), "rule/"); ok {
		by = " by rule " + rule
	}
	if name, ok := strings.CutPrefix(m.GetHold(), "block/"); ok {
		return name + " is blocked" + by + clause(": ", m.GetFrozenReason())
	}
	return "frozen" + by + clause(": ", m.GetFrozenReason())
}
