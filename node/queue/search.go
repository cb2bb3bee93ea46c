package queue

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Cursor is a position in a search, which is ordered by message ID and then by queue ID. Message IDs begin with the time, so
// older messages come first and new mail sorts after every position. The zero value is the beginning.
type Cursor struct {
	ID mail.ID
	// Queue is the ID of the last queue that was searched for this message. It is empty if the message was not searched yet.
	Queue string
}

// lastQueue comes after all IDs of queues.
const lastQueue = "~"

// String encodes the cursor. The strings sort in the same order as the cursors.
func (c Cursor) String() string { return c.ID.String() + "." + c.Queue }

// ParseCursor is the inverse of [Cursor.String].
func ParseCursor(s string) (Cursor, error) {
	id, queue, found := strings.Cut(s, ".")
	c := Cursor{Queue: queue}
	var err error
	if c.ID, err = mail.ParseID(id); err == nil && !found {
		err = errors.New("a place without a queue")
	}
	return c, err
}

func (c Cursor) Compare(o Cursor) int {
	return cmp.Or(c.ID.Compare(o.ID), cmp.Compare(c.Queue, o.Queue))
}

// Search is a query for queued messages.
type Search struct {
	Filter *filter.Filter // nil: all
	Queue  string         // ID of a queue; "": all
	After  Cursor
	Limit  int // the most messages on a page; 0 means 100
	// Budget limits the time for one page, and the rest is left to the next page. 0 means no limit.
	Budget time.Duration
	// Node and Destination supply the filter's fields of the same names.
	Node        string
	Destination func(schedule.Info) string

	walk bool // forces a full scan, for tests
}

// Found is a page of a search.
type Found struct {
	Messages []Message
	// Next is the start of the next page, or nil after the last.
	Next *Cursor
	// Looked is the number of messages that were examined.
	Looked int
}

// few reports whether looking up the messages of some queues is cheaper than scanning the whole spool. One lookup costs as
// much as scanning eight or more messages.
func few(queues int, messages, all int64) bool {
	const fewest, most, mostQueues = 1000, 20_000, 1000
	return queues <= mostQueues && messages <= min(max(all/8, fewest), most)
}

// Find returns a page of matching messages. A message appears once for each queue that it is in.
func (rd *reader) Find(s Search) (Found, error) {
	now := rd.c.Now()
	f := &finder{reader: rd, search: s, now: now, queues: map[string]*place{}}
	f.patterns = slices.ContainsFunc(s.Filter.Comparisons(), func(c filter.Compare) bool { return c.Steps() > 0 })
	if f.search.Limit <= 0 {
		f.search.Limit = 100
	}
	for _, q := range rd.List() {
		f.add(q)
	}
	f.addQuarantined()
	if f.none() {
		return f.found, nil
	}
	few := !s.walk && f.few()
	f.now = rd.c.Now() // the budget starts here
	var err error
	if !few {
		err = f.walk()
	}
	if few || errors.Is(err, spool.ErrCorrupt) {
		// Lookups also replace a scan that has met a corrupt block.
		err = f.each()
	}
	if err == nil && f.found.Next == nil {
		f.upTo(lastID)
	}
	return f.found, err
}

// place is a queue as a search sees it.
type place struct {
	schedule.Info
	destination string
	wanted      bool
}

type finder struct {
	reader *reader
	search Search
	now    time.Time
	queues map[string]*place // by name in the spool
	// before has the stages, for messages without a plan.
	before [stages]place
	// quarantine is the queue of unreadable messages. noted describes each quarantined message, and pending lists those that
	// are still to be searched.
	quarantine place
	noted      map[mail.ID]*Message
	pending    []mail.ID
	deferred   map[mail.ID]bool // the result of intake.deferred; nil until it is needed
	found      Found
	list       []placedEntry // the entries of the current message
	recipients int           // total on the page
	patterns   bool          // the filter has some, so a single message may take long
}

func (f *finder) add(q schedule.Info) {
	p := f.place(q)
	switch {
	case q.Name != "":
		f.queues[q.Name] = &p
	default:
		if at, ok := stageNamed(q.ID); ok {
			f.before[at] = p
		}
	}
}

