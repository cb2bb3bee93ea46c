//go:build integration

package strict

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/changes"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	applies  = directoryv1.DirectoryService_Apply_FullMethodName
	deletes  = directoryv1.DirectoryService_Delete_FullMethodName
	restores = directoryv1.DirectoryService_Restore_FullMethodName
	drains   = topologyv1.TopologyService_Drain_FullMethodName

	another = "has signed another request"
	beyond  = "does not allow"
	spent   = "has already been used"
	dryRun  = "has signed a dry run"
	noRaw   = "no signature allows this write to etcd"
)

// The node of the Server idle never runs. Only the Server inside
// sends mail to the Internet, so only it has the private DKIM keys.
const withSecrets = `
{kind: Server, name: idle, spec: {routingGroup: paris, fqdn: idle.example.test}}
---
{kind: VirtualServer, name: idle, spec: {server: idle}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [inside], addressSpaces: [{pattern: "*"}]}}
---
{kind: SRS, name: srs, spec: {domain: example.test}}
`

// node plays a node with its certificate and the permits that an administrator has given it.
type node struct {
	holder
	changes.Client
	name  trust.Name
	admin *trust.Identity
}

func (w *world) node(name string) node {
	w.Helper()
	n := node{holder: w.issue(w.root, trust.RoleServer, name), name: trust.Name{Organization: "example", Role: trust.RoleServer, Name: name}}
	var err error
	n.admin, err = trust.Load(trust.Files(w.Endpoints().Admin))
	harness.Must(w.T, err)
	n.Directory, err = etcd.Open(w.Context(), etcd.Config{
		Endpoints: []string{"https://" + w.client}, TLS: n.config, Organization: "example", RequestTimeout: patience,
	})
	harness.Must(w.T, err)
	w.Cleanup(func() { n.Directory.Close() })
	return n
}

func (n node) with(p trust.Permit, at time.Time) context.Context {
	n.Helper()
	signed, err := n.admin.Sign(p, at)
	harness.Must(n.T, err)
	return metadata.AppendToOutgoingContext(n.Context(), trust.DelegationKey, string(signed))
}

// signed carries the permit for exactly this request, and shows that request.
func (n node) signed(method string, request ...proto.Message) context.Context {
	n.Helper()
	p, err := trust.PermitFor(n.name, method, request...)
	harness.Must(n.T, err)
	return n.showing(n.with(p, time.Now()), method, request...)
}

func (n node) showing(ctx context.Context, method string, request ...proto.Message) context.Context {
	n.Helper()
	call := &trust.Call{Method: method}
	for _, m := range request {
		harness.Must(n.T, call.Add(m))
	}
	return context.WithValue(ctx, trust.CallKey{}, call)
}

func (n node) objects(text string) []*directory.Object {
	n.Helper()
	objs, err := document.DecodeYAML(strings.NewReader(text), "the test")
	harness.Must(n.T, err)
	return objs
}

func (n node) request(text string) *directoryv1.ApplyRequest {
	return &directoryv1.ApplyRequest{Objects: n.objects(text)}
}

// applyAs shows the request as the one that the permit of ctx is for.
func (n node) applyAs(ctx context.Context, r *directoryv1.ApplyRequest) error {
	_, _, _, err := n.Apply(n.showing(ctx, applies, r), nil, false)
	return err
}

// applyOwn sends objects that the node has made, as it does for a drain.
func (n node) applyOwn(ctx context.Context, text string) error {
	call := *ctx.Value(trust.CallKey{}).(*trust.Call)
	call.Method = drains
	_, _, _, err := n.Apply(context.WithValue(ctx, trust.CallKey{}, &call), n.objects(text), false)
	return err
}

