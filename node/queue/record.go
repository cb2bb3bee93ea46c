package queue

import (
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

// What a filter may ask of queues and of messages is answered here, for lists as for
// orders: what is shown is what is touched.

// QueueRecord is a queue as a filter sees it.
type QueueRecord struct {
	Node        string
	Queue       *schedule.Info
	Destination func(schedule.Info) string // names where it leads
}

// queueText answers what holds for a queue and for each message in it.
func queueText(f filter.Field, node string, q *schedule.Info, destination func() string) ([]string, bool) {
	switch f {
	case filter.Node:
		return []string{node}, true
	case filter.Queue:
		return []string{q.ID}, true
	case filter.Kind:
		return []string{q.Kind}, true
	case filter.Destination:
		return filter.DestinationTexts(destination()), true
	case filter.NextHop:
		return []string{q.NextHop}, true
	case filter.Connector:
		return []string{q.Connector}, true
	}
	return nil, false
}

// Text implements filter.Record.
func (r QueueRecord) Text(f filter.Field) ([]string, bool) {
	switch f {
	case filter.State:
		return []string{r.Queue.Word()}, true
	case filter.Error:
		return []string{r.Queue.LastError}, true
	case filter.Class:
		return []string{r.Queue.Class}, true
	case filter.Reason:
		return []string{r.Queue.WaitingFor}, true
	}
	return queueText(f, r.Node, r.Queue, func() string { return r.Destination(*r.Queue) })
}

// Number implements filter.Record.
func (r QueueRecord) Number(f filter.Field) (int64, bool) {
	switch f {
	case filter.Count:
		return r.Queue.Messages, true
	case filter.Bytes:
		return r.Queue.Bytes, true
	case filter.Oldest:
		return r.Queue.OldestAge.Milliseconds(), true
	}
	return 0, false
}

// filtered is a message that a filter is asked about: a stored one, or one that an order is
// given for. Recipients and errors are those in the queue that is looked at.
type filtered interface {
	envelope() *mail.Envelope
	recipients() []string
	errors() []string
	state() string
	hold() string
	source(filter.Field, *mail.Envelope) ([]string, bool)
	size() int64
	created() time.Time
	attempts() (n int, text string)
}

func messageText(f filter.Field, m filtered) ([]string, bool) {
	switch f {
	case filter.State:
		return []string{m.state()}, true
	case filter.Error:
		return m.errors(), true
	case filter.Hold:
		return []string{m.hold()}, true
	case filter.Account:
		return []string{m.envelope().Account}, true
	case filter.VirtualServer, filter.Client, filter.Submitter, filter.Authentication:
		return m.source(f, m.envelope())
	case filter.Sender:
		if e := m.envelope(); !e.Author.IsZero() { // a list is no way round a rule
			return []string{e.From.String(), e.Author.String()}, true
		}
		return []string{m.envelope().From.String()}, true
	case filter.Recipient:
		return m.recipients(), true
	case filter.Priority:
		return []string{m.envelope().Priority.String()}, true
	case filter.MessageID:
		return []string{m.envelope().MessageID}, true
	}
	return nil, false
}

func messageNumber(f filter.Field, m filtered, now time.Time) (int64, bool) {
	switch f {
	case filter.Size:
		return m.size(), true
	case filter.Age:
		return now.Sub(m.created()).Milliseconds(), true
	case filter.Attempts:
		n, _ := m.attempts()
		return int64(n), true
	}
	return 0, false
}

// itemRecord is a message that an order may be given for, with the recipients that it has
// in the queue, or with one of them.
type itemRecord struct {
	*Item
	queue  QueueRecord
	to     []string
	failed []string // the last error of each
	now    time.Time
}

func (it *Item) record(node string, destination func(schedule.Info) string) itemRecord {
	return itemRecord{it, QueueRecord{node, &it.Queue, destination}, it.Recipients, it.Errors, time.Now()}
}

func (r itemRecord) envelope() *mail.Envelope { return r.Envelope }
func (r itemRecord) recipients() []string     { return r.to }
func (r itemRecord) errors() []string         { return r.failed }
func (r itemRecord) hold() string             { return holdWord(r.Key.Hold, r.note) }
func (r itemRecord) size() int64              { return r.Envelope.Size }
func (r itemRecord) created() time.Time       { return time.UnixMilli(r.Created) }
func (r itemRecord) attempts() (int, string)  { return r.Attempts, r.LastErr }

func (r itemRecord) state() string {
	if (r.Attempts > 0 || r.Item.failed != 0) && r.Due > r.now.UnixMilli() {
		return schedule.Retry.String()
	}
	return r.Queue.Word()
}

// Text implements filter.Record.
func (r itemRecord) Text(f filter.Field) ([]string, bool) {
	if text, ok := messageText(f, r); ok {
		return text, true
	}
	return r.queue.Text(f)
}

// Number implements filter.Record.
func (r itemRecord) Number(f filter.Field) (int64, bool) { return messageNumber(f, r, r.now) }

// Matcher is a filter of messages as orders have it; nil means all. A recipient is meant
// if the message is, and so it is with this recipient alone: what `queue messages` does
// not show is not touched.
func Matcher(f *filter.Filter, node string, destination func(schedule.Info) string) func(Item) bool {
	if f == nil {
		return nil
	}
	return func(it Item) bool {
		r := it.record(node, destination)
		if !f.Match(r) {
			return false
		}
		r.to, r.failed = []string{it.Recipient()}, []string{it.LastErr}
		return f.Match(r)
	}
}
