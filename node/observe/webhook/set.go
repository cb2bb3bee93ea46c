package webhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

const (
	notePrefix = "w"
	// lookEvery is the time between two calls of Config.Waiting.
	lookEvery = 5 * time.Second
	// purgeBatch is the number of a deleted webhook's notes that one batch deletes.
	purgeBatch = 4096
)

// parseKey splits the key of a note into the prefix of its webhook and, for an event, the rest.
func parseKey(key string) (prefix string, k eventKey, isEvent bool) {
	n := min(len(key), len(notePrefix)+len(mail.GUID{}))
	copy(k[:], key[n:])
	return key[:n], k, len(key) == n+len(k)
}

// Config configures a [Set].
type Config struct {
	Server string // the name of this node
	Spool  *spool.Spool
	// Post is [httppost.Client.Post].
	Post func(context.Context, *url.URL, http.Header, []byte) error
	// Waiting writes the events of mail that waits without an attempt. It is called regularly while there is a webhook.
	Waiting func(context.Context) error
	// DiskShort reports whether the disk of the spool is under back pressure. It must be fast.
	DiskShort func() bool
	// MaxBacklog replaces [MaxBacklog], unless it is zero.
	MaxBacklog int
	Logger     *zap.Logger
}

// Set is the webhooks of a node.
type Set struct {
	c       Config
	senders atomic.Pointer[[]*sender] // nil until a configuration is known
	changed chan struct{}             // a webhook was added or deleted, or a deleted one has left notes
}

// New returns a set without webhooks. Nothing is sent before Run.
func New(c Config) *Set {
	c.MaxBacklog = cmp.Or(c.MaxBacklog, MaxBacklog)
	return &Set{c: c, changed: make(chan struct{}, 1)}
}

func (s *Set) all() []*sender {
	if list := s.senders.Load(); list != nil {
		return *list
	}
	return nil
}

func (s *Set) senderOf(prefix string) *sender {
	list := s.all()
	if i := slices.IndexFunc(list, func(h *sender) bool { return h.prefix == prefix }); i >= 0 {
		return list[i]
	}
	return nil
}

// Configure applies a configuration. An empty one, as a node has that lost its catalog, deletes nothing. Only one goroutine may call it.
func (s *Set) Configure(conf *directory.Configuration) {
	if !conf.HasOrganization() {
		return
	}
	var list []*sender
	for _, w := range conf.Webhooks() {
		h := s.senderOf(notePrefix + string(w.GUID[:]))
		if h == nil {
			h = newSender(&s.c, w)
		}
		h.configure(w)
		list = append(list, h)
	}
	if old := s.senders.Swap(&list); old == nil || !slices.Equal(*old, list) {
		pace.Wake(s.changed)
	}
}

// Active reports whether there is any webhook.
func (s *Set) Active() bool { return len(s.all()) > 0 }

// Wants reports whether any webhook subscribes to a type of events.
func (s *Set) Wants(typ mail.DeliveryEventType) bool {
	return slices.ContainsFunc(s.all(), func(h *sender) bool { return slices.Contains(h.settings.Load().types, typ) })
}

// Notes returns a note for each webhook that selects an event. The caller writes them to the spool, and then calls Written.
func (s *Set) Notes(e mail.DeliveryEvent, r filter.Record) (notes []spool.Note) {
	var key eventKey
	var body []byte
	for _, h := range s.all() {
		if !h.settings.Load().selects(e, r) || !h.admit() {
			continue
		}
		if body == nil {
			key = keyOf(e, time.Now())
			body = bodyOf(e, s.c.Server)
		}
		notes = append(notes, spool.Note{Key: h.prefix + string(key[:]), Value: body})
	}
	return notes
}

// selects leaves out the hand-over to a scanner if the webhook is certain to hear of the mail that the scanner returns. A field
// that an older node has dropped selects nothing, since the mail may be another application's.
func (w *settings) selects(e mail.DeliveryEvent, r filter.Record) bool {
	return w.invalid == nil && slices.Contains(w.types, e.Type) && w.filter.Match(r) && !(e.Outcome.ToScanner && w.filter.Match(scanned{r}))
}