// put writes an object in a transaction of etcd's own, without ChangeService.
func (n node) put(ctx context.Context, text string) error {
	o := n.objects(text)[0]
	if stored, err := n.read(strings.TrimPrefix(protocol.KeysOf("example").Object(directory.KeyOf(o)), keys)); err == nil && stored != nil {
		was, err := protocol.Unmarshal("", stored, 0)
		harness.Must(n.T, err)
		o.Metadata = was.GetMetadata()
	}
	value, err := protocol.Marshal(o)
	harness.Must(n.T, err)
	return n.putKey(ctx, protocol.KeysOf("example").Object(directory.KeyOf(o)), value)
}

func (n node) putKey(ctx context.Context, key, value string) error {
	_, err := pb.NewKVClient(n.conn).Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}},
	}})
	return err
}

func (n node) seesSecrets(ctx context.Context) bool {
	n.Helper()
	objs, _, err := n.List(ctx, "")
	harness.Must(n.T, err)
	return hasSecrets(objs...)
}

// hasSecrets leaves out those of SRS, which every node has.
func hasSecrets(objs ...*directory.Object) bool {
	for _, o := range objs {
		if o.GetSrs() == nil && directory.HasSecrets(o) {
			return true
		}
	}
	return false
}

func contact(name string) string {
	return fmt.Sprintf("{kind: Recipient, name: %[1]s, spec: {addresses: [%[1]s@example.test], contact: {targetAddress: %[1]s@example.org}}}", name)
}

func server(name, more string) string {
	return fmt.Sprintf("{kind: Server, name: %[1]s, spec: {routingGroup: paris, fqdn: %[1]s.example.test, %s}}", name, more)
}

const notStrict = "{kind: Organization, name: example, spec: {postmaster: ann@example.test, security: off}}"

// The table of who may change what. The node is the one in the perimeter, which has the fewest rights.
func TestWhoMayChangeWhat(t *testing.T) {
	w := newWorld(t)
	w.asAdmin(w.edited("Organization", "example", "signedOrders: true", "security: strict")+"\n---\n"+withSecrets, "apply", "-f", "-")
	mx := w.node("mx")
	mx.commandsWork()
	mx.digestAllowsOneRequest()
	mx.requestLimitsWhatTheNodeMakes()
	mx.methodLimitsAPermitWithoutDigest()
	mx.sessionKeepsProtections()

	t.Log("a permit allows no direct write to etcd, and only the permit for a backup shows secrets")
	idle := w.node("idle")
	idle.permitAllowsNoDirectWrite()
	t.Log("the mark that members of 0.9.0 have stored for each node makes no difference")
	admin := w.issue(w.root, trust.RoleAdmin, "ada")
	_, err := pb.NewKVClient(admin.conn).Put(t.Context(), &pb.PutRequest{Key: []byte(keys + "proposes/server/idle")})
	harness.Must(t, err)
	idle.permitAllowsNoDirectWrite()

	harness.Has(t, w.asAdmin("", "get", "Organization", "example", "-o", "yaml").Stdout, "security: strict")
	if names := w.asAdmin("", "get", "Recipient").Stdout; strings.Contains(names, "eve") {
		t.Errorf("a refused change was made:\n%s", names)
	}
}

func (n node) commandsWork() {
	n.T.Log("every command of postroadctl works through the node, and uses up a permit with a digest")
	tickets := func() int64 {
		r, err := pb.NewKVClient(n.conn).Range(n.Context(), &pb.RangeRequest{Key: []byte(keys + "ticket/"), RangeEnd: []byte(keys + "ticket0")})
		harness.Must(n.T, err)
		return r.GetCount()
	}
	a := n.world.Endpoints().Admin
	backup := filepath.Join(n.TempDir(), "backup.yaml")
	run := func(stdin, command string) {
		n.Helper()
		before := tickets()
		harness.Ctl(n.T, stdin, append(strings.Fields(command), "--endpoint", n.Node("mx").Admin, "--ca", a.CA, "--cert", a.Cert, "--key", a.Key)...).OK(n.T)
		if tickets() == before {
			n.Errorf("%s has used no permit up", command)
		}
	}
	run("", "dkim create example.test")
	run("", "dkim revoke example.test")
	run("", "dkim create example.test --selector two")
	run("", "srs rotate")
	n.asAdmin("", "directory", "backup", backup)
	run(contact("bo"), "apply -f -")
	run("", "delete Recipient BO")
	entries, err := n.Directory.Log(n.Context(), 1)
	harness.Must(n.T, err)
	run("", fmt.Sprint("directory undo ", entries[0].GetRevision()))
	run(contact("cy"), "apply -f - --label team")
	run(contact("di"), "apply -f - --confirm 1h")
	run("", "directory confirm")
	run("", "node drain IDLE")
	run("", "directory restore --yes "+backup)
}

