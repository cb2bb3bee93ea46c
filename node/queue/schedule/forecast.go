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
	at := s.ready(q, ref, now)
	if e := q.refs[ref.ID]; e != nil {
		p.InMemory = true
		if p.InFlight = e.state == inFlight; p.InFlight {
			p.Progress = s.progressOf(e, now)
		}
		if e.state == waiting {
			at = e.ownAt
			p.Ahead = slices.Index(e.line().all(), e)
		}
	}
	l := q.link
	p.Connections = len(l.conns)
	p.Retry = s.policyOf(q)
	if q.lanes != nil {
		p.Clients = 1 + l.clients[rank(q.key.Class.Priority)].Others(ref.Client, now)
	}
	s.forecastEnd(q, ref, note, now, &p)
	s.blocks(q, note, &p)
	s.forecastWaits(q, ref, at, now, &p)
	return p, true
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

// line returns the entries among which a waiting entry keeps its order.
func (e *entry) line() *window {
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
	p.End = d.end(&e)
	if !e.surplus() {
		p.Notice = d.notice(&e)
	}
}

// blocks adds the freezes and rule holds that apply to a queue.
func (f *freezes) blocks(q *queue, note *ondisk.Note, p *Forecast) {
	var n ondisk.Note
	if note != nil {
		n = *note
	}
	switch rule := ondisk.RuleOf(q.key.Hold); {
	case rule != "":
		c := Cause{Wait: WaitRule, Name: rule, Reason: n.Reason, Text: "held by rule " + rule}
		if c.Reason != "" {
			c.Text += ": " + c.Reason
		}
		c.Text += "; `message thaw` releases it"
		b := c.Block(BlockRule, clockStands)
		b.Until = f.rules[q.key.Hold]
		p.Blocks = append(p.Blocks, b)
	case q.key.Hold != "":
		p.Blocks = append(p.Blocks, FrozenMessage(n))
	}
	if n, one := f.frozenQueues[q.name]; one {
		p.Blocks = append(p.Blocks, FrozenQueue(ondisk.QueueID(q.name), n))
	}
	if st := q.pattern; st != nil {
		p.Blocks = append(p.Blocks, queueBlock(st.Pattern.wait(), st.Note, st.Pattern.Flags()))
	}
	if n := f.outbound; n != nil && remote(q.hop) {
		c := CauseOf(*n, WaitOutbound, "outbound mail of the server is "+n.Text()+"; `node outbound enable` releases it")
		p.Blocks = append(p.Blocks, c.Block(BlockOutbound, ""))
	}
}

// forecastWaits adds all other blocks, and fills in p.Leaves.
func (s *Scheduler) forecastWaits(q *queue, ref Ref, at, now int64, p *Forecast) {
	l, hop := q.link, q.hop
	if s.frozen(q) {
		// A frozen queue is parked on a special link, so use the link of its real next hop.
		l = &link{hop: hop, by: s.sender(hop)}
		if known := s.links[hop.Key()]; known != nil {
			l = known
		}
	}
	open := len(p.Blocks) == 0 || p.Blocks[0].Until != 0 && len(p.Blocks) == 1
	from := max(at, now)
	if len(p.Blocks) == 1 {
		from = max(from, p.Blocks[0].Until)
	}
	if q.key.Held {
		text := "its sender asked for a later time"
		if HoldsNotices(q.key) {
			text = "it waits for " + NoticeWaitText
		}
		if q.key.Via != "" {
			text += "; redirected to " + q.key.Via
		}
		p.Blocks = append(p.Blocks, Block{Kind: BlockDeferred, Text: text, Until: at})
	}
	if hop.Kind == mail.HopUnreachable {
		b := Cause{Wait: WaitRoute, Text: "no route to the destination"}.Block(BlockUnreachable, "")
		if hop.Reason != "" {
			b.Text += ": " + hop.Reason
		}
		p.Blocks = append(p.Blocks, b)
		open = false
	}
	if l.nextTry > now && l.verdict == nil {
		p.Blocks = append(p.Blocks, Block{Kind: BlockLink, Text: withLastError(l.phase()+" of the next hop", l.lastErr), Until: l.nextTry})
		from = max(from, l.nextTry)
	}
	if at > now && !q.key.Held {
		text := "this message is postponed"
		switch {
		case ref.Returned():
			text = "it came back: " + returnText
		case ref.Attempts > 0:
			text = fmt.Sprintf("this message was deferred, attempts: %d", ref.Attempts)
		}
		p.Blocks = append(p.Blocks, Block{Kind: BlockRetry, Text: text, Until: at})
	}
	if e := q.refs[ref.ID]; e != nil && e.withheld != nil {
		p.Blocks = append(p.Blocks, Block{Kind: BlockRetry, Text: "an earlier retry waits for " + budgetText, Until: e.at})
		from = max(from, e.at)
	} else if at <= now && !p.InFlight && l.nextTry <= now && l.awaitsToken(now) {
		p.Blocks = append(p.Blocks, Block{Kind: BlockLink, Text: withLastError(budgetText, l.lastErr)})
		open = false
	}
	if c, waits := q.restraintCause(ref.Client, now); waits && !p.InFlight {
		p.Blocks = append(p.Blocks, c.Block(BlockSite, ""))
		open = false
	} else if st := l.awaitedSite(); st != nil && len(l.conns) == l.idle {
		p.Blocks = append(p.Blocks, st.waitCause(now).Block(BlockSite, ""))
		open = false
	} else if s.waitsForRoom(l, now) {
		p.Blocks = append(p.Blocks, Block{Kind: BlockConnection, Text: s.limitText(l)})
		open = false
	}
	// The connector's schedule applies to the earliest time that the other blocks allow.
	o := l.opening(now)
	at, ok := o.Chance(from)
	switch {
	case ok && at == from:
	case ok:
		p.Blocks = append(p.Blocks, Block{Kind: BlockSchedule, Text: o.what, Until: at})
	case o.remote:
		c := Cause{Wait: WaitRequest, Text: "the other side has to ask for it (ETRN, ATRN or TURN), or `queue retry`"}
		p.Blocks = append(p.Blocks, c.Block(BlockRemote, ""))
	default:
		p.Blocks = append(p.Blocks, o.neverOpen().Block(BlockSchedule, ""))
	}
	if err := q.currentError(); err != "" && len(p.Blocks) == 0 && l.attempting(now) {
		activity := ""
		if !p.InFlight { // otherwise Progress has it
			activity = q.heldUp(now).By
		}
		p.Blocks = append(p.Blocks, Block{Kind: BlockLink, Text: withLastError(activity, err)})
	}
	from = at
	open = open && ok
	if open && !s.closed {
		p.Leaves = from
	}
}
