package stories

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// The last octets of the clients of a drawn organisation. A program on the server has no address.
const (
	localProgram    = 0
	scannerClient   = 50
	untrustedClient = 60
	trustedClient   = 99
)

// scannerHost is the address of the first host that a world mentions.
const scannerHost = "192.0.2.1"

// exchanger is the MX host of all domains.
const exchanger = "h6"

// organisation draws the recipients, connectors and rules of three nodes at two sites.
type organisation struct {
	*rand.Rand
	nodes   []string
	objects strings.Builder
}

// newOrganisation gives a world its nodes, domains and virtual servers. scanner is the value of relay.scanner for the host h0.
func newOrganisation(w *world, scanner string) *organisation {
	w.nodes, w.sites = []string{firstNode, "second", "east"}, []string{"east"}
	w.names[scannerHost] = []string{"h0"}
	w.host("h0")
	w.exchangers = []string{exchanger}
	w.virtualServer = "defaultSender: true, "
	o := &organisation{nodes: w.nodes}
	o.add("RecipientPolicy", "default", "domains: [{domain: corp.example}, {domain: shared.example, shared: true}]")
	const port = "server: relay, bindings: ['198.51.100.1:2525'], "
	o.add("VirtualServer", "public", port+"clients: [198.51.100.%d]", untrustedClient)
	o.add("VirtualServer", "scanned", port+"clients: [198.51.100.%d], relay: {networks: [198.51.100.%[1]d, %s], scanner: %s}", scannerClient, scannerHost, scanner)
	return o
}

// drawOrganisation adds the connectors c1 to c4, whose smart hosts are h1 to h4, and recipients and rules.
func drawOrganisation(w *world, random *rand.Rand) *organisation {
	o := newOrganisation(w, pick(random, "outbound", "inbound"))
	o.Rand = random
	w.virtualServer += o.virtualServer()
	for i := 1; i <= 4; i++ {
		node := pick(random, firstNode, firstNode, "second", "east")
		o.add("SMTPConnector", fmt.Sprint("c", i), "routingGroup: %s, localBridgeheads: [%s], smartHosts: [h%d.example], addressSpaces: ['SMTP:%s;%d'], %s",
			w.groupOf(node), node, i, pick(random, "*", "*", "*", "far.example", "shared.example"), 10*i,
			pick(random, "", "", "", "senders: [m0@corp.example]", "restrictions: {maxMessageSize: 10000}", "restrictions: {rejectFrom: [m1]}"))
	}
	o.recipients()
	for i := range 2 + o.IntN(5) {
		o.add("MailRule", fmt.Sprint("r", i), "%s", o.rule())
	}
	w.moreObjects = o.objects.String()
	return o
}

func (o *organisation) add(kind, name, spec string, args ...any) {
	fmt.Fprintf(&o.objects, "- {kind: %s, name: %s, spec: {%s}}\n", kind, name, fmt.Sprintf(spec, args...))
}

func (o *organisation) sometimes(oneIn int, text string) string {
	if o.IntN(oneIn) == 0 {
		return text
	}
	return ""
}

func (o *organisation) virtualServer() string {
	check := fmt.Sprintf("checks: [{stage: %s, match: sender = %s, action: %s}], ",
		pick(o.Rand, "rcpt", "data", "end"), o.sender(), pick(o.Rand, "REJECT", "DISCARD", "HOLD", "REDIRECT "+o.address()))
	return o.sometimes(3, check) + o.sometimes(3, "outbound: {masqueradeDomain: masked.example}, ") + o.sometimes(3, "senderPolicy: {usePrimaryAddress: true}")
}

func (o *organisation) member() string {
	return pick(o.Rand, "m0", "m1", "m2", "m3", "k0", "g0", "g1")
}

func (o *organisation) address() string {
	return pick(o.Rand, o.member()+"@corp.example", o.member()+"@corp.example", "x@far.example", "y@other.example",
		pick(o.Rand, "x@shared.example", "alias1@corp.example", "nobody@corp.example"))
}

