package spool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// Problem is unreadable data, or a combination of keys that the package documentation's table of states does not allow.
type Problem struct {
	Message ID // zero if the problem belongs to no known message
	Text    string
}

// Census holds the totals that Check counted.
type Census struct {
	Messages  int64 `json:"messages"`
	Submitted int64 `json:"submitted"` // of Messages: accepted and not planned yet
	Entries   int64 `json:"entries"`   // in all queues
	Bodies    int64 `json:"bodies"`
	Octets    int64 `json:"octets"` // of the bodies, each once
	// Orphans counts bodies without a message: unacknowledged mail, and files kept for reuse. The next Open deletes them.
	Orphans int64 `json:"orphans"`
	// Aside counts the quarantined messages.
	Aside int64 `json:"aside"`
	// Recipients counts the remaining recipients of Messages, if Options.Recipients is set.
	Recipients int64 `json:"recipients"`
	// Ledger holds the totals by line name. It is nil if there is no ledger, or if the spool was last
	// opened by a release without one; the next Open then posts a new opening balance.
	Ledger map[string]Tally `json:"ledger,omitempty"`
}

// Check reads every key and body in a snapshot, and calls found for each problem. It may run
// concurrently with other calls, and needs about 150 bytes of memory for each message. It reports an
// unreadable block and continues with the keys after it. Errors: ErrClosed, and that of ctx.
func (s *Spool) Check(ctx context.Context, found func(Problem)) (Census, error) {
	snap, release, ok := s.snapshot()
	if !ok {
		return Census{}, ErrClosed
	}
	defer release()
	c := checker{
		ctx: ctx, found: found, files: s.bodies,
		messages: map[ID]*checkedMessage{}, bodies: map[bodyID]*checkedBody{},
		named: map[uint64]struct{}{}, ledger: Ledger{}, mailCounter: mailCounter{recipients: s.ledger.recipients},
	}
	if err := errors.Join(c.walk(snap), c.orphans()); err != nil {
		return Census{}, err
	}
	c.judge()
	return c.census, nil
}

// checkedMessage sums up the keys of one message. Its own entry keys are compared with the queues'
// keys by count and by the sum of their hashes.
type checkedMessage struct {
	body                      stored
	enveloped, planned        bool
	bodyUnknown               bool // the envelope cannot be read, so nothing is known of the body
	submitted                 bool
	outcomes, entries, queued uint32
	entryHash, queueHash      uint64
}

// checkedBody sums up the keys of one body.
type checkedBody struct {
	size         int64
	chunks, last uint32 // the number of chunks, and the highest chunk number
	owners       uint32 // envelopes that refer to the body
	references   uint32
	open         bool
}

type checker struct {
	ctx      context.Context
	found    func(Problem)
	files    *bodies // reads the bodies that are in files
	messages map[ID]*checkedMessage
	bodies   map[bodyID]*checkedBody
	named    map[uint64]struct{} // the files that envelopes refer to
	// unread is set if a block was unreadable, so a key that seems to be missing may exist.
	unread bool
	// bodyUnknown is set if an envelope was corrupt, so a body that seems to have no message may have one.
	bodyUnknown bool
	census      Census

	ledger       Ledger
	mailCounter  mailCounter
	epoch, since []byte // the values of keyEpoch and keySince
}

func (c *checker) say(id ID, format string, args ...any) {
	c.found(Problem{Message: id, Text: fmt.Sprintf(format, args...)})
}

// walk reads all keys forwards, and if a block stops it, from the end backwards
// up to the same block.
func (c *checker) walk(r pebble.Reader) error {
	last, err := c.run(r, nil, (*pebble.Iterator).First, (*pebble.Iterator).Next)
	if err == nil || c.ctx.Err() != nil {
		return err
	}
	c.unread = true
	first, back := c.run(r, last, (*pebble.Iterator).Last, (*pebble.Iterator).Prev)
	if c.ctx.Err() != nil {
		return back
	}
	c.say(ID{}, "keys after %x and before %x cannot be read: %v", last, first, err)
	return nil
}

// run visits the keys above low until the end or an unreadable block, and returns the last key that it visited.
func (c *checker) run(r pebble.Reader, low []byte, begin, next func(*pebble.Iterator) bool) (at []byte, err error) {
	o := &pebble.IterOptions{}
	if low != nil {
		o.LowerBound = append(bytes.Clone(low), 0)
	}
	it, err := r.NewIter(o)
	if err != nil {
		return nil, err
	}
	for ok := begin(it); ok; ok = next(it) {
		if err := c.ctx.Err(); err != nil {
			return at, errors.Join(err, it.Close())
		}
		v, err := it.ValueAndErr()
		if err != nil {
			c.unread = true
			c.say(owner(it.Key()), "the value of key %x cannot be read: %v", it.Key(), err)
			v = nil
		} else if err := c.key(it.Key(), v); err != nil {
			c.say(owner(it.Key()), "key %x: %v", it.Key(), err)
		}
		at = append(at[:0], it.Key()...)
	}
	return at, it.Close()
}

