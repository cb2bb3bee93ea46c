//go:build integration

package roles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	_ "google.golang.org/grpc/health/grpc_health_v1" // methods looks up each service that a node names
	"google.golang.org/grpc/metadata"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	_ "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/node/authority/trust"
	_ "github.com/postroad/postroad/proto/postroad/console/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	_ "github.com/postroad/postroad/proto/postroad/notice/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// twoNodes keeps mail for outside.test waiting on berlin-1, because nobody listens at its smart host.
const twoNodes = `{kind: Organization, name: example, spec: {tracking: {subjects: true}}}
---
{kind: RoutingGroup, name: europe}
---
{kind: Server, name: paris-1, spec: {routingGroup: europe, fqdn: paris-1.example.test}}
---
{kind: Server, name: berlin-1, spec: {routingGroup: europe, fqdn: berlin-1.example.test}}
---
{kind: VirtualServer, name: paris-1, spec: {server: paris-1}}
---
{kind: VirtualServer, name: berlin-1, spec: {server: berlin-1, relay: {networks: [127.0.0.1/32]}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: europe, localBridgeheads: [berlin-1], addressSpaces: ["*"], smartHosts: ["[127.0.0.1]:%d"]}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: Recipient, name: alice, spec: {addresses: [alice@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Account, name: alice, spec: {password: correct-horse-battery}}
`

// users has one context for each role, named after it. They connect to paris-1.
type users struct {
	*world
	folder string
}

func roles() []trust.Role { return []trust.Role{trust.RoleViewer, trust.RoleOperator, trust.RoleAdmin} }

func (u *users) add(name string, role trust.Role) {
	u.Helper()
	file := filepath.Join(u.TempDir(), name+".context")
	u.Ctl("user", "add", name, "--role", string(role), "--ca-dir", u.authority, "--file", file).OK(u.T)
	u.run("context import " + file + " --name " + string(role) + " --replace --endpoint " + u.Node("paris-1").Admin).OK(u.T)
}

// run runs postroadctl with the words of a line, and further arguments that may have blanks.
func (u *users) run(line string, more ...string) harness.Result {
	u.Helper()
	return harness.Ctl(u.T, "", append(strings.Fields(line), more...)...)
}

func (u *users) as(role trust.Role, line string, more ...string) harness.Result {
	u.Helper()
	return u.run(line+" --context "+string(role), more...)
}

func (u *users) identity(role trust.Role) *trust.Identity {
	u.Helper()
	f, err := contexts.Read(os.Getenv(contexts.PathVariable))
	harness.Must(u.T, err)
	id, err := f.Find(string(role)).Identity()
	harness.Must(u.T, err)
	return id
}

func (u *users) connect(node string, id *trust.Identity) *grpc.ClientConn {
	u.Helper()
	conn, err := grpc.NewClient("passthrough:///"+u.Node(node).Admin, grpc.WithTransportCredentials(credentials.NewTLS(id.ClientTLS(node))))
	harness.Must(u.T, err)
	u.Cleanup(func() { conn.Close() })
	return conn
}

func (u *users) load(c caller) *trust.Identity {
	u.Helper()
	id, err := trust.Load(trust.Files{CA: c.ca, Cert: c.cert, Key: c.key})
	harness.Must(u.T, err)
	return id
}

func TestUsers(t *testing.T) {
	folder := t.TempDir()
	t.Setenv(contexts.PathVariable, filepath.Join(folder, "contexts.yaml"))
	t.Setenv("POSTROAD_CONTEXT", "")
	w := &world{T: t, Cluster: harness.UpNotStrict(t, "the test tries each call before and after the step to strict", fmt.Sprintf(twoNodes, harness.Ports(t, 1)))}
	w.authority, w.etcd = filepath.Dir(w.Endpoints().Admin.CA), w.Endpoints().Etcd.Address
	u := &users{w, folder}
	u.add("vera", trust.RoleViewer)
	u.add("otto", trust.RoleOperator)
	u.add("ada", trust.RoleAdmin)
	u.onlyTheAdminAPIOpens()
	id := u.contentAndSecretsStayHidden()
	u.editKeepsSecrets()
	u.editLosesNothing()
	u.operatorActs(id)
	u.everyCall()
	u.makeStrict()
	u.operatorActs(id)
	u.everyCall()
	u.nodeCannotWidenARequest()
	u.usersComeAndGo()
}

