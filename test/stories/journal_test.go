package stories

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

type eventKind int

const (
	dialogue eventKind = iota
	delivery
	duplicate
	bounce
	refusal // at submission
	state   // of a connector or an alert
)

// event is something that a host or an administrator sees.
type event struct {
	at      time.Duration
	kind    eventKind
	text    string
	subject string        // a message or an address
	delay   time.Duration // of a delivery
	to      []string      // of a bounce or a refusal
}

// journal collects the events, and knows what has become of each message.
type journal struct {
	mu       sync.Mutex
	start    time.Time
	events   []event
	messages map[string]*message
	pages    []page
}

type message struct {
	submitted  time.Time
	recipients []string
	pending    []string
	failed     []string
}

// settle reports whether all these recipients were pending.
func (m *message) settle(to []string) bool {
	before := len(m.pending)
	m.pending = slices.DeleteFunc(m.pending, func(a string) bool { return slices.Contains(to, a) })
	return before-len(m.pending) == len(to)
}

func (j *journal) add(e event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	e.at = time.Since(j.start)
	j.events = append(j.events, e)
}

func (j *journal) submitted(name string, to []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.messages[name] = &message{submitted: time.Now(), recipients: to, pending: slices.Clone(to)}
}

func (j *journal) accepted(at time.Time, host, name string, to []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	m := cmp.Or(j.messages[name], &message{submitted: at, pending: slices.Clone(to)}) // The relay may write mail of its own.
	e := event{at: at.Sub(j.start), kind: delivery, text: host + " accepts", subject: name, delay: at.Sub(m.submitted)}
	redirected := m.recipients != nil && !slices.Contains(m.recipients, to[0])
	if len(m.recipients) > 1 || redirected {
		e.subject += "(" + strings.Join(slices.Sorted(slices.Values(to)), ",") + ")"
	}
	if redirected {
		m.pending = nil
	} else if !m.settle(to) {
		e.kind, e.text = duplicate, host+" accepts a DUPLICATE"
	}
	j.events = append(j.events, e)
}

func (j *journal) bounced(at time.Time, name, status string, to []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if m := j.messages[name]; m != nil {
		m.settle(to)
		m.failed = append(m.failed, to...)
	} else if name != "" {
		name = "report" // Its ID is random.
	}
	j.events = append(j.events, event{at: at.Sub(j.start), kind: bounce, text: "BOUNCE with " + status, subject: name, to: to})
}

func (j *journal) refused(name, reply string, to []string) {
	j.add(event{kind: refusal, text: "REFUSED with " + reply, subject: name, to: to})
	j.mu.Lock()
	defer j.mu.Unlock()
	j.messages[name].settle(to)
}

// resent makes the recipients that have bounced pending again.
func (j *journal) resent() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, m := range j.messages {
		m.pending, m.failed = append(m.pending, m.failed...), nil
	}
}

// take returns the new events. Those of one millisecond are sorted by their words, because their order is chance.
func (j *journal) take() []event {
	j.mu.Lock()
	defer j.mu.Unlock()
	events := j.events
	j.events = nil
	slices.SortFunc(events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.at.Milliseconds(), b.at.Milliseconds()), cmp.Compare(a.kind, b.kind), cmp.Compare(a.text, b.text))
	})
	return events
}

func (j *journal) takePages() []page {
	j.mu.Lock()
	defer j.mu.Unlock()
	pages := j.pages
	j.pages = nil
	return pages
}

// pending lists the messages that have neither arrived nor bounced.
func (j *journal) pending() (names []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for n := range len(j.messages) {
		if name := messageName(n + 1); len(j.messages[name].pending) > 0 {
			names = append(names, name)
		}
	}
	return names
}

func messageName(n int) string { return fmt.Sprint("m", n) }
