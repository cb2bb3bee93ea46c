package console

import (
	"cmp"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const formsOffice = `
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: Server, name: mail, spec: {routingGroup: a, fqdn: mail.example.test}}
---
{kind: VirtualServer, name: mx, spec: {server: mail}}
---
{kind: RoutingGroupConnector, name: a-b, spec: {sourceGroup: a, targetGroup: b, cost: 10, localBridgeheads: [mail]}}
---
{kind: Recipient, name: ann, spec: {addresses: [a.berg@example.test], mailbox: {homeServer: mail}}}
---
{kind: Account, name: ann}
---
{kind: DirectorySource, name: corp}
---
{kind: Recipient, name: lee, source: {name: corp}, spec: {addresses: [lee@example.test], mailbox: {homeServer: mail}}}
---
{kind: Recipient, name: staff, source: {name: corp}, spec: {addresses: [staff@example.test], group: {members: [lee]}}}
`

// formsRig is a configuration whose objects are merged by the rules of the real one.
type formsRig struct {
	*rig
	api        *fake
	stored     map[directory.Key]*directoryv1.Object
	file       *directoryv1.File
	beforeSave func() // runs between the last dry run and the change
	down       bool
	role       trust.Role                   // of the person who sends forms
	judge      func(directory.Change) error // stands for the member of etcd
}

func newFormsRig(t *testing.T) *formsRig {
	objs, err := document.DecodeYAML(strings.NewReader(formsOffice), "office")
	if err != nil {
		t.Fatal(err)
	}
	// A review waits until the node has the objects' revisions.
	f := newFake().set(nodev1.NodeService_Status_FullMethodName, &nodev1.StatusResponse{DirectoryRevision: 20})
	c := &formsRig{rig: newRig(t, f), api: f, stored: map[directory.Key]*directoryv1.Object{}, beforeSave: func() {},
		role: trust.RoleAdmin, judge: func(directory.Change) error { return nil }}
	for _, o := range objs {
		o.Metadata.Revision = 1
		o.Metadata.Guid = "00000000-0000-4000-8000-000000000001"
		c.stored[directory.KeyOf(o)] = o
	}
	respond(f, directoryv1.DirectoryService_List_FullMethodName, func(req *directoryv1.ListRequest) (*directoryv1.ListResponse, error) {
		part := &directoryv1.GetResponse{File: c.file, FromCatalog: c.down}
		for key, o := range c.stored {
			if key.Kind == req.GetGet().GetKind() && key.Name == cmp.Or(req.GetGet().GetName(), key.Name) && c.fits(o, req.GetPage()) {
				part.Objects = append(part.Objects, o)
			}
		}
		slices.SortFunc(part.Objects, func(a, b *directoryv1.Object) int {
			return cmp.Compare(a.GetMetadata().GetName(), b.GetMetadata().GetName())
		})
		return &directoryv1.ListResponse{Part: part}, nil
	})
	respond(f, directoryv1.DirectoryService_ApplyAll_FullMethodName, func(req *directoryv1.ApplyAllRequest) (*directoryv1.ApplyAllResponse, error) {
		if !req.GetPart().GetDryRun() {
			c.beforeSave()
		}
		resp := &directoryv1.ApplyResponse{Revision: 20}
		for _, o := range req.GetPart().GetObjects() {
			ch, err := directory.Merge(o, c.stored[directory.KeyOf(o)])
			if err != nil {
				return nil, status.Error(codes.InvalidArgument, err.Error())
			}
			if err := c.judge(ch); err != nil {
				return nil, err
			}
			if !req.GetPart().GetDryRun() {
				c.stored[ch.Key()] = ch.At(20).After
			}
			shown := &directoryv1.Change{Action: ch.Action, Before: proto.CloneOf(ch.Before), After: proto.CloneOf(ch.After)}
			directory.HideSecrets(shown.After)
			resp.Changes = append(resp.Changes, shown)
		}
		return &directoryv1.ApplyAllResponse{Part: resp}, nil
	})
	return c
}

// send posts what a browser would, after the person has typed pairs of field and value.
func (c *formsRig) send(target string, p reply, pairs ...string) reply {
	form := url.Values{}
	controls := regexp.MustCompile(`<(?:input|button)[^>]* name="([^"]*)" value="([^"]*)"[^>]*>|<textarea name="([^"]*)"[^>]*>\n([^<]*)`)
	for _, m := range controls.FindAllStringSubmatch(p.body, -1) {
		if m[1] != "back" && (!strings.Contains(m[0], "checkbox") || strings.Contains(m[0], " checked")) {
			form.Set(m[1]+m[3], html.UnescapeString(m[2]+m[4]))
		}
	}
	for _, m := range regexp.MustCompile(`<select name="([^"]*)"[^\n]*?<option value="([^"]*)" selected`).FindAllStringSubmatch(p.body, -1) {
		form.Set(m[1], html.UnescapeString(m[2]))
	}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	return c.post(c.role, target, form)
}

func TestFormsNeedAnAdministrator(t *testing.T) {
	c := newFormsRig(t)
	c.get(trust.RoleOperator, "/tasks").has("needs the role admin", "Add a person", "/tasks/dns").lacks("/tasks/person")
	c.get(trust.RoleViewer, "/tasks/dns").is(http.StatusOK).has("10 mail.example.test.", "v=spf1", "_dmarc.example.test")
	for _, g := range taskGroups() {
		for _, task := range g.Tasks {
			if strings.HasPrefix(task.Path, "/tasks/") && !task.ForAll {
				c.post(trust.RoleOperator, task.Path, nil).is(http.StatusForbidden)
			}
		}
	}
}

func TestNoMXRecordForAnInsideRelay(t *testing.T) {
	for _, v := range []*directoryv1.VirtualServer{
		{Relay: &directoryv1.RelayPolicy{Only: true}},
		{ConnectionControl: &directoryv1.ConnectionControl{Only: true}},
		{Bindings: []string{"127.0.0.1:25", ":2525"}},
	} {
		c := newFormsRig(t)
		proto.Merge(c.stored[directory.Key{Kind: directory.KindVirtualServer, Name: "mx"}].GetVirtualServer(), v)
		c.get(trust.RoleViewer, "/tasks/dns").has("None of your servers is set up", "If Postroad is to receive it").
			lacks("10 mail.example.test.", "v=spf1", "Before you publish")
		c.send("/tasks/domain", reply{}, "domain", "example.org").has("no MX record can point to Postroad").lacks("shows the DNS records")
	}
}

func TestOnARelayTheMailboxIsAtTheProvider(t *testing.T) {
	for name, tc := range map[string]struct {
		shared, mailboxes, internet bool
		relay                       bool
	}{
		"a relay":                   {shared: true, relay: true},
		"a relay with a mailbox":    {shared: true, mailboxes: true, relay: true},
		"a gateway":                 {shared: true, internet: true, relay: true},
		"a mail server that shares": {shared: true, mailboxes: true, internet: true},
		"an inside mail server":     {mailboxes: true},
	} {
		c := newFormsRig(t)
		c.stored[directory.Key{Kind: directory.KindRecipientPolicy, Name: "default"}].GetRecipientPolicy().Domains[0].Shared = tc.shared
		c.stored[directory.Key{Kind: directory.KindVirtualServer, Name: "mx"}].GetVirtualServer().Relay = &directoryv1.RelayPolicy{Only: !tc.internet}
		if !tc.mailboxes {
			maps.DeleteFunc(c.stored, func(key directory.Key, _ *directoryv1.Object) bool { return key.Kind == directory.KindRecipient })
		}
		do := func(target string, typed ...string) {
			review := c.send(target, c.get(trust.RoleAdmin, target), typed...).is(http.StatusOK)
			c.send(target, review).is(http.StatusSeeOther)
		}
		do("/tasks/person", "address", "bo@example.test")
		do("/tasks/domain", "domain", "second.test")
		person := c.stored[directory.Key{Kind: directory.KindRecipient, Name: "bo"}].GetRecipient()
		domain := c.stored[directory.Key{Kind: directory.KindRecipientPolicy, Name: "default"}].GetRecipientPolicy().Domains[1]
		if directory.IsRelayRecipient(person) != tc.relay || domain.GetShared() != tc.relay {
			t.Errorf("%s: the forms make %v and %v", name, person, domain)
		}
	}
}

func TestANewGroupDoesNotGetTheNameOfAnAccount(t *testing.T) {
	c := newFormsRig(t)
	c.stored[directory.Key{Kind: directory.KindAccount, Name: "shop"}] = newAccount("shop", "")
	c.send("/tasks/group", reply{}, "group", "shop@example.test", "new", "true", "add", "ann").is(http.StatusOK).has("shop@example.test then has 1")
}

func TestFormsPutProblemsAtTheField(t *testing.T) {
	for _, tc := range []struct {
		task, field, problem string
		typed                []string
	}{
		{"person", "address", "not a mail address", []string{"address", hostile, "server", "mail"}},
		{"person", "name", "Recipient/ann exists already", []string{"address", "ann@example.test", "server", "mail"}},
		{"person", "server", "not among the choices", []string{"address", "bo@example.test", "server", "gone"}},
		{"alias", "alias", "not one of your domains", []string{"recipient", "a.berg@example.test", "alias", "ann@example.org"}},
		{"alias", "recipient", "if it fits: ann", []string{"recipient", "berg", "alias", "info"}},
		{"group", "remove", "imported from corp", []string{"group", "staff", "remove", "lee"}},
		{"group", "group", "not a distribution group", []string{"group", "ann", "add", "lee"}},
		{"group", "group", "tick “Create a new distribution group", []string{"group", "sales@example.test", "add", "lee"}},
		{"password", "account", "LDAP directory corp", []string{"account", "lee", "password", "long enough, really"}},
		{"lock", "account", "imported from corp", []string{"account", "lee"}},
		{"sender", "sender", "neither an address nor a domain", []string{"sender", "x or size > 0", "action", "hold"}},
		{"domain", "domain", "already", []string{"domain", "EXAMPLE.test"}},
		{"cost", "cost", "from 1 to 100", []string{"connector", "RoutingGroupConnector/a-b", "cost", "0"}},
	} {
		p := newFormsRig(t).send("/tasks/"+tc.task, reply{}, tc.typed...).is(http.StatusBadRequest).lacks("<img src=x", `name="seen"`)
		if !regexp.MustCompile(`id="about-` + tc.field + `"><p class="field-problem[^<]*` + tc.problem).MatchString(p.body) {
			t.Errorf("%v: the field lacks its problem:\n%s", tc, p.body)
		}
	}
}

func TestFormsCarryAPasswordUnseen(t *testing.T) {
	const target, password = "/tasks/password", " plum tree 4711 "
	c := newFormsRig(t)
	p := c.send(target, reply{}, "account", "nobody", "password", password).is(http.StatusBadRequest).lacks("plum")
	c.down = true
	p = c.send(target, p, "account", "a.berg@example.test").has("etcd does not answer").lacks("plum")
	c.down = false
	p = c.send(target, p).is(http.StatusOK).has("Account/ann").lacks("plum")
	newFormsRig(t).send(target, p).is(http.StatusBadRequest).has("Type it again")
	c.send(target, p).is(http.StatusSeeOther)
	if !directory.VerifyPassword(c.stored[directory.Key{Kind: "Account", Name: "ann"}].GetAccount().GetKeys(), password) {
		t.Error("the account has another password")
	}
}

func TestANewPersonReplacesNobody(t *testing.T) {
	c := newFormsRig(t)
	key := directory.Key{Kind: "Recipient", Name: "bo"}
	p := c.send("/tasks/person", reply{}, "address", "bo@example.test", "server", "mail").is(http.StatusOK)
	theirs := configRecipient("bo", "Another Bo", 9)
	c.beforeSave = func() { c.stored[key] = theirs }
	c.send("/tasks/person", p).has("Recipient/bo exists already")
	if c.stored[key] != theirs {
		t.Error("the other person was replaced")
	}
}

func TestSettingsKeepTheChangesOfOthers(t *testing.T) {
	const target = "/tasks/settings?kind=RoutingGroupConnector&name=a-b"
	c := newFormsRig(t)
	key := directory.Key{Kind: "RoutingGroupConnector", Name: "a-b"}
	others := func(cost int32) {
		c.stored[key].GetRoutingGroupConnector().Cost = cost
		c.stored[key].Metadata.Revision = int64(cost)
	}
	opened := c.get(trust.RoleAdmin, target).is(http.StatusOK)
	c.send(target, opened).has("Nothing would change")
	others(11)
	c.send(target, c.send(target, opened, "set.cost", "12").has("Somebody else has changed this to “11”")).is(http.StatusOK).has("cost: 12")
	p := c.send(target, opened, "set.disabled", "true").is(http.StatusOK)
	others(13)
	c.send(target, c.send(target, p).is(http.StatusConflict)).is(http.StatusSeeOther)
	if got := c.stored[key].GetRoutingGroupConnector(); got.GetCost() != 13 || !got.GetDisabled() {
		t.Errorf("stored %v", got)
	}
}

func TestSettingsKeepTheFieldsThatStayUntouched(t *testing.T) {
	for _, c := range []struct{ kind, spec, field string }{
		{"Server", "publicAddresses: [192.0.2.25], formerNames: [old.test], localSenders: [{user: spamd, sendAs: ['*'], scanner: inbound}]", "fqdn"},
		{"VirtualServer", "rateLimits: [{per: client, connections: 9}], checks: [{refuse: [listed-client], zones: [{zone: a.test, weight: -2}]}]", "fqdn"},
		{"MailRule", "match: size > 1, action: redirect, to: 'unix:/run/scan'", "reason"},
	} {
		object := func(more string) *directoryv1.Object {
			objs, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf("{kind: %s, name: x, spec: {%s%s}}", c.kind, c.spec, more)), "test")
			if err != nil {
				t.Fatal(err)
			}
			return objs[0]
		}
		r := newFormsRig(t)
		key := directory.Key{Kind: c.kind, Name: "x"}
		target := link("/tasks/settings", "kind", c.kind, "name", "x")
		r.stored[key] = object("")
		reviewed := r.send(target, r.get(trust.RoleAdmin, target).is(http.StatusOK), "set."+c.field, "new.test").is(http.StatusOK)
		r.send(target, reviewed).is(http.StatusSeeOther)
		got, want := r.stored[key], object(", "+c.field+": new.test")
		want.Metadata = got.GetMetadata()
		if !proto.Equal(got, want) {
			t.Errorf("stored %v, want %v", got, want)
		}
	}
}

