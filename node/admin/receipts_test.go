package admin

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestWhichNodesAreAskedForAnIdempotencyKey(t *testing.T) {
	const api = `preset: submission, api: {bindings: [":8587"]}`
	objs, err := document.DecodeYAML(strings.NewReader(strings.Join([]string{
		"{kind: Organization, name: example, spec: {}}",
		"{kind: RoutingGroup, name: paris}",
		"{kind: RoutingGroup, name: oslo}",
		"{kind: Server, name: a, spec: {fqdn: a.example.test, routingGroup: paris}}",
		"{kind: Server, name: b, spec: {fqdn: b.example.test, routingGroup: paris}}",
		"{kind: Server, name: leaving, spec: {fqdn: leaving.example.test, routingGroup: paris, drain: hard, drainNote: {reason: " + directory.ReasonClosing + "}}}",
		"{kind: Server, name: smtp-only, spec: {fqdn: smtp-only.example.test, routingGroup: paris}}",
		"{kind: Server, name: edge-1, spec: {fqdn: edge-1.example.test, routingGroup: paris, perimeter: true}}",
		"{kind: Server, name: edge-2, spec: {fqdn: edge-2.example.test, routingGroup: paris, perimeter: true}}",
		"{kind: Server, name: far, spec: {fqdn: far.example.test, routingGroup: oslo}}",
		"{kind: VirtualServer, name: paris, spec: {routingGroup: paris, " + api + "}}",
		"{kind: VirtualServer, name: oslo, spec: {routingGroup: oslo, " + api + "}}",
		"{kind: VirtualServer, name: smtp-only, spec: {server: smtp-only, preset: submission}}",
		"{kind: VirtualServer, name: edge-1, spec: {server: edge-1, " + api + "}}",
		"{kind: VirtualServer, name: edge-2, spec: {server: edge-2, " + api + "}}",
	}, "\n---\n")), "test")
	if err == nil {
		objs, err = directory.Overlay(nil, objs)
	}
	if err != nil {
		t.Fatal(err)
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	for self, want := range map[string]string{"a": "b leaving", "edge-1": "edge-2", "far": ""} {
		var asked []string
		for _, s := range keyHolders(conf, self) {
			asked = append(asked, s.Name)
		}
		if got := strings.Join(asked, " "); got != want {
			t.Errorf("%s asks %q, want %q", self, got, want)
		}
	}
}