// owner returns the message ID in a key, or zero if the key has none.
func owner(k []byte) (id ID) {
	if len(k) <= len(id) {
		return id
	}
	switch k[0] {
	case tagMessage, tagSubmitted, tagQuarantine:
		copy(id[:], k[1:])
	case tagQueue, tagReference:
		copy(id[:], k[len(k)-len(id):])
	}
	return id
}

// ensure returns the value of a key, and adds an empty one if the map has none.
func ensure[K comparable, V any](m map[K]*V, key K) *V {
	v := m[key]
	if v == nil {
		v = new(V)
		m[key] = v
	}
	return v
}

func (c *checker) body(k []byte) *checkedBody {
	var id bodyID
	copy(id[:], k[1:])
	return ensure(c.bodies, id)
}

func (c *checker) key(k, v []byte) error {
	switch k[0] {
	case tagMeta:
		return c.metaKey(k, v)
	case tagBody:
		chunk, err := parseChunkKey(k)
		if err != nil {
			return err
		}
		b := c.body(k)
		b.chunks++
		b.last = max(b.last, chunk)
		b.size += int64(len(v))
	case tagReference:
		if len(k) != len(appendReferenceKey(nil, bodyID{}, ID{})) {
			return badKey(k)
		}
		c.body(k).references++
	case tagOpenBody:
		if _, err := parseOpenBodyKey(k); err != nil {
			return err
		}
		c.body(k).open = true
	case tagSubmitted:
		id, err := parseSubmittedKey(k)
		if err != nil {
			return err
		}
		ensure(c.messages, id).submitted = true
	case tagQueue:
		queue, p, err := parseQueueKey(k)
		if err != nil {
			return err
		}
		m := ensure(c.messages, p.ID)
		m.queued++
		m.queueHash += entryHash(entryKey{queue, p.Due}, v)
	case tagMessage:
		return c.messageKey(k, v)
	case tagQuarantine:
		return c.quarantineKey(k, v)
	default:
		return badKey(k)
	}
	return nil
}

func (c *checker) metaKey(k, v []byte) error {
	switch {
	case string(k) == keyFormat, bytes.HasPrefix(k, []byte(keyMark)), bytes.HasPrefix(k, []byte(keyNote)):
	case string(k) == keyEpoch:
		c.epoch = bytes.Clone(v)
	case string(k) == keyControl, string(k) == keyControlLost, len(k) == len(keyOrphans)+len(ID{}) && string(k[:len(keyOrphans)]) == keyOrphans:
	case string(k) == keySince:
		c.since = bytes.Clone(v)
	case len(k) == len(keyLedger)+1 && string(k[:len(keyLedger)]) == keyLedger && k[len(keyLedger)] < stripes:
		c.ledger.read(v)
	default:
		return badKey(k)
	}
	return nil
}

// file verifies a body that is stored in a file.
func (c *checker) file(id ID, body stored, b *checkedBody) {
	c.named[body.file] = struct{}{}
	r := BodyReader{of: c.files, id: id, body: body}
	defer r.Close()
	_, err := r.WriteTo(io.Discard)
	if err != nil && !errors.Is(err, ErrNotFound) { // ErrNotFound means that the message was finished meanwhile
		c.say(id, "its body cannot be read: %v", err)
	}
	// These values prevent a second report of the same problem.
	b.size = body.size
	b.chunks = body.chunks
	b.last = body.chunks - 1
}

// orphans counts the files that no envelope refers to. It does so only in a read-only spool, because a
// running spool always has such files: bodies that are being received, and files kept for reuse.
func (c *checker) orphans() error {
	if !c.files.store.readOnly {
		return nil
	}
	there, err := c.files.files.list()
	for _, n := range there {
		if _, ok := c.named[n]; !ok {
			c.census.Orphans++
		}
	}
	return err
}

// quarantineKey counts a quarantined message as if it were still in its queues or in the submitted list.
func (c *checker) quarantineKey(k, v []byte) error {
	rec, err := decodeQuarantineRecord(v)
	if err != nil || len(k) != 1+len(ID{}) {
		return errors.Join(err, badKey(k))
	}
	m := ensure(c.messages, ID(k[1:]))
	m.submitted = rec.submitted
	for _, e := range rec.entries {
		m.queued++
		m.queueHash += entryHash(entryKey{e.Queue, e.Due}, e.Tag)
	}
	c.census.Aside++
	return nil
}

