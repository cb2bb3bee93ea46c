package queue

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// controlData is the control record: the freezes, pending actions and other state that the spool stores beside the messages.
// testdata/control.json pins its format.
type controlData struct {
	Frozen   map[string]ondisk.Note `json:"frozen,omitempty"` // by the queue's name
	Outbound *ondisk.Note           `json:"outbound,omitempty"`
	// Patterns freeze all matching queues, including future ones.
	Patterns []schedule.FreezePattern `json:"standing,omitempty"`
	// Blocks hold the mail of clients.
	Blocks blockList `json:"blocks,omitempty"`
	// Stages are the frozen stages, by queue ID.
	Stages map[string]ondisk.Note `json:"stages,omitempty"`
	// Unrouted has the actions on messages without a plan, by message ID.
	Unrouted map[string]unroutedAction `json:"early,omitempty"`
	// Pending has the actions on messages that were in flight, oldest first.
	Pending []pendingAction `json:"given,omitempty"`
	// Sizes are the size limits by which the queued mail was classified.
	Sizes []int64 `json:"sizes,omitempty"`
	// Requirements is the version of the require rules.
	Requirements uint64 `json:"requirements,omitempty"`
	// Crashed are messages whose processing has crashed, by ID.
	Crashed map[string]crash `json:"crashed,omitempty"`
	// Noticed maps messages that were released from quarantine to the IDs of the postmaster's notices about them.
	Noticed map[string]string `json:"noticed,omitempty"`
}

// clone returns a copy that may be changed. None of its maps is nil.
func (d controlData) clone() controlData {
	d.Frozen, d.Stages = cloned(d.Frozen), cloned(d.Stages)
	d.Unrouted = cloned(d.Unrouted)
	d.Crashed = cloned(d.Crashed)
	d.Noticed = cloned(d.Noticed)
	d.Patterns = slices.Clone(d.Patterns)
	d.Pending = slices.Clone(d.Pending)
	d.Sizes = slices.Clone(d.Sizes)
	return d
}

func cloned[V any](m map[string]V) map[string]V {
	out := make(map[string]V, len(m)+1)
	maps.Copy(out, m)
	return out
}

// controlRecord stores the controlData, and applies it to the scheduler and the intake.
type controlRecord struct {
	c          *Config
	log        *zap.Logger
	dispatcher *dispatcher
	intake     *intake

	// mu guards data and its writing. The maps and slices in data are replaced, never modified, so a copy of data may be
	// read without the lock. Unrouted is the exception, because thousands of messages may leave it one by one.
	mu   sync.Mutex
	data controlData
	// restored is set once reading data from disk was tried. err is the result.
	restored bool
	err      error

	unrouted atomic.Int32 // len(data.Unrouted), readable without the lock
	pending  pendingActions

	blocked atomic.Pointer[blockList] // data.Blocks, readable without the lock
	unswept chan struct{}             // wakes blocksLoop
}

func newControlRecord(c *Config, d *dispatcher, in *intake) *controlRecord {
	return &controlRecord{c: c, log: c.Logger, dispatcher: d, intake: in, pending: pendingActions{news: make(chan struct{}, 1)},
		unswept: make(chan struct{}, 1)}
}

// lock locks mu, and reads the record on first use. An action may arrive before Run has read the record, and would otherwise
// overwrite it.
func (cr *controlRecord) lock() {
	cr.mu.Lock()
	if !cr.restored {
		cr.restored = true
		cr.err = cr.read()
	}
}

// current returns the record. It must not be changed.
func (cr *controlRecord) current() controlData {
	cr.mu.Lock()
	defer cr.mu.Unlock()
	return cr.data
}

// restore reads the record, unless that was done.
func (cr *controlRecord) restore() error {
	cr.lock()
	defer cr.mu.Unlock()
	return cr.err
}

// read reads the record from the disk. mu must be locked.
func (cr *controlRecord) read() error {
	b, err := cr.c.Store.Control()
	if errors.Is(err, spool.ErrCorrupt) || errors.Is(err, spool.ErrUnreadable) {
		return cr.stopAll(err)
	}
	if err != nil || b == nil {
		return err
	}
	var kept controlData // a separate variable, so that nothing of an unreadable record takes effect
	if err := json.Unmarshal(b, &kept); err != nil {
		return fmt.Errorf("frozen queues: what the spool kept of them cannot be read: %w", err)
	}
	cr.data = kept
	return cr.apply()
}

