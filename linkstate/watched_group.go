package linkstate

import (
	"maps"
	"slices"
	"time"
)

// watchedGroup is another routing group that has several servers, at least one of which is our neighbour.
//
// The members of a group watch each other, and any live member accuses the dead ones. If the whole group
// is dead or cut off, no member can do that. The servers at the other end of its connectors then accuse
// all members, but only after the members have had time to do it themselves. A member that is alive
// refutes the accusation as usual.
type watchedGroup struct {
	group   GUID
	members []GUID // sorted
	// heard is the last sign of life of any member: a frame from a neighbour in
	// the group, or a new record that one of its members made.
	heard     time.Time
	everHeard bool
	refuted   int // the refuted accusations since a neighbour in the group last connected
}

// groupPatience is how often SuspectAfter is doubled before a whole group is accused. Each refutation adds
// a doubling, up to maxRefuted.
const groupPatience = 2

func (m *Machine) setWatchedGroups(now time.Time) {
	members := make(map[GUID][]GUID)
	for server, group := range m.groups {
		members[group] = append(members[group], server)
	}
	wanted := make(map[GUID]bool)
	for _, p := range m.peers {
		if group := m.groups[p.server]; !p.inGroup && len(members[group]) > 1 {
			wanted[group] = true
		}
	}
	var watchedGroups []*watchedGroup
	for _, group := range slices.SortedFunc(maps.Keys(wanted), GUID.Compare) {
		w := m.watchedGroup(group)
		if w == nil {
			w = &watchedGroup{group: group, heard: now}
		}
		w.members = slices.SortedFunc(slices.Values(members[group]), GUID.Compare)
		watchedGroups = append(watchedGroups, w)
	}
	m.watchedGroups = watchedGroups
}

func (m *Machine) watchedGroup(group GUID) *watchedGroup {
	i, ok := slices.BinarySearchFunc(m.watchedGroups, group, func(w *watchedGroup, g GUID) int { return w.group.Compare(g) })
	if !ok {
		return nil
	}
	return m.watchedGroups[i]
}

// tickGroup accuses every member of a group that has been silent for too long.
func (m *Machine) tickGroup(w *watchedGroup, now time.Time) {
	for _, p := range m.peers {
		if m.groups[p.server] != w.group {
			continue
		}
		if p.everHeard && (p.heard.After(w.heard) || !w.everHeard) {
			w.heard = p.heard
			w.everHeard = true
		}
	}
	patience := m.timings.SuspectAfter << min(groupPatience+w.refuted, maxRefuted)
	if !w.everHeard {
		patience *= bootPatience
	}
	if now.Sub(w.heard) < patience {
		return
	}
	for _, s := range w.members {
		m.judgeMember(s, now)
	}
}

func (m *Machine) judgeMember(server GUID, now time.Time) {
	switch r := m.table.Get(server); {
	case r == nil:
		m.accuse(&Record{Server: server}, Suspect, now)
	case r.Status == Alive:
		m.accuse(r, Suspect, now)
	case r.Status == Suspect && now.Sub(later(m.table.Changed(server), m.woke)) >= m.timings.RefuteWithin:
		m.accuse(r, Down, now)
	}
}

// noteGroup takes a new record as a sign of life of the group whose member made it.
func (m *Machine) noteGroup(before, after *Record, now time.Time) {
	maker := after.Server
	if after.Status != Alive {
		maker = after.Accuser
	}
	w := m.watchedGroup(m.groups[maker])
	if w == nil {
		return
	}
	// Many members refute at once; that is one refutation.
	if before != nil && before.Status != Alive && after.Status == Alive && now.Sub(w.heard) >= m.timings.SuspectAfter {
		w.refuted++
	}
	w.heard, w.everHeard = now, true
}
