package queue

import (
	"sync"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

// This file supplies the fields that filters test. Listings and actions share it, so that an action affects exactly the
// messages that a listing shows.

// QueueRecord is a queue as a filter sees it.
type QueueRecord struct {
	Node        string
	Queue       *schedule.Info
	Destination func(schedule.Info) string // returns the display name of the queue's destination
}

// queueText returns the fields that a queue and its messages have in common.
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

// filtered is a message as a filter sees it, in a search (record) or an action (itemRecord). Its recipients and errors are
// those of one queue.
type filtered interface {
	envelope() *mail.Envelope
	recipients() []string
	errors() []string
	state() string
	alsoWaits() schedule.State
	holds() []string
	source(filter.Field, *mail.Envelope) ([]string, bool)
	addressees(recipients []string) ([]string, bool)
	size() int64
	created() time.Time
	attempts() (n int, text string)
}

func messageText(f filter.Field, m filtered) ([]string, bool) {
	switch f {
	case filter.State:
		if also := m.alsoWaits(); also != 0 { // A purge that spares such mail must also spare it after a block.
			return []string{m.state(), also.String()}, true
		}
		return []string{m.state()}, true
	case filter.Error:
		return m.errors(), true
	case filter.Hold:
		return m.holds(), true
	case filter.Account:
		return []string{m.envelope().Account}, true
	case filter.VirtualServer, filter.Client, filter.Submitter, filter.Authentication:
		return m.source(f, m.envelope())
	case filter.Sender:
		if e := m.envelope(); !e.Author.IsZero() { // a rule about a sender also matches that sender's mail to a list
			return []string{e.From.String(), e.Author.String()}, true
		}
		return []string{m.envelope().From.String()}, true
	case filter.Recipient:
		return m.recipients(), true
	case filter.Addressee:
		return m.addressees(m.recipients())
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

// itemRecord presents an Item to a filter, with all its recipients in the queue or with only one.
type itemRecord struct {
	*Item
	queue  QueueRecord
	to     []string
	failed []string // the last error of each recipient in to
	now    time.Time
}

func (it *Item) record(node string, destination func(schedule.Info) string) itemRecord {
	return itemRecord{it, QueueRecord{node, &it.Queue, destination}, it.Recipients, it.Errors, time.Now()}
}

func (r *itemRecord) envelope() *mail.Envelope { return r.Envelope }
func (r *itemRecord) recipients() []string     { return r.to }
func (r *itemRecord) errors() []string         { return r.failed }
func (r *itemRecord) holds() []string          { return holdWords(r.Key.Hold, r.note, r.Queue.AlsoFrozen) }
func (r *itemRecord) created() time.Time       { return time.UnixMilli(r.Created) }
func (r *itemRecord) attempts() (int, string)  { return r.Attempts, r.LastErr }

func (r *itemRecord) size() int64 {
	if r.ruled {
		return r.Envelope.JudgedSize()
	}
	return r.Envelope.Size
}

func (r *itemRecord) alsoWaits() schedule.State { return r.Queue.AlsoWaits }

func (r *itemRecord) state() string {
	if (r.Attempts > 0 || r.Item.failed != 0) && r.Due > r.now.UnixMilli() {
		return schedule.Retry.String()
	}
	return r.Queue.Word()
}

func (r *itemRecord) Text(f filter.Field) ([]string, bool) {
	if r.require && mailrule.Lost(r.Envelope, f) {
		return nil, false
	}
	if text, ok := messageText(f, r); ok {
		return text, true
	}
	return r.queue.Text(f)
}

func (r *itemRecord) Number(f filter.Field) (int64, bool) { return messageNumber(f, r, r.now) }

// Verdicts implements [filter.ListRecord]. Each recipient is matched with the whole lists too, which must not be searched again.
func (r *itemRecord) Verdicts(f filter.Field) map[filter.Compare]filter.Verdict {
	isList := f == filter.Recipient || f == filter.Addressee || f == filter.Error && len(r.failed) > 1
	if r.shared == nil || len(r.to) == 1 || !isList {
		return nil
	}
	return r.shared.verdicts
}

// Matcher turns a filter into the Match function of an action. A nil filter gives nil, which matches all. A recipient
// matches if the message matches both as a whole and with this recipient alone, so an action never affects a message that
// `queue messages` does not show. A rule tests only the recipient, as it does for new mail.
func Matcher(f *filter.Filter, node string, destination func(schedule.Info) string) func(Item) bool {
	if f == nil {
		return nil
	}
	return func(it Item) bool {
		m := judgements.Get().(*judgement)
		defer judgements.Put(m)
		m.item = it
		m.record = m.item.record(node, destination)
		if !it.ruled && !f.Match(&m.record) {
			return false
		}
		m.to[0], m.failed[0] = addressOf(it.Target), it.LastErr
		m.record.to, m.record.failed = m.to[:], m.failed[:]
		return f.Match(&m.record)
	}
}

// judgement is the memory for one call of a [Matcher]. Each rule judges each recipient, and allocating costs more than most filters.
type judgement struct {
	item       Item
	record     itemRecord
	to, failed [1]string
}

var judgements = sync.Pool{New: func() any { return new(judgement) }}
