package essential

import (
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestTheOnlyVoterIsEssential(t *testing.T) {
	server := func(name, host string) *directory.Object {
		return &directory.Object{Metadata: &directoryv1.Metadata{Name: name},
			Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{Fqdn: name + ".example.com", AdminAddress: host + ":6910"}}}
	}
	servers := []*directory.Object{server("a", "192.0.2.1"), server("b", "192.0.2.2"), server("c", "192.0.2.2")}
	type members = []*directoryv1.Member
	for name, c := range map[string]struct {
		members members
		want    string
	}{
		"one member":              {members{{Name: "a"}}, "a"},
		"two voters":              {members{{Name: "a"}, {Name: "b"}}, ""},
		"a learner":               {members{{Name: "a"}, {Name: "b", Role: "learner"}}, "a"},
		"a member never started":  {members{{Name: "b"}, {Address: "192.0.2.1:2380"}}, "b"},
		"found by address":        {members{{Name: "etcd-1", Address: "192.0.2.1:2379"}}, "a"},
		"found by host name":      {members{{Name: "etcd-1", Address: "a.example.com:2379"}}, "a"},
		"the name wins":           {members{{Name: "b", Address: "192.0.2.1:2379"}}, "b"},
		"a shared address":        {members{{Name: "etcd-1", Address: "192.0.2.2:2379"}}, ""},
		"etcd on a separate host": {members{{Name: "etcd-1", Address: "192.0.2.9:2379"}}, ""},
	} {
		got := ""
		cluster := Cluster{Members: c.members}
		for _, s := range servers {
			if len(cluster.Reasons(s.GetMetadata().GetName(), FindMember(t.Context(), c.members, s, servers))) > 0 {
				got += s.GetMetadata().GetName()
			}
		}
		if got != c.want {
			t.Errorf("%s: %q is essential, want %q", name, got, c.want)
		}
	}
}
