package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// lossBetween has the nodes a to f, each in its own routing group, and a connector that loses packets between two of them.
// Each letter of states is the member of etcd beside one node: L leader, f follower, n no leader, e learner with no leader,
// l late, s silent, d down.
func lossBetween(from, to, states string) ClusterFacts {
	facts := ClusterFacts{Asked: "c", Members: etcdOf(states), Map: new(topologyv1.ShowResponse), HostOf: map[*directoryv1.Member]string{}}
	for _, name := range strings.Split("abcdef", "") {
		facts.Nodes = append(facts.Nodes, &nodev1.StatusResponse{Name: name})
		facts.Map.Groups = append(facts.Map.Groups, &topologyv1.Group{Name: "site-" + name, Servers: []*topologyv1.Server{{Name: name}}})
	}
	for i, m := range facts.Members {
		node := facts.Nodes[i].GetName()
		m.Name = node
		switch states[i] {
		case 'L':
			m.Role = "leader"
		case 'n':
			m.Error = "has no leader"
		case 'e':
			m.Role, m.Error = "learner", "has no leader"
		case 'l':
			m.Name, m.Role, m.Error = "unlike-its-node", "", "no answer within 2s"
			facts.HostOf[m] = node
		case 's':
			m.Role, m.Error = "", "no answer within 2s"
		}
	}
	voters, working := votes(facts.Members)
	facts.Majority = working > voters/2
	facts.Map.Connectors = []*topologyv1.Connector{{Name: "wan", Kind: "RoutingGroupConnector", SourceGroup: "site-" + from, TargetGroup: "site-" + to,
		Up: true, Degraded: true, Bridgeheads: []*topologyv1.Bridgehead{{Server: from, Up: true, Degraded: linkstatev1.Degradation_DEGRADATION_LOSSY}}}}
	return facts
}

func TestPacketLossBetweenMembersExplainsALostLeader(t *testing.T) {
	for name, c := range map[string]struct {
		facts ClusterFacts
		want  string
	}{
		"towards the leader":        {lossBetween("b", "a", "Lnf"), EtcdMemberDown + " etcd b"},
		"from the leader":           {lossBetween("a", "b", "Lnf"), EtcdMemberDown + " etcd b"},
		"to a learner":              {lossBetween("a", "d", "Lffe"), EtcdMemberDown + " etcd d"},
		"to one of two without one": {lossBetween("a", "b", "Lnnff"), EtcdMemberDown + " etcd b"},
		"the leader is late":        {lossBetween("a", "b", "lnfff"), EtcdMemberDown + " etcd b"},
		"too few answer":            {lossBetween("a", "b", "lnf"), EtcdDown + " etcd"},
		"two members":               {lossBetween("a", "b", "nn"), EtcdDown + " etcd"},
		"a learner has no vote":     {lossBetween("a", "b", "nnse"), EtcdDown + " etcd"},
		"a third host is silent":    {lossBetween("a", "b", "nns"), EtcdDown + " etcd"},
	} {
		var blamed []string
		for _, f := range c.facts.etcd(time.Now()) {
			if !strings.Contains(f.Text, "The WAN link of the connector wan loses packets") {
				continue
			}
			blamed = append(blamed, f.Code+" "+f.Object)
			if !strings.Contains(f.Cure, "mtr") || strings.Contains(f.Cure, "remove-member") || f.InPod != nil {
				t.Errorf("%s: want only the fix for packet loss, got %v", name, f)
			}
		}
		if !slices.Equal(blamed, []string{c.want}) {
			t.Errorf("%s: the packet loss explains %q, want %s", name, blamed, c.want)
		}
	}
}

func TestPacketLossElsewhereExplainsNoLostLeader(t *testing.T) {
	refusing := lossBetween("a", "b", "Lnf")
	refusing.Map.Connectors[0].Bridgeheads[0].Degraded = linkstatev1.Degradation_DEGRADATION_REFUSING
	unknownHost := lossBetween("a", "b", "Lnf")
	unknownHost.Members[1].Name = "other"
	toGateway := lossBetween("b", "a", "Lnf")
	toGateway.Map.Connectors[0].Kind = "SMTPConnector"
	toInternet := lossBetween("b", "a", "Lnf")
	toInternet.Members[0].Name, toInternet.Map.Connectors[0].Kind = "other", "SMTPConnector"
	toInternet.Map.Connectors[0].TargetGroup = ""
	twoTargets := lossBetween("b", "a", "Lnf")
	twoTargets.Map.Connectors = append(twoTargets.Map.Connectors, lossBetween("b", "d", "Lnf").Map.Connectors...)
	for _, k := range twoTargets.Map.Connectors {
		k.Kind = "SMTPConnector"
	}
	slowDisk := lossBetween("a", "b", "lnfff")
	slowDisk.Map.Groups[0].Servers[0].SlowDisk = true
	for name, facts := range map[string]ClusterFacts{
		"a site without a member":     lossBetween("b", "d", "Lnf"),
		"between the other members":   lossBetween("a", "c", "Lnf"),
		"the leader is elsewhere":     lossBetween("a", "b", "fnL"),
		"between working members":     lossBetween("a", "b", "Lfnnn"),
		"the member is stopped":       lossBetween("a", "b", "Ldf"),
		"the member's host is silent": lossBetween("a", "b", "Lsf"),
		"the far member is silent":    lossBetween("a", "b", "snn"),
		"the far member is a learner": lossBetween("a", "d", "nnne"),
		"a third member is stopped":   lossBetween("a", "b", "nnd"),
		"too few run for a quorum":    lossBetween("a", "b", "nnss"),
		"a follower of a silent one":  lossBetween("b", "c", "snfff"),
		"a follower of a late one":    lossBetween("b", "c", "lnfff"),
		"the others could elect":      lossBetween("a", "b", "nnn"),
		"the leader's disk is slow":   slowDisk,
		"a mail service that refuses": refusing,
		"a member on an unknown host": unknownHost,
		"a link to a gateway":         toGateway,
		"a link to the Internet":      toInternet,
		"one of two links":            twoTargets,
	} {
		found := facts.etcd(time.Now())
		if !slices.ContainsFunc(found, func(f Finding) bool { return f.Result == Fail }) {
			t.Errorf("%s: want a failure of etcd, got %v", name, found)
		}
		for _, f := range found {
			if strings.Contains(f.Text+f.Cure, "loses packets") {
				t.Errorf("%s: the packet loss is blamed: %v", name, f)
			}
		}
	}
}
