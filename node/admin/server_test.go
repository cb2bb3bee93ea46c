package admin

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// changes calls every method that changes something.
func changes(t *testing.T, conn *grpc.ClientConn) map[string]error {
	d := directoryv1.NewDirectoryServiceClient(conn)
	_, apply := d.Apply(t.Context(), &directoryv1.ApplyRequest{})
	_, remove := d.Delete(t.Context(), &directoryv1.DeleteRequest{Kind: "Server", Name: "oslo"})
	_, retry := queuev1.NewQueueServiceClient(conn).Retry(t.Context(), &queuev1.RetryRequest{})
	_, drain := topologyv1.NewTopologyServiceClient(conn).Drain(t.Context(), &topologyv1.DrainRequest{Name: "oslo-1", Mode: "hard"})
	_, quarantine := queuev1.NewQueueServiceClient(conn).Quarantine(t.Context(), &queuev1.QuarantineRequest{Messages: []string{"06H0"}})
	_, acceptLoss := nodev1.NewNodeServiceClient(conn).AcceptLoss(t.Context(), &nodev1.AcceptLossRequest{Node: "paris"})
	return map[string]error{"AcceptLoss": acceptLoss, "Quarantine": quarantine, "Apply": apply, "Delete": remove, "Retry": retry, "Drain": drain}
}

func TestWhoMayChange(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris", lost: 3})
	r.directory.changes = []directory.Change{{}}
	r.directory.objs = []*directoryv1.Object{server("oslo-1")}
	for _, tc := range []struct {
		who  string
		conn *grpc.ClientConn
		code codes.Code
	}{
		{"the owner of the socket", w.local(r), codes.OK},
		{"an administrator", w.remote(r, trust.RoleAdmin, "alice"), codes.OK},
		{"another node", w.remote(r, trust.RoleServer, "oslo"), codes.PermissionDenied},
	} {
		t.Run(tc.who, func(t *testing.T) {
			if _, err := nodev1.NewNodeServiceClient(tc.conn).Status(t.Context(), &nodev1.StatusRequest{}); err != nil {
				t.Errorf("may not read: %v", err)
			}
			for method, err := range changes(t, tc.conn) {
				t.Log(method)
				requireCode(t, err, tc.code)
			}
		})
	}
}

// The member on a host with hashedRecipients could otherwise read what its node may not.
func TestMemberOfEtcdMayAskNothing(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	_, err := queuev1.NewQueueServiceClient(w.remote(r, trust.RoleMember, "oslo")).List(t.Context(), &queuev1.ListRequest{})
	requireCode(t, err, codes.PermissionDenied)
}

// Only a node can have checked a request that says it was passed on.
func TestViewerCannotPassOn(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	_, err := queuev1.NewQueueServiceClient(w.remote(r, trust.RoleViewer, "vera")).Dequeue(t.Context(), &queuev1.DequeueRequest{Connector: "k", PassedOn: true})
	requireCode(t, err, codes.PermissionDenied)
}

// A certificate of some other authority opens nothing, not even for reading.
func TestStrangersCertificate(t *testing.T) {
	w, other := newWorld(t), newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	_, err := nodev1.NewNodeServiceClient(other.remote(r, trust.RoleAdmin, "mallory")).Status(t.Context(), &nodev1.StatusRequest{})
	requireCode(t, err, codes.Unavailable)
}

