package submit

import (
	"cmp"
	"crypto/rand"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/spool"
)

// Store is the part of *spool.Spool that acceptance needs.
type Store interface {
	NewBody() *spool.Body
	Accept(...spool.Incoming) error
}

type Config struct {
	Store Store
	// Node is this node, which knows its own trace fields again by a mark made of it,
	// whatever host name they give; zero: there is no mark, and none is looked for.
	Node mail.GUID
	// Group is the routing group this node is in now; zero while it is unknown.
	Group func() mail.GUID
	// Next is called once for each accepted message, after it is durable. It
	// must not block: the client's 250 waits for it.
	Next func(*mail.Envelope)
	// Waits says whether a recipient would hold up the others of its message. Those who would
	// get a copy of their own. nil: nobody would.
	Waits func(mail.Recipient) bool
	// Signs says whether mail of ours may need a DKIM signature; its body is hashed on the way
	// to the disk then. nil: never.
	Signs func() bool
	// Subjects says whether the envelope gets the subject, for message tracking. nil: never.
	Subjects func() bool
	// Now is the clock; nil: time.Now.
	Now func() time.Time
	// Random gives the random part of IDs and may not fail; nil: crypto/rand.
	Random io.Reader
}

// Submitter accepts messages. It is safe for many goroutines.
type Submitter struct {
	c       Config
	mark    []byte
	streams sync.Pool
}

func New(c Config) *Submitter {
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	return &Submitter{c: c, mark: markOf(c.Node), streams: sync.Pool{New: newStream}}
}

// Submit stores a message durably and sends it on its way. When it returns nil
// this node is responsible for the message (RFC 5321 section 6.1) and
// s.Envelope, which belongs to the next stage from then on, is complete. It
// returns a *[Refusal], or whatever error content gave; then nothing was
// accepted.
func (t *Submitter) Submit(s *mail.Submission, content io.Reader) error {
	// An application follows its message by one ID, so that message is never split.
	if ready, waiting := t.divide(s.Envelope.Recipients); len(ready) > 0 && len(waiting) > 0 && s.Envelope.API == "" {
		return t.split(s, content, ready, waiting)
	}
	in, err := t.Prepare(s, content)
	if err != nil {
		return err
	}
	if err := t.c.Store.Accept(in); err != nil {
		in.Body.Discard()
		return storage(err)
	}
	t.Announce(s.Envelope)
	return nil
}

func (t *Submitter) divide(all []mail.Recipient) (ready, waiting []mail.Recipient) {
	if len(all) < 2 || t.c.Waits == nil || !slices.ContainsFunc(all, t.c.Waits) {
		return all, nil
	}
	for _, r := range all {
		if t.c.Waits(r) {
			waiting = append(waiting, r)
		} else {
			ready = append(ready, r)
		}
	}
	return ready, waiting
}

// split is Submit for two messages with the same content: both are accepted, or neither.
func (t *Submitter) split(s *mail.Submission, content io.Reader, ready, waiting []mail.Recipient) error {
	first, second := t.c.Store.NewBody(), t.c.Store.NewBody()
	defer first.Discard()
	defer second.Discard()
	if err := t.write(io.MultiWriter(first, second), s, content); err != nil {
		return err
	}
	now, later := *s.Envelope, *s.Envelope
	now.Recipients = ready
	later.Recipients = waiting
	later.Origin = mail.ID{}
	later.Split = true
	t.name(&later, mail.ID{})
	if err := t.c.Store.Accept(withNotes(incoming(&now, first), s), incoming(&later, second)); err != nil {
		return storage(err)
	}
	*s.Envelope = now
	t.Announce(s.Envelope)
	t.Announce(&later)
	return nil
}

// Prepare does all that Submit does but accepting and announcing. The caller
// either has the spool accept what it gets, in whatever transaction, and then
// calls Announce, or calls Discard on its Body.
func (t *Submitter) Prepare(s *mail.Submission, content io.Reader) (spool.Incoming, error) {
	body := t.c.Store.NewBody()
	whole := false
	defer func() { // also after a panic in content: its connection ends, the node goes on
		if !whole {
			body.Discard()
		}
	}()
	if err := t.write(body, s, content); err != nil {
		return spool.Incoming{}, err
	}
	whole = true
	return withNotes(incoming(s.Envelope, body), s), nil
}

