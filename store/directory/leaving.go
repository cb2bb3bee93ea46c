package directory

import (
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// These reasons of a hard drain are the steps of `node remove`. They are stored, so their words never change.
const (
	// ReasonLeaving makes the node hand its mail over.
	ReasonLeaving = "node remove"
	// ReasonClosing also stops the virtual servers of its routing group on the node.
	ReasonClosing = "closed by node remove"
	// ReasonEmptied says that the node was then seen empty. By it a repeated command knows why the node,
	// whose certificate is withdrawn next, does not answer.
	ReasonEmptied = "emptied by node remove"
	// ReasonNeverJoined is the only step for a host that has never joined. By it reports know that they lack nothing.
	ReasonNeverJoined = "node remove of a host that never joined"
)

// NeverJoined reports whether `node remove` has found that a server has never run.
func NeverJoined(s *directoryv1.Server) bool {
	return s.GetDrainNote().GetReason() == ReasonNeverJoined
}

// Leaves reports whether a server is being removed. Ending its drain calls that off.
func Leaves(s *directoryv1.Server) bool {
	return s.GetDrain() == directoryv1.DrainMode_DRAIN_MODE_HARD &&
		slices.Contains([]string{ReasonLeaving, ReasonClosing, ReasonEmptied}, s.GetDrainNote().GetReason())
}

func hasClosed(s *directoryv1.Server) bool {
	return Leaves(s) && s.GetDrainNote().GetReason() != ReasonLeaving
}

// Heirs are the servers to which a server hands its waiting mail, the preferred first. There are none unless it leaves.
// An heir stays in the same routing group, and is on the same side of the perimeter. Drained ones come last.
func (c *Configuration) Heirs(server GUID) []Server {
	self, _ := c.ServerByGUID(server)
	if !Leaves(self.Spec) {
		return nil
	}
	group := slices.DeleteFunc(slices.Clone(c.Servers()), func(s Server) bool {
		return s.Spec.GetRoutingGroup() != self.Spec.GetRoutingGroup() || !sameSide(s.Spec, self.Spec) || s.Spec.GetPerimeter() != self.Spec.GetPerimeter()
	})
	ring, _ := ringAfter(self, group)
	ring = slices.DeleteFunc(ring, func(s Server) bool { return Leaves(s.Spec) })
	slices.SortStableFunc(ring, func(a, b Server) int { return int(a.Spec.GetDrain() - b.Spec.GetDrain()) })
	return ring[:min(len(ring), keepersInGroup)]
}
