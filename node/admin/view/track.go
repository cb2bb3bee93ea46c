package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Trace lists the events of one message. The column LATER is corrected by ahead, which has the
// microseconds by which the clock of each node is ahead.
func Trace(events []*trackingv1.Event, ahead map[string]int64) Table {
	t := NewTable("TIME", "LATER", "NODE", "EVENT", "RECIPIENTS", "PEER", "DETAIL").Wide("QUEUE ID", "ORIGIN ID", "TABLE", "LINKED")
	at := func(e *trackingv1.Event) int64 { return e.GetTimeUnixUs() - ahead[e.GetNode()] }
	for _, e := range events {
		t.Add(time.UnixMicro(e.GetTimeUnixUs()).Format("15:04:05.000"), later(at(e)-at(events[0])), e.GetNode(),
			eventKind(e), Dash(Some(e.GetRecipients(), ", ")), Dash(eventPeer(e)), Dash(detailWithTLS(e)+longDelays(e.GetDelays())),
			e.GetQueueId(), e.GetOriginId(), fmt.Sprint(e.GetTableVersion()), Dash(e.GetLinkedId()))
	}
	return t
}

// longDelays says where the time of an attempt has gone. It is empty if all took less than half a second together.
func longDelays(d *trackingv1.Delays) string {
	if d.GetWaitingMs()+d.GetConnectingMs()+d.GetSendingMs()+d.GetReplyMs() < 500 {
		return ""
	}
	return fmt.Sprintf("; waiting %s, connecting %s, sending %s, reply %s",
		span(d.GetWaitingMs()), span(d.GetConnectingMs()), span(d.GetSendingMs()), span(d.GetReplyMs()))
}

// span writes milliseconds as seconds with one decimal, or more roughly from a minute on.
func span(ms int64) string {
	if ms >= 60_000 {
		return syntax.RoundAge(ms)
	}
	return fmt.Sprintf("%.1fs", float64(ms)/1000)
}

// ClocksApart has a line for each node whose clock Trace corrects.
func ClocksApart(ahead map[string]int64) (text string) {
	for _, node := range sortedKeys(ahead) {
		by := time.Duration(ahead[node]) * time.Microsecond
		way := "ahead"
		if by < 0 {
			by = -by
			way = "behind"
		}
		text += fmt.Sprintf("the clock of %s is %s %s: the order and LATER are corrected for that, but TIME is not\n", node, by.Round(time.Second), way)
	}
	return text
}

// Events lists the events of many messages, each with the ID by which its message can be followed.
func Events(events []*trackingv1.Event) Table {
	t := NewTable("TIME", "NODE", "EVENT", "SENDER", "RECIPIENTS", "PEER", "MESSAGE-ID").Wide("QUEUE ID", "ORIGIN ID", "DETAIL")
	if anySubject(events) {
		t = t.Wide("SUBJECT")
	}
	for _, e := range events {
		row := []string{time.UnixMicro(e.GetTimeUnixUs()).Format("2006-01-02 15:04:05.000"), e.GetNode(), eventKind(e), "<" + e.GetSender() + ">",
			Dash(Some(e.GetRecipients(), ", ")), Dash(eventPeer(e)), "<" + e.GetMessageId() + ">",
			e.GetQueueId(), e.GetOriginId(), Dash(detailWithTLS(e)), Dash(e.GetSubject())}
		t.Add(row[:len(t.Columns)]...)
	}
	return t
}

// anySubject says whether a column of subjects is needed. Most organisations record none.
func anySubject[T interface{ GetSubject() string }](all []T) bool {
	return slices.ContainsFunc(all, func(x T) bool { return x.GetSubject() != "" })
}

// Refusals lists the clients that were refused, each with the setting that refused it and the reply that it got.
func Refusals(events []*trackingv1.Event) Table {
	t := NewTable("TIME", "NODE", "CLIENT", "AT", "SENDER", "RECIPIENTS", "SETTING", "REPLY").Wide("VIRTUAL SERVER", "ACCOUNT")
	for _, e := range events {
		t.Add(time.UnixMicro(e.GetTimeUnixUs()).Format(time.DateTime), e.GetNode(), Dash(eventPeer(e)), e.GetCommand(), refusedSender(e),
			Dash(Some(e.GetRecipients(), ", ")), Dash(e.GetSetting()), eventDetail(e), e.GetVirtualServer(), Dash(e.GetAccount()))
	}
	return t
}

// refusedSender tells the null sender from a client that has not come as far as MAIL.
func refusedSender(e *trackingv1.Event) string {
	if !mail.NamesSender(e.GetCommand()) {
		return "-"
	}
	return "<" + e.GetSender() + ">"
}

