package schedule

import (
	"fmt"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// Block is one reason why a message does not leave.
type Block struct {
	Kind  string // one of the Block constants
	Text  string // the cause and the remedy, for the operator
	Until int64  // when the block ends, Unix ms; 0 if no time is set
	Cause Cause  // its Wait is WaitOther if the block has only words
}

// Kinds of Block, the strongest first.
const (
	BlockQuarantine  = "set aside"
	BlockMessage     = "frozen message"
	BlockRule        = "rule"
	BlockClient      = "block"
	BlockQueue       = "frozen queue"
	BlockOutbound    = "outbound"
	BlockDirectory   = "directory"
	BlockDeferred    = "deferred"
	BlockUnreachable = "unreachable"
	BlockSchedule    = "schedule"
	BlockRemote      = "remote"
	BlockLink        = "link"
	BlockRetry       = "retry"
	BlockExpiration  = "expiration"
	BlockConnection  = "connection"
	BlockSite        = "site"
)

// Forecast says when an entry will be sent, and what delays it.
type Forecast struct {
	Blocks      []Block
	Leaves      int64 // Unix ms; 0: not known
	InFlight    bool
	Progress    string // what its attempt waits for, once that has taken a second
	InMemory    bool
	Ahead       int // entries in memory that are before it in its queue; only its client's, if Clients is set
	Clients     int // clients that take turns on its link, its own included; 0 if the link is not limited
	Connections int
	Retry       RetryPolicy // for its hop
	// End is when the entry expires, and Notice is when its sender gets a delay notice (Unix ms; 0 means never). For a
	// frozen message, both assume that it is released now.
	End, Notice int64
}

// Forecast describes an entry. ref is its stored form, and note says who froze it, if anybody did.
func (s *Scheduler) Forecast(name string, ref Ref, note *ondisk.Note, now int64) (p Forecast, ok bool) {
	q := s.queues[name]
	if q == nil {
		return p, false
	}
	m := s.subjectOf(q, ref, note, now)
	if e := m.entry; e != nil {
		p.InMemory = true
		if p.InFlight = m.inFlight; p.InFlight {
			p.Progress = s.progressOf(e, now)
		}
		if e.state == waiting {
			p.Ahead = slices.Index(e.peers().all(), e)
		}
	}
	l := q.link
	p.Connections = len(l.conns)
	p.Retry = s.policyOf(q)
	if q.lanes != nil {
		p.Clients = 1 + l.clients[rank(q.key.Class.Priority)].Others(ref.Client, now)
	}
	s.forecastEnd(q, ref, note, now, &p)
	p.Blocks, p.Leaves = s.forecastWaits(m, ref.Attempts, now)
	return p, true
}

// subjectOf returns the subject that stands for one entry.
func (s *Scheduler) subjectOf(q *queue, ref Ref, note *ondisk.Note, now int64) *subject {
	m := s.subjectIn(q)
	m.entry, m.client, m.due, m.returned = q.refs[ref.ID], ref.Client, s.ready(q, ref, now), ref.Returned()
	if note != nil {
		m.note = *note
	}
	if e := m.entry; e != nil {
		m.inFlight, m.withheld = e.state == inFlight, e.withheld != nil
		if e.state == waiting {
			m.due = e.ownAt
		}
	}
	m.ready = m.due <= now && !m.inFlight && !m.withheld
	return m
}

// LinkLoads remembers how many entries each link has in memory. A message may be in thousands of queues of one link, which
// must not be counted again for each.
type LinkLoads map[*link]int

// Beside counts the entries in memory in the other queues of a queue's link. It reads and fills counted.
func (s *Scheduler) Beside(name string, counted LinkLoads) int {
	q := s.queues[name]
	// Queues that are unreachable, deferred or frozen do not compete for connections.
	if q == nil || s.frozen(q) || q.hop.Kind == mail.HopUnreachable || q.hop.Kind == mail.HopHeld {
		return 0
	}
	if counted[q.link] == 0 {
		for o := range q.link.queues {
			counted[q.link] += len(o.refs)
		}
	}
	return max(counted[q.link]-len(q.refs), 0)
}

// peers returns the entries among which a waiting entry keeps its order.
func (e *entry) peers() *window {
	if ls := e.queue.lanes; ls != nil {
		return &ls.of[e.Client].waiting
	}
	return &e.queue.window
}

// forecastEnd fills in p.End and p.Notice.
func (d *deadlines) forecastEnd(q *queue, ref Ref, note *ondisk.Note, now int64, p *Forecast) {
	e := entry{Ref: ref, queue: q}
	if note != nil {
		e.Created += max(now-note.At, 0) // the time it was frozen does not count
	} else if known := q.refs[ref.ID]; known != nil {
		e.agesFrom, e.sparedUntil = known.agesFrom, known.sparedUntil
	}
	e.begin(now)
	p.End = d.statedEnd(&e)
	if !e.surplus() {
		p.Notice = d.notice(&e)
	}
}

// A forecast lists all of the forecastReasons that apply, and then the first of the limitReasons.
var (
	forecastReasons = []reason{
		byRule, byBlock, byFrozenMessage, byFrozenQueue, byFreezePattern, byOutboundStop, byFutureRelease, byNoticedMail, byNoRoute,
		byLinkBackoff, byReturn, byRetry, byRetryBudget, byConnectionBudget,
	}
	limitReasons = []reason{byClientLimit, bySiteLimit, byConnectionLimit}
)

// forecastWaits returns the blocks of an entry, and when the last of them ends. That is 0 if any has no known end.
func (s *Scheduler) forecastWaits(m *subject, attempts int, now int64) (blocks []Block, leaves int64) {
	leaves, known := max(m.due, now), !s.closed
	add := func(o obstacle) {
		if o.reason == 0 {
			return
		}
		b := blockOf(m, o, attempts, now)
		blocks = append(blocks, b)
		known = known && (b.Until != 0 || b.Kind == BlockDeferred)
		if o.reason != byRule || !s.stoppedWhole(m.queue) { // the end of a rule releases nothing from a frozen queue
			leaves = max(leaves, b.Until)
		}
	}
	for o := range s.obstacles(m, now, forecastReasons...) {
		add(o)
	}
	add(s.firstObstacle(m, now, limitReasons...))
	add(m.link.opening(now).closureAt(leaves)) // The connector's schedule applies to the earliest time that the other blocks allow.
	if o := s.firstObstacle(m, now, byAttempt); len(blocks) == 0 && o.detail != "" {
		blocks = append(blocks, blockOf(m, o, attempts, now))
	}
	if !known {
		return blocks, 0
	}
	return blocks, leaves
}

// blockOf words an obstacle of an entry that has had so many attempts.
func blockOf(m *subject, o obstacle, attempts int, now int64) Block {
	q, l := m.queue, m.link
	switch o.reason {
	case byFutureRelease, byNoticedMail:
		text := "its sender asked for a later time"
		if o.reason == byNoticedMail {
			text = "it waits for " + NoticeWaitText
		}
		if q.key.Via != "" {
			text += "; redirected to " + q.key.Via
		}
		return Block{Kind: BlockDeferred, Text: text, Until: o.until}
	case byNoRoute:
		return Cause{Wait: WaitRoute, Text: "no route to the destination"}.Block(BlockUnreachable, afterColon(o.detail))
	case byLinkBackoff:
		return Block{Kind: BlockLink, Text: withLastError(l.phase()+" of the next hop", o.detail), Until: o.until}
	case byReturn:
		return Block{Kind: BlockRetry, Text: "it came back: " + returnText, Until: o.until}
	case byRetry:
		if attempts == 0 {
			return Block{Kind: BlockRetry, Text: "this message is postponed", Until: o.until}
		}
		return Block{Kind: BlockRetry, Text: fmt.Sprintf("this message was deferred, attempts: %d", attempts), Until: o.until}
	case byRetryBudget:
		return Block{Kind: BlockRetry, Text: "an earlier retry waits for " + budgetText, Until: o.until}
	case byConnectionBudget:
		return Block{Kind: BlockLink, Text: withLastError(budgetText, o.detail)}
	case byClientLimit, bySiteLimit:
		return o.limits[0].Block(BlockSite, "")
	case byConnectionLimit:
		return Block{Kind: BlockConnection, Text: o.detail}
	case bySchedule:
		return Block{Kind: BlockSchedule, Text: l.opening(now).what, Until: o.until}
	case byRequest:
		return Cause{Wait: WaitRequest, Text: "the other side has to ask for it (ETRN, ATRN or TURN), or `queue retry`"}.Block(BlockRemote, "")
	case byNeverOpen:
		return l.opening(now).neverOpen().Block(BlockSchedule, "")
	case byAttempt:
		activity := ""
		if !m.inFlight { // otherwise Progress has it
			activity = q.heldUp(now).By
		}
		return Block{Kind: BlockLink, Text: withLastError(activity, o.detail)}
	}
	return freezeBlock(q, o)
}

// freezeBlock words one of the freezeReasons.
func freezeBlock(q *queue, o obstacle) Block {
	switch o.reason {
	case byRule:
		text := "held by rule " + o.detail + afterColon(o.note.Reason) + "; `message thaw` releases it"
		b := Cause{Wait: WaitRule, Name: o.detail, Reason: o.note.Reason, Text: text}.Block(BlockRule, clockStands)
		b.Until = o.until
		return b
	case byBlock:
		text := "its client is " + blockedBy(o.note) + "; `" + UnblockCommand(o.detail) + "` releases it"
		return blockCause(o, text).Block(BlockClient, clockStands)
	case byFrozenMessage:
		return FrozenMessage(o.note)
	case byFrozenQueue:
		return FrozenQueue(ondisk.QueueID(q.name), o.note)
	case byFreezePattern:
		return queueBlock(q.pattern.Pattern.wait(), o.note, q.pattern.Pattern.Flags())
	case byOutboundStop:
		text := "outbound mail of the server is " + o.note.Text() + "; `node outbound enable` releases it"
		return CauseOf(o.note, WaitOutbound, text).Block(BlockOutbound, "")
	}
	return Block{}
}
