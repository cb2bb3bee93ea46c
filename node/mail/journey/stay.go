package journey

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// These sources of events have no name in package mail.
const (
	sourceCategorizer = "CATEGORIZER"
	sourceMilter      = "MILTER"
	sourceQueue       = "QUEUE"
)

// stay is a message on one node, under one queue ID.
type stay struct {
	node, id string
	// arrival is the event with which the stay began, and is nil if it is lost. last is the latest event.
	arrival, last *trackingv1.Event
	// recipients are in the order in which the events first name them, and byKey finds them.
	recipients []*recipient
	byKey      map[string]*recipient
	// children are the stays that began as a copy of this one: by a takeover, a rule, a list or a resend.
	children []*stay

	// planned says that an event of the plan is there, and changed that the plan has other recipients than the arrival.
	planned, changed bool
	// attempted says that the message has been in a queue, which it enters only with a plan.
	attempted bool
	// forwards says that a recipient was forwarded or redirected, and overlaps that two recipients led to one address.
	forwards, overlaps bool
	// routedTo has the nodes that the plan chose as next hops.
	routedTo []string
	// cededTo is the node that has taken over the waiting recipients.
	cededTo string
}

// recipient is one address in one stay.
type recipient struct {
	address string
	// step and event are its last step, with the event that tells of it.
	step  Step
	event *trackingv1.Event
	// arrived and planned say that the arrival or the plan names it.
	arrived, planned bool
	// replaced says that it is an alias or a group, in whose place the plan has other addresses.
	replaced bool
	// redirect is the event with which a rule or a resend has moved it to another stay.
	redirect *trackingv1.Event
}

// keyOf is an address as it is compared.
func keyOf(address string) string { return strings.ToLower(address) }

// staysOf sorts the events of one message into its stays.
func staysOf(events []*trackingv1.Event) []*stay {
	var stays []*stay
	byID := map[[2]string]*stay{}
	byQueueID := map[string]*stay{}
	for _, e := range events {
		id := [2]string{e.GetNode(), e.GetQueueId()}
		s := byID[id]
		if s == nil {
			s = &stay{node: e.GetNode(), id: e.GetQueueId(), byKey: map[string]*recipient{}}
			byID[id] = s
			byQueueID[s.id] = s
			stays = append(stays, s)
		}
		s.note(e)
	}
	for _, s := range stays {
		if parent := byQueueID[s.arrival.GetLinkedId()]; parent != nil && s.isCopy() {
			parent.children = append(parent.children, s)
			parent.planned = parent.planned || s.arrival.GetSource() == sourceCategorizer // the plan of a list has only its copy
		}
	}
	for _, s := range stays {
		s.markAliases()
	}
	return stays
}

func (s *stay) note(e *trackingv1.Event) {
	s.last = e
	step := stepOfEvent(e)
	arrives := isArrival(e)
	plans := isOfPlan(e)
	redirects := kindOf(e) == mail.EventRedirect && (e.GetSource() == mail.SourceRule || e.GetSource() == mail.SourceResend)
	if arrives {
		s.arrival = e
	}
	s.planned = s.planned || plans
	s.attempted = s.attempted || e.GetSource() == sourceQueue
	s.noteResolution(e)
	if step == NoStep && !redirects {
		return
	}
	for _, address := range e.GetRecipients() {
		r := s.recipient(address, e)
		r.arrived = r.arrived || arrives
		r.planned = r.planned || plans
		// A result stands, even if the node's clock was set back before it.
		settled := r.step >= Failed && r.step > step
		if redirects {
			r.redirect = e
		} else if !settled {
			r.step, r.event = step, e
		}
	}
}

