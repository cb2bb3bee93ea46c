package admin

import (
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/audit"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

func (w *world) audited(node *fakeNode, adjust ...func(*Config)) *running {
	return w.start(node, append(adjust, trustsNodes, func(c *Config) { c.Audit = audit.New(w.t.TempDir(), node.name, zap.NewNop()) })...)
}

func recordsAt(t *testing.T, conn grpc.ClientConnInterface) *auditv1.ListRecordsResponse {
	t.Helper()
	m, err := auditv1.NewAuditServiceClient(conn).ListRecords(t.Context(), &auditv1.ListRecordsRequest{AllNodes: true})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestActionOnAllNodesIsOneRecord(t *testing.T) {
	w := newWorld(t)
	oslo := w.audited(&fakeNode{name: "oslo"})
	paris := w.audited(&fakeNode{name: "paris", peers: []Peer{{"oslo", oslo.address}}})
	conn := w.remote(paris, trust.RoleAdmin, "ada")
	ctx := client.Claim{Command: "node outbound\ndisable", By: "mallory", Browser: "192.0.2.1:1"}.Attach(t.Context())
	for _, dry := range []bool{true, false, false} {
		if _, err := queuev1.NewQueueServiceClient(conn).Outbound(ctx, &queuev1.OutboundRequest{AllNodes: true, Disable: true, Reason: "why", DryRun: dry}); err != nil {
			t.Fatal(err)
		}
	}
	got := recordsAt(t, conn).GetRecords()
	want := &auditv1.Record{
		FirstUnixMs: got[0].GetFirstUnixMs(), LastUnixMs: got[0].GetLastUnixMs(), Count: 2, Who: "ada", Role: "admin", Origin: auditv1.Origin_ORIGIN_NETWORK,
		Address: "127.0.0.1", Command: "node outbound disable", Method: "QueueService/Outbound", Target: "disable outbound mail", Scope: "all nodes",
		Reason: "why", Outcome: auditv1.Outcome_OUTCOME_DONE, Node: "paris", RelayedTo: []string{"oslo"},
	}
	if len(got) != 1 || !proto.Equal(got[0], want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
	if r := recordsAt(t, w.local(oslo)).GetRecords(); len(r) != 1 || r[0].GetVia() != "paris" || r[0].GetWho() != "ada" {
		t.Errorf("oslo alone has %v", r)
	}
}

func TestRecordsRespectTheRole(t *testing.T) {
	w := newWorld(t)
	paris := w.audited(&fakeNode{name: "paris"})
	ctx := client.Claim{By: "olav@desk"}.Attach(t.Context())
	for _, filter := range []string{"sender=ceo@example.com", "header.Subject~*merger*"} {
		req := &queuev1.ActRequest{Action: queuev1.Action_ACTION_DELETE, OnMessages: true, Filter: filter, Reason: "asked by cfo@example.com"}
		if _, err := queuev1.NewQueueServiceClient(w.local(paris)).Act(ctx, req); err != nil {
			t.Fatal(err)
		}
	}
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleHelpDesk, trust.RoleOperator, trust.RoleAdmin} {
		m := recordsAt(t, w.remote(paris, role, string(role)))
		for _, private := range []string{"ceo@", "cfo@", "merger", "address:"} {
			if strings.Contains(m.String(), private) != (role == trust.RoleAdmin) {
				t.Errorf("%s, %q: %v", role, private, m)
			}
		}
		if who := m.GetRecords()[0].GetWho(); who != fmt.Sprintf("olav@desk (uid %d)", os.Getuid()) {
			t.Errorf("%s sees the user %q", role, who)
		}
	}
}

func TestPerimeterGetsNoRecords(t *testing.T) {
	w := newWorld(t)
	conf, err := directory.NewConfiguration(1, []*directory.Object{{
		Metadata: &directoryv1.Metadata{Name: "dmz", Guid: uuid.NewString()}, Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{Perimeter: true}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	paris := w.audited(&fakeNode{name: "paris"}, func(c *Config) { c.Configuration = func() *directory.Configuration { return conf } })
	for name, want := range map[string]codes.Code{"dmz": codes.PermissionDenied, "oslo": codes.OK} {
		_, err := auditv1.NewAuditServiceClient(w.remote(paris, trust.RoleServer, name)).ListRecords(t.Context(), &auditv1.ListRecordsRequest{})
		requireCode(t, err, want)
	}
}

// actingRequests returns an empty request for each call in the table of rights that does more than read.
func actingRequests() (requests []protoreflect.Message) {
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				m := service.Methods().Get(j)
				if rights, _ := trust.RightsOf(fmt.Sprintf("/%s/%s", service.FullName(), m.Name())); rights.Acts() {
					kind, _ := protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName())
					requests = append(requests, kind.New())
				}
			}
		}
	}
	return requests
}

// fillWith puts a text into every field that takes one.
func fillWith(m protoreflect.Message, text string, depth int) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		switch nested := f.Kind() == protoreflect.MessageKind && depth > 0; {
		case f.IsMap():
		case f.Kind() == protoreflect.StringKind && f.IsList():
			m.Mutable(f).List().Append(protoreflect.ValueOfString(text))
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString(text))
		case nested && f.IsList():
			fillWith(m.Mutable(f).List().AppendMutable().Message(), text, depth-1)
		case nested:
			fillWith(m.Mutable(f).Message(), text, depth-1)
		}
	}
}

