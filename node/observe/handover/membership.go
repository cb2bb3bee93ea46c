package handover

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
)

// merged makes one entry of each removal that several nodes have seen, and puts the oldest first. A node that
// was switched off has noticed a change late, and may have missed the last changes of the Server.
func merged(all []*handoverv1.Membership) (list []*handoverv1.Membership) {
	all = slices.SortedFunc(slices.Values(all), func(a, b *handoverv1.Membership) int {
		return cmp.Or(cmp.Compare(a.GetGuid(), b.GetGuid()), cmp.Compare(a.GetRevision(), b.GetRevision()))
	})
	var last *handoverv1.Membership
	for _, m := range all {
		switch same := last != nil && last.Guid == m.GetGuid(); {
		case same && last.Revision == m.GetRevision():
			last.AddedUnixMs = earliestKnown(last.AddedUnixMs, m.GetAddedUnixMs())
			last.RemovedUnixMs = min(last.RemovedUnixMs, m.GetRemovedUnixMs())
			last.RemovedRevision = min(last.RemovedRevision, m.GetRemovedRevision())
			continue
		case same && m.GetRevision() < last.RemovedRevision: // the Server has changed again before the witness of last looked
			m = proto.CloneOf(m)
			m.AddedUnixMs = earliestKnown(last.AddedUnixMs, m.GetAddedUnixMs())
			list = list[:len(list)-1]
		}
		last = proto.CloneOf(m)
		list = append(list, last)
	}
	slices.SortStableFunc(list, func(a, b *handoverv1.Membership) int { return cmp.Compare(a.RemovedUnixMs, b.RemovedUnixMs) })
	return list
}

// earliestKnown takes 0 for a time that is not known.
func earliestKnown(a, b int64) int64 { return cmp.Or(min(a, b), max(a, b)) }

// latest cuts a list of removals, the oldest first, to its bound.
func latest(list []*handoverv1.Membership) []*handoverv1.Membership {
	return list[max(len(list)-maxRemoved, 0):]
}