// addQuarantined prepares the search of the quarantine. It uses the notes, as the messages
// cannot be read.
func (f *finder) addQuarantined() {
	f.quarantine = f.place(f.reader.quarantine.info(f.now))
	f.noted = map[mail.ID]*Message{}
	for _, m := range f.reader.quarantine.Quarantined() {
		f.noted[m.ID] = &m
		if f.quarantinePlace(&m).wanted {
			f.pending = append(f.pending, m.ID)
		}
	}
	slices.SortFunc(f.pending, mail.ID.Compare)
}

// quarantinePlace is the queue under which a quarantined message is listed.
func (f *finder) quarantinePlace(m *Message) *place {
	if m.Queue == schedule.IDPoison {
		return &f.before[stagePoison]
	}
	return &f.quarantine
}

// notedRecord is a quarantined message as a filter sees it.
func (f *finder) notedRecord(m *Message) *record {
	return &record{node: f.search.Node, now: f.now, at: f.quarantinePlace(m), id: m.ID, noted: m, config: f.reader.c}
}

// upTo searches the quarantined messages up to an ID. It returns false if the page is full.
func (f *finder) upTo(id mail.ID) bool {
	for len(f.pending) > 0 && f.pending[0].Compare(id) <= 0 {
		m := f.noted[f.pending[0]]
		f.pending = f.pending[1:]
		if (Cursor{m.ID, m.Queue}).Compare(f.search.After) <= 0 ||
			f.search.Filter.Judge(f.notedRecord(m)) != filter.Yes {
			continue
		}
		if !f.give(*m) {
			return false
		}
	}
	return true
}

// pageRecipients bounds the recipients on a page, because a gRPC response holds at most 4 MiB.
const pageRecipients = 20_000

// give adds a message to the page. It returns false if the page is full.
func (f *finder) give(m Message) bool {
	f.recipients += len(m.Recipients)
	if n := len(f.found.Messages); n == f.search.Limit || n > 0 && f.recipients > pageRecipients {
		last := f.found.Messages[len(f.found.Messages)-1]
		f.found.Next = &Cursor{last.ID, last.Queue}
		return false
	}
	f.found.Messages = append(f.found.Messages, m)
	return true
}

// place wraps a queue, and marks it as wanted if its messages can match.
func (f *finder) place(q schedule.Info) place {
	p := place{Info: q}
	if f.search.Destination != nil {
		p.destination = f.search.Destination(q)
	}
	p.wanted = (f.search.Queue == "" || q.HasID(f.search.Queue)) &&
		f.search.Filter.Judge(&record{node: f.search.Node, at: &p, now: f.now}) != filter.No
	return p
}

func (f *finder) none() bool {
	for _, p := range f.queues {
		if p.wanted {
			return false
		}
	}
	return !f.unplanned() && len(f.pending) == 0
}

// unplanned reports whether messages without a plan can match.
func (f *finder) unplanned() bool {
	return slices.ContainsFunc(f.before[:], func(p place) bool { return p.wanted })
}

// few reports whether the wanted queues are searched by lookups. Their counts may be too low after a start, which only makes
// the search slower.
func (f *finder) few() bool {
	queues := 0
	messages := int64(0)
	all := int64(0)
	for _, p := range f.queues {
		all += p.Messages
		if p.wanted {
			queues = queues + 1
			messages = messages + p.Messages
		}
	}
	return few(queues, messages, all)
}

