package document

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/store/directory"
)

// neighbours are the objects on which defaults depend.
const neighbours = `
{kind: Organization, name: o, spec: {security: strict}}
---
{kind: RoutingGroup, name: paris}
---
{kind: RoutingGroup, name: oslo}
---
{kind: Server, name: a, spec: {routingGroup: paris, fqdn: a.test, perimeter: true}}
---
{kind: Server, name: b, spec: {routingGroup: paris, fqdn: b.test}}
---
{kind: Server, name: c, spec: {routingGroup: oslo, fqdn: c.test, hashedRecipients: true}}
---
{kind: VirtualServer, name: mx, spec: {server: b}}
---
{kind: VirtualServer, name: printers, spec: {server: b, preset: relay, bindings: [":2525"]}}
---
{kind: VirtualServer, name: chosen, spec: {server: b, preset: relay, bindings: [":2525"], clients: [10.7.0.0/24]}}
---
{kind: MessageFilter, name: f}
---
{kind: MessageFilter, name: g}
---
{kind: Recipient, name: x, spec: {addresses: [x@a.test, alias@a.test, "X400:c=us"]}}
---
{kind: Recipient, name: rest, spec: {addresses: [rest@a.test, "*@a.test"]}}
`

func stockOf(text string) directory.Stock {
	return func(kind, name string) ([]*directory.Object, error) {
		objs, err := DecodeYAML(strings.NewReader(text), "stock")
		return slices.DeleteFunc(objs, func(o *directory.Object) bool {
			key := directory.KeyOf(o)
			return key.Kind != kind || name != "" && key.Name != name
		}), err
	}
}

