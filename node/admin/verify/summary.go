package verify

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Summaries says what became of each message, given its events in order of time and the names
// of the organisation's nodes. Each refusal is a message of its own. The clocks of two nodes are
// never compared for a state.
func Summaries(events []*trackingv1.Event, nodes []string) []*trackingv1.MessageSummary {
	var messages [][]*trackingv1.Event
	place := map[string]int{}
	for _, e := range events {
		i, known := place[e.GetOriginId()]
		if !known || e.GetOriginId() == "" {
			i, messages = len(messages), append(messages, nil)
			place[e.GetOriginId()] = i
		}
		messages[i] = append(messages[i], e)
	}
	all := make([]*trackingv1.MessageSummary, len(messages))
	for i, events := range messages {
		all[i] = summary(events, nodes)
	}
	return all
}

func summary(events []*trackingv1.Event, nodes []string) *trackingv1.MessageSummary {
	first := events[0]
	m := &trackingv1.MessageSummary{
		TimeUnixUs: first.GetTimeUnixUs(), OriginId: first.GetOriginId(), MessageId: first.GetMessageId(), Sender: first.GetSender(),
	}
	if first.GetKind() == trackingv1.EventKind_EVENT_KIND_REFUSE {
		m.Account, m.Device = first.GetAccount(), first.GetDevice()
		m.Client, m.Outcomes = first.GetPeer(), []*trackingv1.Outcome{{State: trackingv1.State_STATE_REFUSED, Event: first}}
		return m
	}
	stays := map[stayKey]*stay{}
	for _, e := range events {
		m.Subject = cmp.Or(m.Subject, e.GetSubject())
		if e.GetKind() == trackingv1.EventKind_EVENT_KIND_RECEIVE && e.GetQueueId() == e.GetOriginId() {
			m.Account, m.Device = e.GetAccount(), e.GetDevice()
			m.Client, m.Sender = e.GetPeer(), e.GetSender()
		}
		key := stayKey{e.GetNode(), e.GetQueueId()}
		if stays[key] == nil {
			stays[key] = &stay{last: map[string]lastEvent{}}
		}
		stays[key].note(e)
	}
	m.Outcomes = outcomes(events, stays, nodes)
	if len(m.Outcomes) == 0 { // an empty distribution group, or a hand-over whose rest is gone
		m.Outcomes = []*trackingv1.Outcome{{State: trackingv1.State_STATE_UNKNOWN, Event: events[len(events)-1]}}
	}
	return m
}

type stayKey struct{ node, queueID string }

// stay is a message on one node, under one queue ID.
type stay struct {
	last     map[string]lastEvent // by recipient
	resolved bool                 // the recipients are no longer the aliases and groups that the client gave
	ceded    bool                 // another node has taken over what was waiting
}

type lastEvent struct {
	state trackingv1.State
	event *trackingv1.Event
}

func (l lastEvent) waiting() bool {
	return l.state == trackingv1.State_STATE_QUEUED || l.state == trackingv1.State_STATE_DEFERRED || l.state == trackingv1.State_STATE_HELD
}

func (s *stay) note(e *trackingv1.Event) {
	kind := e.GetKind()
	if !s.resolved && kind != trackingv1.EventKind_EVENT_KIND_RECEIVE &&
		(kind == trackingv1.EventKind_EVENT_KIND_ROUTE || e.GetSource() == "CATEGORIZER" || e.GetSource() == mail.SourceRule) {
		s.resolved = true
		maps.DeleteFunc(s.last, func(_ string, l lastEvent) bool { return l.waiting() })
	}
	if e.GetSource() == mail.SourceOwner {
		s.ceded = true
		return
	}
	if kind == trackingv1.EventKind_EVENT_KIND_REDIRECT && (e.GetSource() == mail.SourceRule || e.GetSource() == mail.SourceResend) {
		for _, r := range e.GetRecipients() {
			delete(s.last, r) // the new message has a stay of its own
		}
	}
	state := stateAfter(kind)
	if state == trackingv1.State_STATE_UNSPECIFIED {
		return
	}
	for _, r := range e.GetRecipients() {
		// A result stands, even if the node's clock was set back before it.
		if before, known := s.last[r]; !known || before.waiting() {
			s.last[r] = lastEvent{state, e}
		}
	}
}

// stateAfter is unspecified for events that leave the state as it is.
func stateAfter(kind trackingv1.EventKind) trackingv1.State {
	switch kind {
	case trackingv1.EventKind_EVENT_KIND_RECEIVE, trackingv1.EventKind_EVENT_KIND_DSN, trackingv1.EventKind_EVENT_KIND_TAKEOVER,
		trackingv1.EventKind_EVENT_KIND_ROUTE, trackingv1.EventKind_EVENT_KIND_THAW:
		return trackingv1.State_STATE_QUEUED
	case trackingv1.EventKind_EVENT_KIND_DEFER:
		return trackingv1.State_STATE_DEFERRED
	case trackingv1.EventKind_EVENT_KIND_FREEZE:
		return trackingv1.State_STATE_HELD
	case trackingv1.EventKind_EVENT_KIND_FAIL:
		return trackingv1.State_STATE_FAILED
	case trackingv1.EventKind_EVENT_KIND_SEND:
		return trackingv1.State_STATE_SENT
	case trackingv1.EventKind_EVENT_KIND_DELIVER:
		return trackingv1.State_STATE_DELIVERED
	}
	return trackingv1.State_STATE_UNSPECIFIED
}

// outcomes leaves out what a later stay continues. A hand-over to a node that has told nothing of
// the message is no success: its state is unknown.
func outcomes(events []*trackingv1.Event, stays map[stayKey]*stay, nodes []string) (all []*trackingv1.Outcome) {
	told, takenOver := map[string]bool{}, map[string]bool{}
	for _, e := range events {
		told[e.GetNode()] = true
		if e.GetSource() == mail.SourceKeeper {
			takenOver[e.GetLinkedId()] = true
		}
	}
	for _, e := range events {
		s := stays[stayKey{e.GetNode(), e.GetQueueId()}]
		recipients := slices.DeleteFunc(slices.Clone(e.GetRecipients()), func(r string) bool { return s.last[r].event != e })
		if len(recipients) == 0 {
			continue
		}
		last := s.last[recipients[0]]
		next, _, _ := strings.Cut(e.GetPeer(), " ")
		handedOver := last.state == trackingv1.State_STATE_SENT && slices.Contains(nodes, next)
		switch {
		case handedOver && told[next], last.waiting() && takenOver[e.GetQueueId()]:
			continue
		case handedOver, last.waiting() && s.ceded:
			last.state = trackingv1.State_STATE_UNKNOWN
		}
		own := proto.CloneOf(e)
		own.Recipients = recipients
		all = append(all, &trackingv1.Outcome{State: last.state, Event: own})
	}
	slices.SortStableFunc(all, func(a, b *trackingv1.Outcome) int { return cmp.Compare(a.GetState(), b.GetState()) })
	return all
}