// The certificates have the name of a Server, so only their role can be the reason for a refusal.
func (u *users) onlyTheAdminAPIOpens() {
	hello := &linkstatev1.Hello{Organization: u.guid("Organization", organization), Server: u.guid("Server", "berlin-1"), Protocol: 1}
	for _, flag := range [][]string{{"--viewer"}, {"--operator"}, {"--viewer", "--browser"}, {"--operator", "--browser"}} {
		c := u.issue(u.copyOfAuthority(), flag[0], "berlin-1", flag[1:]...)
		if err := u.ctl(c, "get", "Server"); err != nil {
			u.Errorf("%s may not read: %v", flag, err)
		}
		if u.sendAsNode(c) == nil {
			u.Errorf("%s may send mail as a node", flag)
		}
		if u.gossip(c, hello) == nil {
			u.Errorf("%s may exchange link state", flag)
		}
		if u.askEtcd(c) == nil {
			u.Errorf("%s may use etcd", flag)
		}
	}
	if err := u.askEtcd(u.issue(u.copyOfAuthority(), "--admin", "berlin-1")); err != nil {
		u.Errorf("an administrator may not use etcd: %v", err)
	}
}

// askEtcd asks for the least that etcd can tell: its own status.
func (u *users) askEtcd(c caller) error {
	conn := u.dial(u.etcd, c)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(u.Context(), time.Minute)
	defer cancel()
	return conn.Invoke(ctx, "/etcdserverpb.Maintenance/Status", &emptypb.Empty{}, &emptypb.Empty{})
}

// secrets returns the password hashes, the private DKIM key and the SRS secret from a backup.
func (u *users) secrets() (found []string) {
	u.Helper()
	file := filepath.Join(u.TempDir(), "backup.yaml")
	u.as(trust.RoleAdmin, "directory backup "+file).OK(u.T)
	text, err := os.ReadFile(file)
	harness.Must(u.T, err)
	for _, field := range []string{`storedKey: "?`, `serverKey: "?`, `PRIVATE KEY-----(?:\\n|\s+)`, `secrets:\s+- "?`} {
		m := regexp.MustCompile(field + `([\w+/-]{16,})`).FindSubmatch(text)
		if m == nil {
			u.Fatalf("the backup has no %s:\n%s", field, text)
		}
		found = append(found, string(m[1]))
	}
	return found
}

// contentAndSecretsStayHidden returns the queue ID of a message that waits on berlin-1.
func (u *users) contentAndSecretsStayHidden() (id string) {
	const admin = trust.RoleAdmin
	u.as(admin, "log level all debug").OK(u.T)
	srs := harness.TempFile(u.T, "{kind: SRS, name: default, spec: {domain: example.test}}")
	u.as(admin, "apply -f "+srs).OK(u.T)
	u.as(admin, "dkim create example.test").OK(u.T)
	letter := "From: alice@example.test\r\nTo: bob@outside.test\r\nMessage-ID: <plan@example.test>\r\nSubject: takeover\r\nX-Project: bluebird\r\n\r\nforty millions\r\n"
	harness.Eventually(u.T, 30*time.Second, func() error {
		return harness.Send(u.T, u.Node("berlin-1").SMTP, "alice@example.test", letter, "bob@outside.test")
	})
	harness.Eventually(u.T, 30*time.Second, func() error {
		id = strings.TrimSpace(u.as(admin, "queue messages -o name --filter header.X-Project~blue*").Stdout)
		if r := u.as(admin, "track find --subject takeover --summary -o json"); id == "" || !strings.Contains(r.Stdout, `"takeover"`) {
			return fmt.Errorf("an administrator does not find the message: %q, %+v", id, r)
		}
		return nil
	})
	u.as(admin, "message thaw --all-nodes --yes --filter header.X-Project=bluebird")
	hidden := append(u.secrets(), "correct-horse", "bluebird", "millions", "takeover")
	shows := map[string]string{
		"get":                        "DKIMKey",
		"directory log":              "dkim create",
		"dkim list":                  "example.test",
		"queue messages":             id,
		"message show " + id:         "bob@outside.test",
		"track follow " + id:         "bob@outside.test",
		"track find":                 "bob@outside.test",
		"track find --node berlin-1": "bob@outside.test",
		"track find --summary":       "bob@outside.test",
		"log --once --lines 5000":    "tracking_searched",
	}
	for _, revision := range strings.Fields(u.as(admin, "directory log -o name").OK(u.T).Stdout) {
		shows["directory diff "+revision] = revision
	}
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleOperator} {
		for line, want := range shows {
			out := u.as(role, line+" -o json").OK(u.T).Stdout
			if !strings.Contains(out, want) {
				u.Errorf("%s: %s lacks %q:\n%s", role, line, want, out)
			}
			for _, secret := range hidden {
				if i := strings.Index(out, secret); i >= 0 {
					u.Errorf("%s: %s shows %q: %s", role, line, secret, out[max(0, i-200):i+len(secret)])
				}
			}
		}
		u.Setenv("VISUAL", "false") // edit looks for an editor first, and the machine may have none.
		for line, action := range map[string]string{
			"queue messages --filter header.X-Project~b*":                      "filter on header fields",
			"message freeze --filter header.X-Project~b* --dry-run --reason x": "filter on header fields",
			"track find --subject takeover":                                    "search subjects",
			"message show --header " + id:                                      "read the content of mail",
			"message redirect --to [127.0.0.1]:9 --reason x --dry-run " + id:   "redirect mail to a host",
			"delete Account alice":                                             "change the configuration",
			"edit Account alice":                                               "change the configuration",
			"user add eve --role admin --ca-dir " + u.authority:                "issue certificates",
		} {
			want := fmt.Sprintf("has the role %s, and may not %s", role, action)
			if r := u.as(role, line); r.Code != 1 || !strings.Contains(r.Stderr, want) || !strings.Contains(r.Stderr, "--context") {
				u.Errorf("%s: %s: %+v, want %q and the cure", role, line, r, want)
			}
		}
	}
	return id
}

