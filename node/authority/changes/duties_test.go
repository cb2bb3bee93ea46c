package changes_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/changes"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trust/trusttest"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Only the server "other" signs, so "reader" lacks the private DKIM keys.
const dutyObjects = `
{kind: Organization, name: o, spec: {security: strict}}
---
{kind: RecipientPolicy, name: p, spec: {domains: [{domain: x.test}]}}
---
{kind: RoutingGroup, name: g}
---
{kind: Server, name: reader, spec: {routingGroup: g, fqdn: reader.x.test}}
---
{kind: Server, name: other, spec: {routingGroup: g, fqdn: other.x.test}}
---
{kind: Server, name: mx, spec: {routingGroup: g, fqdn: mx.x.test, perimeter: true}}
---
{kind: Server, name: hashed, spec: {routingGroup: g, fqdn: hashed.x.test, hashedRecipients: true}}
---
{kind: SMTPConnector, name: out, spec: {routingGroup: g, localBridgeheads: [other], addressSpaces: ["*"]}}
---
{kind: Recipient, name: boss, spec: {addresses: [boss@x.test], mailbox: {homeServer: reader}}}
---
{kind: DirectorySource, name: corp, spec: {urls: ["ldaps://dc.x.test"], bases: ["dc=x"], homeServers: [{server: reader}], servers: [reader, mx]}}
---
{kind: DirectorySource, name: adopts, spec: {urls: ["ldaps://dc.x.test"], bases: ["dc=x"], homeServers: [{server: reader}], adopt: true}}
---
{kind: DirectorySource, name: paused, spec: {urls: ["ldaps://dc.x.test"], bases: ["dc=x"], homeServers: [{server: reader}], paused: true}}
`

// dutyRig is a real member of etcd with its clients.
type dutyRig struct {
	*testing.T
	authority *trusttest.Authority
	member    *member.Member
	admin     *etcd.Directory
}

func newDutyRig(t *testing.T, objects string, edit func(*member.Config)) *dutyRig {
	r := &dutyRig{T: t, authority: trusttest.New(t, "default")}
	c := member.Config{Dir: t.TempDir(), Identity: r.authority.Identity(trust.RoleMember, "etcd")}
	c.Changes = func(l member.Local) changev1.ChangeServiceServer {
		return &changes.Service{Directory: etcd.Over(l.Client, "default", l.Log), Keys: protocol.KeysOf("default"), Asker: l.Asker, Log: l.Log}
	}
	edit(&c)
	var err error
	r.member, err = member.Start(t.Context(), c)
	r.must(err)
	t.Cleanup(r.member.Stop)
	r.admin = r.open(trust.RoleAdmin, "ada")
	objs, err := document.DecodeYAML(strings.NewReader(objects), "test")
	r.must(err)
	_, _, _, err = r.admin.Apply(t.Context(), objs, false)
	r.must(err)
	return r
}

func (r *dutyRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *dutyRig) open(role trust.Role, name string) *etcd.Directory {
	d, err := etcd.Open(context.WithoutCancel(r.Context()), etcd.Config{
		Endpoints: r.member.Endpoints(), TLS: r.authority.Identity(role, name).EtcdTLS(), RequestTimeout: time.Minute,
	})
	r.must(err)
	r.Cleanup(func() { d.Close() })
	return d
}

func (r *dutyRig) node(name string) changes.Client {
	return changes.Client{Directory: r.open(trust.RoleServer, name)}
}

// refuses requires that an attempt fails for that reason, and changes no object.
func (r *dutyRig) refuses(because string, attempt func() error) {
	r.Helper()
	before, _, err := r.admin.List(r.Context(), "")
	r.must(err)
	if err := attempt(); err == nil || !strings.Contains(err.Error(), because) {
		r.Errorf("got %v, want a refusal with %q", err, because)
	}
	after, _, err := r.admin.List(r.Context(), "")
	r.must(err)
	if !slices.EqualFunc(before, after, func(a, b *directory.Object) bool { return proto.Equal(a, b) }) {
		r.Errorf("objects have changed in spite of %q", because)
	}
}

// mailboxesOf has one entry for each name.
func mailboxesOf(source, names string) *directoryv1.ImportRequest {
	req := &directoryv1.ImportRequest{Source: source, Prune: true}
	for name := range strings.FieldsSeq(names) {
		req.Entries = append(req.Entries, &directoryv1.ImportEntry{Id: name, Recipient: &directoryv1.Recipient{
			Addresses: []string{name + "@x.test"}, Type: &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: "reader"}},
		}})
	}
	return req
}

func (r *dutyRig) imports(node string, req *directoryv1.ImportRequest) func() error {
	return func() error {
		_, err := r.node(node).ImportSource(r.Context(), req)
		return err
	}
}

