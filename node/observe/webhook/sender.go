package webhook

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/httppost"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

const (
	// saveEvery is how long the notes of finished events gather before one batch deletes them. A crash repeats those events.
	saveEvery = time.Second
	// logEvery is the least time between two log events of the same kind for a webhook.
	logEvery = time.Minute
)

// settings is a Webhook object, ready for use.
type settings struct {
	directory.Webhook
	filter  *filter.Filter
	invalid error // why the filter cannot be read; the webhook then selects nothing
	types   []mail.DeliveryEventType

	lastRead atomic.Pointer[receiver]
}

// sender sends the events of one webhook.
type sender struct {
	c        *Config
	prefix   string // of the keys of its notes
	settings atomic.Pointer[settings]
	wake     chan struct{}
	unsaved  chan struct{}

	mu                   sync.Mutex // never held during a request or a use of the spool
	backlog              backlog
	finished             []spool.Note // the deletions that are not written yet
	sent, failed         int64
	dropped, savedDrops  int64
	lastDrop             time.Time
	toldFailure          bool // the log says that the receiver fails
	loggedAt, loggedDrop time.Time
	unreadable           error // why a part of the backlog could not be loaded
}

func newSender(c *Config, w directory.Webhook) *sender {
	s := &sender{c: c, prefix: notePrefix + string(w.GUID[:]), wake: make(chan struct{}, 1), unsaved: make(chan struct{}, 1)}
	s.configure(w)
	now := time.Now()
	s.unreadable = c.Spool.ScanNotes(notePrefix, s.prefix, func(n spool.Note) bool {
		prefix, k, isEvent := parseKey(n.Key)
		if prefix == s.prefix && isEvent {
			s.backlog.add(k, now)
		} else if prefix == s.prefix && len(n.Value) == 16 {
			s.dropped = int64(binary.BigEndian.Uint64(n.Value))
			s.lastDrop = time.UnixMilli(int64(binary.BigEndian.Uint64(n.Value[8:])))
		}
		return prefix == s.prefix
	})
	s.savedDrops = s.dropped
	if s.unreadable != nil {
		c.Logger.Error("webhook_backlog_failed", s.webhookField(), zap.Error(s.unreadable))
	}
	return s
}

func (s *sender) webhookField() zap.Field { return zap.String("webhook", s.settings.Load().Name) }

func (s *sender) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *sender) configure(w directory.Webhook) {
	if old := s.settings.Load(); old != nil && old.Revision == w.Revision {
		return
	}
	f, err := directory.WebhookFilter(w.Spec)
	s.settings.Store(&settings{Webhook: w, filter: f, invalid: err, types: directory.WebhookEvents(w.Spec)})
	s.retryNow()
}

func (s *sender) retryNow() {
	s.locked(func() { s.backlog.retryNow(time.Now()) })
	pace.Wake(s.wake)
}

// admit reports whether the backlog has room for another event, and otherwise counts the event as dropped.
func (s *sender) admit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch n := s.backlog.len(); {
	case n >= s.c.MaxBacklog:
		s.drop("the backlog is full")
	case n >= tightBacklog && s.c.DiskShort():
		s.drop("the backlog is large, and the disk is short of space")
	default:
		return true
	}
	return false
}

// drop counts an event that the receiver will never get. The caller holds mu.
func (s *sender) drop(reason string) {
	s.dropped = s.dropped + 1
	s.lastDrop = time.Now()
	pace.Wake(s.unsaved)
	if s.lastDrop.Sub(s.loggedDrop) >= logEvery {
		s.loggedDrop = s.lastDrop
		s.c.Logger.Error("webhook_events_dropped", s.webhookField(), zap.String("reason", reason), zap.Int64("dropped", s.dropped))
	}
}

// run sends events until ctx ends.
func (s *sender) run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() {
		for pace.Doze(ctx, time.Hour, s.unsaved) && pace.Sleep(ctx, saveEvery) {
			s.save()
		}
	})
	for ctx.Err() == nil {
		s.mu.Lock()
		e, ok, wait := s.backlog.next(time.Now())
		s.mu.Unlock()
		if ok {
			running.Go(func() { s.work(ctx, e) })
		} else {
			pace.Doze(ctx, wait, s.wake)
		}
	}
	running.Wait()
	s.save()
}

// work sends e, and then further events while some are due. A goroutine for each event would cost a hand-over and a new stack.
func (s *sender) work(ctx context.Context, e entry) {
	for ok := true; ok && ctx.Err() == nil; {
		s.attempt(ctx, e)
		s.mu.Lock()
		e, ok, _ = s.backlog.next(time.Now())
		if len(s.backlog.open) < parallel {
			pace.Wake(s.wake)
		}
		s.mu.Unlock()
	}
}

func (s *sender) attempt(ctx context.Context, e entry) {
	body, err := s.c.Spool.Note(s.prefix + string(e.key[:]))
	var why *httppost.Error
	if err != nil { // the status makes it a fault of this event, so the others go on
		why = &httppost.Error{Status: -1, Text: "an event cannot be read: " + err.Error(), Cure: "restart the node, which repairs its spool"}
	} else if body != nil { // the spool skips the notes of an outcome whose message has left meanwhile
		why = failureOf(s.c.request(ctx, s.settings.Load(), e.key.id(), body))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case why == nil && body == nil:
		s.backlog.close(e)
	case why == nil:
		s.succeeded(e)
	case ctx.Err() == nil:
		s.retry(e, why)
	}
}

// succeeded and retry record the result of an attempt. The caller holds mu.
func (s *sender) succeeded(e entry) {
	s.sent++
	s.backlog.worked()
	s.backlog.close(e)
	s.finish(e)
	if s.toldFailure {
		s.toldFailure = false
		s.c.Logger.Info("webhook_recovered", s.webhookField(), zap.Int("backlog", s.backlog.len()))
	}
}

func (s *sender) retry(e entry, why *httppost.Error) {
	s.failed++
	now := time.Now()
	if s.backlog.failed(e, why, now) {
		s.finish(e)
		s.drop("the receiver has refused an event for three days: " + why.Text)
	} else if !s.toldFailure && now.Sub(s.loggedAt) >= logEvery {
		s.toldFailure, s.loggedAt = true, now
		s.c.Logger.Warn("webhook_failed", s.webhookField(), zap.String("id", e.key.id()), zap.String("error", why.Text), zap.String("cure", why.Cure))
	}
}

func (s *sender) finish(e entry) {
	s.finished = append(s.finished, spool.Note{Key: s.prefix + string(e.key[:])})
	pace.Wake(s.unsaved)
}

// save deletes the notes of finished events, and writes the count of dropped ones.
func (s *sender) save() {
	s.mu.Lock()
	notes := slices.Clone(s.finished)
	finished := len(s.finished)
	dropped := s.dropped
	if dropped != s.savedDrops {
		count := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(dropped)), uint64(s.lastDrop.UnixMilli()))
		notes = append(notes, spool.Note{Key: s.prefix, Value: count})
	}
	s.mu.Unlock()
	if err := s.c.Spool.SetNotes(notes...); err != nil {
		s.c.Logger.Error("webhook_backlog_failed", s.webhookField(), zap.Error(err)) // the next finished event tries again
		return
	}
	s.locked(func() {
		s.finished = slices.Delete(s.finished, 0, finished)
		s.savedDrops = dropped
	})
}
