package schedule

import (
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/uplink"
)

const (
	// jitter is the delay that a busy processor adds to any exchange. Shorter times are not told apart.
	jitter = 30 * time.Millisecond
	// smallMessage is the size up to which a message's octets count as part of the host's work.
	smallMessage = uplink.SmallMessage
	// largeTransfer is the time from which a transfer would hold up other mail.
	largeTransfer = time.Second
	// firstPerMegabyte assumes 1 Mbit/s until a line has been measured. Too low a guess costs only a connection.
	firstPerMegabyte = 8 * time.Second
)

// average is a time in which each new sample counts for a quarter. The first sample stands alone.
type average struct {
	time.Duration
	known bool
}

func (a *average) add(sample time.Duration) {
	sample = max(sample, 0)
	if a.known {
		sample = a.Duration + (sample-a.Duration)/4
	}
	a.Duration, a.known = sample, true
}

func (a *average) or(guess time.Duration) time.Duration {
	if a.known {
		return a.Duration
	}
	return guess
}

// floor is the least of some times. It falls at once, and rises only by samples that may show a longer path.
type floor struct{ average }

func (f *floor) add(sample time.Duration, mayRise bool) {
	if sample < f.Duration {
		f.Duration = max(sample, 0)
	} else if mayRise || !f.known {
		f.average.add(sample)
	}
}

// estimate is what a next hop and the line to it have needed lately.
type estimate struct {
	opening   average // from the dial until mail can be sent
	dialling  average // the same, without the time for which a host outside the cluster keeps us waiting
	roundTrip floor
	// work is how long a small message keeps the host busy. alone is how long it takes on an idle connection, round trips included.
	work, alone average
	quickest    floor // the reply to a small message
	perMegabyte average
	// slowest is the longest recent reply, and delay the longest recent round trip of TCP. Both fade.
	slowest, delay time.Duration
	depth          int // how many transactions the last measured connection allowed under way
	node           bool
}

// learn takes the measures of an answered transaction. first says that it is the first of its connection.
func (e *estimate) learn(t *mail.Transfer, size int64, first bool) {
	e.depth, e.node = t.Depth, t.Node
	e.roundTrip.add(t.RoundTrip, first)
	e.noteDelay(t.Line)
	asked := t.Began // the host may be slowest at RCPT
	if t.Split {
		asked = t.Sent
	}
	if reply := t.Answered.Sub(asked); size <= smallMessage && reply <= slowestStandard {
		e.slowest = max(reply, e.slowest-e.slowest/32)
	}
	if t.Split {
		return
	}
	from := t.Began
	if size <= smallMessage {
		from = t.Sent
		e.quickest.add(t.Answered.Sub(from), first)
	}
	// The host was busy with the message since it arrived, or since the message before it was done.
	busy := t.Answered.Sub(from) - e.lead()
	if !t.Previous.IsZero() {
		busy = min(busy, t.Answered.Sub(t.Previous))
	}
	if size <= smallMessage {
		e.work.add(busy)
	} else {
		e.perMegabyte.add(time.Duration(float64(busy-e.work.Duration) * 1e6 / float64(size)))
	}
}

// noteDelay learns how long a full line can keep a packet. A round trip that losses have inflated does not count.
func (e *estimate) noteDelay(l mail.Line) {
	if l.Sent > 0 && l.Lost == 0 {
		e.delay = max(min(l.Delay, leastAckLimit), e.delay-e.delay/8)
	}
}

// lead is the time for which a connection would stand idle after each message without pipelining. A node stores all that has
// arrived with one sync, so for a node that time includes the sync.
func (e *estimate) lead() time.Duration {
	if e.node {
		return max(e.roundTrip.Duration, e.quickest.Duration)
	}
	return e.roundTrip.Duration
}

// worthAhead is how much work may be under way on a connection that takes one more message. Pipelining therefore begins where it
// saves a quarter of the time.
func (e *estimate) worthAhead() time.Duration { return max(e.lead()+e.work.Duration*2/3, jitter) }

// patience is how long a message may wait for an open connection. It is the time that opening another takes, unless slow
// greetings or dead hosts have made that far longer than the line explains.
func (e *estimate) patience() time.Duration {
	return max(min(e.opening.Duration, time.Second+8*e.roundTrip.Duration), jitter)
}

// reply is how long the reply to a small message takes on an idle connection.
func (e *estimate) reply() time.Duration { return e.alone.or(e.patience()) }

// pipeline returns how many small messages a connection has under way while many wait, and the time between their replies.
func (e *estimate) pipeline() (depth int, each time.Duration) {
	depth = max(e.depth, 1)
	if w := e.work.Duration; w > 0 {
		depth = min(depth, 1+int(e.worthAhead()/w))
	}
	return depth, max(e.work.Duration, e.reply()/time.Duration(depth), time.Microsecond)
}

// transferTime is how long so many octets need on the link, within any bandwidth that is set for it.
func (l *link) transferTime(octets int64) time.Duration {
	if octets == 0 {
		return 0
	}
	took := time.Duration(float64(l.estimate.perMegabyte.or(firstPerMegabyte)) * float64(octets) / 1e6)
	for t := range l.throttles {
		if t.bandwidth > 0 {
			took = max(took, time.Duration(float64(time.Second)*float64(octets)/float64(t.bandwidth)))
		}
	}
	return took
}

// bulk is the number of octets of a message that count for their time on the line.
func bulk(size int64) int64 {
	if size <= smallMessage {
		return 0
	}
	return size
}

// isLarge reports whether a message would keep a connection of the link from other mail.
func (l *link) isLarge(e *entry) bool { return l.transferTime(bulk(e.Size)) > largeTransfer }

// keptEstimates is how many next hops or addresses are remembered at least. Twice as many are remembered at most.
const keptEstimates = 2048

// estimates outlive the links, which are forgotten when their queues are empty. All links to one next hop share an estimate.
type estimates struct{ memory[estimate] }

func (all *estimates) of(h mail.Hop) *estimate {
	return all.memory.of(h.ConnectorName + "|" + h.Name + "|" + h.Domain)
}

// memory keeps the values that were used lately.
type memory[T any] struct{ recent, older map[string]*T }

func (m *memory[T]) of(key string) *T {
	if v := m.recent[key]; v != nil {
		return v
	}
	v := m.older[key]
	if v == nil {
		v = new(T)
	}
	if m.recent == nil || len(m.recent) == keptEstimates {
		m.older, m.recent = m.recent, map[string]*T{}
	}
	m.recent[key] = v
	return v
}
