package etcd

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

func TestAMemberWithFewerSettingsIsOutdated(t *testing.T) {
	for difference, want := range map[int]bool{-1: true, 0: false, 1: false} {
		a := answer{StatusResponse: &pb.StatusResponse{}, started: 1, settings: vocabulary.Own().Size() + difference}
		var m directoryv1.Member
		new(Directory).describeMember(&m, &pb.Member{}, map[string]answer{"": a}, 0)
		if m.GetOutdated() != want {
			t.Errorf("with %+d settings, outdated is %v", difference, m.GetOutdated())
		}
	}
}
