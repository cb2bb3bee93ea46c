package operator

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestExplainSenderSpecifiedRouting(t *testing.T) {
	op := withObjects(t, `
{kind: SMTPConnector, name: inside, spec: {routingGroup: paris, addressSpaces: [firm.test], smartHosts: [inside.test], allowRelay: true}}
{kind: VirtualServer, name: gate, spec: {server: paris-1, bindings: ["127.0.0.2:0"], relay: {networks: [10.0.0.0/8]}}}`)
	for _, c := range []struct {
		client, refusal string
		told            bool
	}{{"192.0.2.1", "5.7.1", true}, {"10.0.0.1", "", false}, {"", "", false}} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: "eve%other.test@firm.test", Client: c.client, VirtualServer: "gate"})
		if err != nil {
			t.Fatal(err)
		}
		text := view.Route(m)
		fails := m.GetRoutes()[0].GetResult() == "failed"
		if c.client == "" && !strings.Contains(text, "relay (depends on client") {
			t.Errorf("without a client:\n%s", text)
		}
		if m.GetRefusal() != c.refusal || fails != (c.refusal != "") || strings.Contains(text, "sender-specified") != c.told {
			t.Errorf("client %q: refusal %q:\n%s", c.client, m.GetRefusal(), text)
		}
	}
}