func TestPatchesWorkOnTheEntriesInEffect(t *testing.T) {
	const (
		vs      = "VirtualServer"
		link    = "sourceGroup: paris, targetGroup: oslo"
		clients = "preset: relay, clients: [10.0.0.1, 10.0.1.0-10.0.1.3]"
		rule    = "addresses: [{address: a@a.test, to: b@a.test}]"
	)
	// Each case has the fields that stay, the list before, the changes, and the list afterwards.
	for _, c := range []struct{ kind, stays, before, changes, after string }{
		{vs, "", "", "bindings+=:2525", "bindings: [':25', ':2525']"},
		{vs, "preset: submissions", "", "bindings+=:2465", "bindings: [':465', ':2465']"},
		{vs, "", "", "bindings+=:25", ""},
		{vs, "", "", "bindings[0]=:26", "bindings: [':26']"},
		{vs, "", "", "bindings-=:25 | bindings+=:26", "bindings: [':26']"},
		{vs, "", "bindings: [':26']", "bindings= | bindings+=:27", "bindings: [':25', ':27']"},
		{vs, "", "clients: [10.0.0.1]", "clients-=10.0.0.1 | clients+=10.0.0.2", "clients: [10.0.0.2]"},
		{vs, "", "clients: [10.0.0.1]", "clients=", ""},
		{vs, "", "clients: [10.0.0.1]", "clients-=10.0.0.1 | clients=", ""},
		{vs, "", "", "clients=10.0.0.1", "clients: [10.0.0.1]"},
		{vs, clients, "", "relay.networks+=10.2.0.0/16", "relay: {networks: [10.0.0.1, 10.0.1.0/30, 10.2.0.0/16]}"},
		{vs, clients, "", "relay.networks-=10.0.0.1", "relay: {networks: [10.0.1.0/30]}"},
		{vs, "", "", "relay.networks+=10.2.0.0/16", "relay: {networks: [10.2.0.0/16]}"},
		{vs, "", "relay: {networks: [10.2.0.0/16]}", "relay.networks-=10.2.0.0/16", "relay: {}"},
		{vs, "", "", "filtering.filters-=f", "filtering: {filters: [g]}"},
		{vs, "", "", "filtering.filters+=f", ""},
		{vs, "", "", "protocolLog.fields+=x-account | protocolLog.fields-=[date, time, c-ip, cs-username, s-port, cs-method, cs-uri-query]",
			"protocolLog: {fields: [sc-status, sc-bytes, cs-bytes, time-taken, x-account]}"},
		{vs, "server: b", "", "tls.acme.names+=mx.test", "tls: {acme: {names: [b.test, mx.test]}}"},
		{vs, "server: b, fqdn: own.test", "", "tls.acme.names+=mx.test", "tls: {acme: {names: [own.test, mx.test]}}"},
		{"RoutingGroupConnector", link, "", "localBridgeheads-=a", "localBridgeheads: [b]"},
		{"RoutingGroupConnector", link, "", "localBridgeheads+=b | remoteBridgeheads+=c", ""},
		{"SMTPConnector", "routingGroup: paris", "", "localBridgeheads+=b/mx", "localBridgeheads: [a, b/mx]"},
		{"ForeignConnector", "routingGroup: paris", "", "localBridgeheads-=b", "localBridgeheads: [a]"},
		{"SMTPConnector", "", "", "restrictions.priorities-=low", "restrictions: {priorities: [normal, high]}"},
		{"SMTPConnector", "preset: gmail", "", "smartHosts+=b.test:25", "smartHosts: ['smtp.gmail.com:587', 'b.test:25']"},
		{"SMTPConnector", "", "", "smartHosts+=b.test:25", "smartHosts: ['b.test:25']"},
		{"SMTPConnector", "", "", "certificateNames+=nexthop", "certificateNames: [hostname, nexthop]"},
		{"SMTPConnector", "", "dequeue: {method: etrn}", "dequeue.domains+=a.test", "dequeue: {method: etrn, domains: [a.test]}"},
		{"RoutingGroup", "", "", "secondCopy.keptIn+=oslo", "secondCopy: {keptIn: [x, oslo]}"},
		{"Device", "addresses: [10.1.0.40]", "", "virtualServers+=mx", "virtualServers: [printers, mx]"},
		{"Device", "addresses: [10.7.0.40]", "", "virtualServers+=mx", "virtualServers: [chosen, mx]"},
		{"Account", "", "", "sendAs+=info@a.test", "sendAs: [x@a.test, alias@a.test, info@a.test]"},
		{"Account", "recipient: nobody", "", "sendAs+=info@a.test", "sendAs: [info@a.test]"},
		{"MailRule", rule, "", "fields+=Reply-To | servers-=b", "fields: [sender, From, Sender, Reply-To], servers: [a, c]"},
		{"Channel", "", "", "servers-=c", "servers: [a, b]"},
		{"DirectorySource", "", "", "servers+=d", "servers: [b, a, d]"},
		{"Webhook", "", "", "events-=accepted", "events: [deferred, delivered, bounced, held]"},
	} {
		with := func(list string) *directory.Object {
			return objectWith(t, c.kind, strings.Trim(c.stays+", "+list, ", "))
		}
		got, err := patchedBy(with(c.before), strings.Split(c.changes, " | ")...)
		if err != nil {
			t.Errorf("%s: %v", c.changes, err)
		} else if !proto.Equal(got, with(c.after)) {
			t.Errorf("%s: got %s, want %s", c.changes, Compact(got), c.after)
		}
	}
}

