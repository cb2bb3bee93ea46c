package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const mxSettings = "/tasks/settings?kind=VirtualServer&name=mx"

func objectOf(t testing.TB, text string) *directoryv1.Object {
	t.Helper()
	objs, err := document.DecodeYAML(strings.NewReader(text), "test")
	if err != nil {
		t.Fatal(err)
	}
	return objs[0]
}

func (c *formsRig) put(texts ...string) *formsRig {
	for _, text := range texts {
		o := objectOf(c.t, text)
		o.Metadata.Guid = "00000000-0000-4000-8000-000000000002"
		c.stored[directory.KeyOf(o)] = o
	}
	return c
}

// holds checks the spec of a stored object.
func (c *formsRig) holds(text string) {
	c.t.Helper()
	want := objectOf(c.t, text)
	got := c.stored[directory.KeyOf(want)]
	want.Metadata = got.GetMetadata()
	if !proto.Equal(got, want) {
		c.t.Errorf("stored %v, want %v", got, want)
	}
}

// fill opens a form, types pairs of field and value, and asks for the review.
func (c *formsRig) fill(target string, pairs ...string) reply {
	form, _ := submitted(c.get(trust.RoleAdmin, target).is(http.StatusOK))
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	return c.post(c.role, target, form)
}

// placeOf says where an input is: "Group", "Group/Fold", or "Group/Fold (open)".
func placeOf(p reply, input string) (place string) {
	for n := range parsePage(p).Descendants() {
		if id, _ := attribute(n, "id"); id != "field-"+input {
			continue
		}
		for around := range n.Ancestors() {
			id, _ := attribute(around, "id")
			if title, ok := strings.CutPrefix(id, "group-"); ok {
				place = title + place
			}
			if around.Type == html.ElementNode && around.Data == "details" {
				place = "/" + strings.TrimSpace(around.FirstChild.FirstChild.Data)
				if _, open := attribute(around, "open"); open {
					place += " (open)"
				}
			}
		}
	}
	return place
}

func TestTheGroupsNameOnlyFieldsOfTheSchema(t *testing.T) {
	for _, kind := range directory.Kinds() {
		var named []string
		for _, g := range settingGroups(kind) {
			for _, c := range g.common {
				named = append(named, c.path)
			}
			for _, fold := range g.folds {
				named = append(named, strings.Fields(fold.paths)...)
			}
		}
		for i, path := range named {
			if e, err := document.Explain(kind + "." + path); err != nil || e.Path != kind+"."+path {
				t.Errorf("%s has no field %s: %v", kind, path, err)
			}
			if slices.Contains(named[:i], path) {
				t.Errorf("%s.%s has two places", kind, path)
			}
		}
	}
}

func TestEveryFieldOfTheSchemaHasOneInput(t *testing.T) {
	for _, kind := range []string{directory.KindVirtualServer, directory.KindSMTPConnector} {
		c := newFormsRig(t).put("{kind: " + kind + ", name: x}")
		_, inputs := submitted(c.get(trust.RoleAdmin, settingsLink(directory.Key{Kind: kind, Name: "x"})))
		var walk func(document.Explanation)
		walk = func(e document.Explanation) {
			path := strings.TrimPrefix(e.Path, kind+".")
			if e.Type == "list of groups" || path == "drainNote" || path == "ndrCopyHeadersOnly" {
				return
			}
			// The manual shows such a block as {}, or says what an empty one does.
			switched := e.Type == "group" && (strings.Contains(e.Text, "{}") || strings.Contains(e.Text, "an empty one"))
			n := len(slices.DeleteFunc(slices.Clone(inputs), func(name string) bool { return name != settingPrefix+path }))
			if want := len(e.Fields) == 0 || switched; n > 1 || want != (n == 1) {
				t.Errorf("%s has %d inputs", e.Path, n)
			}
			for _, below := range e.Fields {
				walk(below)
			}
		}
		schema, err := document.Explain(kind)
		if err != nil {
			t.Fatal(err)
		}
		walk(schema)
	}
}

func TestAVirtualServerShowsADozenSettingsFirst(t *testing.T) {
	c := newFormsRig(t).put("{kind: VirtualServer, name: mx, spec: {server: mail, retry: {first: 5m}, rateLimits: [{per: client, connections: 9}]}}")
	p := c.get(trust.RoleAdmin, mxSettings).has("Message size limit <code>limits.maxMessageSize</code>",
		"Retry intervals <small><b>Set:</b> retry.first</small>", "<b>Set:</b> rateLimits", "<summary>Logging</summary>").lacks("<details open")
	_, inputs := submitted(p)
	first := map[string]int{}
	for _, input := range inputs {
		if place := placeOf(p, input); place != "" && !strings.Contains(place, "/") {
			first[place]++
		}
	}
	if got := fmt.Sprint(first); got != "map[Access:3 Delivery:2 General:4 Messages:3]" {
		t.Errorf("the groups show %s", got)
	}
	for path, want := range map[string]string{"greeting": "General/More settings", "limits.timeout": "General/Connection limits and timeouts",
		"limits.maxAuthFailures": "Access/Authentication", "tls.acme.email": "Access/TLS and certificates"} {
		if got := placeOf(p, settingPrefix+path); got != want {
			t.Errorf("%s is in %s, want %s", path, got, want)
		}
	}
}

