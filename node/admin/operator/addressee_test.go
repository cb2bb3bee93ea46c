package operator

import (
	"fmt"
	"strings"
	"testing"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// The manual's table "Which setting refuses mail?" says which of these forms each setting stops.
func TestWhatAnAddressInASettingCovers(t *testing.T) {
	forms := []struct{ name, to string }{
		{"address", "all@corp.test"}, {"tag", "all+x@corp.test"}, {"alias", "everyone@corp.test"}, {"tagged-alias", "EVERYONE+x@corp.test"},
		{"neighbour", "all+own@corp.test"}, {"member", "ada@corp.test"},
	}
	const onlyAddress, allForms = "address", "address tag alias tagged-alias"
	around := gateSurroundings{dns: startDNS(t)}
	for _, c := range []struct{ name, server, recipient, rule, stops string }{
		{name: "restrictions", recipient: "restrictions: {authenticatedSendersOnly: true}", stops: allForms},
		{name: "recipientFilter", server: "recipientFilter: {refused: [all@corp.test]}", stops: "address tag"},
		{name: "check of recipient", server: "checks: [{match: recipient = all@corp.test, action: REJECT}]", stops: onlyAddress},
		{name: "check of addressee", server: "checks: [{match: addressee = all@corp.test, action: REJECT}]", stops: allForms},
		{name: "check of an alias", server: "checks: [{match: addressee = everyone@corp.test, action: REJECT}]", stops: allForms},
		{name: "check at the end", server: "checks: [{stage: end, match: addressee = all@corp.test, action: REJECT}]", stops: allForms},
		{name: "rule of recipient", rule: "action: refuse, match: recipient = all@corp.test", stops: onlyAddress},
		{name: "rule of addressee", rule: "action: refuse, match: addressee = all@corp.test", stops: allForms},
		{name: "rule of addressee and content", rule: "action: refuse, match: addressee = all@corp.test and size > 10", stops: allForms},
	} {
		t.Run(c.name, func(t *testing.T) {
			node := startGates(t, addresseeOrganization(around, c.server, "group: {members: [ada]}, "+c.recipient, c.rule))
			var stopped []string
			for i, form := range forms {
				v := visit{id: fmt.Sprint(i, "@visits.test"), server: "a", client: otherClient, helo: "mx.partner.test", from: "x@partner.test", to: form.to}
				h := node.receive(t, v)
				node.compare(t, v, h, v.question(), map[string]int{})
				if h.reply != "" {
					stopped = append(stopped, form.name)
				}
			}
			if got := strings.Join(stopped, " "); got != c.stops {
				t.Errorf("it stops %q, want %q", got, c.stops)
			}
		})
	}
}

// In the queue, the field has all addresses of the final recipient.
func TestAddresseeInTheQueue(t *testing.T) {
	node := startGates(t, addresseeOrganization(gateSurroundings{dns: startDNS(t)}, "", "mailbox: {homeServer: paris-1}", "action: hold, match: addressee = everyone@corp.test"))
	c := comparison{t: t, op: node.Operator, seen: map[string]int{}}
	for i, want := range []struct{ to, result string }{{"all+x@corp.test", "held"}, {"everyone@corp.test", "held"}, {"ada@corp.test", "local"}} {
		v := visit{id: fmt.Sprint(i, "@visits.test"), server: "a", client: otherClient, helo: "mx.partner.test", from: "x@partner.test", to: want.to}
		said := c.explain(&topologyv1.ExplainRequest{Address: v.to, Sender: v.from})
		if h := node.receive(t, v); h.reply != "" || said.GetRoutes()[0].GetResult() != want.result {
			t.Fatalf("%s: %+v, explained as %v", v.to, h, said)
		}
		c.await(v.to, v.id, said)
	}
}

func addresseeOrganization(around gateSurroundings, server, recipient, rule string) string {
	var w world
	w.object("Organization", "example", "")
	w.object("RecipientPolicy", "default", "domains: [{domain: corp.test}]")
	w.object("RoutingGroup", "paris", "")
	w.object("Server", "paris-1", "routingGroup: paris, fqdn: paris-1.hosts.test")
	w.object("VirtualServer", "a", `server: paris-1, bindings: ["127.0.0.1:0"], connectorsOnly: true, outbound: {dnsServers: [%q]}, %s`, around.dns, server)
	w.object("Recipient", "ada", "addresses: [ada@corp.test, all+own@corp.test], mailbox: {homeServer: paris-1}")
	w.object("Recipient", "all", "addresses: [all@corp.test, everyone@corp.test], %s", recipient)
	if rule != "" {
		w.object("MailRule", "rule", "%s", rule)
	}
	return w.yaml.String()
}
