package journey

import (
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Step is what an attempt or an event means for its recipients.
type Step uint8

// The steps. Those from Failed on end a recipient's stay on a node, and a later one is the better result.
const (
	NoStep Step = iota // the state stays as it is
	Queued
	Deferred
	Held
	Failed
	HandedOver // another node of the organisation goes on, so the recipient's way has not ended
	Sent       // a host outside the organisation has taken the message
	Delivered  // the message is in a mailbox
)

// meanings has the words for each step in tracking events, summaries and webhooks.
var meanings = [...]struct {
	kind    mail.EventKind
	state   trackingv1.State
	webhook mail.DeliveryEventType
}{
	Queued:     {mail.EventRoute, trackingv1.State_STATE_QUEUED, ""},
	Deferred:   {mail.EventDefer, trackingv1.State_STATE_DEFERRED, mail.DeliveryDeferred},
	Held:       {mail.EventFreeze, trackingv1.State_STATE_HELD, mail.DeliveryHeld},
	Failed:     {mail.EventFail, trackingv1.State_STATE_FAILED, mail.DeliveryBounced},
	HandedOver: {mail.EventSend, trackingv1.State_STATE_UNKNOWN, ""},
	Sent:       {mail.EventSend, trackingv1.State_STATE_SENT, mail.DeliveryDelivered},
	Delivered:  {mail.EventDeliver, trackingv1.State_STATE_DELIVERED, mail.DeliveryDelivered},
}

// Kind is the kind of the tracking event that records the step.
func (s Step) Kind() mail.EventKind { return meanings[s].kind }

// Webhook is the type of the webhook's event for the step. It is empty if webhooks are not told.
func (s Step) Webhook() mail.DeliveryEventType { return meanings[s].webhook }

func (s Step) state() trackingv1.State { return meanings[s].state }

func (s Step) waits() bool { return s == Queued || s == Deferred || s == Held }

// StepOfAttempt classifies the outcome of an attempt over a hop.
func StepOfAttempt(o mail.Outcome, hop mail.Hop) Step {
	switch {
	case o.Follows:
		return NoStep
	case o.Result == mail.Failed:
		return Failed
	case o.Quarantine:
		return Held
	case o.Result == mail.Deferred:
		return Deferred
	case hop.Kind == mail.HopNode || o.NextNode != "":
		return HandedOver
	case hop.Kind == mail.HopLocal || hop.Kind == mail.HopLMTP:
		return Delivered
	}
	return Sent
}

// NextNode names the node to which an attempt has handed the message over.
func NextNode(o mail.Outcome, hop mail.Hop) string {
	if hop.Kind == mail.HopNode {
		return hop.Name
	}
	return o.NextNode
}

// stepOfEvent reads the step back from its event. An older node records a hand-over like mail to an outside host, so
// [stay.nextNode] looks at each Sent again.
func stepOfEvent(e *trackingv1.Event) Step {
	switch kindOf(e) {
	case mail.EventReceive, mail.EventDSN, mail.EventRoute, mail.EventThaw:
		return Queued
	case mail.EventTakeover:
		if e.GetSource() == mail.SourceKeeper {
			return Queued
		}
	case mail.EventResolve:
		if e.GetSource() == sourceCategorizer {
			return Queued
		}
	case mail.EventDefer:
		return Deferred
	case mail.EventFreeze:
		return Held
	case mail.EventFail:
		return Failed
	case mail.EventSend:
		if e.GetNextNode() != "" {
			return HandedOver
		}
		return Sent
	case mail.EventDeliver:
		return Delivered
	}
	return NoStep
}

func kindOf(e *trackingv1.Event) mail.EventKind { return mail.EventKind(e.GetKind()) }