// stopAll handles a damaged record by freezing all queues, new mail and outbound mail until an administrator thaws them.
// That is the safe choice, because mail that should have stayed frozen cannot be recalled. mu must be locked.
func (cr *controlRecord) stopAll(cause error) error {
	heads, err := cr.c.Store.Queues()
	if err != nil {
		return err
	}
	note := ondisk.Note{Reason: "what was frozen cannot be read from the disk", At: cr.c.now()}
	cr.log.Error("orders_unreadable", zap.Int("queues", len(heads)), zap.Error(cause),
		zap.String("cure", "thaw what is to move with postroadctl queue thaw and node outbound enable, each with --node and the name of this node"))
	err = cr.update(func(d *controlData) {
		for _, h := range heads {
			d.Frozen[h.Queue] = note
		}
		d.Outbound = &note
		d.Stages[schedule.IDPreSubmission] = note
	})
	if err != nil {
		return err
	}
	return cr.apply()
}

// apply passes the record to the scheduler and the intake. mu must be locked.
func (cr *controlRecord) apply() error {
	patterns := cr.matching(cr.data.Patterns)
	cr.dispatcher.do(func(int64) { cr.dispatcher.sched.Restore(cr.data.Frozen, patterns, cr.data.Outbound) })
	cr.applyBlocks()
	return cr.applyUnrouted()
}

// addFrozen creates the frozen queues that are empty.
func (cr *controlRecord) addFrozen() {
	cr.mu.Lock()
	defer cr.mu.Unlock()
	cr.freezeNamed(cr.data.Frozen)
}

func (cr *controlRecord) freezeNamed(queues map[string]ondisk.Note) {
	for name, note := range queues {
		key, err := ondisk.ParseName(name)
		if err != nil {
			cr.log.Error("queue_name_unreadable", zap.String("queue", name), zap.Error(err))
			continue
		}
		cr.freeze(key, note)
	}
}

func (cr *controlRecord) freeze(key ondisk.Key, note ondisk.Note) {
	cr.dispatcher.do(func(now int64) { cr.dispatcher.sched.Freeze(key, cr.c.hop(key), note, now) })
}

// update changes a copy of the record and writes it. The change takes effect when it is on
// disk. mu must be locked.
func (cr *controlRecord) update(change func(*controlData)) error {
	if cr.err != nil {
		return cr.err
	}
	next := cr.data.clone()
	change(&next)
	b, err := json.Marshal(next)
	if err != nil {
		return err
	}
	if err := cr.c.Store.SetControl(b); err != nil {
		return err
	}
	cr.data = next
	return nil
}

// anyIn reports whether one of the names is in a map.
func anyIn[V any](m map[string]V, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { _, ok := m[name]; return ok })
}

// FreezeQueues freezes the named queues until ThawQueues, even across restarts. It returns the number of newly frozen
// queues, once the change is on disk.
func (cr *controlRecord) FreezeQueues(names []string, note ondisk.Note) (int, error) {
	cr.lock()
	defer cr.mu.Unlock()
	keys := make([]ondisk.Key, len(names))
	for i, name := range names {
		var err error
		if keys[i], err = ondisk.ParseName(name); err != nil {
			return 0, err
		}
	}
	before := len(cr.data.Frozen)
	err := cr.update(func(d *controlData) {
		for _, name := range names {
			d.Frozen[name] = note
		}
	})
	if err != nil {
		return 0, err
	}
	for _, key := range keys {
		cr.freeze(key, note)
	}
	return len(cr.data.Frozen) - before, nil
}

// ThawQueues thaws the named queues, and returns how many were frozen.
func (cr *controlRecord) ThawQueues(names []string) (int, error) {
	cr.lock()
	defer cr.mu.Unlock()
	before := len(cr.data.Frozen)
	if !anyIn(cr.data.Frozen, names) {
		return 0, nil
	}
	err := cr.update(func(d *controlData) {
		for _, name := range names {
			delete(d.Frozen, name)
		}
	})
	if err != nil {
		return 0, err
	}
	cr.dispatcher.do(func(now int64) {
		for _, name := range names {
			cr.dispatcher.sched.Thaw(name, now)
		}
	})
	pace.Wake(cr.dispatcher.rematch)
	return before - len(cr.data.Frozen), nil
}

