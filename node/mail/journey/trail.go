package journey

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// end is the last that one stay knows of one recipient.
type end struct {
	stay    *stay
	address string
	state   trackingv1.State
	event   *trackingv1.Event
	// next is the node that should know more, if the state is unknown.
	next string
	// handedOver says that an event shows the hand-over to next.
	handedOver bool
	// continued says that another stay goes on from here.
	continued bool
}

func (e *end) breaksOff() bool { return e.state == trackingv1.State_STATE_UNKNOWN && !e.continued }

// trail is all that the stays know of one address.
type trail struct {
	ends []*end
	// entries are the stays that the address may have reached by a hand-over, until a hand-over is found for them.
	entries []*stay
	// replaced says that a stay has passed the address's mail on to other addresses.
	replaced bool
}

// tracer follows the recipients of one message from stay to stay.
type tracer struct {
	sources Sources
	stays   []*stay
	trails  map[string]*trail
	order   []*trail
}

// trace returns one end for each recipient. skipped is an unknown end whose recipient has turned up later all the same, if there is one.
// The node that is missing in between may have added recipients.
func trace(stays []*stay, sources Sources) (ends []*end, skipped *end) {
	t := &tracer{sources: sources, stays: stays, trails: map[string]*trail{}}
	for _, s := range stays {
		t.addStay(s)
	}
	for _, trail := range t.order {
		trail.link()
		best := trail.best()
		if best == nil {
			continue
		}
		ends = append(ends, best)
		if i := slices.IndexFunc(trail.ends, (*end).breaksOff); i >= 0 && !best.breaksOff() {
			skipped = trail.ends[i]
		}
	}
	return ends, skipped
}

func (t *tracer) trail(address string) *trail {
	found := t.trails[keyOf(address)]
	if found == nil {
		found = &trail{}
		t.trails[keyOf(address)] = found
		t.order = append(t.order, found)
	}
	return found
}

func (t *tracer) isNode(name string) bool {
	return slices.Contains(t.sources.Nodes, name) || slices.ContainsFunc(t.stays, func(s *stay) bool { return s.node == name })
}

func (t *tracer) addStay(s *stay) {
	waiting := t.sources.Queues[s.node].GetMessages()[s.id]
	inQueue := map[string]Step{}
	for _, address := range waiting.GetRecipients() {
		inQueue[keyOf(address)] = Queued
	}
	for _, address := range waiting.GetHeldRecipients() {
		inQueue[keyOf(address)] = Held
	}
	for _, address := range slices.Concat(waiting.GetRecipients(), waiting.GetHeldRecipients()) {
		s.recipient(address, s.last) // its events may be lost
	}
	mayBeHandedOver := s.cameFrom() != "" || s.arrival == nil && s.id != s.last.GetOriginId()
	for _, r := range s.recipients {
		trail := t.trail(r.address)
		if mayBeHandedOver {
			trail.entries = append(trail.entries, s)
		}
		queue := inQueue[keyOf(r.address)]
		if queue == NoStep && waiting.GetDamaged() {
			queue = Held
		}
		if r.replaced {
			trail.replaced = true
			continue
		}
		e := t.endOf(s, r, queue)
		trail.ends = append(trail.ends, e)
		if r.redirect != nil && e.continued && !s.childHas(r) {
			trail.replaced = true
		}
	}
}

// passesOn reports whether a redirection of the recipient leads to a stay that is recorded, or to a recipient that the message has anyway.
func (s *stay) passesOn(r *recipient) bool {
	linked := r.redirect.GetLinkedId()
	return linked == "" || slices.ContainsFunc(s.children, func(c *stay) bool { return c.id == linked })
}

// childHas reports whether a copy of the stay has the recipient too.
func (s *stay) childHas(r *recipient) bool {
	return slices.ContainsFunc(s.children, func(c *stay) bool { return c.byKey[keyOf(r.address)] != nil })
}

