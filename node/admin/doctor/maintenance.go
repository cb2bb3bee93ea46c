package doctor

import directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

// drained reads the configuration, because link state also calls a node drained whose disk fails.
func (c ClusterFacts) drained(name string) bool {
	return c.serverSpec(name).GetDrain() != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
}

// inMaintenance reports whether all these nodes are drained, and had empty queues when their neighbours lost them.
func (c ClusterFacts) inMaintenance(names ...string) bool {
	for _, name := range names {
		if !c.drained(name) || !c.leftEmpty(name) {
			return false
		}
	}
	return true
}

// leftEmpty is false if no neighbour can tell.
func (c ClusterFacts) leftEmpty(name string) (empty bool) {
	for _, t := range c.Traffic {
		queued, known := t.GetQueuedAtLostNeighbours()[name]
		if queued > 0 {
			return false
		}
		empty = empty || known
	}
	return empty
}