// operatorActs has the operator act on the mail of berlin-1 through paris-1.
func (u *users) operatorActs(id string) {
	for _, step := range [][2]string{{"freeze", `"hand"`}, {"redirect --to connector:internet", `"hand"`}, {"thaw", `"hold": ""`}} {
		u.as(trust.RoleOperator, "message "+step[0]+" --node berlin-1 --yes --reason drill "+id).OK(u.T)
		harness.Eventually(u.T, 30*time.Second, func() error {
			if out := u.as(trust.RoleViewer, "queue messages -o json").Stdout; !strings.Contains(strings.Join(strings.Fields(out), " "), step[1]) {
				return fmt.Errorf("after %s: %s", step[0], out)
			}
			return nil
		})
	}
}

func (u *users) makeStrict() {
	u.Setenv("VISUAL", `sed -i 's/^spec:/spec:\n  security: strict/'`)
	u.as(trust.RoleAdmin, "edit Organization").OK(u.T)
	harness.Eventually(u.T, 30*time.Second, func() error {
		if u.actElsewhere(caller{}) == nil {
			return errors.New("berlin-1 still takes orders that nobody has signed")
		}
		return nil
	})
}

// leastRole states the table of docs/users.md. A call that it does not name is for administrators.
func leastRole(m protoreflect.MethodDescriptor) trust.Role {
	service := string(m.Parent().Name())
	name := string(m.Name())
	viewers := map[string]string{
		"DirectoryService": "Get List Log Logged Review", "KeyService": "ListKeys", "SourceService": "ListSources", "DoctorService": "Examine MayStop",
		"ChannelService":   "ListChannels",
		"LinkStateService": "Diff Get List Validate Watch", "LogService": "FollowLog ListLevels", "NodeService": "Ledger Objects Nodes Status",
		"ConsoleService": "CreateLink",
		"ProbeService":   "Sightings", "QueueService": "List Messages Shape Show", "TopologyService": "Explain History Resolve WhatIf Show Traffic",
		"TrackingService": "Find Follow Search Waiting", "TopService": "Top", "TrustService": "List", "Health": "Check List Watch",
		"ServerReflection": "ServerReflectionInfo",
	}
	operators := map[string]string{"QueueService": "Act BlockClient Outbound Retry Quarantine Dequeue", "ProbeService": "Matrix Dialogue Send", "ChannelService": "TestChannels"}
	viewers["AuditService"] = "ListRecords"
	viewers["HandoverService"] = "GetInventory"
	viewers["DeviceService"] = "ListDevices GetDeviceRecords ListAPIKeys"
	viewers["NoticeService"], operators["NoticeService"] = "ListSilences", "Silence"
	switch {
	case slices.Contains(strings.Fields(viewers[service]), name):
		return trust.RoleViewer
	case slices.Contains(strings.Fields(operators[service]), name):
		return trust.RoleOperator
	}
	return trust.RoleAdmin
}

