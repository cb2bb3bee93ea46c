package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/pipeline"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// oneServer has a listener that refuses relaying, and a connector only for mail of low priority.
const oneServer = `
{kind: Organization, name: example, spec: {postmaster: boss@corp.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: corp.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.hosts.test}}
---
{kind: Recipient, name: boss, spec: {addresses: [boss@corp.test], mailbox: {homeServer: paris-1}}}
---
{kind: VirtualServer, name: smtp, spec: {server: paris-1, bindings: ["127.0.0.1:0"], connectorsOnly: true}}
---
{kind: SMTPConnector, name: bulk, spec: {routingGroup: paris, addressSpaces: ["*"], smartHosts: [%q], restrictions: {priorities: [low]}}}
---
{kind: MailRule, name: local, spec: {match: submitter = local and recipient = @held.test, action: hold}}
`

func TestExplainForALocalProgramLeavesOutSMTPClients(t *testing.T) {
	p, err := pipeline.New(pipeline.Config(testnode.Of(t, testnode.Objects(t, fmt.Appendf(nil, oneServer, startSink(t, 2))))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	p.Table.Rebuild()
	c := comparison{t: t, op: New(p), matches: map[string]string{"local": "client"}, seen: map[string]int{}}
	ofSMTP := func(line string) bool {
		return strings.Contains(line, "SMTP client") || strings.Contains(line, "virtual server")
	}
	for address, result := range map[string]string{"boss@corp.test": "local", "x@far.test": "smart host", "x@held.test": "held"} {
		req := &topologyv1.ExplainRequest{Address: address, Priority: "low"}
		if said := c.explain(req); !slices.ContainsFunc(said.GetCategory(), ofSMTP) {
			t.Errorf("%s from any client: %q", address, said.GetCategory())
		}
		req.Local = true
		said := c.explain(req)
		if slices.ContainsFunc(said.GetCategory(), ofSMTP) || len(said.GetRefusals()) > 0 || said.GetRoutes()[0].GetResult() != result {
			t.Errorf("%s from a local program: %v", address, said)
		}
	}
	for _, req := range []*topologyv1.ExplainRequest{{Client: "10.0.0.1"}, {Helo: "pc"}, {Account: "ada"}, {VirtualServer: "smtp"}, {System: true}} {
		req.Address, req.Local = "boss@corp.test", true
		if _, err := c.op.Explain(req); err == nil || !strings.HasPrefix(err.Error(), "local: ") {
			t.Errorf("%v: %v", req, err)
		}
	}
}
