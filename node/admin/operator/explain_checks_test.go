package operator

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// noSenderChecks leaves the field checks as the only reason to refuse a sender.
const noSenderChecks = `senderPolicy: {refuseOwnDomains: false}, senderAuthentication: {onFailure: record}`

func TestExplainChecks(t *testing.T) {
	op := withObjects(t, `
{kind: SMTPConnector, name: inside, spec: {routingGroup: paris, addressSpaces: [firm.test], smartHosts: [inside.test], allowRelay: true}}
{kind: VirtualServer, name: gate, spec: {server: paris-1, bindings: ["127.0.0.2:0"], relay: {networks: [10.0.0.0/8]}, `+noSenderChecks+`, checks: [`+
		`{list: names, match: submitter = stranger, refuse: [unknown-sender-domain]}, {match: submitter = relay, action: OK}, `+
		`{match: recipient = all@firm.test, action: REJECT staff only}]}}`)
	for _, c := range []struct{ client, to, refusal, has, lacks string }{
		{"192.0.2.1", "ada@firm.test", "", "may refuse it by checks[0] (depends on sender and DNS)", "checks[2]"},
		{"192.0.2.1", "all@firm.test", "5.7.1", "staff only", "checks[1]"},
		{"10.0.0.1", "all@firm.test", "", "checks[1] of virtual server gate takes the action OK", "checks[2]"},
		{"", "all@firm.test", "", "checks[2] (depends on client", "failed"},
	} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: c.to, Client: c.client, VirtualServer: "gate"})
		if err != nil {
			t.Fatal(err)
		}
		if text := strings.Join(strings.Fields(view.Route(m)), " "); m.GetRefusal() != c.refusal || !strings.Contains(text, c.has) || strings.Contains(text, c.lacks) {
			t.Errorf("%+v: refusal %q:\n%s", c, m.GetRefusal(), text)
		}
	}
}

func TestExplainJudgesDefectsThatNeedNoDNS(t *testing.T) {
	op := withObjects(t, `
{kind: SMTPConnector, name: inside, spec: {routingGroup: paris, addressSpaces: [firm.test], smartHosts: [inside.test], allowRelay: true}}
{kind: VirtualServer, name: gate, spec: {server: paris-1, bindings: ["127.0.0.2:0"], `+noSenderChecks+`, checks: [`+
		`{match: helo = printer, action: OK}, {refuse: [unknown-helo, non-fqdn-helo]}, {list: b, refuse: [non-fqdn-sender, non-fqdn-recipient], code: 450}]}}`)
	for _, c := range []struct{ helo, sender, refusal, has string }{
		{"", "", "", "checks[1] (depends on helo and DNS) or checks[2] (depends on sender)"},
		{"mx.partner.test", "<>", "", "by checks[1] (depends on DNS)"},
		{"pc", "a@partner.test", "5.5.2", "<pc>: Helo command rejected: need fully-qualified hostname"},
		{"printer", "a@partner.test", "", "checks[0] of virtual server gate takes the action OK"},
		{"", "root@pc", "4.5.2", "refuses it by checks[2]: 450 4.5.2 <root@pc>"},
	} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: "ada@firm.test", Helo: c.helo, Sender: c.sender, Client: "192.0.2.1", VirtualServer: "gate"})
		if err != nil {
			t.Fatal(err)
		}
		if text := strings.Join(strings.Fields(view.Route(m)), " "); m.GetRefusal() != c.refusal || !strings.Contains(text, c.has) {
			t.Errorf("%+v: refusal %q:\n%s", c, m.GetRefusal(), text)
		}
	}
}

// A check that needs DNS, the dialogue or the content is named, and settles nothing.
func TestExplainLeavesOpenWhatItCannotSee(t *testing.T) {
	op := withObjects(t, `
{kind: SMTPConnector, name: inside, spec: {routingGroup: paris, addressSpaces: [firm.test], smartHosts: [inside.test], allowRelay: true}}
{kind: MailRule, name: scan, spec: {match: recipient = ada@firm.test, action: redirect, to: "unix:/run/scan"}}
{kind: VirtualServer, name: gate, spec: {server: paris-1, bindings: ["127.0.0.2:0"], `+noSenderChecks+`, checks: [`+
		`{refuse: [pregreet, unlisted-sender]}, {refuse: [listed-client], zones: [{zone: bl.test}]}, {match: sender-mx = 10.0.0.0/8, action: REJECT}, `+
		`{refuse: [unverified-recipient, unverified-sender]}, {stage: end, match: body-line ~ pills, action: REJECT}, `+
		`{zone: allow.test, action: OK}, {action: REJECT}, {stage: end, match: mime-header ~ *.exe, action: REJECT}]}}`)
	m, err := op.Explain(&topologyv1.ExplainRequest{Address: "ada@firm.test", Sender: "a@partner.test", Client: "192.0.2.1", VirtualServer: "gate"})
	if err != nil || m.GetRefusal() != "" {
		t.Fatalf("refusal %q, error %v", m.GetRefusal(), err)
	}
	text := strings.Join(strings.Fields(view.Route(m)), " ")
	for _, want := range []string{"checks[0] (depends on timing)", "checks[1] (depends on DNS)", "checks[2] (depends on DNS)",
		"checks[3] (depends on callout)", "checks[6] (depends on DNS)", "checks[4] (depends on content)", "checks[7] (depends on content)",
		"checks[5] of virtual server gate takes the action OK", "rule scan redirects it to unix:/run/scan"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}

func TestExplainNamesSendAsOnlyWhereItBearsOnTheQuestion(t *testing.T) {
	op := withObjects(t, `
{kind: Account, name: shop, spec: {password: Correct-Horse-7, sendAs: [alice@example.test, shop@example.test]}}
{kind: Account, name: gone, spec: {password: Correct-Horse-7, sendAs: [gone@example.test], disabled: true}}`)
	for name, c := range map[string]struct {
		req   *topologyv1.ExplainRequest
		named bool
	}{
		"neither a sender nor an account":  {&topologyv1.ExplainRequest{}, false},
		"only a virtual server":            {&topologyv1.ExplainRequest{VirtualServer: "paris-1-smtp"}, false},
		"a sender that all accounts have":  {&topologyv1.ExplainRequest{Sender: "alice@example.test"}, false},
		"the empty sender":                 {&topologyv1.ExplainRequest{Sender: "<>"}, false},
		"a client without authentication":  {&topologyv1.ExplainRequest{Sender: "boss@example.test", Client: "127.0.0.1"}, false},
		"an account and its own sender":    {&topologyv1.ExplainRequest{Sender: "shop@example.test", Account: "shop"}, false},
		"a sender that an account lacks":   {&topologyv1.ExplainRequest{Sender: "boss@example.test"}, true},
		"an account with an open sender":   {&topologyv1.ExplainRequest{Account: "shop"}, true},
		"any account with an open sender":  {&topologyv1.ExplainRequest{Authenticated: true}, true},
		"an account and a foreign address": {&topologyv1.ExplainRequest{Sender: "boss@example.test", Account: "shop"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			c.req.Address = "olav@example.test"
			m, err := op.Explain(c.req)
			if err != nil {
				t.Fatal(err)
			}
			if text := view.Route(m); strings.Contains(text, "sendAs") != c.named {
				t.Errorf("want a caveat: %t\n%s", c.named, text)
			}
		})
	}
}
