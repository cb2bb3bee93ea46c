package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const oneSite = `
{kind: Organization, name: example, spec: {secondCopy: {mode: prefer}}}
---
{kind: RoutingGroup, name: paris}
---
{kind: RoutingGroup, name: empty}
---
{kind: Server, name: a, spec: {routingGroup: paris, fqdn: a.example.test}}
---
{kind: Server, name: b, spec: {routingGroup: paris, fqdn: b.example.test}}
---
{kind: VirtualServer, name: mx, spec: {routingGroup: paris}}
`

func siteWith(t *testing.T, more ...string) []*directory.Object {
	t.Helper()
	objs, err := document.DecodeYAML(strings.NewReader(strings.Join(append([]string{oneSite}, more...), "\n---\n")), "test")
	if err != nil {
		t.Fatal(err)
	}
	return objs
}

func siteConfiguration(t *testing.T, more ...string) *directory.Configuration {
	t.Helper()
	objs, err := directory.Overlay(nil, siteWith(t, more...))
	if err != nil {
		t.Fatal(err)
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

func serverWith(name, fields string) string {
	return fmt.Sprintf("{kind: Server, name: %s, spec: {routingGroup: paris, fqdn: %[1]s.example.test, %s}}", name, fields)
}

func TestWhichServersAVirtualServerOfAGroupCovers(t *testing.T) {
	for name, c := range map[string]struct{ more, want string }{
		"a further server":        {serverWith("c", ""), "mx on a, mx on b, mx on c"},
		"the perimeter":           {serverWith("c", "perimeter: true"), "mx on a, mx on b"},
		"hashed recipients":       {serverWith("c", "hashedRecipients: true"), "mx on a, mx on b"},
		"another group":           {"{kind: Server, name: c, spec: {routingGroup: empty, fqdn: c.example.test}}", "mx on a, mx on b"},
		"an own one on the port":  {`{kind: VirtualServer, name: own, spec: {server: b, bindings: ["192.0.2.1:25"]}}`, "mx on a, own on b"},
		"an own one elsewhere":    {`{kind: VirtualServer, name: own, spec: {server: b, bindings: [":26"]}}`, "mx on a, mx on b, own on b"},
		"an own one with clients": {`{kind: VirtualServer, name: own, spec: {server: b, clients: [192.0.2.7]}}`, "mx on a, mx on b, own on b"},
	} {
		var got []string
		for _, v := range siteConfiguration(t, c.more).VirtualServers() {
			got = append(got, v.Name+" on "+v.Spec.GetServer())
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %s", name, got, c.want)
		}
	}
}

func TestEachServerSeesTheVirtualServerOfItsGroupAsItsOwn(t *testing.T) {
	conf := siteConfiguration(t,
		`{kind: VirtualServer, name: out, spec: {routingGroup: paris, bindings: [":26"], ndrCopyTo: x@example.net, tls: {acme: {agreeToTerms: true}}}}`,
		`{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: ["*"], localBridgeheads: [a, b/out]}}`)
	connector, _ := conf.SMTPConnector("internet")
	out, named := conf.SendsOver(connector.GUID, "b")
	if usual, _ := conf.SendsOver(connector.GUID, "a"); !named || out.Name != "out" || usual.Name != "mx" {
		t.Errorf("a sends as %q, and b as %q", usual.Name, out.Name)
	}
	if got := conf.Undeliverable("a", out.GUID).NDRCopyTo; got != "x@example.net" {
		t.Errorf("bounces are copied to %q", got)
	}
	if got := fmt.Sprint(conf.ACMEServers("b.example.test")); got != "[b]" {
		t.Errorf("the certificate of b is for %s", got)
	}
	for _, o := range conf.Objects() {
		if o.GetVirtualServer().GetServer() != "" {
			t.Errorf("%s is no longer as it was written", directory.KeyOf(o))
		}
	}
}

func TestRulesForVirtualServersOfAGroup(t *testing.T) {
	listener := func(name, fields string) string {
		return fmt.Sprintf("{kind: VirtualServer, name: %s, spec: {%s}}", name, fields)
	}
	for want, more := range map[string][]string{
		"cannot be combined with server":   {listener("x", `routingGroup: paris, server: a, bindings: [":26"]`)},
		"RoutingGroup/rome does not exist": {listener("x", "routingGroup: rome")},
		"is taken by VirtualServer/mx":     {listener("x", "routingGroup: paris")},
		"is taken by VirtualServer/x":      {listener("x", "routingGroup: empty"), listener("z", "routingGroup: empty")},
		"hopCount":                         {listener("x", "routingGroup: empty, hopCount: 1")},
		"the API cannot share a port":      {listener("x", `server: b, bindings: [":26"], api: {bindings: [":25"]}`)},
		"which is this server itself":      {listener("x", `routingGroup: paris, bindings: [":26"], smartHost: b.example.test`)},
		"does not cover Server/c":          {serverWith("c", "perimeter: true"), `{kind: SMTPConnector, name: i, spec: {routingGroup: paris, addressSpaces: ["*"], localBridgeheads: [c/mx]}}`},
	} {
		if got := directory.Validate(siteWith(t, more...)); len(got) != 1 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("want one problem with %q, got %v", want, got)
		}
	}
	for want, more := range map[string]string{
		"leaves out Server/c, which is in the perimeter":   serverWith("c", "perimeter: true"),
		"leaves out Server/b, whose own VirtualServer/own": listener("own", "server: b"),
	} {
		if got := fmt.Sprint(directory.Warnings(siteWith(t, more))); !strings.Contains(got, want) {
			t.Errorf("want a warning with %q, got %s", want, got)
		}
	}
}

func TestAServerThatLeaves(t *testing.T) {
	drained := func(name, reason string) string {
		return serverWith(name, "drain: hard, drainNote: {reason: "+reason+"}")
	}
	conf := siteConfiguration(t, drained("c", directory.ReasonLeaving), drained("d", directory.ReasonClosing), drained("e", "new disks"),
		serverWith("f", "perimeter: true"))
	names := func(of func(directory.GUID) []directory.Server, server string) (list string) {
		s, _ := conf.Server(server)
		for _, other := range of(s.GUID) {
			list += other.Name
		}
		return list
	}
	for server, want := range map[string]string{"a": "", "c": "abe", "d": "abe", "e": ""} {
		if got := names(conf.Heirs, server); got != want {
			t.Errorf("the heirs of %s are %q, want %q", server, got, want)
		}
	}
	for server, want := range map[string]string{"c": "RUN_STATE_UNSPECIFIED", "d": "RUN_STATE_STOPPED", "e": "RUN_STATE_UNSPECIFIED"} {
		if v, _ := conf.VirtualServerOn(server, "mx"); v.Spec.GetState().String() != want {
			t.Errorf("mx on %s is %s, want %s", server, v.Spec.GetState(), want)
		}
	}
	conf = siteConfiguration(t, "{kind: Server, name: c, spec: {routingGroup: empty, fqdn: c.example.test}}",
		strings.Replace(drained("d", directory.ReasonLeaving), "paris", "empty", 1))
	if got := names(conf.Keepers, "c"); got != "" {
		t.Errorf("%s keeps copies although it leaves", got)
	}
}
