package doctor

import (
	"strings"
	"testing"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// A read of etcd has timed out. Only facts make that a failure of etcd, and none of them blames the network.
func TestLateMembersOfEtcd(t *testing.T) {
	const late, refused = "no answer within 2s", "connection refused"
	for name, tc := range map[string]struct {
		errors      []string // of the members on the hosts a, b and c
		slow, heard bool     // the disk of a is slow; the asked node still hears from etcd
		first, cure string
		down        bool
	}{
		"a slow leader":                 {[]string{late, "", ""}, true, true, DiskSlow, "Check the disk", false},
		"the only member is slow":       {[]string{late}, true, false, DiskSlow, "Check the disk", false},
		"late for no known reason":      {[]string{late, "", ""}, false, true, EtcdMemberDown, "The cause is unknown", false},
		"two have been late for long":   {[]string{late, late, ""}, false, false, EtcdDown, "The cause is unknown", true},
		"two stopped beside a slow one": {[]string{late, refused, refused}, true, true, DiskSlow, "Check the disk", true},
	} {
		t.Run(name, func(t *testing.T) {
			group := &topologyv1.Group{Name: "hub"}
			c := ClusterFacts{Asked: "a", HostOf: map[*directoryv1.Member]string{}, Map: &topologyv1.ShowResponse{Groups: []*topologyv1.Group{group}}}
			for i, why := range tc.errors {
				host := "abc"[i : i+1]
				m := &directoryv1.Member{Name: host, Address: host + ":2379", Error: why}
				if why == "" {
					m.Role = "follower"
				}
				c.Members = append(c.Members, m)
				c.HostOf[m] = host
				c.Nodes = append(c.Nodes, &nodev1.StatusResponse{Name: host, DirectoryConnected: tc.heard})
				group.Servers = append(group.Servers, &topologyv1.Server{Name: host, State: "up", SlowDisk: tc.slow && i == 0})
			}
			found := Fold(Complete([]string{DiskSlow, EtcdDown, EtcdMemberDown}, append(c.slowDisks(), c.etcd(time.Now())...)))
			if found[0].GetCode() != tc.first || !strings.Contains(found[0].GetCure(), tc.cure) {
				t.Errorf("the first finding is %v", found[0])
			}
			for _, f := range found {
				switch {
				case strings.Contains(f.GetText()+f.GetCure(), "network"):
					t.Errorf("the network is blamed: %v", f)
				case f.GetCode() == EtcdDown && ((f.GetResult() == Fail) != tc.down || f.GetUndecided() == tc.down):
					t.Errorf("the verdict on etcd is %v", f)
				case f.GetCode() == EtcdMemberDown && f.GetResult() == Fail && tc.slow && f.GetCausedBy() != DiskSlow:
					t.Errorf("the disk is not the cause of %v", f)
				}
			}
		})
	}
}
