package operator

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// explainTellsDialogues holds real dialogues with random virtual servers. Each is compared with the
// answer to a question that gives all facts, and with answers to questions that leave some open.
func explainTellsDialogues(t *testing.T) {
	around := gateSurroundings{dns: startDNS(t), sink: startSink(t, 2), nowhere: filepath.Join(t.TempDir(), "none")}
	seen := map[string]int{}
	ran := 0
	for seed := range *organizations + *organizations/3 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{Rand: rand.New(rand.NewPCG(uint64(seed), 1))}
			organization := w.gates(around)
			node := startGates(t, organization)
			for n := 0; n < 40 && !t.Failed(); n++ {
				v := w.visit(n)
				h := node.receive(t, v)
				kind, _, _ := strings.Cut(strings.ReplaceAll(h.setting, "[", " "), " ")
				code, _, _ := strings.Cut(h.reply, " ")
				seen[cmp.Or(kind, code, "accepted")]++
				node.compare(t, v, h, v.question(), seen)
				for range 3 {
					node.compare(t, v, h, w.forget(v), seen)
				}
			}
			if t.Failed() {
				t.Log(organization)
			}
			ran++
		})
	}
	t.Log(seen)
	for _, kind := range []string{
		"accepted", "250", "552", "state", "clients", "connectionControl", "tls.required", "authentication.required", "MessageFilter",
		"senderPolicy.refuseOwnDomains", "senderPolicy.refuseNullMx", "sendAs", "MailRule", "rateLimits", "milters",
		"relay", "relay.only", "recipientFilter.refused", "recipientFilter.acceptUnknown", "blockLists", "precheck", "checks", "senderAuthentication",
		"open, but certain to pass", "open, but certain to fail",
	} {
		if seen[kind] == 0 && ran >= 20 {
			t.Errorf("no dialogue has ended with %q", kind)
		}
	}
}

// question gives all facts that a request can give.
func (v visit) question() *topologyv1.ExplainRequest {
	return &topologyv1.ExplainRequest{
		Address: v.to, VirtualServer: v.server, Client: v.client, Helo: v.helo, Account: v.account, Sender: cmp.Or(v.from, "<>"), Size: int64(len(v.text())),
	}
}

// forget leaves random facts of a visit open.
func (w *world) forget(v visit) *topologyv1.ExplainRequest {
	req := v.question()
	for _, fact := range []*string{&req.VirtualServer, &req.Client, &req.Helo, &req.Account, &req.Sender} {
		*fact = w.sometimes(2, *fact)
	}
	// A client with an address has not signed in unless the request says so, and a message without a size is small.
	req.Authenticated = v.account != "" && req.Account == "" && (req.Client != "" || w.IntN(2) == 0)
	if !v.large && w.IntN(2) == 0 {
		req.Size = 0
	}
	return req
}

// compare fails if the answer to a request rules out what a visit that fits the request has heard.
func (n gateNode) compare(t *testing.T, v visit, h heard, req *topologyv1.ExplainRequest, seen map[string]int) {
	t.Helper()
	said, err := n.Explain(req)
	if err != nil {
		t.Fatalf("%v: %v", req, err)
	}
	fail := func(why string) {
		t.Helper()
		t.Errorf("%s\nvisit: %+v\nheard: %+v\nasked: %v\nrefusals: %v\n%s", why, v, h, req, said.GetRefusals(), view.Route(said))
	}
	refusals := slices.DeleteFunc(slices.Clone(said.GetRefusals()), func(r *topologyv1.Refusal) bool { return r.GetVirtualServer() != v.server })
	certain := slices.ContainsFunc(refusals, func(r *topologyv1.Refusal) bool { return len(r.GetDependsOn()) == 0 })
	complete := req.String() == v.question().String()
	switch {
	case h.reply == "" && (certain || said.GetRefusal() != ""):
		fail("the node has accepted mail that was said to be refused")
	case h.reply == "250" && said.GetRefusal() != "":
		fail("the node has dropped mail that was said to be refused")
	case h.setting == "clients" && req.GetVirtualServer() == "": // the answer is about the virtual servers that list the client
	case h.reply != "" && len(refusals) == 0:
		fail("the node has refused mail that was said to be accepted")
	case complete:
		if why := disagreement(h, refusals, certain); why != "" {
			fail(why)
		}
	case certain:
		seen["open, but certain to fail"]++
	case len(refusals) == 0:
		seen["open, but certain to pass"]++
	}
}

// disagreement compares a dialogue with the answer to a question that gives all facts.
func disagreement(h heard, refusals []*topologyv1.Refusal, certain bool) string {
	for _, r := range refusals {
		for _, given := range []string{"client", "sender", "helo", "account", "sign-in", "size"} {
			if slices.Contains(r.GetDependsOn(), given) {
				return "the answer depends on a fact that was given"
			}
		}
	}
	// Rates and milters are named only for mail that nothing else is certain to refuse.
	if h.reply == "" || certain && (h.setting == "rateLimits" || h.setting == "milters") {
		return ""
	}
	named := slices.IndexFunc(refusals, func(r *topologyv1.Refusal) bool {
		return r.GetSetting() == h.setting || h.setting == "" && strings.HasPrefix(r.GetReply(), h.reply)
	})
	switch {
	case named < 0 && !(certain && h.setting == "senderAuthentication"):
		return "the answer does not name the setting"
	case certain && len(refusals) == 1 && named == 0 && !strings.HasPrefix(refusals[0].GetReply(), h.reply):
		return "the answer has another reply"
	}
	return ""
}

