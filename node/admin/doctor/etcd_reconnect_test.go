package doctor

import (
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestReconnectingMembersWarnOfNothingButAreNoQuorum(t *testing.T) {
	hub := &directoryv1.Member{Id: "1", Name: "paris", Role: "leader", Reaches: map[string]bool{"2": true, "3": true}}
	berlin := &directoryv1.Member{Id: "2", Name: "berlin", Role: "follower", Reaches: map[string]bool{"1": true, "3": false}, Reconnecting: []string{"3"}}
	oslo := &directoryv1.Member{Id: "3", Name: "oslo", Role: "follower", Reaches: map[string]bool{"1": true, "2": false}, Reconnecting: []string{"2"}}
	cluster := ClusterFacts{Members: []*directoryv1.Member{hub, berlin, oslo}}
	if found := cluster.membersApart(); len(found) != 1 || found[0].Result != Skip {
		t.Errorf("while both reconnect: %+v", found)
	}
	stop := StopFacts{Beside: []*directoryv1.Member{hub}}
	if found := stop.quorumOf([]*directoryv1.Member{berlin, oslo}, 3); len(found) != 1 || found[0].Result != Fail {
		t.Errorf("the hub may stop: %+v", found)
	}
	oslo.Reconnecting = nil
	if found := cluster.membersApart(); len(found) != 1 || found[0].Result != Warn {
		t.Errorf("with the port closed in one direction: %+v", found)
	}
}
