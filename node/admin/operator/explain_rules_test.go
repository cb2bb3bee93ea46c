package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/pipeline"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// withObjects is newOperator with more objects, one in each line.
func withObjects(t *testing.T, lines string) *Operator {
	t.Helper()
	return stoppedNode(t, testnode.Of(t, testnode.Objects(t, threeSitesWith(lines))))
}

func threeSitesWith(lines string) []byte {
	return []byte(string(scenarios.ThreeSites) + strings.ReplaceAll(lines, "\n", "\n---\n"))
}

func stoppedNode(t *testing.T, parts testnode.Parts) *Operator {
	t.Helper()
	p, err := pipeline.New(pipeline.Config(parts))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	p.Table.Rebuild()
	return New(p)
}

// The words for rules, and for all else that keeps a message from the way that routing finds.
func TestExplainWords(t *testing.T) {
	op := withObjects(t, `
{kind: MailRule, name: a-big, spec: {match: recipient = alice@example.test and size > 5M, action: hold, reason: case 4711, expires: "2999-01-01T00:00:00Z"}}
{kind: MailRule, name: b-spam, spec: {match: recipient = alice@example.test and (header.X-Spam = yes or sender = @spam.test), action: bounce}}
{kind: MailRule, name: c-users, spec: {match: recipient = @users.test and submitter != stranger and submitter != relay, action: redirect, to: "connector:internet"}}
{kind: MailRule, name: d-inside, spec: {match: recipient = antoine@example.test, action: redirect, to: "connector:internet"}}
{kind: MailRule, name: e-oslo, spec: {match: recipient ~ *@example.test, action: hold, servers: [oslo-1]}}
{kind: MailRule, name: f-copy, spec: {match: recipient = pat@example.test, action: journal, to: oda@example.test}}
{kind: MailRule, name: g-fax, spec: {match: recipient ~ FAX*, action: hold}}
{kind: Recipient, name: fax, spec: {addresses: [fax@example.test], contact: {targetAddress: "FAX:+49"}}}
{kind: Recipient, name: tiny, spec: {addresses: [tiny@example.test], mailbox: {homeServer: paris-1, quota: {size: 1000}}}}
{kind: Recipient, name: moved, spec: {addresses: [moved@example.test], mailbox: {homeServer: gone-1}}}`)
	var out strings.Builder
	ask := func(what string, req *topologyv1.ExplainRequest) {
		m, err := op.Explain(req)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		fmt.Fprintf(&out, "# %s\n%s\n", what, strings.Join(m.GetCategory(), "\n"))
		for _, r := range m.GetRoutes() {
			fmt.Fprintf(&out, "= %s: %s (%s)\n  %s\n", r.GetRecipient(), r.GetResult(), r.GetNextHop(), strings.TrimSpace(strings.Join(r.GetReasons(), "\n  ")))
		}
	}
	ask("nothing is given", &topologyv1.ExplainRequest{Address: "alice@example.test"})
	ask("large", &topologyv1.ExplainRequest{Address: "alice@example.test", Size: 6 << 20})
	ask("a sender decides", &topologyv1.ExplainRequest{Address: "alice@example.test", Size: 1, Sender: "x@spam.test"})
	ask("our reports meet no rule", &topologyv1.ExplainRequest{Address: "alice@example.test", Size: 6 << 20, System: true})
	ask("anybody submits", &topologyv1.ExplainRequest{Address: "x@users.test"})
	ask("a user submits", &topologyv1.ExplainRequest{Address: "x@users.test", Authenticated: true})
	ask("passed over", &topologyv1.ExplainRequest{Address: "antoine@example.test"})
	ask("a rule of a later server", &topologyv1.ExplainRequest{Address: "olav@example.test"})
	ask("journal", &topologyv1.ExplainRequest{Address: "pat@example.test"})
	ask("refused before the rule", &topologyv1.ExplainRequest{Address: "fax@example.test"})
	ask("larger than the mailbox", &topologyv1.ExplainRequest{Address: "tiny@example.test", Size: 2000})
	ask("no home server", &topologyv1.ExplainRequest{Address: "moved@example.test"})
	if _, err := op.Outbound(&queuev1.OutboundRequest{Disable: true, Reason: "repairs"}, "ada"); err != nil {
		t.Fatal(err)
	}
	ask("frozen", &topologyv1.ExplainRequest{Address: "x@far.test"})
	golden(t, "explain-words.txt", []byte(out.String()))
}

