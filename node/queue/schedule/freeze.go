package schedule

import (
	"maps"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// freezes records the queues and messages that administrators and rules have stopped.
type freezes struct {
	frozenQueues map[string]ondisk.Note // by name; these queues are kept even when empty
	patterns     []FreezePattern
	outbound     *ondisk.Note     // stops all mail but local delivery
	rules        map[string]int64 // when the hold of each rule ends (Unix ms), or 0 for no end

	blocks map[string]ondisk.Note // by their holds
}

// Restore sets the freezes of the previous process. It must be called before queues are added.
func (f *freezes) Restore(frozen map[string]ondisk.Note, standing []FreezePattern, outbound *ondisk.Note) {
	maps.Copy(f.frozenQueues, frozen)
	f.patterns = standing
	f.outbound = outbound
}

// Freeze stops a queue. New messages stay in it, and deliveries in flight are finished.
func (s *Scheduler) Freeze(key ondisk.Key, hop mail.Hop, note ondisk.Note, now int64) {
	name := key.Name()
	s.frozenQueues[name] = note
	s.AddQueue(key, hop, false, now)
	s.RouteQueue(name, hop, now)
}

// Thaw ends the freeze of a queue; it reports false if there was none.
func (s *Scheduler) Thaw(name string, now int64) bool {
	if _, ok := s.frozenQueues[name]; !ok {
		return false
	}
	delete(s.frozenQueues, name)
	if q := s.queues[name]; q != nil {
		s.route(q, q.hop, now)
		s.refresh(q, now) // this removes the queue if it is empty
	}
	return true
}

// SetOutbound stops all mail that leaves this server. A nil note lets the mail go again.
func (s *Scheduler) SetOutbound(stop *ondisk.Note, now int64) {
	s.outbound = stop
	for _, q := range s.queues.sorted() {
		s.route(q, q.hop, now)
	}
}

// SetRules sets the rules that hold messages, with the end of each hold (Unix ms; 0 means until the rule is removed).
// Messages held by any other rule are released.
func (s *Scheduler) SetRules(holds map[string]int64, now int64) {
	s.rules = maps.Clone(holds)
	for _, q := range s.queues.sorted() {
		if ondisk.RuleOf(q.key.Hold) != "" {
			s.refresh(q, now)
		}
	}
}

// SetBlocks sets the blocks of clients, by their holds. Messages held by any other block are released.
func (s *Scheduler) SetBlocks(holds map[string]ondisk.Note, now int64) {
	s.blocks = holds
	for _, q := range s.queues.sorted() {
		if q.key.Blocked() {
			s.refresh(q, now)
		}
	}
}

// alsoFrozen reports whether blocked mail would be in a frozen queue without its block.
func (f *freezes) alsoFrozen(q *queue) bool {
	if !q.key.Blocked() {
		return false
	}
	usual := q.key
	usual.Hold = ""
	_, frozen := f.frozenQueues[usual.Name()]
	return frozen || f.stoppedWhole(q)
}

// alsoWaits returns [Info.AlsoWaits].
func (q *queue) alsoWaits(now int64) State {
	switch options := &q.hop.Options; {
	case !q.key.Blocked():
		return 0
	case options.Remote:
		return Remote
	case q.key.Held || !options.Timetable.IsOpen(time.UnixMilli(now)):
		return Scheduled
	}
	return 0
}

// BlockedQueues returns the names of the queues that each block holds, in no order.
func (m *entries) BlockedQueues() map[string][]string {
	held := map[string][]string{}
	for name, q := range m.queues {
		if block := ondisk.BlockOf(q.key.Hold); block != "" {
			held[block] = append(held[block], name)
		}
	}
	return held
}

// keepsHeld reports whether a freeze of the queue postpones the end of its messages' hold. A pattern or the stop of outbound mail
// also freezes the queue to which unblocked mail moves, so no listing has to name a block that is gone.
func (f *freezes) keepsHeld(q *queue) bool {
	_, byName := f.frozenQueues[q.name]
	return byName || !q.key.Blocked() && f.stoppedWhole(q)
}

// inForce reports whether a hold is in force, and until when (0: without an end).
func (f *freezes) inForce(hold string) (until int64, ok bool) {
	if _, blocked := f.blocks[hold]; blocked || hold == ondisk.HoldByHand {
		return 0, true
	}
	until, ok = f.rules[hold]
	return until, ok
}

// remote reports whether mail for a hop leaves this server.
func remote(h mail.Hop) bool {
	switch h.Kind {
	case mail.HopNode, mail.HopSmartHost, mail.HopMX, mail.HopDrop:
		return true
	case mail.HopLMTP:
		return !IsLocal(h)
	}
	return false
}

// stoppedWhole reports whether the queue itself is stopped, rather than each message in it.
func (f *freezes) stoppedWhole(q *queue) bool {
	_, stopped := f.stopOf(q)
	return stopped
}

// stopOf returns the note of a freeze that stops the queue itself.
func (f *freezes) stopOf(q *queue) (ondisk.Note, bool) {
	switch note, frozen := f.frozenQueues[q.name]; {
	case frozen:
		return note, true
	case q.pattern != nil:
		return q.pattern.Note, true
	case f.outbound != nil && remote(q.hop):
		return *f.outbound, true
	}
	return ondisk.Note{}, false
}

// frozen reports whether a queue or its messages are stopped.
func (f *freezes) frozen(q *queue) bool { return q.key.Hold != "" || f.stoppedWhole(q) }

// gate returns the queue's next hop, or a HopFrozen if the queue is stopped.
func (f *freezes) gate(q *queue) mail.Hop {
	if f.frozen(q) {
		return mail.Hop{Kind: mail.HopFrozen, Name: "frozen"}
	}
	return q.hop
}

// QueuePattern selects queues; all fields that are set must match. All but Kind are
// patterns as in a filter.
type QueuePattern struct {
	Kind        string `json:"kind,omitempty"`        // [IDLocal] or [IDDeferred]
	Destination string `json:"destination,omitempty"` // as `queue list` shows it, or its domain
	NextHop     string `json:"next_hop,omitempty"`
	Connector   string `json:"connector,omitempty"`
}

// fields lists the name, flag and value of each field that is set.
func (l QueuePattern) fields() (list [][3]string) {
	for _, f := range [][3]string{
		{"", "", l.Kind}, {"destination", "--destination", l.Destination},
		{"next hop", "--next-hop", l.NextHop}, {"connector", "--connector", l.Connector},
	} {
		if f[2] != "" {
			list = append(list, f)
		}
	}
	return list
}

// String is the pattern in words: "next hop mx.example, connector internet".
func (l QueuePattern) String() string {
	var words []string
	for _, f := range l.fields() {
		words = append(words, strings.TrimSpace(f[0]+" "+f[2]))
	}
	return strings.Join(words, ", ")
}

// Flags is the pattern as arguments of `queue thaw`.
func (l QueuePattern) Flags() string {
	var words []string
	for _, f := range l.fields() {
		words = append(words, strings.TrimSpace(f[1]+" "+quoted(f[2])))
	}
	return strings.Join(words, " ")
}

func quoted(s string) string {
	if strings.ContainsAny(s, " *?()'\"\\") {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	return s
}

// Match reports whether a queue matches while it leads to hop; name is its destination as people see it.
func (l QueuePattern) Match(d mail.Destination, name string, hop mail.Hop) bool {
	switch l.Kind {
	case "":
	case IDLocal:
		if KindOf(d, hop) != KindLocal {
			return false
		}
	case IDDeferred:
		if KindOf(d, hop) != KindDeferred {
			return false
		}
	default:
		return false
	}
	return (l.Destination == "" || filter.Glob(l.Destination, name) || d.Domain != "" && filter.Glob(l.Destination, d.Domain)) &&
		(l.NextHop == "" || filter.Glob(l.NextHop, hop.Name)) &&
		(l.Connector == "" || filter.Glob(l.Connector, hop.ConnectorName))
}

// FreezePattern freezes all queues that match, future ones included. A queue is matched
// again whenever its next hop changes.
type FreezePattern struct {
	Pattern QueuePattern `json:"like"`
	Note    ondisk.Note  `json:"note"`

	// Match is supplied by the caller, because only the caller knows the display names of destinations.
	Match func(ondisk.Key, mail.Hop) bool `json:"-"`
}

// matchPattern sets the first freeze pattern that matches the queue and its next hop.
func (f *freezes) matchPattern(q *queue) {
	q.pattern = nil
	for i := range f.patterns {
		if st := &f.patterns[i]; st.Match(q.key, q.hop) {
			q.pattern = st
			return
		}
	}
}

// SetFreezePatterns replaces the freeze patterns.
func (s *Scheduler) SetFreezePatterns(list []FreezePattern, now int64) {
	s.patterns = list
	for _, q := range s.queues.sorted() {
		s.route(q, q.hop, now)
		s.refresh(q, now)
	}
}