func (n node) digestAllowsOneRequest() {
	n.T.Log("a permit with a digest allows its request, once")
	asked := n.request(contact("fay"))
	ctx := n.signed(applies, asked)
	n.refused("another change", n.applyAs(ctx, n.request(notStrict)), another)
	n.refused("objects beside the request", n.applyOwn(ctx, contact("eve")), beyond)
	n.refused("a transaction", n.put(ctx, notStrict), noRaw)
	_, err := pb.NewKVClient(n.conn).Put(ctx, &pb.PutRequest{Key: []byte(keys + "x")})
	n.refused("a put", err, noRaw)
	_, err = pb.NewClusterClient(n.conn).MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{"https://127.0.0.1:1"}, IsLearner: true})
	n.refused("a new member", err, noRaw)
	snapshot, err := pb.NewMaintenanceClient(n.conn).Snapshot(ctx, &pb.SnapshotRequest{})
	harness.Must(n.T, err)
	_, err = snapshot.Recv()
	n.refused("a snapshot", err, noRaw)
	n.refused("a withdrawal", trustsync.Add(ctx, n.Client, withdrawal("eve")), beyond)
	n.refused("another node", n.node("inside").applyAs(ctx, asked), "is for")
	if n.seesSecrets(ctx) {
		n.Error("the permit shows secrets")
	}
	harness.Must(n.T, n.applyAs(ctx, asked))
	n.asAdmin("", "delete", "Recipient", "fay")
	n.refused("a replay", n.applyAs(ctx, asked), spent)

	n.T.Log("a dry run allows no change, and its answer has no secret")
	wet := n.request(contact("eve") + "\n---\n{kind: Account, name: ann, spec: {}}")
	dry := &directoryv1.ApplyRequest{Objects: wet.GetObjects(), DryRun: true}
	ctx = n.signed(applies, dry)
	planned, _, _, err := n.Apply(ctx, nil, false)
	if err != nil || len(planned) != 2 || hasSecrets(planned[1].Before, planned[1].After) {
		n.Errorf("the dry run: %v, %v", planned, err)
	}
	n.refused("the same without dry_run", n.applyAs(ctx, wet), another)
	ctx = n.signed(drains, &topologyv1.DrainRequest{Name: "idle", Mode: "hard", DryRun: true})
	n.refused("the drain of a dry run", n.applyOwn(ctx, server("idle", "drain: hard")), dryRun)

	n.T.Log("a permit for a stream covers all its parts")
	all, _, err := n.List(n.signed(directoryv1.DirectoryService_Backup_FullMethodName), "")
	if err != nil || !hasSecrets(all...) {
		n.Fatalf("a backup's permit shows no secrets: %v", err)
	}
	first := &directoryv1.RestoreRequest{Reason: "test"}
	rest := &directoryv1.RestoreRequest{Objects: all}
	ctx = n.signed(restores, first, rest)
	for what, parts := range map[string][]proto.Message{
		"a part less": {first}, "a part more": {first, rest, &directoryv1.RestoreRequest{Objects: n.objects(contact("eve"))}},
	} {
		_, _, err = n.Restore(n.showing(ctx, restores, parts...), nil, nil, 0, false)
		n.refused(what, err, another)
	}
}