func TestPatchesNeverDoTheOpposite(t *testing.T) {
	const vs = "VirtualServer"
	for _, c := range []struct{ kind, before, change, want string }{
		{vs, "clients: [10.0.0.1]", "clients-=10.0.0.1", "stands for all clients; if you mean that, write clients= instead"},
		{vs, "clients: [10.0.0.1, 10.0.0.2]", "clients-=[10.0.0.1, 10.0.0.2]", "write clients= instead"},
		{vs, "clients: [10.0.0.1]", "clients[0]=", "write clients= instead"},
		{vs, "", "clients+=10.0.0.1", "write clients=VALUE"},
		{vs, "", "clients-=10.0.0.1", "add it to connectionControl.networks"},
		{vs, "bindings: ['127.0.0.1:25']", "bindings-=127.0.0.1:25", "write state=stopped"},
		{vs, "", "bindings-=:25", "write state=stopped"},
		{vs, "", "bindings-=:26", "its default has"},
		{vs, "preset: relay, clients: [10.0.0.0/8], relay: {networks: [10.0.0.1]}", "relay.networks-=10.0.0.1", "all clients of the virtual server"},
		{vs, "preset: relay, clients: [10.0.0.0/8], relay: {domains: [a.test]}", "relay.domains-=a.test", "all clients of the virtual server"},
		{vs, "preset: relay, clients: [10.0.0.0/8]", "relay.domains+=a.test", "all clients of the virtual server"},
		{vs, twoLimits, "rateLimits[per=client].only-=10.0.0.1", "write 'rateLimits[per=client].only=' instead"},
		{vs, twoLimits, "rateLimits[0].only+=shop", "all clients and accounts"},
		{vs, "filtering: {filters: [f]}", "filtering.filters-=f", "all message filters"},
		{vs, "blockLists: {lists: [{zone: z.test}]}", "blockLists.lists[0].codes+=127.0.0.2", "every answer"},
		{vs, "routingGroup: paris", "tls.acme.names+=mx.test", "write tls.acme.names=VALUE"},
		{vs, "", "outbound.dnsServers+=10.0.0.53", "name servers of the system"},
		{"SMTPConnector", "restrictions: {acceptFrom: [x]}", "restrictions.acceptFrom-=x", "all senders"},
		{"SMTPConnector", "senders: [x@a.test]", "senders-=x@a.test", "all senders"},
		{"SMTPConnector", "smartHosts: [b.test]", "smartHosts-=b.test", "MX hosts"},
		{"SMTPConnector", "localBridgeheads: [b/mx]", "localBridgeheads-=b/mx", "all servers of the routing group"},
		{"SMTPConnector", "dequeue: {method: atrn}", "dequeue.domains+=a.test", "all domains of the account"},
		{"Recipient", "restrictions: {acceptFrom: [x]}", "restrictions.acceptFrom-=x", "all senders"},
		{"Recipient", "", "restrictions.acceptFrom-=x", "add it to restrictions.rejectFrom"},
		{"Account", "sendAs: [x@a.test]", "sendAs-=x@a.test", "any address"},
		{"Account", "recipient: rest", "sendAs+=x@a.test", "write sendAs=VALUE"},
		{"Device", "virtualServers: [mx]", "virtualServers-=mx", "all virtual servers"},
		{"Organization", "", "secondCopy.keptIn+=oslo", "own routing group"},
		{"SignIn", "", "oidc.scopes+=roles", "email and profile"},
		{"SRS", "", "secrets+=hunter2-hunter2-hunter2", "the stored secrets"},
	} {
		got, err := patchedBy(objectWith(t, c.kind, c.before), c.change)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v and the error %v, want %q", c.change, got, err, c.want)
		}
	}
}

func TestADefaultIsNotGuessed(t *testing.T) {
	p, err := ParsePatch("Account", "sendAs+=info@a.test", nil)
	if err != nil {
		t.Fatal(err)
	}
	lenient := stockOf(neighbours + "\n---\n{kind: VirtualServer, name: free, spec: {server: a, senderPolicy: {anyAddress: true}}}")
	if _, err := Patched(objectWith(t, "Account", ""), []Patch{p}, lenient); err == nil || !strings.Contains(err.Error(), "any address") {
		t.Errorf("an account that may use any address: %v", err)
	}
	silent := func(string, string) ([]*directory.Object, error) { return nil, directory.ErrUnavailable }
	if _, err := Patched(objectWith(t, "Account", ""), []Patch{p}, silent); !errors.Is(err, directory.ErrUnavailable) {
		t.Errorf("without the other objects: %v", err)
	}
}