func (c *checker) messageKey(k, v []byte) error {
	key, err := parseMessageKey(k)
	if err != nil {
		return err
	}
	c.mailCounter.key(key, v)
	m := ensure(c.messages, key.id)
	switch key.kind {
	case kindEnvelope:
		m.enveloped = true
		if m.body, _, err = parseEnvelope(v); err != nil {
			m.bodyUnknown = true
			c.bodyUnknown = true
			return err
		}
		b := ensure(c.bodies, m.body.id)
		if b.owners++; b.owners == 1 && m.body.file != 0 {
			c.file(key.id, m.body, b)
		}
	case kindPlan:
		m.planned = true
	case kindOutcome:
		m.outcomes++
	case kindEntry:
		m.entries++
		m.entryHash += entryHash(key.entry, v)
	}
	return nil
}

// entryHash hashes an entry with its tag, so that the entry's two keys can be compared without keeping either.
func entryHash(e entryKey, tag []byte) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d %q ", e.due, e.queue)
	_, _ = h.Write(tag)
	return h.Sum64()
}

// judge checks the collected facts against the table of states.
func (c *checker) judge() {
	for id, m := range c.messages {
		c.judgeMessage(id, m)
	}
	for id, b := range c.bodies {
		c.judgeBody(id, b)
	}
	c.judgeLedger()
}

func (c *checker) judgeLedger() {
	c.mailCounter.end()
	c.census.Recipients = c.mailCounter.held.Recipients
	if !bytes.HasPrefix(c.since, c.epoch) || len(c.since) != 12 {
		return
	}
	c.census.Ledger = map[string]Tally{}
	for line, t := range c.ledger {
		c.census.Ledger[line.String()] = t
	}
	a := Audit{Ledger: c.ledger, Held: c.mailCounter.held, Unread: c.mailCounter.unread, Weighed: c.mailCounter.recipients != nil}
	if !a.Balanced() && !c.unread {
		c.say(ID{}, "the ledger does not balance: %s", a)
	}
}

func (c *checker) judgeMessage(id ID, m *checkedMessage) {
	c.census.Entries += int64(m.queued)
	if !m.enveloped {
		c.say(id, "it has keys and no envelope")
		return
	}
	c.census.Messages++
	if m.submitted {
		c.census.Submitted++
	}
	switch {
	case m.submitted && m.planned:
		c.say(id, "it is planned and still listed as submitted")
	case !m.submitted && !m.planned:
		c.say(id, "it is neither submitted nor planned: no queue knows it")
	case m.planned && m.queued == 0:
		c.say(id, "it is planned and in no queue")
	case !m.planned && m.queued > 0:
		c.say(id, "it is in a queue and not planned")
	case !m.planned && m.outcomes > 0:
		c.say(id, "it has outcomes and no plan")
	}
	if m.entries != m.queued || m.entryHash != m.queueHash {
		c.say(id, "its entries (%d) are not those of the queues (%d)", m.entries, m.queued)
	}
	if m.bodyUnknown {
		return
	}
	b := c.bodies[m.body.id]
	if b == nil {
		b = &checkedBody{}
	}
	misnumbered := b.chunks > 0 && b.last != b.chunks-1
	if b.size != m.body.size || b.chunks != m.body.chunks || misnumbered {
		c.say(id, "its body has %d octets in %d chunks and must have %d in %d", b.size, b.chunks, m.body.size, m.body.chunks)
	}
	if m.body.shared == (b.references == 0) {
		c.say(id, "its body is shared: %v, and has %d references", m.body.shared, b.references)
	}
}

func (c *checker) judgeBody(id bodyID, b *checkedBody) {
	c.census.Bodies++
	c.census.Octets += b.size
	switch {
	case b.open && b.owners == 0:
		c.census.Orphans++
	case b.open:
		c.say(ID{}, "body %x belongs to %d messages and is still open", id, b.owners)
	case b.owners == 0 && !c.unread && !c.bodyUnknown:
		c.say(ID{}, "body %x belongs to no message", id)
	case b.references > 0 && b.references != b.owners && !c.bodyUnknown:
		c.say(ID{}, "body %x has %d references and belongs to %d messages", id, b.references, b.owners)
	case b.references == 0 && b.owners > 1:
		c.say(ID{}, "body %x belongs to %d messages and has no references", id, b.owners)
	}
}
