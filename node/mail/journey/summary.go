package journey

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Summaries says what became of each message. The events of each node must be in order of time. Each refusal is a
// message of its own.
func Summaries(events []*trackingv1.Event, sources Sources) []*trackingv1.MessageSummary {
	var all []*trackingv1.MessageSummary
	for _, message := range byMessage(events) {
		all = append(all, summary(message, sources))
	}
	return all
}

func byMessage(events []*trackingv1.Event) (messages [][]*trackingv1.Event) {
	place := map[string]int{}
	for _, e := range events {
		i, known := place[e.GetOriginId()]
		if !known || e.GetOriginId() == "" {
			i = len(messages)
			place[e.GetOriginId()] = i
			messages = append(messages, nil)
		}
		messages[i] = append(messages[i], e)
	}
	return messages
}

func summary(events []*trackingv1.Event, sources Sources) *trackingv1.MessageSummary {
	m := Heading(events)
	if first := events[0]; kindOf(first) == mail.EventRefuse {
		m.Outcomes = []*trackingv1.Outcome{{State: trackingv1.State_STATE_REFUSED, Event: first}}
		return m
	}
	stays := staysOf(events)
	ends, skipped := trace(stays, sources)
	m.Outcomes = outcomes(ends, sources)
	if len(m.Outcomes) == 0 { // no event names a recipient that is left
		last := events[len(events)-1]
		m.Outcomes = []*trackingv1.Outcome{{State: trackingv1.State_STATE_UNKNOWN, Event: last, Gap: sources.Gap(last.GetNode())}}
	}
	if i := slices.IndexFunc(stays, (*stay).mayHideRecipients); i >= 0 {
		m.Gap = sources.Gap(stays[i].node)
	} else if !slices.ContainsFunc(stays, (*stay).isFirst) {
		m.Gap = sources.Gap(earliestNode(stays))
	} else if skipped != nil {
		m.Gap = sources.Gap(skipped.next)
	}
	return m
}

// Heading returns the part of a summary that says whose message it is. The events are those of one message, and at least one.
func Heading(events []*trackingv1.Event) *trackingv1.MessageSummary {
	first := events[0]
	m := &trackingv1.MessageSummary{
		TimeUnixUs: first.GetTimeUnixUs(), OriginId: first.GetOriginId(), MessageId: first.GetMessageId(), Sender: first.GetSender(),
	}
	recordedDevice := ""
	for _, e := range events {
		m.Subject = cmp.Or(m.Subject, e.GetSubject())
		m.Account = cmp.Or(m.Account, e.GetAccount()) // it travels with the message, so the first node may be gone
		fromClient := kindOf(e) == mail.EventRefuse || kindOf(e) == mail.EventReceive && e.GetQueueId() == e.GetOriginId()
		if fromClient {
			m.Account = e.GetAccount()
			m.ApiKey = e.GetApiKey()
			m.Device = e.GetDevice()
			m.Client = e.GetPeer()
			m.Sender = e.GetSender()
		}
		m.Site = cmp.Or(m.Site, e.GetEntrySite())
		recordedDevice = cmp.Or(recordedDevice, e.GetEntryDevice())
	}
	if kindOf(first) != mail.EventRefuse { // the fix for a refusal depends on the devices of today
		m.Device = cmp.Or(recordedDevice, m.Device)
	}
	return m
}

// earliestNode names the node at which the record of a message breaks off, when it is followed back towards its arrival.
func earliestNode(stays []*stay) string {
	for _, s := range stays {
		before := s.arrival.GetPeer()
		if isName(before) && !slices.ContainsFunc(stays, func(other *stay) bool { return other.node == before }) {
			return before
		}
	}
	return ""
}

// outcomes joins the recipients that share a state and an event, and puts the worst first.
func outcomes(ends []*end, sources Sources) (all []*trackingv1.Outcome) {
	type shared struct {
		state trackingv1.State
		event *trackingv1.Event
	}
	found := map[shared]*trackingv1.Outcome{}
	for _, e := range ends {
		o := found[shared{e.state, e.event}]
		if o == nil {
			o = &trackingv1.Outcome{State: e.state, Event: proto.CloneOf(e.event)}
			o.Event.Recipients = nil
			if e.state == trackingv1.State_STATE_UNKNOWN {
				o.Gap = sources.Gap(e.next)
			}
			found[shared{e.state, e.event}] = o
			all = append(all, o)
		}
		o.Event.Recipients = append(o.Event.Recipients, e.address)
	}
	slices.SortStableFunc(all, func(a, b *trackingv1.Outcome) int { return cmp.Compare(a.GetState(), b.GetState()) })
	return all
}