func TestAFoldOpensForItsError(t *testing.T) {
	for _, tc := range []struct{ input, typed, refusal, place string }{
		{"set.retry.first", "soon", "", "Delivery/Retry intervals (open)"},
		{"set.tls.keyFile", "", "tls.keyFile: is missing", "Access/TLS and certificates (open)"},
		{"set.api.bindings", ":8587", "api: needs passwords", "General/More settings (open)"},
	} {
		c := newFormsRig(t)
		c.judge = func(directory.Change) error {
			return status.Error(codes.InvalidArgument, "VirtualServer/mx: "+tc.refusal)
		}
		p := c.fill(mxSettings, tc.input, tc.typed).is(http.StatusBadRequest).has(`id="about-` + tc.input + `"><p class="field-problem`)
		if got := placeOf(p, tc.input); got != tc.place || strings.Count(p.body, "<details open") != 1 {
			t.Errorf("%s is in %s, want %s as the only open fold", tc.input, got, tc.place)
		}
	}
}

func TestABlockThatActsWhileEmptyHasASwitch(t *testing.T) {
	c := newFormsRig(t)
	change := func(says, spec string, typed ...string) {
		t.Helper()
		c.send(mxSettings, c.fill(mxSettings, typed...).has(says)).is(http.StatusSeeOther)
		c.holds("{kind: VirtualServer, name: mx, spec: {server: mail" + spec + "}}")
	}
	change("oldDevices is turned on. Allows what old printers", ", oldDevices: {tls: true}", "set.oldDevices.tls", "true")
	c.fill(mxSettings, "set.oldDevices", "", "set.oldDevices.senderDomain", "a.test").is(http.StatusBadRequest).has("also turns oldDevices off")
	change("oldDevices.tls is turned off", ", oldDevices: {}", "set.oldDevices.tls", "")
	change("oldDevices is turned off", "", "set.oldDevices", "")
	change("Message size limit (limits.maxMessageSize) changes from the default to 25MB", ", limits: {maxMessageSize: 25MB}", "set.limits.maxMessageSize", "25 mb")
	change("from 25MB to 80MB", ", limits: {maxMessageSize: 80MB}", "set.limits.maxMessageSize", "80MB")
	change("from 80MB to the default", "", "set.limits.maxMessageSize", "")
}

func TestARaisedSizeLimitNamesTheLowerOnes(t *testing.T) {
	const organization, internet = "/tasks/settings?kind=Organization", "/tasks/settings?kind=SMTPConnector&name=internet"
	c := newFormsRig(t).put("{kind: Organization, name: example, spec: {maxMessageSize: 50MiB}}",
		"{kind: VirtualServer, name: mx, spec: {server: mail, limits: {maxMessageSize: 5MB}}}",
		"{kind: VirtualServer, name: bulk, spec: {server: mail, limits: {maxSessionSize: 60MB}}}",
		"{kind: SMTPConnector, name: internet, spec: {preset: microsoft365-hve}}",
		"{kind: SMTPConnector, name: old, spec: {disabled: true, restrictions: {maxMessageSize: 1MB}}}")
	c.get(trust.RoleAdmin, mxSettings).has("Organization/example also limits all mail to 50MiB", "SMTPConnector/internet also limits")
	for _, tc := range []struct{ target, input, typed, lower string }{
		{mxSettings, "limits.maxMessageSize", "1MB", ""},
		{mxSettings, "limits.maxMessageSize", "10MiB", ""},
		{mxSettings, "fqdn", "mx.test", ""},
		{mxSettings, "limits.maxMessageSize", "", "SMTPConnector/internet"},
		{mxSettings, "limits.maxMessageSize", "100MB", "Organization/example SMTPConnector/internet"},
		{organization, "maxMessageSize", "40MB", ""},
		{organization, "maxMessageSize", "100MB", "VirtualServer/bulk VirtualServer/mx SMTPConnector/internet"},
		{internet, "restrictions.maxMessageSize", "20MB", "VirtualServer/mx"},
	} {
		p := c.fill(tc.target, settingPrefix+tc.input, tc.typed).is(http.StatusOK).has(`name="seen"`)
		for _, object := range []string{"Organization/example", "VirtualServer/bulk", "VirtualServer/mx", "SMTPConnector/internet", "SMTPConnector/old"} {
			if warns := strings.Contains(p.body, object+" still limits"); warns != strings.Contains(tc.lower, object) {
				t.Errorf("%v: the warning of %s is %v", tc, object, warns)
			}
		}
	}
	done := c.send(mxSettings, c.fill(mxSettings, "set.limits.maxMessageSize", "100MB")).is(http.StatusSeeOther)
	if to := done.header.Get("Location"); to != "/tasks/settings?kind=Organization&name=example&applied=20" {
		t.Errorf("the browser is sent to %s", to)
	}
}