func withNotes(in spool.Incoming, s *mail.Submission) spool.Incoming {
	for _, n := range s.Notes {
		in.Notes = append(in.Notes, spool.Note(n))
	}
	return in
}

// Copy is Prepare for a message that is here already and goes on under another envelope, too. Its
// content stays as it is.
func (t *Submitter) Copy(e *mail.Envelope, content mail.Content) (spool.Incoming, error) {
	r, err := content.Open()
	if err != nil {
		return spool.Incoming{}, err
	}
	defer r.Close()
	body := t.c.Store.NewBody()
	if _, err := io.Copy(body, r); err != nil {
		body.Discard()
		return spool.Incoming{}, err
	}
	e.Derived = true
	t.name(e, mail.ID{})
	return incoming(e, body), nil
}

// write names a message, copies it to body and notes in the envelope what it is like.
func (t *Submitter) write(body io.Writer, s *mail.Submission, content io.Reader) error {
	if s.Envelope.From == mail.ProbeFrom() && !s.Envelope.System {
		return reservedSender()
	}
	t.name(s.Envelope, s.ID)
	st := t.streams.Get().(*stream)
	st.hashes = t.c.Signs != nil && s.Envelope.Ours() && t.c.Signs()
	st.subjects = t.c.Subjects != nil && t.c.Subjects()
	h, err := st.run(body, s, content, t.mark)
	read := st.limited.limit - st.limited.left
	st.content.Reset(nil)
	st.limited = limited{}
	st.out = writer{}
	t.streams.Put(st)
	if err != nil {
		return err
	}
	e := s.Envelope
	e.Hops, e.Returns = h.received, h.own
	e.BodyHash = h.bodyHash
	e.Subject = h.subjectText()
	if h.protections > 0 && e.Scanned && e.FromNode.IsZero() {
		e.Required, e.Passed = mail.ParseProtected(string(h.protected))
	} else if e.Scanned && e.Trusted && e.FromNode.IsZero() {
		e.Required = mail.LostOrigin
	}
	if e.SentSize == 0 {
		e.SentSize = read
		if e.HasEntered() { // Neither a scanner nor a node of an older version says what was added.
			e.SentSize = max(read-int64(h.received-1)*scratchSize, 1)
		}
	}
	h.nature.describe(e)
	if e.FromNode.IsZero() && e.Priority == mail.PriorityNormal {
		e.Priority = h.priority // an earlier node's word counts more than the header
	}
	return nil
}

func incoming(e *mail.Envelope, body *spool.Body) spool.Incoming {
	e.Size = body.Size()
	return spool.Incoming{ID: spool.ID(e.ID), Body: body, Envelope: codec.EncodeEnvelope(e), Recipients: len(e.Recipients)}
}

// Announce hands an accepted message to the next stage.
func (t *Submitter) Announce(e *mail.Envelope) {
	if t.c.Next != nil {
		t.c.Next(e)
	}
}

// name gives the message its ID here and, on the first node, in the
// organisation: the given one, unless that is zero.
func (t *Submitter) name(e *mail.Envelope, given mail.ID) {
	var random [10]byte
	io.ReadFull(t.c.Random, random[:])
	e.Received = t.c.Now().UTC()
	e.ID = cmp.Or(given, mail.NewID(e.Received, random))
	if e.Origin.IsZero() {
		e.Origin = e.ID
	}
	if e.Created.IsZero() {
		e.Created = e.Received
	}
	if g := t.group(); !g.IsZero() && (len(e.Visited) == 0 || e.Visited[len(e.Visited)-1] != g) {
		e.Visited = append(e.Visited[:len(e.Visited):len(e.Visited)], g)
	}
}

func (t *Submitter) group() mail.GUID {
	if t.c.Group == nil {
		return mail.GUID{}
	}
	return t.c.Group()
}