func TestDutyOfImporting(t *testing.T) {
	r := newDutyRig(t, dutyObjects, func(*member.Config) {})
	reader := r.node("reader")
	asAda := context.WithValue(t.Context(), directory.AuthorKey{}, directory.Author{Who: "ada"})
	for _, names := range []string{"a b c d", "a b c"} {
		if res, err := reader.ImportSource(asAda, mailboxesOf("corp", names)); err != nil || res.Hold != nil || len(res.Changes) == 0 {
			t.Fatalf("%s: %+v, %v", names, res, err)
		}
	}
	if log, err := r.admin.Log(t.Context(), 1); err != nil || log[0].GetWho() != "reader" || log[0].GetDeleted() != 1 {
		t.Errorf("the log has %v, %v", log, err)
	}

	r.refuses("other is not among the servers", r.imports("other", mailboxesOf("corp", "a b c e")))
	r.refuses("mx is not an inside server", r.imports("mx", mailboxesOf("corp", "a b c e")))
	r.refuses("hashed", r.imports("hashed", mailboxesOf("adopts", "e")))
	r.refuses("is paused", r.imports("reader", mailboxesOf("paused", "e")))
	r.refuses("not found", r.imports("reader", mailboxesOf("invented", "e")))
	r.refuses("would take over Recipient/boss", r.imports("reader", mailboxesOf("adopts", "boss")))
	quota := mailboxesOf("corp", "a b c")
	quota.Entries[0].Recipient.GetMailbox().Quota = &directoryv1.Quota{Count: 1}
	r.refuses("mailbox.quota", r.imports("reader", quota))
	r.refuses("no administrator has signed", func() error {
		_, err := reader.Directory.ImportSource(t.Context(), mailboxesOf("corp", "a b c e")) // past the member's service
		return err
	})

	// The stored source decides about adopt and maxRemoval, whatever the node says.
	greedy := mailboxesOf("corp", "a b c boss")
	greedy.Adopt = true
	greedy.Entries[0].Recipient.Addresses = []string{"a@x.test", "boss@x.test"}
	if res, err := reader.ImportSource(t.Context(), greedy); err != nil || len(res.Changes) > 0 || len(res.Notes) != 2 {
		t.Errorf("another recipient's address: %+v, %v", res, err)
	}
	if res, err := reader.ImportSource(t.Context(), mailboxesOf("adopts", "a")); err != nil || len(res.Changes) > 0 {
		t.Errorf("a recipient of another source: %+v, %v", res, err)
	}
	empty := mailboxesOf("corp", "")
	empty.MaxRemoval = 100
	res, err := reader.ImportSource(t.Context(), empty)
	if err != nil || res.Hold == nil {
		t.Fatalf("the removal of all: %+v, %v", res, err)
	}
	empty.Confirm = res.Hold.GetToken()
	r.refuses("only an administrator may confirm", r.imports("reader", empty))
}

func TestDutyOfRotatingKeys(t *testing.T) {
	r := newDutyRig(t, dutyObjects, func(*member.Config) {})
	in := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }
	type keys = map[string]*directoryv1.DKIMKey
	current := func(d *etcd.Directory) (*directory.Configuration, keys) {
		conf, err := d.Configuration(t.Context())
		r.must(err)
		all := keys{}
		for _, k := range conf.DKIMKeys() {
			all[k.Name] = proto.CloneOf(k.Spec)
		}
		return conf, all
	}
	// step has a node write the keys that edit returns.
	step := func(node string, edit func(old, next *directoryv1.DKIMKey) keys) func() error {
		return func() error {
			c := r.node(node)
			conf, all := current(c.Directory)
			return c.SetKeys(t.Context(), conf, edit(all["old"], all["next"]))
		}
	}
	seen := func(_, next *directoryv1.DKIMKey) keys {
		next.State = directory.KeySeen
		next.Since = in(0)
		next.Due = in(time.Hour)
		return keys{"next": next}
	}
	switches := func(old, next *directoryv1.DKIMKey) keys {
		old.State = directory.KeyRetired
		old.Since = in(0)
		old.Due = in(7 * 24 * time.Hour)
		next.State = directory.KeySigning
		next.Since = in(0)
		next.Due = ""
		return keys{"old": old, "next": next}
	}
	conf, _ := current(r.admin)
	r.must(r.admin.SetKeys(t.Context(), conf, keys{
		"old": {Domain: "x.test", Selector: "old", State: directory.KeySigning}, "next": {Domain: "x.test", Selector: "next", State: directory.KeyNext},
	}))
	_, made := current(r.admin)

	r.refuses("mx is not an inside server", step("mx", seen))
	r.refuses("hashed", step("hashed", seen))
	r.refuses("not its next one", step("reader", switches))
	r.refuses("another key", step("reader", func(old, next *directoryv1.DKIMKey) keys {
		next.PrivateKey = made["old"].GetPrivateKey()
		next.PublicKey = old.GetPublicKey()
		return seen(old, next)
	}))
	r.refuses("another key", step("reader", func(_, _ *directoryv1.DKIMKey) keys {
		return keys{"mine": {Domain: "x.test", Selector: "mine", State: directory.KeyNext}}
	}))
	r.refuses("not its next one", step("reader", func(_, _ *directoryv1.DKIMKey) keys { return keys{"old": nil} }))
	r.must(step("reader", seen)())
	r.refuses("not due yet", step("reader", switches))

	conf, all := current(r.admin)
	all["next"].Due = in(-time.Minute)
	r.must(r.admin.SetKeys(t.Context(), conf, keys{"next": all["next"]}))
	r.must(step("reader", switches)())
	if _, all = current(r.admin); all["next"].GetState() != directory.KeySigning || all["next"].GetPrivateKey() != made["next"].GetPrivateKey() ||
		all["old"].GetPrivateKey() != "" {
		t.Error("the administrator's successor does not sign, or the old private key is kept")
	}
	if _, all = current(r.node("reader").Directory); all["next"].GetPrivateKey() != "" {
		t.Error("a node that does not sign has the private key")
	}
}