func withdrawal(names ...string) (r trust.Record) {
	for _, name := range names {
		r.Withdrawn = append(r.Withdrawn, trust.Withdrawal{Role: trust.RoleViewer, Name: name, At: time.Now()})
	}
	return r
}

func (n node) requestLimitsWhatTheNodeMakes() {
	n.T.Log("where the node works the change out, the request limits it")
	ctx := n.signed(drains, &topologyv1.DrainRequest{Name: "idle", Mode: "soft"})
	for what, text := range map[string]string{
		"another mode": server("idle", "drain: hard"), "another field": server("idle", "drain: soft, keepDkimKeys: true"),
		"another server": n.edited("Server", "inside", "routingGroup: paris", "routingGroup: paris\n  drain: soft"), "another kind": notStrict,
	} {
		n.refused("a drain with "+what, n.applyOwn(ctx, text), beyond)
	}
	harness.Must(n.T, n.applyOwn(ctx, server("idle", "drain: soft")))
	n.asAdmin(server("idle", ""), "apply", "-f", "-")

	_, _, err := n.Delete(n.signed(deletes, &directoryv1.DeleteRequest{Kind: "VirtualServer", Name: "idle"}), "", "mx", 0, false)
	n.refused("another deletion", err, beyond)
	n.refused("more than an SRS secret", n.applyOwn(n.signed(directoryv1.KeyService_RotateSRS_FullMethodName), notStrict), beyond)

	conf, err := n.Configuration(n.Context())
	harness.Must(n.T, err)
	revoked := map[string]*directoryv1.DKIMKey{}
	for _, k := range conf.DKIMKeys() {
		revoked[k.Name] = proto.CloneOf(k.Spec)
		revoked[k.Name].State = directory.KeyRevoked
	}
	for what, r := range map[string]*directoryv1.ChangeKeysRequest{
		"another verb": {Verb: directoryv1.KeyVerb_KEY_VERB_PUBLISH}, "another domain": {Verb: directoryv1.KeyVerb_KEY_VERB_REVOKE, Names: []string{"b.test"}},
	} {
		n.refused("DKIM with "+what, n.SetKeys(n.signed(directoryv1.KeyService_ChangeKeys_FullMethodName, r), conf, revoked), beyond)
	}
	n.refused("DKIM without a signature", n.SetKeys(n.Context(), conf, revoked), unsigned)

	ctx = n.signed(trustv1.TrustService_Add_FullMethodName, &trustv1.AddRequest{Withdrawals: []*trustv1.Withdrawal{{Role: "viewer", Name: "vic"}}})
	harness.Must(n.T, trustsync.Add(ctx, n.Client, withdrawal("vic", "val")))
	if r, err := trustsync.Read(n.Context(), n.Client); err != nil || len(r.Withdrawn) != 1 || r.Withdrawn[0].Name != "vic" {
		n.Errorf("withdrawn are %v, %v", r.Withdrawn, err)
	}

	members, err := pb.NewClusterClient(n.conn).MemberList(n.Context(), &pb.MemberListRequest{})
	harness.Must(n.T, err)
	ctx = n.signed(directoryv1.DirectoryService_RemoveMember_FullMethodName, &directoryv1.RemoveMemberRequest{Member: "lost"})
	ctx = metadata.AppendToOutgoingContext(ctx, protocol.RequestKey, string(ctx.Value(trust.CallKey{}).(*trust.Call).Request))
	_, err = pb.NewClusterClient(n.conn).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: members.GetMembers()[0].GetID()})
	n.refused("the removal of another member", err, beyond)
}

