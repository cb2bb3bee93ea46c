package queue

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/spool"
)

// message is the decoded envelope and plan of a message.
type message struct {
	env     *mail.Envelope
	targets []mail.Target
}

// cache keeps the most recently planned messages, so that a message that is delivered at once is never read back from disk.
// It is only an optimisation. The oldest messages are evicted when there are too many messages or recipients.
type cache struct {
	mu      sync.Mutex
	by      map[mail.ID]*message
	targets int       // total over all cached messages
	ring    []mail.ID // IDs in order of insertion, from first to next, both modulo its length
	first   int
	next    int
	reading map[mail.ID]chan struct{} // closed when the read from the spool ends
}

// cachedTargets bounds the recipients in memory, of some 250 octets each.
const cachedTargets = 200_000

func newCache(size int) *cache {
	return &cache{by: make(map[mail.ID]*message, size), ring: make([]mail.ID, size), reading: map[mail.ID]chan struct{}{}}
}

func (c *cache) put(id mail.ID, m *message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(id)
	for c.first < c.next && (c.next-c.first == len(c.ring) || c.targets+len(m.targets) > cachedTargets) {
		c.drop(c.ring[c.first%len(c.ring)])
		c.first++
	}
	c.ring[c.next%len(c.ring)] = id
	c.next++
	c.by[id] = m
	c.targets += len(m.targets)
}

func (c *cache) drop(id mail.ID) {
	if m := c.by[id]; m != nil {
		delete(c.by, id)
		c.targets -= len(m.targets)
	}
}

func (c *cache) remove(id mail.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(id)
}

// getOrClaim returns a cached message. If there is none, the caller reads it and then calls release, while other callers wait.
// After a restart, each connection would otherwise decode and keep its own copy of a plan with thousands of recipients.
func (c *cache) getOrClaim(id mail.ID) (m *message, release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.reading[id] != nil {
		done := c.reading[id]
		c.mu.Unlock()
		<-done
		c.mu.Lock()
	}
	if m = c.by[id]; m != nil {
		return m, nil
	}
	c.reading[id] = make(chan struct{})
	return nil, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.reading[id])
		delete(c.reading, id)
	}
}

// load returns a planned message, from memory or from the spool.
func (se *settler) load(id mail.ID) (*message, error) {
	cached, release := se.cache.getOrClaim(id)
	if cached != nil {
		return cached, nil
	}
	defer release()
	st, err := se.c.Store.Load(spool.ID(id))
	if err != nil {
		return nil, err
	}
	m, err := decodeMessage(st)
	if err == nil && len(st.Entries) > 1 {
		se.cache.put(id, m) // it is read for each of its queues
	}
	return m, err
}

func decodeMessage(st spool.Stored) (*message, error) {
	env, err := codec.DecodeEnvelope(st.Envelope)
	if err != nil {
		return nil, err
	}
	targets, err := codec.DecodePlan(st.Plan)
	if err != nil {
		return nil, err
	}
	for i, t := range targets {
		if t.Recipient >= len(env.Recipients) {
			return nil, fmt.Errorf("plan: %w: target %d is of recipient %d, the envelope has %d",
				codec.ErrCorrupt, i, t.Recipient, len(env.Recipients))
		}
	}
	return &message{env, targets}, nil
}

// content implements mail.Content for a body in the spool, which is opened on demand.
type content struct {
	store Store
	id    spool.ID
	size  int64
	beat  func() // called on each read, for the watchdog; may be nil
	// damage is set when a read finds the body damaged or unreadable.
	damage atomic.Pointer[error]
}

// Open reads the first chunk at once. Damage that shows only in the middle of a transaction costs the connection, and the
// messages whose replies are outstanding on it would be sent twice.
func (c *content) Open() (io.ReadCloser, error) {
	b, err := c.store.OpenBody(c.id)
	if err == nil {
		if err = b.ReadAhead(); err != nil {
			_ = b.Close() // it was only read
		}
	}
	w := watched{b, &c.damage, func() {}}
	if err != nil {
		w.note(err)
		return nil, err
	}
	if c.beat != nil {
		w.beat = c.beat
	}
	return w, nil
}

func (w watched) Read(p []byte) (int, error) {
	w.beat()
	n, err := w.BodyReader.Read(p)
	w.note(err)
	return n, err
}

func (w watched) WriteTo(to io.Writer) (int64, error) {
	n, err := w.BodyReader.WriteTo(pulseWriter{to, w.beat})
	w.note(err)
	return n, err
}

type pulseWriter struct {
	io.Writer
	beat func()
}

func (p pulseWriter) Write(b []byte) (int, error) {
	p.beat()
	return p.Writer.Write(b)
}

func (c *content) Size() int64 { return c.size }

// watched is an open body. It records damage, and reports each read to the watchdog, so that a large message on a slow line
// does not look stuck.
type watched struct {
	*spool.BodyReader
	damage *atomic.Pointer[error]
	beat   func()
}

func (w watched) note(err error) {
	if err != nil && (damaged(err) || errors.Is(err, spool.ErrUnreadable)) {
		w.damage.Store(&err)
	}
}
