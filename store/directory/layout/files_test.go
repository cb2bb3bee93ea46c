package layout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

const withFiles = `
{kind: Organization, name: example}
---
{kind: RoutingGroup, name: office}
---
{kind: RoutingGroup, name: dmz}
---
{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.test, signIn: true}}
---
{kind: Server, name: edge, spec: {routingGroup: dmz, fqdn: edge.example.test, perimeter: true}}
---
{kind: VirtualServer, name: edge-mx, spec: {server: edge}}
---
kind: VirtualServer
name: mx
spec:
  routingGroup: office
  tls: {certificateFile: /mx.crt, keyFile: /mx.key, certificates: [{certificateFile: /sni.pem, keyFile: /sni.pem}]}
  authentication: {windows: {keytabFile: /keytab}}
---
kind: SMTPConnector
name: internet
spec:
  routingGroup: office
  addressSpaces: ["*"]
  smartHosts: [smtp.example.net]
  credentials: {user: ada, passwordFile: /secret}
  clientCertificate: {certificateFile: /client.crt, keyFile: /mx.key}
---
{kind: Channel, name: chat, spec: {type: slack, urlFile: /chat}}
---
{kind: Webhook, name: shop, spec: {url: "https://shop.example.test/", secretFiles: [/hook]}}
`

func describe(n Needs) (lines []string) {
	for _, f := range n.Files {
		lines = append(lines, fmt.Sprint(n.Server.Name, " ", f.Path, " ", f.PerHost, " ", f.Holders))
	}
	return lines
}

func TestNeedsOfAServer(t *testing.T) {
	l := slices.DeleteFunc(read(t, withFiles), func(o *directory.Object) bool { return !slices.Contains(Kinds(), directory.KindOf(o)) })
	for name, c := range map[string]struct {
		wish NewServer
		want []string
	}{
		"a second relay": {NewServer{Name: "two", Group: "office"}, []string{
			"two /mx.crt true [relay]", "two /mx.key true [relay]", "two /sni.pem true [relay]", "two /keytab true [relay]",
			"two /secret false [relay]", "two /client.crt false [relay]", "two /chat false [relay]", "two /hook false [relay edge]"}},
		"the perimeter": {NewServer{Name: "two", Group: "dmz", Perimeter: true}, []string{"two /hook false [relay edge]"}},
		"a replacement": {NewServer{Name: "edge"}, []string{"edge /hook false [relay]"}},
	} {
		e, _, err := l.AddServer(c.wish)
		if err != nil {
			t.Fatal(err)
		}
		n, err := l.AllNeeds(e, c.wish.Name)
		if got := describe(n); err != nil || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(c.want))) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestNewNeedsLeaveOutWhatAServerHas(t *testing.T) {
	l := read(t, withFiles)
	e, err := l.MoveServer("edge", "office")
	if err != nil {
		t.Fatal(err)
	}
	all, err := l.NewNeeds(e)
	if err != nil || len(all) != 1 {
		t.Fatalf("got %v, %v", all, err)
	}
	want := []string{"edge /client.crt false [relay]", "edge /mx.key true [relay]", "edge /secret false [relay]"}
	if got := slices.Sorted(slices.Values(describe(all[0]))); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if all, err := l.NewNeeds(Edit{}); err != nil || len(all) > 0 {
		t.Errorf("without a change: %v, %v", all, err)
	}
}

func TestNeedsOfASecondServerWithAVirtualServer(t *testing.T) {
	const acme = `{kind: VirtualServer, name: v, spec: {routingGroup: office, bindings: [":2525"], tls: {acme: {agreeToTerms: true, keyFile: /f`
	const shared = acme + `, names: [mx.example.com]}`
	for name, c := range map[string]struct{ objects, want string }{
		"each host has its own ACME name": {acme + `}}}}`, "two /f true [relay]"},
		"the hosts share an ACME name":    {shared + `}}}`, "two /f false [relay]"},
		"the key served before ACME":      {shared + `, certificateFile: /c, keyFile: /f}}}`, "two /f false [relay]"},
		"another name has the same path": {shared + "}}}\n---\n" +
			`{kind: VirtualServer, name: e, spec: {server: edge, bindings: [":2525"], tls: {acme: {agreeToTerms: true, keyFile: /f, names: [e.example.com]}}}}`, "two /f false [relay]"},
		"a smart host that only doctor uses": {`{kind: VirtualServer, name: v, spec: {routingGroup: office, bindings: [":2525"], connectorsOnly: true, ` +
			`smartHost: p.test, outbound: {credentials: {user: u, passwordFile: /f}}}}`, "two /f false [relay]"},
	} {
		l := read(t, withFiles+"---\n"+c.objects)
		e, _, err := l.AddServer(NewServer{Name: "two", Group: "office"})
		if err != nil {
			t.Fatal(name, err)
		}
		if n, err := l.AllNeeds(e, "two"); err != nil || !slices.Contains(describe(n), c.want) {
			t.Errorf("%s: want %q in %q, %v", name, c.want, describe(n), err)
		}
	}
}
