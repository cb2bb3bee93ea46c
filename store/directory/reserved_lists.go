package directory

import (
	"fmt"
	"hash/fnv"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// ReservedLists index the sender lists of the connectors that have the field senders.
type ReservedLists struct {
	// Version changes when one of the lists does. It is 0 if no connector has senders.
	Version uint64

	byEntry map[uint64][]*exceptions // by the ID of an entry of senders
}

// exceptions are the sorted IDs of acceptFrom and rejectFrom of one connector.
type exceptions struct{ accept, reject []uint64 }

// Reserved returns the lists of the reserved connectors.
func (l *SenderLists) Reserved() *ReservedLists { return &l.reserved }

func (r *ReservedLists) add(s *directoryv1.SMTPConnector) {
	if len(s.GetSenders()) == 0 {
		return
	}
	entries := SenderIDs(s.GetSenders())
	e := &exceptions{SenderIDs(s.GetRestrictions().GetAcceptFrom()), SenderIDs(s.GetRestrictions().GetRejectFrom())}
	slices.Sort(e.accept)
	slices.Sort(e.reject)
	if r.byEntry == nil {
		r.byEntry = map[uint64][]*exceptions{}
	}
	for _, id := range entries {
		r.byEntry[id] = append(r.byEntry[id], e)
	}
	h := fnv.New64a()
	h.Write(fmt.Append(nil, r.Version, entries, *e))
	r.Version = h.Sum64() | 1
}

// Has reports whether an entry is in the senders of a connector.
func (r *ReservedLists) Has(entry uint64) bool { return r.byEntry[entry] != nil }

// Missing returns the entries that queued mail lacks for its reserved connectors. naming has the entries that name its
// sender now, and arrival has the entries that it matched when it arrived.
//
// A new entry of senders comes with its connector's exceptions, or it would bring mail there that no configuration has ever
// allowed. Otherwise rejectFrom keeps its result. acceptFrom always counts, because widening it must not turn mail away.
func (r *ReservedLists) Missing(arrival, naming []uint64) (missing []uint64) {
	addOneOf := func(list []uint64) {
		listed := func(id uint64) bool { _, ok := slices.BinarySearch(list, id); return ok }
		if i := slices.IndexFunc(naming, listed); i >= 0 && !slices.ContainsFunc(arrival, listed) {
			missing = append(missing, naming[i])
		}
	}
	for _, id := range naming {
		for _, e := range r.byEntry[id] {
			if !slices.Contains(arrival, id) {
				addOneOf(e.reject)
				missing = append(missing, id)
			}
			addOneOf(e.accept)
		}
	}
	return missing
}