// SetOutbound stops all mail that leaves this server, even across restarts. A nil note lets the mail go again. Local
// delivery is not affected.
func (cr *controlRecord) SetOutbound(stop *ondisk.Note) error {
	cr.lock()
	defer cr.mu.Unlock()
	if err := cr.update(func(d *controlData) { d.Outbound = stop }); err != nil {
		return err
	}
	cr.dispatcher.do(func(now int64) { cr.dispatcher.sched.SetOutbound(stop, now) })
	return nil
}

// Outbound says who stopped outbound mail, and why, or nil.
func (cr *controlRecord) Outbound() *ondisk.Note { return cr.current().Outbound }

var errEmptyPattern = errors.New("a standing freeze needs a destination, a next hop or a connector")

// maxFreezePatterns bounds the patterns, because each is matched against every queue.
const maxFreezePatterns = 256

// FreezeMatching freezes all matching queues, including future ones, until ThawMatching, even across restarts. It returns
// once the change is on disk. changed is false if the pattern was already frozen.
func (cr *controlRecord) FreezeMatching(p schedule.QueuePattern, note ondisk.Note) (changed bool, err error) {
	if p == (schedule.QueuePattern{}) {
		return false, errEmptyPattern
	}
	cr.lock()
	defer cr.mu.Unlock()
	i := cr.patternOf(p)
	if i < 0 && len(cr.data.Patterns) >= maxFreezePatterns {
		return false, fmt.Errorf("there are %d standing freezes already: thaw some, or use patterns", maxFreezePatterns)
	}
	return i < 0, cr.updatePatterns(func(d *controlData) {
		if i < 0 {
			d.Patterns = append(d.Patterns, schedule.FreezePattern{Pattern: p, Note: note})
		} else {
			d.Patterns[i].Note = note
		}
	})
}

// ThawMatching ends the freeze of a pattern; found is false if there was none.
func (cr *controlRecord) ThawMatching(p schedule.QueuePattern) (found bool, err error) {
	cr.lock()
	defer cr.mu.Unlock()
	i := cr.patternOf(p)
	if i < 0 {
		return false, nil
	}
	return true, cr.updatePatterns(func(d *controlData) { d.Patterns = slices.Delete(d.Patterns, i, i+1) })
}

func (cr *controlRecord) patternOf(p schedule.QueuePattern) int {
	return slices.IndexFunc(cr.data.Patterns, func(f schedule.FreezePattern) bool { return f.Pattern == p })
}

func (cr *controlRecord) updatePatterns(change func(*controlData)) error {
	if err := cr.update(change); err != nil {
		return err
	}
	list := cr.matching(cr.data.Patterns)
	cr.dispatcher.do(func(now int64) { cr.dispatcher.sched.SetFreezePatterns(list, now) })
	return nil
}

// matching sets the Match function of each pattern, which needs the display names of destinations.
func (cr *controlRecord) matching(list []schedule.FreezePattern) []schedule.FreezePattern {
	list = slices.Clone(list)
	for i := range list {
		p := list[i].Pattern
		list[i].Match = func(k ondisk.Key, hop mail.Hop) bool {
			return p.Match(k.Destination, cr.c.Describe(k.Destination), hop)
		}
	}
	return list
}

// Stopped counts the frozen queues, stages and patterns, and the messages that are frozen one
// by one, by hold.
func (cr *controlRecord) Stopped() (queues int, held map[string]int64) {
	d := cr.current()
	queues = len(d.Frozen) + len(d.Stages) + len(d.Patterns)
	held = map[string]int64{}
	cr.mu.Lock()
	for _, o := range cr.data.Unrouted {
		if o.frozen() {
			held[ondisk.HoldByHand]++
		}
	}
	cr.mu.Unlock()
	heads, err := cr.c.Store.Queues()
	if err != nil {
		return queues, held
	}
	for _, h := range heads {
		if k, err := ondisk.ParseName(h.Queue); err == nil && k.Hold != "" {
			held[ondisk.ShownHold(k.Hold)] += cr.c.Store.Weigh(h.Queue).Entries
		}
	}
	return queues, held
}

// NoteOf returns a note with the current time.
func NoteOf(by, reason string, now time.Time) ondisk.Note {
	return ondisk.Note{By: by, Reason: reason, At: now.UnixMilli()}
}
