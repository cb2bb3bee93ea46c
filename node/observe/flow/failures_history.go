package flow

import "slices"

// historyLength is how many deliveries say whom a path usually serves.
const historyLength = 128

// history has the recipients of the latest deliveries of a path, with repeats. The exported fields are stored.
type history struct {
	// Tags is a ring, in which 0 marks a free place. Added counts all that it has had.
	Tags  [historyLength]uint16 `json:"tags"`
	Added uint64                `json:"added"`
}

// tagOf shortens a digest so much that it fits one address in 65,535, because the file keeps its tags for long.
func tagOf(digest uint64) uint16 { return max(uint16(digest^digest>>16^digest>>32^digest>>48), 1) }

// add reports whether a short history has got a new recipient. One more entry in a full history is not worth a write.
func (h *history) add(addresses []string) (grown bool) {
	for _, address := range addresses {
		grown = grown || h.Added < historyLength && !h.has(address)
		h.Tags[h.Added%historyLength] = tagOf(digestOfAddress(address))
		h.Added++
	}
	return grown
}

func (h *history) has(address string) bool {
	return slices.Contains(h.Tags[:], tagOf(digestOfAddress(address)))
}

func (h *history) forget(digests []uint64) {
	for i, tag := range h.Tags {
		if hasTag(digests, tag) {
			h.Tags[i] = 0
		}
	}
}

// isMostlyFor reports whether these recipients have had at least half of the deliveries.
func (h *history) isMostlyFor(digests []uint64) bool {
	theirs, others := 0, 0
	for _, tag := range h.Tags {
		if hasTag(digests, tag) {
			theirs++
		} else if tag != 0 {
			others++
		}
	}
	return theirs >= others
}

func hasTag(digests []uint64, tag uint16) bool {
	return slices.ContainsFunc(digests, func(digest uint64) bool { return tagOf(digest) == tag })
}
