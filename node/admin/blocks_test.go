package admin

import (
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestAllNodesBlockWhatTheFirstHasResolved(t *testing.T) {
	w, paris, _ := pair(t)
	l := listen(t)
	old := grpc.NewServer(grpc.Creds(credentials.NewTLS(w.identity(trust.RoleServer, "old").ServerTLS())))
	queuev1.RegisterQueueServiceServer(old, listingNode{})
	go old.Serve(l)
	defer old.Stop()
	paris.node.peers = append(paris.node.peers, Peer{"old", l.Addr().String()})

	c := queuev1.NewQueueServiceClient(w.remote(paris, trust.RoleAdmin, "alice"))
	m, err := c.BlockClient(t.Context(), &queuev1.BlockClientRequest{Name: "printer", Reason: "flood", AllNodes: true, Resolved: &queuev1.ClientBlock{Name: "other"}})
	if err != nil || len(m.GetResults()) != 2 || len(m.GetMissing()) != 2 || !strings.Contains(m.GetMissing()["old"], "too old") {
		t.Fatalf("%v, %v", m, err)
	}
	for _, r := range m.GetResults() {
		if got := r.GetOtherBlocks()[0]; got != "resolved by paris" {
			t.Errorf("%s blocks the client %q", r.GetNode(), got)
		}
	}
	for req, code := range map[*queuev1.BlockClientRequest]codes.Code{
		{Name: "prnter", Reason: "flood"}: codes.NotFound,
		{Name: "printer"}:                 codes.InvalidArgument,
		{Name: " ", Unblock: true}:        codes.InvalidArgument,
	} {
		_, err := c.BlockClient(t.Context(), req)
		requireCode(t, err, code)
	}
	_, err = queuev1.NewQueueServiceClient(w.remote(paris, trust.RoleViewer, "vic")).BlockClient(t.Context(), &queuev1.BlockClientRequest{Name: "printer", Unblock: true})
	requireCode(t, err, codes.PermissionDenied)
}