func TestEveryKindHasItsSettings(t *testing.T) {
	c := newFormsRig(t)
	for _, kind := range slices.DeleteFunc(directory.Kinds(), holdsSecret) {
		o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: kind, Name: "x"}}
		o.ProtoReflect().Mutable(directory.SpecField(kind))
		c.stored[directory.KeyOf(o)] = o
		target := link("/tasks/settings", "kind", kind, "name", "x")
		c.send(target, c.get(trust.RoleAdmin, target).is(http.StatusOK)).is(http.StatusOK).has("Nothing would change")
	}
}

func TestFormsAndMountedFiles(t *testing.T) {
	c := newFormsRig(t)
	c.file = &directoryv1.File{Name: "people.yaml", Mounted: true}
	c.send("/tasks/alias", reply{}, "recipient", "ann", "alias", "info").is(http.StatusBadRequest).has("mounted file people.yaml")
	c.send("/tasks/password", reply{}, "account", "ann", "password", "plum tree 4711").is(http.StatusBadRequest).has("mounted file people.yaml")
	c.send("/tasks/lock", reply{}, "account", "ann").is(http.StatusOK).has("disabled: true", "could not be reached")
	c.send("/tasks/domain", reply{}, "domain", "example.org").is(http.StatusOK).has("RecipientPolicy/example.org")
}