// lastID comes after all messages.
var lastID = mail.ID{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// walk scans all messages from the cursor on.
func (f *finder) walk() error {
	return f.reader.c.Store.Walk(spool.ID(f.search.After.ID), func(id spool.ID, st *spool.Stored) (bool, error) {
		more := f.look(mail.ID(id), st)
		f.search.After = maxCursor(f.search.After, Cursor{mail.ID(id), lastQueue})
		return more, nil
	})
}

func maxCursor(a, b Cursor) Cursor {
	if a.Compare(b) >= 0 {
		return a
	}
	return b
}

// gather lists the messages of the wanted queues from the cursor on.
func (f *finder) gather() ([]mail.ID, error) {
	var ids []mail.ID
	add := func(id spool.ID) {
		if mail.ID(id).Compare(f.search.After.ID) >= 0 {
			ids = append(ids, mail.ID(id))
		}
	}
	for name, p := range f.queues {
		if !p.wanted {
			continue
		}
		for e, err := range entries(f.reader.c.Store, name) {
			if err != nil {
				return nil, fmt.Errorf("queue %s: %w", p.ID, err)
			}
			add(e.ID)
		}
	}
	if f.unplanned() {
		for list, err := range pages(f.reader.c.Store.Submitted) {
			if err != nil {
				return nil, err
			}
			for _, id := range list {
				add(id)
			}
		}
	}
	slices.SortFunc(ids, mail.ID.Compare)
	return slices.Compact(ids), nil
}

// each looks up the messages of the wanted queues one by one.
func (f *finder) each() error {
	ids, err := f.gather()
	if err != nil {
		return err
	}
	for _, id := range ids {
		st, err := f.reader.c.Store.Load(spool.ID(id))
		switch {
		case errors.Is(err, spool.ErrNotFound):
			continue // delivered meanwhile
		case errors.Is(err, spool.ErrClosed):
			return err
		case err != nil:
			st = spool.Stored{} // one bad message must not hide the others
		}
		if !f.look(id, &st) {
			return nil
		}
	}
	return nil
}

// look matches one message in each of its queues. It returns false if the page is full or the budget is spent.
func (f *finder) look(id mail.ID, st *spool.Stored) (more bool) {
	f.found.Looked++
	if !f.upTo(id) {
		return false
	}
	if f.noted[id] != nil {
		return true
	}
	rec := &record{node: f.search.Node, now: f.now, id: id, st: st, details: &details{c: f.reader.c, id: id}}
	for _, e := range f.entries(rec) {
		if at := (Cursor{id, e.at.ID}); at.Compare(f.search.After) <= 0 {
			continue
		}
		rec.at = e.at
		rec.entry = &e.Entry
		rec.tag = ondisk.Tag{}
		if st.Plan != nil {
			rec.tag, _ = ondisk.DecodeTag(e.Tag, true)
		} else {
			rec.action = f.reader.controlRecord.unroutedAction(id)
		}
		rec.to = nil
		if !e.at.wanted || f.search.Filter.Judge(rec) != filter.Yes {
			continue
		}
		if !f.give(rec.describe()) {
			return false
		}
	}
	mayBeLate := f.found.Looked%128 == 0 || f.patterns
	if mayBeLate && f.search.Budget > 0 && f.reader.c.Now().Sub(f.now) >= f.search.Budget {
		f.found.Next = &Cursor{id, lastQueue}
		return false
	}
	return true
}

// placedEntry is an entry and its queue.
type placedEntry struct {
	spool.Entry
	at *place
}

// entries returns the entries of a message, sorted by queue ID.
func (f *finder) entries(r *record) []placedEntry {
	f.list = f.list[:0]
	if r.st.Plan == nil {
		return append(f.list, placedEntry{at: &f.before[f.unplannedPlace(r)]})
	}
	for _, e := range r.st.Entries {
		at := f.queues[e.Queue]
		if at == nil {
			// The queue was created after the listing, or its name cannot be parsed.
			p := f.place(schedule.Info{Name: e.Queue, ID: ondisk.QueueID(e.Queue), Kind: schedule.KindRemote})
			at = &p
			f.queues[e.Queue] = at
		}
		f.list = append(f.list, placedEntry{e, at})
	}
	if len(f.list) > 1 {
		slices.SortFunc(f.list, func(a, b placedEntry) int { return cmp.Compare(a.at.ID, b.at.ID) })
	}
	return f.list
}

// unplannedPlace is where a message without a plan waits.
func (f *finder) unplannedPlace(r *record) stage {
	if !f.unplanned() {
		return stageSubmitted
	}
	r.decode()
	if f.deferred == nil {
		f.deferred = f.reader.intake.deferred()
	}
	held, stopped := f.reader.intake.heldAt(r.id)
	poison, waits := f.deferred[r.id]
	switch {
	case stopped:
		return held
	case poison || r.err != nil:
		return stagePoison
	case waits:
		return stageDirectory
	case r.env.System:
		return stageReport
	}
	return stageSubmitted
}
