package route

import (
	"strconv"
	"sync"
	"time"

	"github.com/postroad/postroad/routing"
)

// maxLines is the greatest number of triggers, and of examples, that a Change spells out.
const maxLines = 16

// History describes for administrators why each new routing table was built and which routes it changed. It remembers only
// the previous table. It is safe for concurrent use, and its zero value has seen no table yet.
type History struct {
	mu       sync.Mutex
	previous *snapshot
}

// Change describes one version of the routing table in comparison with the version before.
type Change struct {
	Version uint64
	Time    time.Time
	// Revision is the revision of the configuration.
	Revision int64
	// Triggers has a line for each change of the configuration, of a server or of a connector.
	Triggers []string
	// Took is the time that building the table took.
	Took time.Duration
	// Destinations counts the servers and the address spaces, which are the connectors' patterns for outside addresses.
	// Moved counts those that have another next hop now.
	Moved, Destinations int
	// Examples show some of the moved destinations, each with its hop before and after.
	Examples []string
}

// Note compares r's current table with the table of the previous call, and returns the change. It returns false if it finds
// no trigger. builtAt and took say when and how quickly the table was built.
//
// Note is meant to be called from one goroutine after [Route.Update]. It is separate from Update because comparing takes
// long, and mail should not wait for it.
func (h *History) Note(r *Route, builtAt time.Time, took time.Duration) (Change, bool) {
	current := r.current.Load()
	h.mu.Lock()
	previous := h.previous
	h.previous = current
	h.mu.Unlock()
	change := Change{Version: current.table.Version(), Time: builtAt, Revision: current.config.Revision(), Took: took}
	if previous == nil {
		change.Triggers = []string{"first table of this process"}
		return change, true
	}
	change.Triggers = triggers(previous, current)
	if len(change.Triggers) == 0 {
		return change, false
	}
	change.countMoved(previous, current)
	return change, true
}

// countMoved fills in Destinations, Moved and Examples by comparing the next hop of every destination in two tables.
func (c *Change) countMoved(before, after *snapshot) {
	c.Destinations = routing.Moved(before.table, after.table, func(server routing.GUID, addressSpace string, was, is routing.Decision) {
		c.Moved++
		if len(c.Examples) == maxLines {
			return
		}
		destination := addressSpace
		if destination == "" {
			destination = "server " + serverNameInEither(before, after, server)
		}
		c.Examples = append(c.Examples, destination+": "+before.describeDecision(&was)+" → "+after.describeDecision(&is))
	})
}

// serverNameInEither returns the name of a server that may have been added or removed between two snapshots. It prefers
// the newer name.
func serverNameInEither(before, after *snapshot, guid routing.GUID) string {
	for _, s := range []*snapshot{after, before} {
		for i := range s.topology.Servers {
			if server := &s.topology.Servers[i]; server.GUID == guid {
				return server.Name
			}
		}
	}
	return after.serverName(guid)
}

// describeDecision returns the next hop of a decision in a few words.
func (s *snapshot) describeDecision(decision *routing.Decision) string {
	switch decision.Kind {
	case routing.ToNode:
		if decision.Via.IsZero() {
			return s.serverName(decision.Next)
		}
		return s.serverName(decision.Next) + " over " + s.connectorName(decision.Via)
	case routing.Outbound:
		return "out over " + s.connectorName(decision.Via)
	}
	return decision.Kind.String()
}

// boundedLines keeps the first maxLines lines that it is given, and counts the rest.
type boundedLines struct {
	kept    []string
	omitted int
}

// add keeps or counts a line.
func (l *boundedLines) add(line string) {
	if len(l.kept) < maxLines {
		l.kept = append(l.kept, line)
	} else {
		l.omitted++
	}
}

// lines returns the kept lines, followed by a line with the number of omitted lines if there are any.
func (l *boundedLines) lines() []string {
	if l.omitted > 0 {
		return append(l.kept, "and "+strconv.Itoa(l.omitted)+" more")
	}
	return l.kept
}
