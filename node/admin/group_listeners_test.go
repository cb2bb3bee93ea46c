package admin

import (
	"fmt"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestARenameAsksNothingOfOlderNodes(t *testing.T) {
	objects := func(group string) []*directory.Object {
		objs, err := document.DecodeYAML(strings.NewReader(strings.ReplaceAll(`{kind: RoutingGroup, name: GROUP}
---
{kind: Server, name: a, spec: {routingGroup: GROUP}}
---
{kind: VirtualServer, name: mx, spec: {routingGroup: GROUP}}`, "GROUP", group)), "test")
		if err != nil {
			t.Fatal(err)
		}
		objs[0].Metadata.Guid, objs[0].Metadata.Revision = "01234567-89ab-cdef-0123-456789abcdef", 3
		return objs
	}
	if c := coverageOf(objects("oslo"), objects("bergen")); len(c.spreading)+len(c.entering) > 0 {
		t.Errorf("got %+v, want nothing that spreads or enters", c)
	}
}

func TestOlderNodesAndVirtualServersOfAGroup(t *testing.T) {
	decode := func(lines ...string) []*directory.Object {
		objs, err := document.DecodeYAML(strings.NewReader(strings.Join(lines, "\n---\n")), "test")
		if err != nil {
			t.Fatal(err)
		}
		return objs
	}
	stored := decode(
		"{kind: Server, name: old, spec: {routingGroup: oslo}}",
		"{kind: Server, name: edge, spec: {routingGroup: paris, perimeter: true}}",
		"{kind: VirtualServer, name: mx, spec: {routingGroup: paris}}")
	const second = "{kind: VirtualServer, name: second, spec: {routingGroup: paris}}"
	for _, c := range []struct{ change, member, refusal, warning string }{
		{change: "{kind: VirtualServer, name: mx, spec: {routingGroup: oslo}}", refusal: "the version on old, which would not listen"},
		{change: "{kind: Server, name: old, spec: {routingGroup: paris}}", refusal: "has VirtualServer/mx for all its servers"},
		{change: "{kind: Server, name: edge, spec: {routingGroup: paris}}", refusal: "has VirtualServer/mx for all its servers"},
		{change: second, member: "old", refusal: "the member of etcd on old"},
		{change: second, member: "new", warning: "the version on edge, old; mail is not affected"},
		{change: "{kind: VirtualServer, name: mx, spec: {routingGroup: paris, greeting: Hello}}", member: "old"},
	} {
		refusals, warnings := coverageOf(stored, decode(c.change)).judge([]*nodev1.StatusResponse{{Name: "edge"}, {Name: "old"}},
			func() []*directoryv1.Member { return []*directoryv1.Member{{Name: c.member}} })
		says := func(got []directory.Problem, want string) bool {
			return (len(got) == 0) == (want == "") && strings.Contains(fmt.Sprint(got), want)
		}
		if !says(refusals, c.refusal) || !says(warnings, c.warning) {
			t.Errorf("%s: refusals %v, warnings %v", c.change, refusals, warnings)
		}
	}
}
