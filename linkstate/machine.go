package linkstate

import (
	"slices"
	"time"
)

// Config holds the settings that are fixed for the life of a machine.
type Config struct {
	Self GUID
	// Incarnation of this run: seconds of the wall clock at the start, so that it
	// is higher than any of an earlier run even if the disk was lost. It is raised
	// above whatever Restore brings.
	Incarnation uint64
	// Version of the software, shown to everyone.
	Version string
	// Random gives a number in [0, n).
	Random func(n int) int
}

// Machine runs the protocol for one server. Each method that returns effects is an input, and one such
// call is a step. A Machine is not safe for concurrent use, but its tables are.
//
// Call New, then Restore if there is a saved table, then Configure, and then any input. The argument now
// must never go back.
type Machine struct {
	conf    Config
	timings Timings

	table         *Table
	groups        map[GUID]GUID   // the group of each reachable server
	peers         []*peer         // neighbours wanted, sorted
	watchedGroups []*watchedGroup // other groups of several servers with neighbours in them, sorted
	links         []*link         // connectors of which self is a bridgehead, sorted
	drain         Drain

	refusal refusal
	holds   []GUID // see Record.Holds
	slow    bool   // see Record.SlowDisk
	// waiting is the last argument of SetWaiting. It may name connectors that Configure brings later.
	waiting []GUID
	// sequence is that of this server's last record. It keeps counting when the incarnation rises, and
	// when the server is deleted and applied again.
	sequence uint64

	nextAntiEntropy time.Time
	postponed       int       // how often in a row anti-entropy has waited for the table to rest
	moved           time.Time // last change of the table
	ticked          time.Time // last Tick
	woke            time.Time // last Tick that came much too late

	// These fields collect the effects of the current step. flush empties them.
	out              []Effect
	changed, persist bool
	// unshared says that the table was made in this step, and may still be changed in place. A frame of
	// many records then costs only one copy of the table.
	unshared bool
}

// New returns a machine with an empty table.
func New(c Config) *Machine {
	return &Machine{conf: c, timings: Timings{}.withDefaults(), table: &Table{}}
}

// Table is the snapshot after the last input.
func (m *Machine) Table() *Table { return m.table }

// Incarnation returns the incarnation of this server's record. The next run must start with a higher one.
func (m *Machine) Incarnation() uint64 { return m.conf.Incarnation }

// TickInterval returns how often to call Tick. It is a quarter of the shortest timing, and at most a
// second.
func (m *Machine) TickInterval() time.Duration {
	least := min(m.timings.Keepalive, m.timings.SuspectAfter, m.timings.RefuteWithin, m.timings.AntiEntropy)
	for _, l := range m.links {
		least = min(least, l.info.Detection.GlitchInterval, l.info.Detection.ProbeInterval)
		if idle := l.info.Detection.IdleProbe; idle > 0 {
			least = min(least, idle)
		}
	}
	return min(max(least/4, time.Millisecond), time.Second)
}

// Restore fills the table with records that were saved age ago. A newer record in the table stays.
func (m *Machine) Restore(records []*Record, age time.Duration, now time.Time) []Effect {
	for _, r := range records {
		if !r.Valid() {
			continue
		}
		if r.Server == m.conf.Self {
			m.restoreOwn(r, now)
		}
		if cur := m.table.Get(r.Server); cur == nil || Compare(r, cur) > 0 {
			m.enter(r, now.Add(-age))
		}
	}
	return m.flush()
}

// restoreOwn restores the links that were down in the last run. They stay down until a probe or a
// connection succeeds.
func (m *Machine) restoreOwn(r *Record, now time.Time) {
	m.conf.Incarnation = max(m.conf.Incarnation, r.Incarnation+1)
	for _, c := range r.Connectors {
		if c.IsDown() {
			l := newLink(ConnectorInfo{GUID: c.Connector}, now)
			l.works = false
			l.down = true
			l.since = c.Since
			l.reason = c.Reason
			if c.SuppressedUntil != 0 {
				// Adding to now keeps its monotonic reading, so a step of the wall clock does not move the
				// end.
				l.flaps.until = now.Add(time.UnixMilli(c.SuppressedUntil).Sub(now))
				l.flaps.publish()
			}
			m.links = append(m.links, l) // sorted, as the record is
		}
	}
}