// endOf says how a recipient's stay has ended. queue is Queued or Held if the node's queues have the recipient.
func (t *tracer) endOf(s *stay, r *recipient, queue Step) *end {
	e := &end{stay: s, address: r.address, state: r.step.state(), event: r.event}
	switch {
	case r.redirect != nil:
		e.state = trackingv1.State_STATE_UNKNOWN
		e.event = r.redirect
		e.next = s.node
		e.continued = s.passesOn(r)
	case r.step == Sent || r.step == HandedOver:
		e.next = s.nextNode(r.event, t.isNode)
		e.handedOver = e.next != ""
		if e.handedOver {
			e.state = trackingv1.State_STATE_UNKNOWN
		}
	case !r.step.waits():
	case queue == NoStep:
		e.state = trackingv1.State_STATE_UNKNOWN
		e.next = cmp.Or(s.cededTo, s.node)
		e.continued = s.childHas(r)
	case queue == Held || r.step == Held: // the queues know better, since a FREEZE or a THAW can be lost
		e.state = queue.state()
	}
	return e
}

// link finds the stay that continues each end. A stay continues only one end, because a message can come to a node twice.
// The surest evidence is used first.
func (t *trail) link() {
	for _, continues := range []func(*end, *stay) bool{bothAgree, nextNodeHasIt, sendIsLost, smartHostIsNode} {
		for _, e := range t.ends {
			i := slices.IndexFunc(t.entries, func(s *stay) bool { return !e.continued && s != e.stay && continues(e, s) })
			if i >= 0 {
				e.continued = true
				t.entries = slices.Delete(t.entries, i, i+1)
			}
		}
	}
}

// bothAgree is the usual hand-over, which both nodes have recorded.
func bothAgree(e *end, s *stay) bool {
	return e.handedOver && e.next == s.node && s.cameFrom() == e.stay.node
}

// nextNodeHasIt accepts a stay whose arrival is lost, or knows the sending node by another name.
func nextNodeHasIt(e *end, s *stay) bool { return e.handedOver && e.next == s.node }

// sendIsLost explains a recipient that has left the queues without an event by its arrival on another node.
func sendIsLost(e *end, s *stay) bool {
	left := e.state == trackingv1.State_STATE_UNKNOWN && e.next == e.stay.node && kindOf(e.event) != mail.EventRedirect
	return left && s.cameFrom() == e.stay.node
}

// smartHostIsNode recognises that an older node has sent to a smart host or MX host that is a node of the organisation. If the
// plan chose that node, the stay is a duplicate from an attempt whose reply was lost.
func smartHostIsNode(e *end, s *stay) bool {
	return e.state == trackingv1.State_STATE_SENT && s.cameFrom() == e.stay.node && e.stay.planned && len(e.stay.routedTo) == 0
}

// precedence orders the states of several copies for one recipient. One copy that has arrived is enough, and the recipient has
// failed only if all copies have.
var precedence = [...]trackingv1.State{
	trackingv1.State_STATE_DELIVERED, trackingv1.State_STATE_SENT, trackingv1.State_STATE_QUEUED, trackingv1.State_STATE_DEFERRED,
	trackingv1.State_STATE_HELD, trackingv1.State_STATE_UNKNOWN, trackingv1.State_STATE_FAILED,
}

// best returns the end that gives the recipient its state. It is nil for an address that has been replaced by others.
func (t *trail) best() *end {
	open := slices.DeleteFunc(slices.Clone(t.ends), func(e *end) bool { return e.continued })
	if len(open) > 0 {
		return slices.MinFunc(open, func(a, b *end) int {
			return cmp.Compare(slices.Index(precedence[:], a.state), slices.Index(precedence[:], b.state))
		})
	}
	if t.replaced {
		return nil
	}
	// The stays continue each other in a circle, so the real last one is missing.
	last := t.ends[len(t.ends)-1]
	last.state = trackingv1.State_STATE_UNKNOWN
	return last
}
