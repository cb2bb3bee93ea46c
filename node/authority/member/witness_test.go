//go:build integration

package member

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestEachNodeHasARecordOfItsOwn(t *testing.T) {
	o := newOrganization(t, Config{NodesReadOnly: true})
	paris, oslo := o.node("paris-1"), o.node("oslo-1")
	succeeds(t, paris.Remember(t.Context(), []byte("older")))
	succeeds(t, paris.Remember(t.Context(), []byte("newer")))
	if err := paris.Remember(t.Context(), make([]byte, maxWitnessRecord+1)); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a record that is too large: %v", err)
	}
	if err := o.admin.Remember(t.Context(), []byte("of a person")); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the record of an administrator: %v", err)
	}
	if record, err := paris.Recall(t.Context()); err != nil || string(record) != "newer" {
		t.Errorf("paris-1 recalls %q, %v", record, err)
	}
	if record, err := oslo.Recall(t.Context()); err != nil || len(record) != 0 {
		t.Errorf("oslo-1 recalls %q, %v", record, err)
	}
}
