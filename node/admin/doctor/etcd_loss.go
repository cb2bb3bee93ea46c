package doctor

import (
	"cmp"
	"fmt"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// withLossBetweenMembers replaces the guess at why the suspects have no leader, if link state has measured packet loss on
// their path to it. A probe from the asked node may take another path and miss the loss.
func (c ClusterFacts) withLossBetweenMembers(f Finding, suspects ...*directoryv1.Member) Finding {
	leaderless := slices.DeleteFunc(slices.Clone(suspects), func(m *directoryv1.Member) bool { return m.GetRole() == "" || works(m) })
	near, far := c.groupsOf(leaderless), c.groupsOf(c.possibleLeaders())
	joins := func(one, other string) bool { return slices.Contains(near, one) && slices.Contains(far, other) }
	for _, k := range c.Map.GetConnectors() {
		from, to := k.GetSourceGroup(), k.GetTargetGroup()
		needed := !c.couldElectWithout(from) && !c.couldElectWithout(to)
		if needed && losesPackets(k) && (joins(from, to) || joins(to, from)) {
			return f.blamingLoss(fmt.Sprintf("The WAN link of the connector %s loses packets, and members of etcd run at both ends.", k.GetName()),
				"Also check the members' hosts, disks, certificates and peer ports.")
		}
	}
	return f
}

// runningVoters leaves out a late member beside a slow disk, because it would be late over any link.
func (c ClusterFacts) runningVoters() []*directoryv1.Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(m *directoryv1.Member) bool {
		late := c.isLate(m) && !c.diskStallsBeside(m)
		return m.GetRole() == "learner" || m.GetRole() == "" && !late
	})
}

// possibleLeaders returns the members that may be the leader of etcd, or could be elected if it has none.
func (c ClusterFacts) possibleLeaders() []*directoryv1.Member {
	running := c.runningVoters()
	voters, working := votes(c.Members)
	leader := slices.IndexFunc(running, func(m *directoryv1.Member) bool { return m.GetRole() == "leader" })
	switch {
	case len(running) <= voters/2:
		return nil
	case leader >= 0:
		return running[leader : leader+1]
	case working > 0: // A follower has a leader, which did not answer.
		return slices.DeleteFunc(running, func(m *directoryv1.Member) bool { return !c.isLate(m) })
	}
	return running
}

// couldElectWithout reports whether etcd has no leader although enough voters run outside a routing group.
// The links of that group are then not the cause.
func (c ClusterFacts) couldElectWithout(group string) bool {
	voters, working := votes(c.Members)
	running := c.runningVoters()
	inside := slices.DeleteFunc(c.groupsOf(running), func(name string) bool { return name != group })
	return working == 0 && len(running)-len(inside) > voters/2
}

// groupsOf returns the routing groups of those members whose hosts are known.
func (c ClusterFacts) groupsOf(members []*directoryv1.Member) (names []string) {
	for _, m := range members {
		_, group := serverOf(c.Map, cmp.Or(c.HostOf[m], m.GetName()))
		if group != nil {
			names = append(names, group.GetName())
		}
	}
	return names
}

// losesPackets reports whether the link between two routing groups is known to lose packets. Other kinds of connector
// measure the path to a gateway, which etcd does not use.
func losesPackets(k *topologyv1.Connector) bool {
	return k.GetKind() == directory.KindRoutingGroupConnector && slices.ContainsFunc(k.GetBridgeheads(), func(b *topologyv1.Bridgehead) bool {
		return b.GetDegraded() == linkstatev1.Degradation_DEGRADATION_LOSSY
	})
}