func TestALargeGroupMakesASmallPage(t *testing.T) {
	c := newFormsRig(t)
	g := c.stored[directory.Key{Kind: "Recipient", Name: "staff"}].GetRecipient().GetGroup()
	for i := range 5000 {
		g.Members = append(g.Members, fmt.Sprint("user", i))
	}
	p := c.get(trust.RoleAdmin, "/tasks/group?group=staff").has("5001 members").lacks("user4999")
	c.send("/tasks/group?group=staff", p, "add", "ann").is(http.StatusOK).has("- ann</ins>").lacks("user2500")
}

func TestAnAliasTakesNamesAsPeopleSayThem(t *testing.T) {
	c := newFormsRig(t)
	call := func(name string) {
		c.stored[directory.Key{Kind: "Recipient", Name: name}].GetRecipient().DisplayName = "Ann Berg"
	}
	call("ann")
	for _, alias := range []string{"info", "info@"} {
		c.send("/tasks/alias", reply{}, "recipient", "Ann Berg", "alias", alias).is(http.StatusOK).has("Mail for info@example.test goes to a.berg@example.test")
	}
	call("lee")
	c.send("/tasks/alias", reply{}, "recipient", "Ann Berg", "alias", "info").is(http.StatusBadRequest).has("Several people are called")
}

func TestTheGroupFormListsAndCreatesGroups(t *testing.T) {
	c := newFormsRig(t)
	c.get(trust.RoleAdmin, "/tasks/group").has(`href="/tasks/group?group=staff"`).lacks("group=ann")
	c.send("/tasks/group", reply{}, "group", "sales@example.test", "new", "true", "add", "ann").has("A new distribution group is created", "Create the distribution group sales")
	c.send("/tasks/group", reply{}, "group", "staff", "add", "ann").is(http.StatusOK).lacks("is created")
}

func TestAChannelForMail(t *testing.T) {
	c := newFormsRig(t)
	p := c.send("/tasks/channel", c.get(trust.RoleAdmin, "/tasks/channel"), "to", "a@example.net, b@example.net").is(http.StatusOK)
	c.send("/tasks/channel", p).is(http.StatusSeeOther)
	got := c.stored[directory.Key{Kind: directory.KindChannel, Name: "mail"}].GetChannel()
	if got.GetType() != directoryv1.ChannelType_CHANNEL_TYPE_MAIL || !slices.Equal(got.GetTo(), []string{"a@example.net", "b@example.net"}) {
		t.Errorf("stored %v", got)
	}
}