func (o *organisation) sender() string {
	return pick(o.Rand, "m0@corp.example", "alias0@corp.example", "m1@corp.example", "x@far.example")
}

func (o *organisation) recipients() {
	restrictions := func() string {
		return o.sometimes(6, "restrictions: {"+pick(o.Rand, "authenticatedSendersOnly: true", "acceptFrom: [m0]", "rejectFrom: ['@far.example']")+"}, ")
	}
	for i := range 4 {
		var forward string
		if to := o.address(); o.IntN(3) == 0 && !strings.Contains(to, fmt.Sprint(i)) { // A mailbox cannot forward to itself.
			forward = "forwardTo: " + to + ", " + o.sometimes(2, "deliverAndForward: true, ")
		}
		o.add("Recipient", fmt.Sprint("m", i), "%s addresses: [m%[2]d@corp.example, alias%[2]d@corp.example], mailbox: {%s homeServer: %s}",
			restrictions(), i, forward, pick(o.Rand, o.nodes...))
	}
	o.add("Recipient", "k0", "%s addresses: [k0@corp.example], contact: {targetAddress: %s}", restrictions(), pick(o.Rand, "x@far.example", "z@other.example"))
	for i := range 2 {
		members := slices.Compact(slices.Sorted(slices.Values([]string{"m3", o.member(), o.member()})))
		members = slices.DeleteFunc(members, func(name string) bool { return name == "g0" || name == fmt.Sprint("g", i) }) // A circle is invalid.
		o.add("Recipient", fmt.Sprint("g", i), "%s addresses: [g%d@corp.example], group: {%s members: [%s]}",
			restrictions(), i, o.sometimes(2, "reportToOwner: true, owner: m1, "), strings.Join(members, ", "))
	}
}

func (o *organisation) rule() string {
	ofMessage := pick(o.Rand, "sender = "+o.sender(), "sender = "+o.sender(), "recipient = "+o.address(), "recipient = "+o.address(), "recipient = @far.example",
		pick(o.Rand, "submitter = relay", "submitter = stranger", "submitter != scanner", "submitter = local", "size > 10000", "virtualserver = relay"))
	ofRoute := pick(o.Rand, ofMessage, ofMessage, ofMessage, "connector = c1", "nexthop = east", "destination = far.example", "destination = east")
	servers := o.sometimes(3, "servers: ["+pick(o.Rand, o.nodes...)+"], ")
	connector := fmt.Sprint("c", 1+o.IntN(4))
	table := fmt.Sprintf("action: rewrite, stage: %s, fields: [%%s], addresses: [{address: %%s, to: %%s}], ", pick(o.Rand, "arrival", "departure"))
	return pick(o.Rand,
		servers+"match: "+ofRoute+", action: "+pick(o.Rand, "hold", "bounce", "discard"),
		servers+"match: "+ofRoute+", action: redirect, to: "+o.address(),
		servers+"match: "+ofRoute+", action: redirect, to: "+pick(o.Rand, "'connector:"+connector+"'", "'connector:"+connector+"'", "h5.example", "'"+scannerHost+":25'"),
		"match: "+ofMessage+", action: "+pick(o.Rand, "refuse", "require, connectors: ["+connector+"]", "require, connectors: ["+connector+"]"),
		fmt.Sprintf(table, "sender", o.sender(), pick(o.Rand, "m0@corp.example", "new@corp.example"))+o.sometimes(3, "match: submitter = relay"),
		fmt.Sprintf(table, "recipient", o.address(), pick(o.Rand, "m2@corp.example", "new@other.example"))+o.sometimes(3, "match: sender = "+o.sender()),
	)
}

// letter draws a message to one address, and its client.
func (o *organisation) letter() (d draft, client int) {
	d = draft{from: o.sender(), to: []string{o.address()}, large: o.IntN(6) == 0}
	client = pick(o.Rand, trustedClient, trustedClient, trustedClient, untrustedClient, scannerClient, localProgram)
	if client == trustedClient {
		d.node = o.IntN(len(o.nodes))
	}
	return d, client
}
