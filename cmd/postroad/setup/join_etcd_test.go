package setup

import (
	"fmt"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestObstaclesOfAJoin(t *testing.T) {
	type members = []*directoryv1.Member
	leader := &directoryv1.Member{Id: "1", Name: "a", Address: "a.test:2379", Role: "leader"}
	dead := &directoryv1.Member{Id: "2", Name: "b", Address: "b.test:2379", Error: "connection refused"}
	unstarted := &directoryv1.Member{Id: "3", Address: "c.test:2380", Error: "has not started yet"}
	for name, c := range map[string]struct {
		members    members
		withMember bool
		want       string
	}{
		"a node needs one member":         {members{leader, dead}, false, "<nil>"},
		"a node may use a neighbour":      {members{dead}, false, "forwarding=true"},
		"a member needs all":              {members{leader, dead}, true, "remove-member b"},
		"another member is joining":       {members{leader, unstarted}, true, "<nil>"},
		"the own member was lost":         {members{leader, {Id: "4", Name: "new", Error: "connection refused"}}, true, "<nil>"},
		"the own member has joined":       {members{dead, {Id: "4", Name: "new", Role: "follower"}}, true, "<nil>"},
		"nobody says who the members are": {members{{Address: "a.test:2379", Error: "lookup a.test: no such host"}}, false, "renamed"},
	} {
		if got := fmt.Sprint(obstacle(c.members, "new", c.withMember)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