func TestExplainNamesNotAllOfManyRules(t *testing.T) {
	var rules strings.Builder
	for n := range 50 {
		fmt.Fprintf(&rules, "\n{kind: MailRule, name: r%d, spec: {match: header.Subject = %[1]d, action: hold}}", n)
	}
	op := withObjects(t, rules.String()+"\n{kind: MailRule, name: sure, spec: {match: recipient = alice@example.test, action: bounce}}")
	m, err := op.Explain(&topologyv1.ExplainRequest{Address: "alice@example.test"})
	if err != nil {
		t.Fatal(err)
	}
	r := m.GetRoutes()[0]
	if list := r.GetRules(); len(list) != maxEffects+1 || list[maxEffects].GetRule() != "sure" || !strings.HasPrefix(r.GetReasons()[maxEffects+1], "40 more rules") {
		t.Errorf("%v", r)
	}
}

func TestExplainSaysWhomListsName(t *testing.T) {
	op := withObjects(t, `
{kind: SMTPConnector, name: news, spec: {routingGroup: paris, addressSpaces: ["*.test"], smartHosts: [news.test], restrictions: {acceptFrom: [alice]}}}`)
	for sender, listed := range map[string]bool{"alice@example.test": true, "olav@example.test": false, "<>": false} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: "x@far.test", Sender: sender})
		if err != nil {
			t.Fatal(err)
		}
		named := !slices.Contains(m.GetCategory(), "no connector's list names the sender "+sender)
		if over := m.GetRoutes()[0].GetConnector(); named != listed || (over == "news") != listed {
			t.Errorf("%s: over %s; %q", sender, over, m.GetCategory())
		}
	}
}

func TestExplainCompletesAddresses(t *testing.T) {
	op := withObjects(t, `
{kind: VirtualServer, name: hosts, spec: {server: paris-1, bindings: ["127.0.0.1:2599"], completeAddresses: true, relay: {networks: [10.0.0.0/8]}}}`)
	for client, completes := range map[string]bool{"10.1.2.3": true, "192.0.2.7": false} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: "alice@localhost", Sender: "root@localhost", VirtualServer: "hosts", Client: client})
		if err != nil {
			t.Fatal(err)
		}
		said := strings.Join(m.GetCategory(), "\n")
		for _, line := range []string{"the sender root@localhost to root@example.test", "the recipient alice@localhost to alice@example.test"} {
			if strings.Contains(said, "completeAddresses changes "+line) != completes {
				t.Errorf("for %s it says:\n%s", client, said)
			}
		}
		if r := m.GetRoutes()[0]; (r.GetRecipient() == "alice@example.test") != completes || m.GetRelayDenied() == completes {
			t.Errorf("for %s the route is %v", client, r)
		}
	}
}

func TestExplainComparesSendAsWithTheCompletedSender(t *testing.T) {
	for entry, refused := range map[string]bool{"webmaster@localhost": false, "webmaster@example.test": false, "@localhost": true} {
		objects := testnode.Objects(t, threeSitesWith(`
{kind: VirtualServer, name: hosts, spec: {server: paris-1, bindings: ["127.0.0.1:2599"], completeAddresses: true}}
{kind: Account, name: django, spec: {password: Correct-Horse-7}}`))
		for _, o := range objects {
			if account := o.GetAccount(); account != nil { // A question without an account is about all of them.
				account.SendAs = []string{entry}
			}
		}
		op := stoppedNode(t, testnode.Of(t, objects))
		for _, account := range []string{"django", ""} {
			m, err := op.Explain(&topologyv1.ExplainRequest{Address: "alice@example.test", Sender: "webmaster@localhost", VirtualServer: "hosts",
				Account: account, Authenticated: true})
			if err != nil {
				t.Fatal(err)
			}
			if text := view.Route(m); strings.Contains(text, "sendAs") != refused {
				t.Errorf("sendAs %s, account %q:\n%s", entry, account, text)
			}
		}
	}
}