// scanned is a message as a scanner will return it.
type scanned struct{ filter.Record }

func (r scanned) Text(f filter.Field) ([]string, bool) {
	switch f {
	case filter.Sender, filter.Recipient, filter.Addressee, filter.MessageID:
		return r.Record.Text(f)
	case filter.Submitter:
		return []string{"scanner"}, true
	}
	return nil, f == filter.Account
}

// Written has the events of notes sent.
func (s *Set) Written(notes []spool.Note) {
	for _, n := range notes {
		prefix, key, _ := parseKey(n.Key)
		if h := s.senderOf(prefix); h != nil {
			h.locked(func() { h.backlog.add(key, time.Now()) })
			pace.Wake(h.wake)
		} else {
			pace.Wake(s.changed)
		}
	}
}

// Write stores notes in a batch of their own, and has their events sent.
func (s *Set) Write(notes []spool.Note) error {
	err := s.c.Spool.SetNotes(notes...)
	if err == nil {
		s.Written(notes)
	}
	return err
}

// Run sends events until ctx ends.
func (s *Set) Run(ctx context.Context) {
	running := map[*sender]func(){} // each function stops a sender and waits for it
	defer func() {
		for _, stop := range running {
			stop()
		}
	}()
	for {
		var look <-chan time.Time
		if s.Active() {
			look = time.After(lookEvery)
		}
		var err error
		select {
		case <-ctx.Done():
			return
		case <-look:
			err = s.c.Waiting(ctx)
		case <-s.changed:
			s.follow(ctx, running)
			err = s.purge(ctx)
		}
		if err != nil {
			s.c.Logger.Error("webhook_backlog_failed", zap.Error(err))
		}
	}
}

// follow starts the senders of new webhooks, and stops those of deleted ones.
func (s *Set) follow(ctx context.Context, running map[*sender]func()) {
	list := s.all()
	for h, stop := range running {
		if !slices.Contains(list, h) {
			stop()
			delete(running, h)
		}
	}
	for _, h := range list {
		if running[h] == nil {
			ctx, cancel := context.WithCancel(ctx)
			var ended sync.WaitGroup
			ended.Go(func() { h.run(ctx) })
			running[h] = func() { cancel(); ended.Wait() }
		}
	}
}

// purge deletes the notes of webhooks that no longer exist.
func (s *Set) purge(ctx context.Context) (err error) {
	events := 0
	for from, more := "", true; more && err == nil && ctx.Err() == nil; {
		var stale []spool.Note
		err = s.c.Spool.ScanNotes(notePrefix, from, func(n spool.Note) bool {
			if prefix, _, isEvent := parseKey(n.Key); s.senderOf(prefix) == nil {
				from = n.Key
				stale = append(stale, spool.Note{Key: n.Key})
				if isEvent {
					events++
				}
			}
			return len(stale) < purgeBatch
		})
		err = errors.Join(err, s.c.Spool.SetNotes(stale...))
		more = len(stale) == purgeBatch
	}
	if events > 0 {
		s.c.Logger.Warn("webhook_backlog_deleted", zap.Int("events", events))
	}
	return err
}

// Test sends a test event to a webhook, past its backlog. If the receiver takes it, the backlog is tried again at once.
func (s *Set) Test(ctx context.Context, name string) (results []*channelv1.ChannelResult) {
	for _, h := range s.all() {
		w := h.settings.Load()
		if w.Name != name {
			continue
		}
		r := &channelv1.ChannelResult{Channel: directory.KindWebhook + "/" + name, Type: "events", Node: s.c.Server, AttemptedUnixMs: time.Now().UnixMilli()}
		w.lastRead.Store(nil) // the administrator may just have changed a file
		if why := failureOf(s.c.request(ctx, w, "evt_test_"+rand.Text(), encode("webhook.test", time.Now(), data{Server: s.c.Server}))); why != nil {
			r.Outcome = channelv1.Outcome_OUTCOME_FAILED
			r.Reason = why.Text
			r.Cure = why.Cure
		} else {
			r.Outcome = channelv1.Outcome_OUTCOME_ACCEPTED
			h.retryNow()
		}
		results = append(results, r)
	}
	return results
}
