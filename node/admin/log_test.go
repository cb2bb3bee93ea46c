package admin

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// The directory learns who makes a change, and why.
func TestAuthors(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	r.directory.objs = append(r.directory.objs, server("oslo-1"))
	local := w.local(r)
	remote := w.remote(r, trust.RoleAdmin, "alice")
	if _, err := directoryv1.NewDirectoryServiceClient(remote).Apply(t.Context(), &directoryv1.ApplyRequest{Reason: "new office"}); err != nil {
		t.Fatal(err)
	}
	if _, err := topologyv1.NewTopologyServiceClient(local).Drain(t.Context(), &topologyv1.DrainRequest{Name: "oslo-1", Mode: "none", By: "olav@desk", Reason: "done"}); err != nil {
		t.Fatal(err)
	}
	c := directoryv1.NewDirectoryServiceClient(local)
	if _, err := c.Apply(t.Context(), &directoryv1.ApplyRequest{}); err != nil {
		t.Fatal(err)
	}
	m, err := c.Log(t.Context(), &directoryv1.LogRequest{})
	if err != nil {
		t.Fatal(err)
	}
	user := fmt.Sprintf("uid %d", os.Getuid())
	want := []string{"alice apply new office", "olav@desk (" + user + ") undrain done", user + " apply "}
	for i, e := range m.GetEntries() {
		if got := fmt.Sprintf("%s %s %s", e.GetWho(), e.GetCommand(), e.GetReason()); i >= len(want) || got != want[i] {
			t.Errorf("entry %d is %q, want %q", i, got, want)
		}
	}
	if len(m.GetEntries()) != len(want) {
		t.Errorf("%d entries", len(m.GetEntries()))
	}
	_, err = c.Apply(t.Context(), &directoryv1.ApplyRequest{Reason: strings.Repeat("x", maxReason+1)})
	requireCode(t, err, codes.InvalidArgument)
	_, err = c.Log(t.Context(), &directoryv1.LogRequest{Limit: -1})
	requireCode(t, err, codes.InvalidArgument)
}

// A change may wait for its confirmation, for a while that nodes can keep.
func TestApplyProvisionally(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	c := directoryv1.NewDirectoryServiceClient(w.local(r))
	for _, tc := range []struct {
		seconds int32
		dryRun  bool
		want    codes.Code
	}{{9, false, codes.InvalidArgument}, {86401, false, codes.InvalidArgument}, {-60, false, codes.InvalidArgument}, {60, true, codes.InvalidArgument}, {60, false, codes.OK}} {
		s, err := c.ApplyProvisionally(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		part := &directoryv1.ApplyRequest{Objects: []*directoryv1.Object{server("oslo-1")}, DryRun: tc.dryRun}
		if err := s.Send(&directoryv1.ApplyProvisionallyRequest{Part: part, ConfirmWithinS: tc.seconds}); err != nil {
			t.Fatal(err)
		}
		if err := s.CloseSend(); err != nil {
			t.Fatal(err)
		}
		_, err = allOf[directoryv1.ApplyProvisionallyResponse](s, nil)
		requireCode(t, err, tc.want)
	}
	if m, err := c.Log(t.Context(), &directoryv1.LogRequest{}); err != nil || m.GetUnconfirmed().GetWithinS() != 60 || len(r.directory.applied) != 1 {
		t.Errorf("%v, %v; applied %v", m, err, r.directory.applied)
	}
	if m, err := c.Confirm(t.Context(), &directoryv1.ConfirmRequest{}); err != nil || m.GetConfirmed().GetRevision() != 7 {
		t.Errorf("%v, %v", m, err)
	}
}
