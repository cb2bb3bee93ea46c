package judge

import (
	"testing"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestASignedApplyDeletesOnlyARenamedGroup(t *testing.T) {
	group := func(name, guid string) *directory.Object {
		return &directory.Object{Metadata: &directoryv1.Metadata{Name: name, Guid: guid},
			Spec: &directoryv1.Object_RoutingGroup{RoutingGroup: &directoryv1.RoutingGroup{}}}
	}
	for _, c := range []struct {
		guid      string
		operation Operation
		want      bool
	}{{"same", Requested, true}, {"other", Requested, false}, {"same", "", false}, {"same", Apply, false}} {
		deleted := directory.Change{Before: group("oslo", "same")}
		asked := Case{Permit: &trust.Permit{Method: directoryv1.DirectoryService_ApplyAll_FullMethodName}, Operation: c.operation,
			Changes: []directory.Change{{After: group("bergen", c.guid)}, deleted}}
		if got := covers(asked, deleted); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
