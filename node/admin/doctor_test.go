package admin

import (
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestMembersBesideANode(t *testing.T) {
	m := &topologyv1.ShowResponse{Groups: []*topologyv1.Group{{Servers: []*topologyv1.Server{
		{Name: "a", SmtpAddress: "10.0.0.1:25"}, {Name: "b", SmtpAddress: "10.0.0.2:25"}, {Name: "c", SmtpAddress: "10.0.0.3:25"},
		{Name: "demo-1", SmtpAddress: "127.0.0.1:2501"}, {Name: "demo-2", SmtpAddress: "127.0.0.1:2502"},
	}}}}
	members := []*directoryv1.Member{{Name: "etcd-a", Address: "10.0.0.1:2379"}, {Name: "b", Address: "10.9.0.2:2379"}, {Name: "demo", Address: "127.0.0.1:2379"}}
	for node, want := range map[string]string{"a": "etcd-a", "b": "b", "c": "", "demo-1": ""} {
		got := ""
		for _, e := range membersBeside(t.Context(), node, soleHosts(m)[node], members) {
			got += e.GetName()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", node, got, want)
		}
	}
}