const askedGates = `
{kind: VirtualServer, name: gate, spec: {server: paris-1, bindings: ["127.0.0.2:0"], relay: {networks: [10.0.0.0/8]}, ` +
	`recipientFilter: {refused: [leads@example.test]}, senderPolicy: {refuseOwnDomains: true}, connectionControl: {networks: [198.51.100.0/24]}, ` +
	`checks: [{match: helo = printer, action: OK}, {refuse: [non-fqdn-helo]}, {match: sender = @odd.test, action: HOLD}, {match: sender = @gone.test, action: DISCARD}]}}
{kind: VirtualServer, name: users, spec: {server: paris-1, bindings: ["127.0.0.3:0"], preset: submission, rateLimits: [{per: account, messages: 1}]}}
{kind: VirtualServer, name: far, spec: {server: oslo-1, bindings: ["127.0.0.4:0"], blockLists: {lists: [{zone: bl.test}]}}}
{kind: MessageFilter, name: spam, spec: {senders: ["@spam.test"]}}
{kind: Account, name: locked, spec: {disabled: true}}`

func TestExplainWordsOfTheDialogue(t *testing.T) {
	op := withObjects(t, askedGates)
	const alice, stranger, pat, helo = "alice@example.test", "192.0.2.1", "pat@partner.test", "mx.partner.test"
	var out strings.Builder
	for _, c := range []struct {
		what string
		req  *topologyv1.ExplainRequest
	}{
		{"nothing is given", &topologyv1.ExplainRequest{Address: alice}},
		{"only a sender that a filter catches", &topologyv1.ExplainRequest{Address: alice, Sender: "x@spam.test"}},
		{"only a client", &topologyv1.ExplainRequest{Address: alice, Client: stranger}},
		{"only a virtual server", &topologyv1.ExplainRequest{Address: pat, VirtualServer: "users"}},
		{"accepted", &topologyv1.ExplainRequest{Address: alice, VirtualServer: "gate", Client: stranger, Sender: pat, Helo: helo}},
		{"connection", &topologyv1.ExplainRequest{Address: alice, VirtualServer: "gate", Client: "198.51.100.7"}},
		{"own domain", &topologyv1.ExplainRequest{Address: alice, VirtualServer: "gate", Client: stranger, Sender: alice}},
		{"recipient", &topologyv1.ExplainRequest{Address: "leads@example.test", VirtualServer: "gate", Client: stranger}},
		{"unknown", &topologyv1.ExplainRequest{Address: "nobody@example.test", VirtualServer: "gate", Client: stranger}},
		{"relay", &topologyv1.ExplainRequest{Address: pat, Client: stranger}},
		{"held", &topologyv1.ExplainRequest{Address: alice, VirtualServer: "gate", Client: stranger, Sender: "x@odd.test", Helo: helo}},
		{"dropped", &topologyv1.ExplainRequest{Address: alice, VirtualServer: "gate", Client: stranger, Sender: "x@gone.test", Helo: helo}},
		{"locked", &topologyv1.ExplainRequest{Address: alice, VirtualServer: "users", Account: "locked"}},
		{"another node", &topologyv1.ExplainRequest{Address: alice, VirtualServer: "far", Client: stranger, Sender: pat}},
	} {
		m, err := op.Explain(c.req)
		if err != nil {
			t.Fatalf("%s: %v", c.what, err)
		}
		r := m.GetRoutes()[0]
		fmt.Fprintf(&out, "# %s, refusal %q\n", c.what, m.GetRefusal())
		fmt.Fprintln(&out, strings.Join(slices.Concat(m.GetCategory(), []string{"= " + r.GetResult()}, r.GetReasons()), "\n"))
	}
	golden(t, "explain-dialogue.txt", []byte(out.String()))
}

func TestExplainCountsNothing(t *testing.T) {
	parts := testnode.Of(t, testnode.Objects(t, threeSitesWith(askedGates)))
	registry := prometheus.NewRegistry()
	parts.Metrics = registry
	op := stoppedNode(t, parts)
	metrics := func() string {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		for _, f := range families {
			if strings.HasSuffix(f.GetName(), "_total") {
				fmt.Fprintln(&text, f)
			}
		}
		return text.String()
	}
	before := metrics()
	for _, address := range []string{"alice@example.test", "nobody@example.test", "leads@example.test", "pat@partner.test"} {
		if _, err := op.Explain(&topologyv1.ExplainRequest{Address: address}); err != nil {
			t.Fatal(err)
		}
	}
	if after := metrics(); before == "" || after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

// An inquiry that reaches its bound says so, and never that the mail is accepted or refused.
func TestExplainWithTooManyOpenChecks(t *testing.T) {
	var checks strings.Builder
	for n := range 500 {
		fmt.Fprintf(&checks, "{match: helo = h%d, action: REJECT}, ", n)
	}
	op := withObjects(t, "\n{kind: VirtualServer, name: gate, spec: {server: paris-1, bindings: [\"127.0.0.2:0\"], checks: ["+
		"{match: sender = a@b.test, action: OK}, "+checks.String()+"{action: REJECT}]}}")
	m, err := op.Explain(&topologyv1.ExplainRequest{Address: "alice@example.test", VirtualServer: "gate", Client: "192.0.2.1"})
	if err != nil {
		t.Fatal(err)
	}
	open := slices.ContainsFunc(m.GetRefusals(), func(r *topologyv1.Refusal) bool { return r.GetSetting() == "other settings" })
	if text := view.Route(m); m.GetRefusal() != "" || !open || !strings.Contains(text, "may refuse it") || len(text) > 1000 {
		t.Errorf("refusal %q:\n%s", m.GetRefusal(), text)
	}
}
