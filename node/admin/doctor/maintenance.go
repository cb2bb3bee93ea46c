package doctor

import directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

// drained reads the configuration, because link state also calls a node drained whose disk fails.
func (c ClusterFacts) drained(name string) bool {
	_, group := serverOf(c.Map, name)
	return c.serverSpec(name).GetDrain() != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED || isDrained(group.GetDrain())
}

// inMaintenance reports whether all these nodes are drained, and had empty queues when their neighbours lost them.
func (c ClusterFacts) inMaintenance(names ...string) bool {
	for _, name := range names {
		if queued, known := c.leftQueued(name); !c.drained(name) || queued > 0 || !known {
			return false
		}
	}
	return true
}

// leftQueued returns how many messages a node had when its neighbours lost it, and whether any neighbour can tell.
func (c ClusterFacts) leftQueued(name string) (messages int64, known bool) {
	for _, t := range c.Traffic {
		queued, lost := t.GetQueuedAtLostNeighbours()[name]
		messages, known = max(messages, queued), known || lost
	}
	return messages, known
}