// SetDrain publishes this server's drain state.
func (m *Machine) SetDrain(d Drain, now time.Time) []Effect {
	m.drain = d
	m.publish(now)
	return m.flush()
}

// SetSlowDisk publishes whether this server's disk is slow. The caller must not change that often,
// because each change is flooded.
func (m *Machine) SetSlowDisk(slow bool, now time.Time) []Effect {
	if m.slow != slow {
		m.slow = slow
		m.publish(now)
	}
	return m.flush()
}

// Tick runs the timers: keep-alives, accusations, probes and anti-entropy.
func (m *Machine) Tick(now time.Time) []Effect {
	m.wake(now)
	for _, p := range m.peers {
		m.tickPeer(p, now)
	}
	for _, w := range m.watchedGroups {
		m.tickGroup(w, now)
	}
	for _, l := range m.links {
		m.tickLink(l, now)
	}
	m.tickRefusal(now)
	m.antiEntropy(now)
	return m.flush()
}

// SetHolds publishes the connectors whose mail this server keeps for longer than usual.
func (m *Machine) SetHolds(connectors []GUID, now time.Time) []Effect {
	if holds := slices.SortedFunc(slices.Values(connectors), GUID.Compare); !slices.Equal(holds, m.holds) {
		m.holds = holds
		m.publish(now)
	}
	return m.flush()
}

// publish makes and floods a new record of this server, if its state differs from the last one.
func (m *Machine) publish(now time.Time) {
	if _, exists := m.groups[m.conf.Self]; !exists {
		return // the directory does not know this server (yet); others would drop its record
	}
	own := m.table.Get(m.conf.Self)
	next := &Record{
		Server: m.conf.Self, Incarnation: m.conf.Incarnation, Sequence: m.sequence + 1, Status: Alive,
		Drain: m.drain, Version: m.conf.Version, Since: now.UnixMilli(), Refusal: m.refusal.published, Holds: m.holds,
		SlowDisk: m.slow,
	}
	if next.SlowDisk {
		next.Drain = max(next.Drain, DrainSoft)
	}
	if next.Refusal != "" {
		next.Drain = DrainHard
	}
	for _, l := range m.links {
		next.Connectors = append(next.Connectors, l.state())
	}
	if own != nil && own.Incarnation == next.Incarnation && sameContent(own, next) {
		return
	}
	m.sequence++
	m.put(next, now)
	m.flood(next, m.conf.Self)
}

// sameContent compares two records of this server, apart from their counters and times.
func sameContent(a, b *Record) bool {
	return a.Status == b.Status && a.Drain == b.Drain && a.Version == b.Version && a.Refusal == b.Refusal && slices.Equal(a.Holds, b.Holds) &&
		a.SlowDisk == b.SlowDisk && slices.EqualFunc(a.Connectors, b.Connectors, func(x, y ConnectorState) bool {
		return x.equal(&y)
	})
}

func (m *Machine) put(r *Record, now time.Time) {
	m.enter(r, now)
	m.persist = true
}

// enter puts a record into the table.
func (m *Machine) enter(r *Record, at time.Time) {
	if m.unshared {
		m.table.set(r, at)
	} else {
		m.table = m.table.with(r, at)
		m.unshared = true
	}
	if at.After(m.moved) {
		m.moved = at
	}
	m.changed = true
}

func (m *Machine) emit(e Effect) { m.out = append(m.out, e) }

// flush ends a step and returns its effects. It packs the records for each peer into frames, and adds at
// most one Changed and one Persist.
func (m *Machine) flush() []Effect {
	for _, p := range m.peers {
		if len(p.wants) > 0 {
			m.emit(Send{p.server, &Want{slices.Clone(p.wants)}})
			p.wants = p.wants[:0]
		}
	}
	for _, p := range m.peers {
		if len(p.pending) == 0 {
			continue
		}
		for part := range slices.Chunk(p.pending, RecordsPerFrame) {
			f := &Records{}
			for _, r := range part {
				p.update(f, m.table.row(r.Server)) // the table has r, or a newer record
			}
			m.emit(Send{p.server, f})
		}
		p.pending = p.pending[:0]
	}
	if m.changed {
		m.emit(Changed{})
	}
	if m.persist {
		m.emit(Persist{})
	}
	out := m.out
	m.out = nil
	m.changed = false
	m.persist = false
	m.unshared = false
	return out
}