func TestNoDutiesWhereNodesOnlyRead(t *testing.T) {
	for name, c := range map[string]struct {
		objects string
		edit    func(*member.Config)
	}{
		"--nodes-read-only": {strings.Replace(dutyObjects, "security: strict", "", 1), func(c *member.Config) { c.NodesReadOnly = true }},
		"--perimeter":       {dutyObjects, func(c *member.Config) { c.Perimeter.Servers = []string{"reader"} }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newDutyRig(t, c.objects, c.edit)
			if err := r.imports("reader", mailboxesOf("corp", "a"))(); !errors.As(err, new(protocol.UnsignedError)) {
				t.Errorf("got %#v", err)
			}
		})
	}
}

func TestNoProvisionalChangeWithoutASignature(t *testing.T) {
	r := newDutyRig(t, dutyObjects, func(*member.Config) {})
	objs, err := document.DecodeYAML(strings.NewReader("{kind: RoutingGroup, name: new}"), "test")
	r.must(err)
	r.refuses("no administrator has signed", func() error {
		_, _, _, err := r.node("reader").ApplyProvisionally(t.Context(), objs, time.Hour)
		return err
	})
}

func TestASessionNeverFallsBackToADirectWrite(t *testing.T) {
	r := newDutyRig(t, strings.Replace(dutyObjects, "security: strict", "", 1), func(c *member.Config) { c.Changes = nil })
	const method = directoryv1.DirectoryService_Delete_FullMethodName
	grant, err := r.authority.Identity(trust.RoleMember, "etcd").Grant(trust.Permit{Method: method}, trust.Name{Role: trust.RoleAdmin}, time.Now().Add(time.Hour))
	r.must(err)
	ctx := context.WithValue(metadata.AppendToOutgoingContext(t.Context(), trust.DelegationKey, string(grant)), trust.CallKey{}, &trust.Call{Method: method})
	r.refuses("unless a member of etcd checks them", func() error {
		_, _, err := r.node("reader").Delete(ctx, directory.KindDirectorySource, "paused", 0, false)
		return err
	})
}

func TestADryRunShowsWhatASessionMayNotDo(t *testing.T) {
	r := newDutyRig(t, dutyObjects, func(*member.Config) {})
	objs, err := document.DecodeYAML(strings.NewReader("{kind: Organization, name: o, spec: {security: off}}"), "test")
	r.must(err)
	call := &trust.Call{Method: directoryv1.DirectoryService_Apply_FullMethodName}
	r.must(call.Add(&directoryv1.ApplyRequest{Objects: objs, DryRun: true}))
	node := trust.Name{Organization: "default", Role: trust.RoleServer, Name: "reader"}
	for _, session := range []bool{false, true} {
		signed, err := r.authority.Identity(trust.RoleAdmin, "ada").Sign(trust.Permit{Node: node.String(), Method: call.Method, Session: session}, time.Now())
		r.must(err)
		ctx := context.WithValue(metadata.AppendToOutgoingContext(t.Context(), trust.DelegationKey, string(signed)), trust.CallKey{}, call)
		_, _, _, err = r.node("reader").Apply(ctx, objs, true)
		if !session {
			r.must(err)
		} else if err == nil || !strings.Contains(err.Error(), "may not take `security: strict`") {
			t.Errorf("got %v, want the refusal of a session", err)
		}
	}
}