// Summaries has one line for each message. Where its recipients have fared differently, STATE
// counts them, and the rest of the line is about those who need attention most.
func Summaries(messages []*trackingv1.MessageSummary) Table {
	names := []string{"TIME", "SENDER", "RECIPIENTS", "SUBJECT", "STATE", "NODE", "PEER", "REPLY", "MESSAGE-ID"}
	const subjectColumn = 3
	hidden := subjectColumn + 1
	if anySubject(messages) {
		hidden = subjectColumn
	}
	t := NewTable(slices.Delete(names, subjectColumn, hidden)...).Wide("ORIGIN ID", "CLIENT")
	for _, m := range messages {
		var first *trackingv1.Outcome
		for _, o := range m.GetOutcomes() {
			first = cmp.Or(first, o)
		}
		worst := first.GetEvent()
		recipients := Recipients(m.GetOutcomes())
		sender := "<" + m.GetSender() + ">"
		reply := Dash(outcomeDetail(first))
		id := "-"
		if worst.GetCommand() != "" {
			sender = refusedSender(worst)
		}
		if len(m.GetOutcomes()) > 1 {
			reply = "for " + Some(worst.GetRecipients(), ", ") + ": " + reply
		}
		state := states(m.GetOutcomes())
		if m.GetGap() != nil {
			state += ", others unknown"
			reply += " (" + OthersUnknown(m.GetGap()) + ")"
		}
		if m.GetMessageId() != "" {
			id = "<" + m.GetMessageId() + ">"
		}
		t.Add(slices.Delete([]string{
			time.UnixMicro(m.GetTimeUnixUs()).Format(time.DateTime), sender, Dash(Some(recipients, ", ")), Dash(m.GetSubject()), state,
			worst.GetNode(), Dash(worst.GetPeer() + aside(worst.GetDevice())), reply, id, Dash(m.GetOriginId()),
			Dash(m.GetClient() + aside(m.GetDevice()) + withAPIKey(m.GetAccount(), m.GetApiKey())),
		}, subjectColumn, hidden)...)
	}
	return t
}

// Recipients names each recipient once.
func Recipients(outcomes []*trackingv1.Outcome) (all []string) {
	seen := map[string]bool{}
	for _, o := range outcomes {
		for _, r := range o.GetEvent().GetRecipients() {
			if !seen[r] {
				seen[r] = true
				all = append(all, r)
			}
		}
	}
	return all
}

// outcomeDetail is the last reply, or the reason why the state is unknown.
func outcomeDetail(o *trackingv1.Outcome) string {
	if o.GetGap() != nil {
		return gapText(o.GetGap())
	}
	return eventDetail(o.GetEvent())
}

// OthersUnknown explains the gap of a whole message.
func OthersUnknown(gap *trackingv1.Gap) string {
	return "a part of the record is missing, so the message may have other recipients: " + gapText(gap)
}

// gapText says why events are missing.
func gapText(gap *trackingv1.Gap) string {
	node := cmp.Or(gap.GetNode(), "a node")
	switch gap.GetReason() {
	case trackingv1.GapReason_GAP_REASON_NODE_SILENT:
		return node + " did not answer"
	case trackingv1.GapReason_GAP_REASON_NODE_REMOVED:
		return node + " has been removed, and its events with it"
	case trackingv1.GapReason_GAP_REASON_SEARCH_INCOMPLETE:
		return "not all events of " + node + " were searched"
	}
	return "the events of " + node + " have expired, or were lost in a crash"
}

// states is "delivered", or "1 failed, 2 delivered". The outcomes are sorted by state.
func states(outcomes []*trackingv1.Outcome) string {
	var counted []string
	var word string
	first := 0
	for i, o := range outcomes {
		word = Word(o.GetState().String(), "STATE_")
		if i == len(outcomes)-1 || outcomes[i+1].GetState() != o.GetState() {
			counted = append(counted, fmt.Sprint(len(Recipients(outcomes[first:i+1])), " ", word))
			first = i + 1
		}
	}
	if len(counted) == 1 {
		return word
	}
	return strings.Join(counted, ", ")
}

// ParseStates reads names of states that are separated by commas.
func ParseStates(text string) (states []trackingv1.State, err error) {
	for name := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ' ' }) {
		state := trackingv1.State_value["STATE_"+strings.ToUpper(name)]
		if state == 0 {
			return nil, fmt.Errorf("%q must be one of refused, failed, held, deferred, unknown, queued, sent and delivered", name)
		}
		states = append(states, trackingv1.State(state))
	}
	return states, nil
}

// SearchGaps has a line for each reason why a search may have missed something, other than a silent node.
func SearchGaps(incomplete map[string]string, limited bool) (text string) {
	if limited {
		text = "the limit was reached, so there may be earlier results; narrow the search or raise the limit\n"
	}
	for _, node := range sortedKeys(incomplete) {
		text += fmt.Sprintf("the search on %s is incomplete: %s\n", node, OneLine(incomplete[node]))
	}
	return text
}

func eventKind(e *trackingv1.Event) string {
	return strings.TrimPrefix(e.GetKind().String(), "EVENT_KIND_")
}

func eventPeer(e *trackingv1.Event) string {
	if e.GetConnector() == "" || e.GetConnector() == e.GetPeer() {
		return e.GetPeer() + aside(e.GetDevice()) + withAPIKey(e.GetAccount(), e.GetApiKey())
	}
	return e.GetPeer() + " over " + e.GetConnector()
}

func eventDetail(e *trackingv1.Event) string { return withStatus(e.GetStatus(), e.GetDetail()) }

// later is the time since the first event, in the unit that fits.
func later(us int64) string {
	d := time.Duration(us) * time.Microsecond
	switch {
	case d < time.Second:
		return fmt.Sprintf("+%.1f ms", float64(us)/1000)
	case d < time.Minute:
		return fmt.Sprintf("+%.1f s", d.Seconds())
	}
	return "+" + d.Round(time.Second).String()
}
