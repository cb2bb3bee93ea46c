package doctor

import (
	"fmt"
	"slices"

	"github.com/postroad/postroad/internal/phrase"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// isLate reports whether a member of etcd has only run out of time, while its host is known to be within reach.
func (c ClusterFacts) isLate(m *directoryv1.Member) bool {
	node := c.HostOf[m]
	if node == "" || m.GetRole() != "" || !phrase.NoAnswerWithin.Begins(m.GetError()) {
		return false
	}
	return c.statusOf(node) != nil || c.diskStallsBeside(m) && !c.Paths[node].OfNetwork()
}

func (c ClusterFacts) diskStallsBeside(m *directoryv1.Member) bool {
	s, _ := serverOf(c.Map, c.HostOf[m])
	return diskStalls(s)
}

// statusOf returns nil for a node that gave no status.
func (c ClusterFacts) statusOf(node string) *nodev1.StatusResponse {
	i := slices.IndexFunc(c.Nodes, func(s *nodev1.StatusResponse) bool { return s.GetName() == node })
	if i < 0 {
		return nil
	}
	return c.Nodes[i]
}

func (c ClusterFacts) lateCure(m *directoryv1.Member) string {
	if c.diskStallsBeside(m) {
		return fmt.Sprintf("The node %s on the same host reports a slow disk. Check that disk first.", c.HostOf[m])
	}
	return fmt.Sprintf("The cause is unknown. The node %s on the same host answers, so check the disk and the load of that host, "+
		"and that the member's client port is open.", c.HostOf[m])
}

// mayHaveMajority reports whether a read that has timed out leaves it open whether etcd takes changes,
// which wait longer. A late member counts while its disk explains the delay, or while the asked node still
// hears from etcd.
func (c ClusterFacts) mayHaveMajority() bool {
	voters, running := votes(c.Members)
	stillHeard := c.statusOf(c.Asked).GetDirectoryConnected()
	late := 0
	for _, m := range c.Members {
		if c.isLate(m) && (stillHeard || c.diskStallsBeside(m)) {
			late++
		}
	}
	return running+late > voters/2
}
