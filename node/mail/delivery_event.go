package mail

// DeliveryEventType says what has happened to a recipient, in the word that webhooks use.
type DeliveryEventType string

// Types of delivery events.
const (
	DeliveryAccepted  DeliveryEventType = "accepted"
	DeliveryDeferred  DeliveryEventType = "deferred"
	DeliveryDelivered DeliveryEventType = "delivered"
	DeliveryBounced   DeliveryEventType = "bounced"
	DeliveryHeld      DeliveryEventType = "held"
)

// DeliveryEvent is what has happened to one recipient in the organisation as a whole. Unlike an [Event] of
// tracking, it says nothing of the hops between nodes.
type DeliveryEvent struct {
	Type     DeliveryEventType
	Envelope *Envelope
	// Recipient is the final address. Original is the address that the sender gave, if that is another.
	Recipient, Original string
	Outcome             Outcome
	// Round tells apart the deferrals, or the holds, of a recipient on one node. Work that is repeated after a crash
	// gives the same number.
	Round int64
}

// RoundWaiting is the [DeliveryEvent.Round] of mail that waits without an attempt.
const RoundWaiting = -1
