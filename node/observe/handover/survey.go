package handover

import (
	"cmp"
	"maps"
	"math"
	"slices"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/directory"
)

// Survey says where each history is counted, and which hosts a search or a report lacks. The zero value knows of no host.
type Survey struct {
	own     map[string]*handoverv1.History // of the nodes that have answered
	silent  map[string]string
	counted map[identity]held
	removed []*handoverv1.Membership
}

type identity struct{ name, id string }

func identityOf(h *handoverv1.History) identity { return identity{h.GetName(), h.GetId()} }

// held is a copy on a node.
type held struct {
	*handoverv1.History
	node string
}

// NewSurvey draws the survey of the node self from the inventories of the nodes that have answered, which include its own.
// silent has the nodes that were asked in vain. A host that has never joined is not asked.
func NewSurvey(conf *directory.Configuration, self string, inventories map[string]*handoverv1.Inventory, silent map[string]string) Survey {
	s := Survey{own: map[string]*handoverv1.History{}, silent: silent, counted: map[identity]held{}}
	for node, inv := range inventories {
		s.own[node] = inv.GetOwn()
	}
	for _, node := range slices.Sorted(maps.Keys(inventories)) {
		if server, _ := conf.Server(node); node != self && directory.Exposed(server.Spec) {
			continue
		}
		s.removed = append(s.removed, latest(inventories[node].GetRemoved())...)
		for _, h := range inventories[node].GetCopies() {
			if best, found := s.counted[identityOf(h)]; s.isOrphan(h) && (!found || isBetter(h, best.History)) {
				s.counted[identityOf(h)] = held{h, node}
			}
		}
	}
	s.removed = merged(s.removed)
	return s
}

// isOrphan reports whether it is certain that no host answers for a history itself. A silent host may still answer the report.
func (s Survey) isOrphan(h *handoverv1.History) bool {
	if own, answered := s.own[h.GetName()]; answered {
		return own.GetId() != h.GetId()
	}
	_, silent := s.silent[h.GetName()]
	return !silent
}

// Doubts returns the nodes that may keep the history of a lacking host, but have not said so, each with the reason. A report that such
// a node answers is not complete.
func (s Survey) Doubts(lacking []*handoverv1.RemovedHost) map[string]string {
	doubts := map[string]string{}
	for node := range s.silent {
		if len(lacking) > 0 {
			doubts[node] = "it did not say in time whether it keeps the history of a removed host; try again"
		}
	}
	return doubts
}

// isBetter compares two copies of one history. A later revision is a later removal, so it has all that an earlier one has.
func isBetter(a, b *handoverv1.History) bool {
	switch {
	case a.GetRevision() != b.GetRevision():
		return a.GetRevision() > b.GetRevision()
	case a.GetPartial() != b.GetPartial():
		return b.GetPartial()
	}
	return a.GetUntilUnixMs() > b.GetUntilUnixMs()
}

// Inherited returns the copies that the nodes must add to their own history, so that each history counts once.
func (s Survey) Inherited() (list []*handoverv1.Inheritance) {
	for _, h := range s.counted {
		list = append(list, &handoverv1.Inheritance{Heir: h.node, Folder: h.GetFolder(), Name: h.GetName(), Perimeter: h.GetPerimeter()})
	}
	return list
}

// ShareOf returns the name of the removed host for each folder that a node is to count.
func ShareOf(node string, inherited []*handoverv1.Inheritance) map[string]string {
	share := map[string]string{}
	for _, h := range inherited {
		if h.GetHeir() == node {
			share[h.GetFolder()] = h.GetName()
		}
	}
	return share
}

// Removed returns the removed hosts whose time overlaps a period, the oldest first. The times are
// milliseconds since 1970, and 0 leaves that end open.
func (s Survey) Removed(since, until int64) []*handoverv1.RemovedHost {
	return s.hosts(since, until, func(m *handoverv1.Membership, _ held) (int64, bool) { return m.GetAddedUnixMs(), true })
}

// Lacking returns those hosts of [Survey.Removed] for which no node has all the history of the period.
func (s Survey) Lacking(since, until int64) []*handoverv1.RemovedHost {
	return s.hosts(since, until, func(m *handoverv1.Membership, h held) (int64, bool) {
		if h.History == nil || h.GetPartial() {
			return m.GetAddedUnixMs(), true
		}
		return h.GetUntilUnixMs(), !isWhole(h, m)
	})
}

// hosts returns the removed hosts with a gap in a period. A gap ends with the removal, and gap says when it begins.
func (s Survey) hosts(since, until int64, gap func(*handoverv1.Membership, held) (from int64, exists bool)) (hosts []*handoverv1.RemovedHost) {
	for _, m := range s.removed {
		if m.GetNeverJoined() || s.hasReturned(m) || m.GetRemovedUnixMs() < since {
			continue
		}
		h := s.copyOf(m)
		if from, exists := gap(m, h); exists && from < cmp.Or(until, math.MaxInt64) {
			hosts = append(hosts, &handoverv1.RemovedHost{Name: m.GetName(), Guid: m.GetGuid(), AddedUnixMs: m.GetAddedUnixMs(),
				RemovedUnixMs: m.GetRemovedUnixMs(), Heir: h.node, Partial: h.History != nil && !isWhole(h, m)})
		}
	}
	return hosts
}

// hasReturned reports whether a removed host is back with its data folder, as after `directory undo`.
func (s Survey) hasReturned(m *handoverv1.Membership) bool {
	own := s.own[m.GetName()]
	return own != nil && own.GetSinceUnixMs() < m.GetRemovedUnixMs()
}

// copyOf returns the counted copy that was written while a removed host was a member. It is the zero value if there is none.
func (s Survey) copyOf(m *handoverv1.Membership) (best held) {
	for _, h := range s.counted {
		overlaps := h.GetSinceUnixMs() < m.GetRemovedUnixMs() && h.GetUntilUnixMs() >= m.GetAddedUnixMs()
		if h.GetName() == m.GetName() && overlaps && (best.History == nil || isBetter(h.History, best.History)) {
			best = h
		}
	}
	return best
}

// isWhole reports whether a copy has everything up to a removal. A host whose removal was called off has a later revision.
func isWhole(h held, m *handoverv1.Membership) bool {
	return !h.GetPartial() && h.GetRevision() >= m.GetRevision()
}

// Heir returns a node that stays and has a whole copy of a leaving server's history, or "".
func Heir(conf *directory.Configuration, leaving string, revision int64, inventories map[string]*handoverv1.Inventory) string {
	for _, node := range slices.Sorted(maps.Keys(inventories)) {
		server, _ := conf.Server(node)
		if MayInherit(server) && slices.ContainsFunc(inventories[node].GetCopies(), func(h *handoverv1.History) bool {
			return h.GetName() == leaving && h.GetRevision() == revision && !h.GetPartial()
		}) {
			return node
		}
	}
	return ""
}

// MayInherit reports whether a server is internal, and stays in the organisation.
func MayInherit(s directory.Server) bool {
	return s.Spec != nil && !directory.Exposed(s.Spec) && !directory.Leaves(s.Spec)
}
