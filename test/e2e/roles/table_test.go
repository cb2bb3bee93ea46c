//go:build integration

package roles

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/postroad/postroad/node/authority/trust"
)

// TestUsers holds real nodes against leastRole. This test starts no node, so it tells early when a new call has outdated that table.
func TestTableOfRights(t *testing.T) {
	compared := 0
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := range file.Services().Len() {
			compared += compareRights(t, file.Services().Get(i).Methods())
		}
	}
	if compared < 60 {
		t.Errorf("only %d calls were compared", compared)
	}
}

func compareRights(t *testing.T, methods protoreflect.MethodDescriptors) (compared int) {
	for i := range methods.Len() {
		m := methods.Get(i)
		rights, served := trust.RightsOf(fullName(m))
		if !served {
			continue
		}
		compared++
		if got, want := rights.LeastRole(), leastRole(m); got != want {
			t.Errorf("%s needs the role %s, but leastRole in users_test.go says %s", fullName(m), got, want)
		}
	}
	return compared
}
