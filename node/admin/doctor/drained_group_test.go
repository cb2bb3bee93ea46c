package doctor

import (
	"slices"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestOnlyTheAbsenceOfADrainedGroupIsMarked(t *testing.T) {
	facts := twoBranches()
	facts.Map.Groups[2].Drain = "hard"
	facts.Nodes = []*nodev1.StatusResponse{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	facts.Map.Connectors = []*topologyv1.Connector{
		{Kind: "RoutingGroupConnector", Name: "bc", SourceGroup: "b", TargetGroup: "c"},
		{Kind: "RoutingGroupConnector", Name: "ab", SourceGroup: "a", TargetGroup: "b"},
		{Kind: "SMTPConnector", Name: "gateway", SourceGroup: "b", TargetGroup: "c"},
	}
	facts.HostOf = map[*directoryv1.Member]string{facts.Members[1]: "b", facts.Members[2]: "c"}
	fault := func(code, object, nodes string, dependsOn ...string) *doctorv1.Finding {
		return &doctorv1.Finding{Code: code, Result: Fail, Object: object, Nodes: strings.Fields(nodes), DependsOn: dependsOn}
	}
	forged := fault(DiskFull, "", "b")
	forged.OfDrainedGroup = true
	expected := []*doctorv1.Finding{
		fault(NodeSilent, "Server/c", "c"), fault(NetworkPartition, "", "c"), fault(PortClosed, "Server/c", "b"),
		fault(LinkDown, "RoutingGroupConnector/bc", "b"), fault(EtcdMemberDown, "etcd e2", ""), fault(EtcdNoSpareVote, Etcd, "", "etcd e2"),
		fault(GroupCutOff, "RoutingGroup/a", "", "RoutingGroup/a", "RoutingGroup/c", "Server/a"), fault(NoWayOut, "RoutingGroup/c", ""),
		fault(NodesDisagree, "", ""), fault(SecondCopy, "", "c"),
	}
	alarming := []*doctorv1.Finding{
		fault(NodeSilent, "Server/b", "b"), fault(NetworkPartition, "", "b c"), fault(PortClosed, "Server/b", "c"),
		fault(LinkDown, "RoutingGroupConnector/ab", "a"), fault(LinkDown, "SMTPConnector/gateway", "b"),
		fault(EtcdMemberDown, "etcd e1", ""), fault(EtcdNoSpareVote, Etcd, ""), fault(EtcdDown, Etcd, "", "etcd e2", "Server/c"),
		fault(GroupCutOff, "RoutingGroup/a", "", "RoutingGroup/a", "RoutingGroup/b", "RoutingGroup/c"), fault(NoWayOut, "RoutingGroup/a", ""),
		fault(MailStalled, "queue c", "b", "Server/c"), fault(MailStalled, "queue x", "c"), fault(SecondCopy, "", "b"), fault(DiskFull, "", "c"), forged,
	}
	for i, f := range facts.MarkDrainedGroups(slices.Concat(expected, alarming)) {
		if want := i < len(expected); f.GetOfDrainedGroup() != want {
			t.Errorf("%v: want marked %t", f, want)
		}
	}
	if f := facts.MarkDrainedGroups([]*doctorv1.Finding{fault(NodesDisagree, "", "")})[0]; f.GetOfDrainedGroup() {
		t.Errorf("nothing is down, but this is marked: %v", f)
	}
	facts.Nodes = facts.Nodes[:2]
	if f := facts.MarkDrainedGroups([]*doctorv1.Finding{fault(NodesDisagree, "", ""), fault(NodeSilent, "Server/c", "c")})[0]; f.GetOfDrainedGroup() {
		t.Errorf("only nodes of other sites can disagree, but this is marked: %v", f)
	}
}

func TestThePreviewOfAGroupDrainNamesTheQuorum(t *testing.T) {
	members := linked("uuu")
	facts := StopFacts{Stopped: []string{"a"}, Nodes: twoNodes(), Map: twoBranches().Map, Members: members, Beside: members[:2], Mailboxes: map[string]int{"a": 2}}
	want := []string{
		"during the drain: Mail for 2 mailboxes in the routing group would be queued at other sites.",
		"if the hosts go off: Without this host, etcd has 1 of 3 votes and cannot accept changes.",
	}
	if got := facts.GroupPreview(true); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