// Every method that is served has a row in the table of rights. The test states each right a
// second time, so that no row is widened by accident.
func TestEveryMethodIsClassified(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	reads := []string{"Get", "List", "Show", "Explain", "Resolve", "Status", "Nodes", "Ledger", "Objects", "Messages", "Shape", "Find", "Follow", "Search", "Top",
		"ListDevices", "GetDeviceRecords", "ListAPIKeys", "Waiting", "Receipt",
		"Validate", "Diff", "History", "WhatIf", "Traffic", "Check", "Watch", "Log", "Logged", "ListSources", "ListKeys", "ServerReflectionInfo",
		"Examine", "MayStop", "FollowLog", "ListLevels", "Sightings", "CreateLink"}
	forwardable := []string{"Act", "BlockClient", "Outbound", "AcceptLoss", "Retry", "SyncSource", "TakeOver", "Header", "Export", "Preview", "SetLevel", "TraceSMTP", "Dialogue", "Send"}
	impersonal := []string{"NodeService/Status", "NodeService/Nodes", "TopologyService/Show", "TopologyService/Traffic", "QueueService/Dequeue", "LinkStateService/", "Health/"}
	impersonal = append(impersonal, "ProbeService/Send", "ProbeService/Sightings")
	reads = append(reads, "Fetch", "Present")
	impersonal = append(impersonal, "ACMEService/")
	reads = append(reads, "Holdings", "Sample")
	forwardable = append(forwardable, "CreateToken", "PrepareKey")
	impersonal = append(impersonal, "IssuerService/", "TrustService/Holdings")
	reads = append(reads, "GetEscrow", "NewestBackup")
	forwardable = append(forwardable, "Restart", "TestConnector")
	operates := []string{"Act", "BlockClient", "Outbound", "Retry", "Quarantine", "Dequeue", "Matrix", "Dialogue", "Send"}
	reads = append(reads, "ListChannels")
	forwardable = append(forwardable, "TestChannels")
	operates = append(operates, "TestChannels")
	reads = append(reads, "ListSilences", "Share", "Relay")
	operates = append(operates, "Silence")
	reads = append(reads, "CheckFiles", "Review")
	reads = append(reads, "ListRecords", "GetInventory")
	forwardable = append(forwardable, "HandOver")
	impersonal = append(impersonal, "GetInventory")
	ada := w.identity(trust.RoleAdmin, "ada")
	paris := w.identity(trust.RoleServer, "paris")
	for service, info := range r.servers[0].GetServiceInfo() {
		for _, m := range info.Methods {
			full := "/" + service + "/" + m.Name
			want := trust.Rights{
				NeedsAdmin: !slices.Contains(reads, m.Name), Forwardable: slices.Contains(forwardable, m.Name),
				Harmless: m.Name == "Retry" || m.Name == "Send", ReadsKeys: m.Name == "Backup", ReadsMail: m.Name == "Header" || m.Name == "Export" || m.Name == "Preview",
				Impersonal: slices.ContainsFunc(impersonal, func(s string) bool { return strings.Contains(full, s) }),
			}
			want.WritesDirectory = want.NeedsAdmin && m.Name != "Backup" && (strings.HasPrefix(service, "postroad.directory.") || m.Name == "Drain" || m.Name == "Add")
			if slices.Contains(operates, m.Name) {
				want.NeedsAdmin = false
				want.Role = trust.RoleOperator
			}
			want.Harmless = want.Harmless || m.Name == "TestChannels"
			// UseMembers changes only where the asked node looks for etcd. An escrow has the root's own signature.
			if m.Name == "UseMembers" || m.Name == "SetEscrow" {
				want.WritesDirectory = false
			}
			want.HelpDesk = slices.Contains([]string{"Apply", "ApplyAll", "Delete", "Act"}, m.Name)
			got, known := trust.RightsOf(full)
			if !want.Acts() && got.Role == trust.RoleViewer {
				want.Role = got.Role // test/e2e/roles states which answers a viewer may see
			}
			if !known || got != want {
				t.Errorf("%s: has a row: %v; rights %+v, want %+v", full, known, got, want)
			}
			// An etcd where nodes may only read takes those that write into the directory.
			order, err := ada.Delegate(paris.Name, full, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			if err := ada.MayWriteDirectory(leaf(t, paris), []string{string(order)}, time.Now()); want.WritesDirectory != (err == nil) {
				t.Errorf("%s: %v; that it writes into the directory is %v", full, err, want.WritesDirectory)
			}
		}
	}
}

func TestCallWithoutARowIsRefused(t *testing.T) {
	r := newWorld(t).start(&fakeNode{name: "paris"})
	const method = "/postroad.node.v1.NodeService/Forgotten"
	for _, intercept := range []grpc.UnaryServerInterceptor{r.authorized, r.fromSocket} {
		_, err := intercept(t.Context(), nil, &grpc.UnaryServerInfo{FullMethod: method}, func(context.Context, any) (any, error) { return nil, nil })
		requireCode(t, err, codes.PermissionDenied)
	}
	for _, intercept := range []grpc.StreamServerInterceptor{r.authorizedStream, r.fromSocketStream} {
		err := intercept(nil, idleStream{ctx: t.Context()}, &grpc.StreamServerInfo{FullMethod: method}, func(any, grpc.ServerStream) error { return nil })
		requireCode(t, err, codes.PermissionDenied)
	}
}

func leaf(t *testing.T, id *trust.Identity) *x509.Certificate {
	t.Helper()
	pair, err := id.ClientTLS("").GetClientCertificate(nil)
	if err != nil {
		t.Fatal(err)
	}
	return pair.Leaf
}

func TestHealth(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	c := healthv1.NewHealthClient(w.local(r))
	check := func(want healthv1.HealthCheckResponse_ServingStatus) {
		t.Helper()
		resp, err := c.Check(t.Context(), &healthv1.HealthCheckRequest{})
		if err != nil || resp.GetStatus() != want {
			t.Errorf("%v, %v; want %v", resp.GetStatus(), err, want)
		}
	}
	check(healthv1.HealthCheckResponse_NOT_SERVING)
	r.SetReady(true)
	check(healthv1.HealthCheckResponse_SERVING)
}

func TestReflectionListsTheServices(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	stream, err := reflectionv1.NewServerReflectionClient(w.local(r)).ServerReflectionInfo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(&reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{}}); err != nil {
		t.Fatal(err)
	}
	resp, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, s := range resp.GetListServicesResponse().GetService() {
		names = append(names, s.GetName())
	}
	for _, want := range []string{"directory.v1.Directory", "linkstate.v1.LinkState", "node.v1.Node", "queue.v1.Queue", "topology.v1.Topology", "tracking.v1.Tracking"} {
		if !slices.Contains(names, "postroad."+want+"Service") {
			t.Errorf("%v lacks %s", names, want)
		}
	}
}

