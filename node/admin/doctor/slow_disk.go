package doctor

import (
	"fmt"

	"github.com/postroad/postroad/internal/phrase"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// SlowDisk is the finding about a node whose disk is slow.
func SlowDisk(node string) Finding {
	const check = "Check the disk of the data folder on that host, and what else loads it. The node recovers by itself when the disk does."
	return Finding{Code: DiskSlow, Result: Fail, Nodes: []string{node}, Object: server(node),
		Text: fmt.Sprintf("The disk of %s is slow. Syncs take seconds, so mail passes through the node only if there is no other route.", node),
		Cure: check, Paste: "journalctl -u postroad -g spool_disk -n 20",
		InImage: advise(check, "The container's log has the events spool_disk.")}
}

// slowDisks reads link state, which also knows the disk of a node that is too slow to answer.
func (c ClusterFacts) slowDisks() (found []Finding) {
	for _, g := range c.Map.GetGroups() {
		for _, s := range g.GetServers() {
			if s.GetSlowDisk() && !c.Paths[s.GetName()].OfNetwork() {
				found = append(found, SlowDisk(s.GetName()))
			}
		}
	}
	return found
}

// diskStalls reports whether a server says that its disk is slow or hangs.
func diskStalls(s *topologyv1.Server) bool {
	return s.GetSlowDisk() || s.GetRefusal() == phrase.DiskHangs
}