func TestEachActionHasWordsWithoutSecrets(t *testing.T) {
	requests := actingRequests()
	if len(requests) < 40 {
		t.Fatalf("only %d calls were found", len(requests))
	}
	for _, m := range requests {
		for _, url := range []string{"https://user:hunter2@example.com", "https://example.com/hook?key=hunter2"} {
			fillWith(m, url, 3)
			said := askedBy(m.Interface())
			words := said.target + attempted(applyIn(m.Interface()))
			if words == "" || strings.Contains(words+said.scope, "hunter2") {
				t.Errorf("%s is recorded as %q; see askedBy", m.Descriptor().Name(), words)
			}
		}
	}
	for _, req := range []any{
		&directoryv1.ChangeKeysRequest{PrivateKey: "hunter2"}, &directoryv1.ImportRequest{Confirm: "hunter2"}, &directoryv1.SyncSourceRequest{Confirm: "hunter2"},
	} {
		if words := askedBy(req).target; strings.Contains(words, "hunter2") {
			t.Errorf("%T is recorded as %q", req, words)
		}
	}
}

func TestRecordHasNoTextOfAnError(t *testing.T) {
	w := newWorld(t)
	paris := w.audited(&fakeNode{name: "paris"})
	paris.directory.err = fmt.Errorf(`%w: password "hunter2"`, directory.ErrInvalid)
	conn := w.local(paris)
	group := &directory.Object{Metadata: &directoryv1.Metadata{Name: "rome"}, Spec: &directoryv1.Object_RoutingGroup{RoutingGroup: &directoryv1.RoutingGroup{}}}
	_, err := directoryv1.NewDirectoryServiceClient(conn).Apply(t.Context(), &directoryv1.ApplyRequest{Objects: []*directory.Object{group}})
	requireCode(t, err, codes.InvalidArgument)
	r := recordsAt(t, conn).GetRecords()[0]
	if r.GetOutcome() != auditv1.Outcome_OUTCOME_FAILED || r.GetResult() != "invalid input" || r.GetTarget() != "apply RoutingGroup/rome" {
		t.Errorf("%v", r)
	}
}

func TestRecordOfTheConsoleHasTheBrowser(t *testing.T) {
	w := newWorld(t)
	paris := w.audited(&fakeNode{name: "paris"}, func(c *Config) { c.Console = struct{ Console }{} })
	conn, err := paris.ConnectAs(Person{Chain: []*x509.Certificate{w.identity(trust.RoleOperator, "ada").Certificate().Leaf}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx := client.Claim{Command: "/queues/act", Browser: "[::ffff:192.0.2.1]:4711"}.Attach(t.Context())
	if _, err := queuev1.NewQueueServiceClient(conn).Retry(ctx, &queuev1.RetryRequest{}); err != nil {
		t.Fatal(err)
	}
	r := recordsAt(t, w.local(paris)).GetRecords()[0]
	if got := fmt.Sprintln(r.GetWho(), r.GetRole(), r.GetOrigin(), r.GetAddress(), r.GetCommand()); got != "ada operator ORIGIN_CONSOLE 192.0.2.1 /queues/act\n" {
		t.Error(got)
	}
}
