package fair

import (
	"container/list"

	"github.com/postroad/postroad/node/mail"
)

// A message to 400 domains has a copy on each of 400 links, and its client's later mail must not wait for them all. So after each
// turn for such a copy, the client's next turn goes to one of its other messages, and those take turns. The oldest mail keeps
// every second turn, so a stream of new messages cannot starve it. Messages with a single copy keep their order.
//
// This only decides how a client uses its own turns. [Claims] have a messageOrder, which needs no search. Each choice of an
// [Arbiter] looks at all waiting links anyway, so there a messageCursor is enough.

// waitingMessage has the claims that wait to send copies of one message. It has at least one.
type waitingMessage struct {
	id                     mail.ID
	connected, unconnected list.List // of *Ticket
	place                  *list.Element
}

func (w *waitingMessage) tickets(connected bool) *list.List {
	if connected {
		return &w.connected
	}
	return &w.unconnected
}

func (w *waitingMessage) waiting() int { return w.connected.Len() + w.unconnected.Len() }

func (w *waitingMessage) first() *list.Element { return w.tickets(w.connected.Len() > 0).Front() }

// messageOrder is the order in which the messages of one client pass its oldest claims.
type messageOrder struct {
	order list.List // of *waitingMessage
	of    map[mail.ID]*waitingMessage
	// yielding has had the last turn and has further claims, so another message goes next. It may be nil.
	yielding *waitingMessage
}

// overtaker returns the message that gets the next turn in place of the oldest claim, or nil.
func (o *messageOrder) overtaker() *waitingMessage {
	for at := o.order.Front(); at != nil && o.yielding != nil; at = at.Next() {
		if w := at.Value.(*waitingMessage); w != o.yielding {
			return w
		}
	}
	return nil
}

// served records a turn, before its claim is removed. w may be nil.
func (o *messageOrder) served(w *waitingMessage, overtakes bool) {
	o.yielding = nil
	switch {
	case overtakes:
		o.order.MoveToBack(w.place)
	case w != nil && w.waiting() > 1:
		o.yielding = w
	}
}

func (t *Ticket[K, E]) messages() *messageOrder {
	if t.claim.Urgent {
		return &t.of.urgent
	}
	return &t.of.others
}

// Nominate lets a claim also wait for the turns of a message, of which e is the copy on its link. That replaces an earlier entry.
func (t *Ticket[K, E]) Nominate(e E, message mail.ID) {
	t.withdrawEntry()
	o := t.messages()
	w := o.of[message]
	if w == nil {
		if o.of == nil {
			o.of = map[mail.ID]*waitingMessage{}
		}
		w = &waitingMessage{id: message}
		w.place = o.order.PushBack(w)
		o.of[message] = w
	}
	t.entry, t.message, t.placeInMessage = e, w, w.tickets(t.claim.Connected).PushBack(t)
}

func (t *Ticket[K, E]) withdrawEntry() {
	w := t.message
	if w == nil {
		return
	}
	w.tickets(t.claim.Connected).Remove(t.placeInMessage)
	if w.waiting() == 0 {
		t.messages().order.Remove(w.place)
		delete(t.messages().of, w.id)
	}
	var none E
	t.entry, t.message, t.placeInMessage = none, nil, nil
}

// messageCursor follows the turns of one client's messages at an arbiter. They pass in the order of their IDs.
type messageCursor struct {
	yields   bool    // the last turn went to a copy of the oldest message, so another message goes next
	yielding mail.ID // that message
	rank     int     // of its priority
	passed   mail.ID // the message that has passed last
}

// after returns the cursor that follows a turn.
func (c messageCursor) after(m Message) messageCursor {
	if c.mayPass(m) {
		return messageCursor{passed: m.ID}
	}
	return messageCursor{yields: m.Multi, yielding: m.ID, rank: m.Rank, passed: c.passed}
}

func (c messageCursor) mayPass(m Message) bool {
	return c.yields && m.ID != c.yielding && m.Rank <= c.rank
}

// goesFirst orders two messages whose clients have waited equally long. c is the cursor of a's client.
func (c messageCursor) goesFirst(a, b Message) bool {
	passes := c.mayPass(a)
	switch {
	case a.Client != b.Client:
	case passes != c.mayPass(b):
		return passes
	case passes && a.ID != b.ID:
		if hadTurn := a.ID.Compare(c.passed) <= 0; hadTurn != (b.ID.Compare(c.passed) <= 0) {
			return !hadTurn
		}
		return a.ID.Compare(b.ID) < 0
	}
	return a.Before(b)
}