func TestANewConnectorNeedsANameADomainAndAHost(t *testing.T) {
	c := newFormsRig(t).put("{kind: RoutingGroup, name: a}", "{kind: RoutingGroup, name: london}", "{kind: Server, name: london-1, spec: {routingGroup: london}}")
	c.send(newConnectorAddress, c.fill(newConnectorAddress, "connector", "partner", "set.addressSpaces", "partner.example", "set.smartHosts", "mx.partner.example").
		has("The new connector partner sends mail for partner.example to mx.partner.example.")).is(http.StatusSeeOther)
	c.holds("{kind: SMTPConnector, name: partner, spec: {routingGroup: london, addressSpaces: [partner.example], smartHosts: [mx.partner.example]}}")

	p := c.fill(newConnectorAddress, "connector", "shop", "set.addressSpaces", "shop.example\r\n*.shop.example;3", "cost", "500", "set.tls", "verified",
		"set.smartHosts", "192.0.2.1\r\n192.0.2.2:587\r\n2001:db8::1\r\n[2001:db8::2]:587", "set.routingGroup", "a", "set.schedule", "never")
	p = c.send(newConnectorAddress, p.is(http.StatusBadRequest).has("is not a cost"), "cost", "10").is(http.StatusOK)
	if len(c.stored) != len(newFormsRig(t).stored)+4 {
		t.Error("the connector was stored before it was agreed to")
	}
	c.send(newConnectorAddress, p).is(http.StatusSeeOther)
	c.holds(`{kind: SMTPConnector, name: shop, spec: {routingGroup: a, addressSpaces: ["shop.example;10", "*.shop.example;3"], tls: verified, schedule: never,
  smartHosts: ["[192.0.2.1]", "[192.0.2.2]:587", "[2001:db8::1]", "[2001:db8::2]:587"]}}`)

	c.fill(newConnectorAddress).is(http.StatusBadRequest).
		has(`id="about-connector"><p class="field-problem`, `id="about-set.addressSpaces"><p class="field-problem`)
	c.fill(newConnectorAddress, "connector", hostile, "set.addressSpaces", hostile).isInert()
}

func TestANewConnectorReplacesNone(t *testing.T) {
	const theirs = "{kind: SMTPConnector, name: partner, spec: {addressSpaces: [theirs.example]}}"
	typed := []string{"connector", "partner", "set.addressSpaces", "partner.example"}
	c := newFormsRig(t)
	p := c.fill(newConnectorAddress, typed...).is(http.StatusOK)
	c.beforeSave = func() { c.put(theirs) }
	c.send(newConnectorAddress, p).is(http.StatusBadRequest).has("SMTPConnector/partner exists already")
	c.fill(newConnectorAddress, typed...).is(http.StatusBadRequest).has("SMTPConnector/partner exists already", "\npartner.example</textarea>")
	c.holds(theirs)
}

func TestOnlyAdministratorsReachTheSettings(t *testing.T) {
	c := newFormsRig(t)
	for _, page := range []string{"/tasks", "/configuration", "/configuration?kind=SMTPConnector"} {
		c.get(trust.RoleAdmin, page).has(`href="` + newConnectorAddress + `"`)
	}
	agreed := map[string]reply{
		mxSettings:                          c.fill(mxSettings, "set.fqdn", "new.test"),
		newConnectorAddress:                 c.fill(newConnectorAddress, "connector", "partner", "set.addressSpaces", "partner.example"),
		"/tasks/settings?kind=Organization": {},
	}
	asked := len(c.api.asked(directoryv1.DirectoryService_ApplyAll_FullMethodName))
	for _, c.role = range []trust.Role{trust.RoleViewer, trust.RoleHelpDesk, trust.RoleOperator} {
		for _, page := range []string{"/tasks", "/configuration", "/configuration?kind=SMTPConnector", "/configuration/object?kind=VirtualServer&name=mx"} {
			c.get(c.role, page).is(http.StatusOK).lacks(settingsPath)
		}
		for target, review := range agreed {
			c.get(c.role, target).is(http.StatusForbidden)
			c.send(target, review).is(http.StatusForbidden)
		}
	}
	if len(c.api.asked(directoryv1.DirectoryService_ApplyAll_FullMethodName)) != asked {
		t.Error("the node was asked for a change")
	}
	for _, kind := range slices.DeleteFunc(directory.Kinds(), func(kind string) bool { return !holdsSecret(kind) }) {
		c.get(trust.RoleAdmin, settingsLink(directory.Key{Kind: kind, Name: "ann"})).is(http.StatusBadRequest)
	}
}

func TestSettingsOfAnObjectFromAFile(t *testing.T) {
	c := newFormsRig(t)
	c.file = &directoryv1.File{Name: "relay.yaml"}
	review := c.fill(mxSettings, "set.fqdn", "new.test").is(http.StatusOK).has("comes from the file relay.yaml")
	c.file.Mounted = true
	c.get(trust.RoleAdmin, mxSettings).has("mounted file relay.yaml").lacks(`name="set.`)
	c.send(mxSettings, review).is(http.StatusBadRequest).has("mounted file relay.yaml")
	c.holds("{kind: VirtualServer, name: mx, spec: {server: mail}}")
}