// noteResolution notes what an event says of the stay as a whole.
func (s *stay) noteResolution(e *trackingv1.Event) {
	byCategorizer := e.GetSource() == sourceCategorizer
	switch kindOf(e) {
	case mail.EventResolve, mail.EventExpand:
		s.changed = s.changed || byCategorizer
	case mail.EventDuplicate:
		s.changed = true
		s.overlaps = true
	case mail.EventRedirect:
		byRule := e.GetSource() == mail.SourceRule
		s.changed = s.changed || byCategorizer
		s.forwards = s.forwards || byCategorizer || byRule
		s.overlaps = s.overlaps || byRule && e.GetLinkedId() == ""
	case mail.EventRoute:
		if isName(e.GetPeer()) {
			s.routedTo = append(s.routedTo, e.GetPeer())
		}
	case mail.EventTakeover:
		if e.GetSource() == mail.SourceOwner {
			s.cededTo = e.GetPeer()
		}
	}
}

// recipient finds an address in the stay, or adds it as waiting since an event.
func (s *stay) recipient(address string, since *trackingv1.Event) *recipient {
	r := s.byKey[keyOf(address)]
	if r == nil {
		r = &recipient{address: address, step: Queued, event: since}
		s.byKey[keyOf(address)] = r
		s.recipients = append(s.recipients, r)
	}
	return r
}

func isArrival(e *trackingv1.Event) bool {
	kind := kindOf(e)
	return kind == mail.EventReceive || kind == mail.EventDSN || kind == mail.EventTakeover && e.GetSource() == mail.SourceKeeper
}

// isOfPlan reports whether an event names recipients that the node has resolved.
func isOfPlan(e *trackingv1.Event) bool {
	kind := kindOf(e)
	return kind == mail.EventRoute || e.GetSource() == sourceCategorizer && (kind == mail.EventResolve || kind == mail.EventFail)
}

// isName reports whether a peer is the name of a node. All other clients and next hops are written in several words.
func isName(peer string) bool { return peer != "" && !strings.Contains(peer, " ") }

// isCopy reports whether the stay began as a copy of another stay of the same message.
// A delivery report is linked to another message, and its first queue ID differs from its origin ID.
func (s *stay) isCopy() bool {
	return s.arrival.GetLinkedId() != "" && s.id != s.arrival.GetOriginId() && kindOf(s.arrival) != mail.EventDSN
}

// cameFrom names the node that has handed the message over to this stay, if the arrival tells of one.
func (s *stay) cameFrom() string {
	if s.isCopy() || s.id == s.arrival.GetOriginId() || !isName(s.arrival.GetPeer()) {
		return ""
	}
	return s.arrival.GetPeer()
}

// isFirst reports whether the record shows the message entering the organisation with this stay. A message that a filter
// discards in the dialogue has no arrival.
func (s *stay) isFirst() bool {
	if s.arrival == nil {
		return s.last.GetSource() == sourceMilter
	}
	return !s.isCopy() && s.cameFrom() == ""
}

// mayHideRecipients reports whether the beginning of the stay is missing, which says who its recipients are.
func (s *stay) mayHideRecipients() bool {
	if s.arrival == nil {
		return !s.isFirst()
	}
	return s.attempted && !s.planned
}

// markAliases marks the recipients of the arrival that the plan has replaced. If the plan has changed no address, a recipient
// that it does not name has lost its event.
func (s *stay) markAliases() {
	isNew := func(r *recipient) bool { return r.planned && !r.arrived }
	if !s.planned || !s.changed && !slices.ContainsFunc(s.recipients, isNew) {
		return
	}
	for _, r := range s.recipients {
		r.replaced = r.arrived && !r.planned && r.step.waits() && r.redirect == nil
	}
}

// nextNode names the node to which a SEND has handed the message, and is empty for an outside host. An older node does not
// record it, but writes the node's name in front of the host: "oslo-1 mail.example.com [192.0.2.1]:25". If the host is an IP
// address, the name takes its place, and only the list of nodes or the plan shows that it is a node.
func (s *stay) nextNode(e *trackingv1.Event, isNode func(string) bool) string {
	words := strings.Fields(e.GetPeer())
	if e.GetNextNode() != "" || len(words) == 0 {
		return e.GetNextNode()
	}
	namesNodeAndHost := len(words) == 3 && strings.HasPrefix(words[2], "[")
	if namesNodeAndHost || isNode(words[0]) || slices.Contains(s.routedTo, words[0]) {
		return words[0]
	}
	return ""
}
