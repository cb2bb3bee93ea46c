package journey

import (
	"slices"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Sources says where the events have come from, and what the queues have answered.
type Sources struct {
	// Nodes are the nodes that the organisation has today.
	Nodes []string
	// Gaps has the nodes that have not given all their events, or have not said what waits in their queues.
	Gaps map[string]trackingv1.GapReason
	// Cut says that events of any node may have been left out for lack of room.
	Cut bool
	// Queues has each node's answer about the messages that [Unfinished] has listed.
	Queues map[string]*trackingv1.WaitingResponse
}

// Gap says why the events of a node are missing. If the node is not known, it blames a node that has not answered in full.
func (s Sources) Gap(node string) *trackingv1.Gap {
	for _, name := range s.Nodes {
		if node == "" && s.Gaps[name] != trackingv1.GapReason_GAP_REASON_UNSPECIFIED {
			node = name
		}
	}
	reason, failed := s.Gaps[node]
	switch {
	case failed:
	case node != "" && !slices.Contains(s.Nodes, node):
		reason = trackingv1.GapReason_GAP_REASON_NODE_REMOVED
	case s.Cut:
		reason = trackingv1.GapReason_GAP_REASON_SEARCH_INCOMPLETE
	default:
		reason = trackingv1.GapReason_GAP_REASON_NO_RECORD
	}
	return &trackingv1.Gap{Reason: reason, Node: node}
}

// Unfinished lists, by node, the queue IDs of the messages that still wait according to their events. The nodes have to
// confirm them in [Sources.Queues].
func Unfinished(events []*trackingv1.Event) map[string][]string {
	ids := map[string][]string{}
	for _, message := range byMessage(events) {
		for _, s := range staysOf(message) {
			if slices.ContainsFunc(s.recipients, func(r *recipient) bool { return r.step.waits() && !r.replaced }) {
				ids[s.node] = append(ids[s.node], s.id)
			}
		}
	}
	return ids
}
