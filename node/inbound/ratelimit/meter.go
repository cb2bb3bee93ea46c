// Package ratelimit counts the mail of each sender over time, in bounded memory. A sender is a
// client or an account. The package knows neither SMTP nor the configuration, and has no clock.
//
// A [Meter] remembers what a sender has sent, not what is left of an allowance. Limits are given
// with each question, so they can change, or differ between virtual servers, without a count being
// lost. A transaction reserves its message and each recipient before the client is answered, so
// parallel connections cannot all take the last place.
package ratelimit

import (
	"strings"
	"sync"
	"time"
)

// Amount is a quantity of mail.
type Amount struct{ Messages, Recipients int }

func (a Amount) plus(b Amount) Amount {
	return Amount{a.Messages + b.Messages, a.Recipients + b.Recipients}
}

func (a Amount) minus(b Amount) Amount {
	return Amount{a.Messages - b.Messages, a.Recipients - b.Recipients}
}

// Limit allows an amount within any stretch of time of the length Period.
type Limit struct {
	// Max has 0 for a quantity that is not limited.
	Max    Amount
	Period time.Duration
	// Refuses says that mail above the limit is not taken. Otherwise it is only reported.
	Refuses bool
}

// Excess says that a limit is exceeded.
type Excess struct {
	// Limit is the index of the limit in the list that was given.
	Limit int
	// Messages says that the messages are too many. Otherwise the recipients are.
	Messages bool
}

// The room of a meter is counted in spans, and a sender takes as much as senderSize spans. A full
// meter has about 55,000 senders in 9 MB, and fewer if they are busy.
const (
	room       = 500_000
	senderSize = 8
)

// Meter has the counts of one kind of sender. It is safe for many goroutines.
type Meter struct {
	keep time.Duration

	mu      sync.Mutex
	epoch   time.Time
	senders map[string]*sender
	size    int
}

type sender struct {
	sent     history
	reserved Amount
	// period is the longest of the limits that the sender met last.
	period time.Duration
}

// NewMeter returns a meter for limits whose periods are at most keep.
func NewMeter(keep time.Duration) *Meter { return &Meter{keep: keep, senders: map[string]*sender{}} }

// Ticket is what one transaction has reserved. The zero value has nothing.
type Ticket struct {
	Amount Amount
	sender *sender
}

// Reserve brings the ticket to a total amount, and returns the limits that the increase exceeds. If
// one of them refuses, the ticket stays as it was. All calls for a ticket must name the same sender,
// and [Meter.Settle] must follow.
func (m *Meter) Reserve(t *Ticket, name string, total Amount, limits []Limit, now time.Time) (over []Excess) {
	more := total.minus(t.Amount)
	if more.Messages <= 0 && more.Recipients <= 0 {
		m.Lower(t, total)
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	at := m.clock(now)
	s := m.senders[name]
	if s == nil {
		m.makeRoom(at)
		s = &sender{}
		m.senders[strings.Clone(name)] = s
		m.size = m.size + senderSize
	}
	s.period = 0
	refused := false
	for i, l := range limits {
		s.period = max(s.period, l.Period)
		then := s.sent.since(at - l.Period).plus(s.reserved).plus(more)
		messages := more.Messages > 0 && l.Max.Messages > 0 && then.Messages > l.Max.Messages
		recipients := more.Recipients > 0 && l.Max.Recipients > 0 && then.Recipients > l.Max.Recipients
		if messages || recipients {
			over = append(over, Excess{i, messages})
			refused = refused || l.Refuses
		}
	}
	if !refused {
		s.reserved = s.reserved.plus(more)
		t.sender = s
		t.Amount = total
	}
	return over
}

// Lower gives back what the ticket has beyond a total amount.
func (m *Meter) Lower(t *Ticket, total Amount) {
	if t.Amount == total {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t.sender.reserved = t.sender.reserved.minus(t.Amount).plus(total)
	t.Amount = total
	if total == (Amount{}) {
		t.sender = nil // it may be forgotten now
	}
}

// Settle empties the ticket. Its amount counts from now on if the message was accepted, and is given
// back otherwise.
func (m *Meter) Settle(t *Ticket, accepted bool, now time.Time) {
	s := t.sender
	if s == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if accepted {
		at := m.clock(now)
		before := cap(s.sent)
		s.sent = s.sent.add(t.Amount, at, m.keep)
		m.size += cap(s.sent) - before
		m.makeRoom(at)
	}
	s.reserved = s.reserved.minus(t.Amount)
	*t = Ticket{}
}

// clock returns the time since the meter was first used. Unlike a date, it does not jump when the
// host's clock is set.
func (m *Meter) clock(now time.Time) time.Duration {
	if m.epoch.IsZero() {
		m.epoch = now
	}
	return now.Sub(m.epoch)
}

// makeRoom forgets senders while the meter is full. It takes the quietest of a few, so that a flood of
// new senders does not push out a sender who is near a limit. Senders with open transactions stay.
func (m *Meter) makeRoom(at time.Duration) {
	const sample = 8
	for m.size > room {
		quietest := ""
		least := 0
		n := 0
		for name, s := range m.senders {
			if s.reserved != (Amount{}) {
				continue
			}
			if sent := s.sent.since(at - s.period).Recipients; n == 0 || sent < least {
				quietest, least = name, sent
			}
			if n++; n == sample || least == 0 {
				break
			}
		}
		if n == 0 {
			return
		}
		m.size -= senderSize + cap(m.senders[quietest].sent)
		delete(m.senders, quietest)
	}
}