func TestSocket(t *testing.T) {
	dir := newWorld(t).dir
	t.Run("is its owner's only", func(t *testing.T) {
		l := mustListenSocket(t, filepath.Join(dir, "new.sock"))
		defer l.Close()
		if st, err := os.Stat(l.Addr().String()); err != nil || st.Mode().Perm() != 0o600 {
			t.Errorf("mode %v, %v; want 0600", st.Mode(), err)
		}
	})
	t.Run("of a node that died is taken over", func(t *testing.T) {
		path := filepath.Join(dir, "stale.sock")
		dead := mustListenSocket(t, path).(*net.UnixListener)
		dead.SetUnlinkOnClose(false) // as SIGKILL leaves it
		dead.Close()
		mustListenSocket(t, path).Close()
	})
	t.Run("of a living one is left alone", func(t *testing.T) {
		path := filepath.Join(dir, "live.sock")
		live := mustListenSocket(t, path)
		defer live.Close()
		if _, err := listenSocket(path); err == nil || !strings.Contains(err.Error(), "another process answers") {
			t.Errorf("error %v, want that another process answers", err)
		}
		if c, err := net.Dial("unix", path); err != nil {
			t.Errorf("the living one was harmed: %v", err)
		} else {
			c.Close()
		}
	})
	t.Run("is never made from another file", func(t *testing.T) {
		path := filepath.Join(dir, "precious.txt")
		if err := os.WriteFile(path, []byte("precious"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := listenSocket(path); err == nil || !strings.Contains(err.Error(), "adminSocket") {
			t.Errorf("error %v, want one that names the setting", err)
		}
		if b, err := os.ReadFile(path); err != nil || string(b) != "precious" {
			t.Errorf("the file now holds %q, %v", b, err)
		}
	})
	t.Run("needs a folder", func(t *testing.T) {
		if _, err := listenSocket(filepath.Join(dir, "missing", "a.sock")); err == nil || !strings.Contains(err.Error(), "make the folder") {
			t.Errorf("error %v, want one with the cure", err)
		}
	})
}

func mustListenSocket(t *testing.T, path string) net.Listener {
	t.Helper()
	l, err := listenSocket(path)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// A server that cannot be prepared leaves no listener behind.
func TestNewFails(t *testing.T) {
	w := newWorld(t)
	live := w.start(&fakeNode{name: "paris"})
	if _, err := New(Config{Socket: live.socket, Node: &fakeNode{name: "twin"}}); err == nil {
		t.Error("two servers on one socket")
	}
}

func TestMessages(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	c := queuev1.NewQueueServiceClient(w.local(r))
	for asked, want := range map[int32]int{0: 100, -1: 100, 7: 7, 5000: 1000} {
		if _, err := c.Messages(t.Context(), &queuev1.MessagesRequest{Limit: asked}); err != nil || r.node.limit != want {
			t.Errorf("limit %d became %d, %v; want %d", asked, r.node.limit, err, want)
		}
	}
	if resp, err := c.Retry(t.Context(), &queuev1.RetryRequest{}); err != nil || resp.GetLinks() != 3 {
		t.Errorf("retry: %v, %v", resp, err)
	}
	r.node.failure = errors.New("no queue is called x")
	_, err := c.Messages(t.Context(), &queuev1.MessagesRequest{Queue: "x"})
	requireCode(t, err, codes.NotFound)
	_, err = c.Retry(t.Context(), &queuev1.RetryRequest{Queue: "x"})
	requireCode(t, err, codes.NotFound)
}