// methods asks a node which calls it serves.
func (u *users) methods() (all []protoreflect.MethodDescriptor) {
	u.Helper()
	s, err := reflectionv1.NewServerReflectionClient(u.connect("paris-1", u.identity(trust.RoleViewer))).ServerReflectionInfo(u.Context())
	if err == nil {
		err = s.Send(&reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{}})
	}
	harness.Must(u.T, err)
	resp, err := s.Recv()
	for _, service := range resp.GetListServicesResponse().GetService() {
		d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service.GetName()))
		if err != nil {
			u.Fatalf("%s: %v; import its package here", service.GetName(), err)
		}
		for list, i := d.(protoreflect.ServiceDescriptor).Methods(), 0; i < list.Len(); i++ {
			all = append(all, list.Get(i))
		}
	}
	if len(all) < 60 {
		u.Fatalf("only %d calls: %v", len(all), err)
	}
	return all
}

func fullName(m protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
}

// call sends one request that the user has signed for paris-1, and returns the error of the first
// answer. With forUser, the connection is a node's, which says that it asks for the user.
func (u *users) call(conn *grpc.ClientConn, m protoreflect.MethodDescriptor, req proto.Message, user *trust.Identity, forUser bool) error {
	u.Helper()
	signed, err := user.Delegate(trust.Name{Organization: organization, Role: trust.RoleServer, Name: "paris-1"}, fullName(m), time.Now())
	harness.Must(u.T, err)
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(u.Context(), trust.DelegationKey, string(signed)), time.Minute)
	defer cancel()
	if forUser {
		ctx = metadata.AppendToOutgoingContext(ctx, "postroad-caller-chain-bin", string(user.Certificate().Leaf.Raw))
	}
	s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, fullName(m))
	if err == nil {
		_ = s.SendMsg(req) // RecvMsg has the reason
		_ = s.CloseSend()
		err = s.RecvMsg(dynamicpb.NewMessage(m.Output()))
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// request is empty but for the node that it is about. It is nil if the call cannot name a node.
func request(m protoreflect.MethodDescriptor, node string) proto.Message {
	req := dynamicpb.NewMessage(m.Input())
	if f := m.Input().Fields().ByName("checks"); f != nil { // all checks of doctor would take seconds
		req.Mutable(f).List().Append(protoreflect.ValueOfString("none"))
	}
	if m.Name() == "Restart" { // later steps need the nodes
		req.Set(m.Input().Fields().ByName("dry_run"), protoreflect.ValueOfBool(true))
	}
	if node == "" {
		return req
	}
	for _, name := range []protoreflect.Name{"node", "from"} {
		if f := m.Input().Fields().ByName(name); f != nil && f.Kind() == protoreflect.StringKind && !f.IsList() {
			req.Set(f, protoreflect.ValueOfString(node))
			return req
		}
	}
	return nil
}

// everyCall tries each role against each call: at the node that the user connects to, through that
// node at another, and at the other node if the first had not checked the role.
func (u *users) everyCall() {
	methods := u.methods()
	paris := u.connect("berlin-1", u.load(u.issue(u.copyOfAuthority(), "--server", "paris-1")))
	for rank, role := range roles() {
		user := u.identity(role)
		conn := u.connect("paris-1", user)
		for _, m := range methods {
			may := rank >= slices.Index(roles(), leastRole(m))
			rights, _ := trust.RightsOf(fullName(m))
			betweenNodes := !rights.Acts() && rights.Role == "" // such a call may refuse administrators itself
			for _, node := range []string{"", "berlin-1"} {
				req := request(m, node)
				if req == nil || may && betweenNodes {
					continue
				}
				err := u.call(conn, m, req, user, false)
				if may == (status.Code(err) == codes.PermissionDenied) || !may && !strings.Contains(err.Error(), "has the role "+string(role)) {
					u.Errorf("%s, %s about node %q: %v; allowed must be %v", role, fullName(m), node, err, may)
				}
			}
			if rights.Acts() && !may {
				if err := u.call(paris, m, request(m, ""), user, true); status.Code(err) != codes.PermissionDenied {
					u.Errorf("%s, %s passed on unchecked: %v", role, fullName(m), err)
				}
			}
		}
	}
}

// copyOfAuthority returns a folder in which certificates can be issued without replacing those
// that the cluster uses.
func (u *users) copyOfAuthority() string {
	u.Helper()
	dir := u.TempDir()
	for _, name := range []string{"ca.crt", "ca.key"} {
		harness.WriteFile(u.T, filepath.Join(dir, name), harness.ReadFile(u.T, filepath.Join(u.authority, name)))
	}
	return dir
}

// A signature covers the call and not the request, so the second node must judge the request again.
func (u *users) nodeCannotWidenARequest() {
	paris := u.connect("berlin-1", u.load(u.issue(u.copyOfAuthority(), "--server", "paris-1")))
	calls := queuev1.File_postroad_queue_v1_queue_proto.Services().ByName("QueueService").Methods()
	for call, req := range map[protoreflect.Name]proto.Message{
		"Act":      &queuev1.ActRequest{Action: queuev1.Action_ACTION_REDIRECT, To: "[127.0.0.1]:9", Reason: "x", OnMessages: true, Filter: "size>0", DryRun: true},
		"Messages": &queuev1.MessagesRequest{Filter: "header.X-Project~b*"},
	} {
		for role, want := range map[trust.Role]codes.Code{trust.RoleOperator: codes.PermissionDenied, trust.RoleAdmin: codes.OK} {
			if err := u.call(paris, calls.ByName(call), req, u.identity(role), true); status.Code(err) != want {
				u.Errorf("%s for %s: %v, want %v", call, role, err, want)
			}
		}
	}
}

func (u *users) usersComeAndGo() {
	const admin, viewer = trust.RoleAdmin, trust.RoleViewer
	expect := func(r harness.Result, code int, pattern string) {
		u.Helper()
		harness.Must(u.T, r.Matches(code, pattern))
	}
	file := filepath.Join(u.folder, "new.context")
	expect(u.as(admin, "user list"), 1, "--ca-dir")
	expect(u.as(admin, "user add eve --role viewer --ca-dir "+filepath.Dir(u.issue(u.TempDir(), "--admin", "x").ca)), 1, "do not trust the CA")
	u.run("context set admin --ca-dir " + u.authority).OK(u.T)
	expect(u.as(admin, "user add vera --role admin --file "+file), 4, "already a user with the role viewer")
	expect(u.as(admin, "user renew nobody --file "+file), 3, "is no user")
	expect(u.as(admin, "user renew vera --valid-for 1d --file "+file, "--endpoint", u.Node("berlin-1").Admin), 0, "vera has the role viewer")
	expect(u.as(admin, "user renew vera --file "+file), 4, "exists")
	expect(u.run("context import --name viewer "+file), 0, "replaced")
	expect(u.as(viewer, "user whoami"), 0, `vera +viewer +example .* berlin-1`)
	expect(u.as(admin, "user list"), 0, `vera +viewer .* expires soon`)

	// The next endpoint answers while the first node is down.
	u.Signal(u.Node("berlin-1").PID, syscall.SIGTERM) // `postroad up` would restart a node that is killed
	harness.Eventually(u.T, time.Minute, func() error {
		if u.ctlAt("berlin-1", caller{}, "user", "whoami") == nil || strings.Contains(u.as(viewer, "user whoami").Stdout, "berlin-1") {
			return errors.New("berlin-1 still answers")
		}
		return nil
	})
	expect(u.as(viewer, "user whoami"), 0, "(?s)paris-1.*warning: .* does not answer")

	expect(u.as(admin, "user renew"), 0, "admin is valid until")
	expect(u.as(admin, "user remove vrea --yes"), 3, "no user")
	expect(u.as(admin, "user remove ada --yes"), 4, "that you are using")
	expect(u.as(admin, "user remove Vera --yes"), 6, "berlin-1")
	expect(u.as(viewer, "user whoami"), 5, "no node of context viewer .* withdrawn")
	expect(u.as(admin, "user list --all"), 0, `vera +viewer .* withdrawn on .* by ada`)
	u.add("vera", trust.RoleOperator)
	expect(u.as(trust.RoleOperator, "user whoami"), 0, `vera +operator`)
}