func (n node) methodLimitsAPermitWithoutDigest() {
	n.T.Log("a permit without a digest allows what its method can change")
	ctx := n.showing(n.with(trust.Permit{Node: n.name.String(), Method: drains}, time.Now()), drains, &topologyv1.DrainRequest{Name: "idle", Mode: "hard"})
	n.refused("a drain that switches strict off", n.applyOwn(ctx, notStrict), beyond)
	n.refused("a transaction", n.put(ctx, server("idle", "drain: hard")), noRaw)
	harness.Must(n.T, n.applyOwn(ctx, server("idle", "drain: hard")))
	ctx = n.with(trust.Permit{Node: n.name.String(), Method: applies}, time.Now())
	harness.Must(n.T, n.applyAs(ctx, n.request(server("idle", ""))))
	if n.seesSecrets(ctx) {
		n.Error("the permit shows secrets")
	}
}

func (n node) sessionKeepsProtections() {
	n.T.Log("a session of the console lowers no protection and reads no secret, whichever postroadctl has signed it")
	for i, ctx := range []context.Context{
		n.with(trust.Permit{Node: n.name.String(), Method: applies, Session: true}, time.Now()),
		n.with(trust.Permit{Node: n.name.String(), Method: applies}, time.Now().Add(8*time.Hour)),
	} {
		harness.Must(n.T, n.applyAs(ctx, n.request(contact(fmt.Sprint("gus", i)))))
		n.refused("strict off", n.applyAs(ctx, n.request(notStrict)), "may not take `security: strict`")
		n.refused("perimeter off", n.applyAs(ctx, n.request(n.edited("Server", "mx", "perimeter: true", "perimeter: false"))), "may not take `perimeter: true`")
		signer := n.edited("Server", "mx", "perimeter: true", "perimeter: true\n  keepDkimKeys: true")
		n.refused("the DKIM keys", n.applyAs(ctx, n.request(signer)), "private DKIM keys")
		n.refused("a transaction", n.put(ctx, notStrict), noRaw)
		if n.seesSecrets(ctx) {
			n.Error("the session shows secrets")
		}
	}
}

// permitAllowsNoDirectWrite uses only etcd's own API, so nothing tells the member that the node knows ChangeService.
func (n node) permitAllowsNoDirectWrite() {
	drain := n.signed(drains, &topologyv1.DrainRequest{Name: "idle", Mode: "hard"})
	n.refused("the signed drain", n.put(drain, server("idle", "drain: hard")), noRaw)
	n.refused("a drain that switches strict off", n.put(drain, notStrict), noRaw)
	n.refused("a drain that withdraws", n.putKey(drain, keys+"trust/record", "{}"), noRaw)
	n.refused("a key beside the directory", n.putKey(drain, keys+"x", ""), noRaw)
	apply := n.signed(applies, n.request(contact("eve")))
	n.refused("the signed object", n.put(apply, contact("eve")), noRaw)
	n.refused("a dry run", n.put(n.signed(applies, &directoryv1.ApplyRequest{DryRun: true}), contact("eve")), noRaw)
	session := n.with(trust.Permit{Node: n.name.String(), Method: applies, Session: true}, time.Now())
	n.refused("a session", n.put(session, contact("eve")), noRaw)

	for what, ctx := range map[string]context.Context{"a drain": drain, "an apply": apply, "a session": session} {
		if n.readsPrivateKeys(ctx) {
			n.Errorf("the permit for %s shows private DKIM keys", what)
		}
	}
	if !n.readsPrivateKeys(n.signed(directoryv1.DirectoryService_Backup_FullMethodName)) {
		n.Error("the permit for a backup shows no private DKIM key")
	}
}

func (n node) readsPrivateKeys(ctx context.Context) bool {
	n.Helper()
	objects := protocol.KeysOf("example").Objects()
	r, err := pb.NewKVClient(n.conn).Range(ctx, &pb.RangeRequest{Key: []byte(objects), RangeEnd: []byte(objects + "\xff")})
	harness.Must(n.T, err)
	for _, kv := range r.GetKvs() {
		o, err := protocol.FromKV(kv)
		harness.Must(n.T, err)
		if directory.KeyOf(o).Kind == directory.KindDKIMKey && directory.HasSecrets(o) {
			return true
		}
	}
	return false
}
