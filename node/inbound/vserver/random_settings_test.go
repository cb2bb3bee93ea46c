package vserver

import (
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/srs"
)

// dice is the generator SplitMix64. The test has its own, so that no new version of Go or of a
// library draws other cases than those which were recorded.
type dice uint64

func (d *dice) below(n int) int {
	*d += 0x9e3779b97f4a7c15
	z := uint64(*d)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return int((z ^ z>>31) % uint64(n))
}

func (d *dice) percent(p int) bool { return d.below(100) < p }

func (d *dice) oneOf(choices ...string) string { return choices[d.below(len(choices))] }

// maybe returns one of the choices in p percent of all calls, and otherwise "".
func (d *dice) maybe(p int, choices ...string) string {
	if !d.percent(p) {
		return ""
	}
	return d.oneOf(choices...)
}

// someOf keeps each choice in p percent of all calls.
func (d *dice) someOf(p int, choices ...string) (kept []string) {
	for _, c := range choices {
		if d.percent(p) {
			kept = append(kept, c)
		}
	}
	return kept
}

// fixedObjects are in every random organisation.
const fixedObjects = `
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}, {domain: old.test}, {domain: shared.test, shared: true}]}}
---
{kind: Recipient, name: bob, spec: {addresses: [bob@example.test, robert@example.test, bob@elsewhere.test], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: alice, spec: {addresses: [alice@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: all, spec: {addresses: [all@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: full, spec: {addresses: [full@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: joe, spec: {addresses: [joe@outside.test], contact: {targetAddress: joe@outside.test}}}
---
{kind: Account, name: alice, spec: {sendAs: [alice@example.test]}}
---
{kind: Account, name: bob, spec: {}}
---
{kind: SRS, name: srs, spec: {domain: example.test, secrets: [secret]}}`

// randomSettings draws an organisation whose first object is the server paris-1, and whose second
// is its virtual server.
func randomSettings(d *dice) string {
	// Few clients get past some settings, so those settings are rare. The others are so frequent
	// that several of them refuse the same command.
	gates := []int{0, 0, 0, 8, 40}[d.below(5)]
	density := []int{25, 50, 80}[d.below(3)]
	objects := []string{
		"{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test" + d.maybe(gates/2, ", drain: hard") + "}}",
		"{kind: VirtualServer, name: default, spec: {server: paris-1" + randomGates(d, gates) + randomPolicies(d, density) + "}}",
		"{kind: Organization, name: example, spec: {" + d.maybe(40, "security: strict") + "}}",
	}
	objects = append(objects, d.someOf(density/2,
		`{kind: MessageFilter, name: spam, spec: {senders: ["@bad.test", all@example.test]`+
			d.maybe(60, ", action: disconnect", ", action: silent", ", archive: true")+"}}",
		"{kind: MessageFilter, name: blank, spec: {blankSenders: true, senders: [eve@null.test]}}",
		"{kind: MailRule, name: by-sender, spec: {action: refuse, match: 'sender = *@bad.test or sender = eve@null.test or sender = all@example.test'"+
			d.maybe(30, ", temporary: true")+"}}",
		"{kind: MailRule, name: by-client, spec: {action: refuse, match: 'client = 192.0.2.66 and sender = eve@outside.test'}}",
		"{kind: MailRule, name: alias, spec: {action: rewrite, fields: [sender], addresses: [{address: alice@example.test, to: all@example.test}]}}",
	)...)
	objects = append(objects, d.someOf(density,
		"{kind: MailRule, name: by-recipient, spec: {action: refuse, "+
			"match: 'recipient = all@example.test or recipient = full@example.test or recipient = eve@outside.test or recipient = eve%x.test@shared.test'}}",
		"{kind: MailRule, name: by-subject, spec: {action: refuse, match: 'header.Subject ~ *spam*'}}",
		`{kind: MailRule, name: moved, spec: {action: rewrite, fields: [recipient], addresses: [{domain: old.test, to: "@`+
			d.oneOf("example.test", "example.test", "outside.test")+`"}]}}`,
		"{kind: Device, name: printer, spec: {addresses: [10.9.0.7], virtualServers: [default]}}",
		`{kind: SMTPConnector, name: partners, spec: {routingGroup: paris, addressSpaces: ["SMTP:*.partner.test"], allowRelay: true}}`,
	)...)
	return strings.Join(append(objects, fixedObjects), "\n---\n")
}

// randomGates draws the fields of a virtual server that refuse a client whatever its mail is.
func randomGates(d *dice, p int) string {
	return d.maybe(p/2, ", state: paused") +
		d.maybe(p, ", clients: [10.0.0.0/8, 192.0.2.0/28]") +
		d.maybe(p/2, ", preset: relay") +
		d.maybe(p, ", tls: {required: true}") +
		d.maybe(p, ", authentication: {required: true}", ", authentication: {required: true, noIntegrated: true}", ", authentication: {noIntegrated: true}") +
		d.maybe(p, ", connectionControl: {networks: [192.0.2.64/26]}", ", connectionControl: {domains: [bad.test]}",
			", connectionControl: {only: true, networks: [10.0.0.0/8], domains: [partner.test]}") +
		d.maybe(10+p, ", limits: {maxSessionSize: 10}")
}

// randomPolicies draws the fields of a virtual server that judge senders, recipients and content.
func randomPolicies(d *dice, p int) string {
	field := func(format string, parts []string) string {
		if len(parts) == 0 {
			return ""
		}
		return fmt.Sprintf(", "+format, strings.Join(parts, ", "))
	}
	relay := d.someOf(50, "networks: [10.1.0.0/16]", "domains: [partner.test]")
	relay = append(relay, d.someOf(p/3, "only: true", "authenticatedMayNot: true")...)
	relay = append(relay, d.someOf(8, "allExcept: true", "force: true", "scanner: "+d.oneOf("inbound", "outbound"))...)
	return field("relay: {%s}", relay) +
		d.maybe(10, ", filtering: {disabled: true}", ", filtering: {filters: [blank]}") +
		field("senderPolicy: {%s}", append([]string{fmt.Sprint("refuseOwnDomains: ", d.percent(p/2))}, d.someOf(p/2, "ownDomainsFrom: [192.0.2.1]",
			"ownAddressesOnly: true", "refuseNullMx: true", "usePrimaryAddress: true", "anyAddress: true")...)) +
		field("recipientFilter: {%s}", d.someOf(p*2/3, "acceptUnknown: true", "tarpit: 3s",
			"refused: [all@example.test, ghost@example.test, eve@outside.test, eve%x.test@shared.test]")) +
		d.maybe(p, ", blockLists: {lists: [{zone: bl.test}]}", ", blockLists: {lists: [{zone: bl.test, dryRun: true}]}",
			", blockLists: {lists: [{zone: bl.test}], exemptRecipients: [bob@example.test]}") +
		field("checks: [%s]", d.someOf(p/2,
			"{match: client = 10.1.0.0/16, action: OK}",
			"{refuse: [non-fqdn-helo]}",
			"{match: recipient = full@example.test or recipient = all@example.test, action: REJECT closed}",
			"{match: client-name ~ *.bad.test, action: DEFER_IF_PERMIT later}",
			"{refuse: [unknown-sender-domain], dryRun: true}",
			"{stage: data, refuse: [multi-recipient-bounce]}",
			"{stage: data, match: sender = eve@outside.test, action: REJECT no data}",
			"{stage: end, match: client = 192.0.2.0/24, action: "+d.oneOf("REJECT too late", "DISCARD", "HOLD")+"}")) +
		field("rateLimits: [%s]", d.someOf(p/3, "{per: client, messages: 1}", "{per: client, recipients: 1}",
			"{per: account, recipients: 2"+d.maybe(50, ", action: hold", ", dryRun: true")+"}", "{per: client, connections: 2}")) +
		d.maybe(p/2, ", senderAuthentication: {onFailure: refuse}") +
		d.maybe(p/2, ", reverseLookup: true") +
		d.maybe(p, ", milters: [{name: scan, address: /scan}]")
}

// The ways by which a client comes.
const (
	bySMTP = "SMTP"
	byNode = "a node"
	byAPI  = "the mail API"
	byTurn = "a provider after ATRN"
)

// visit is one client with its mail, and the troubles of the node at that time.
type visit struct {
	Way, Address, Hello, Account string
	TLS                          bool
	Letters                      []letter
	// Troubles begin before the connection, and LateTroubles after the first MAIL.
	Troubles, LateTroubles []string
	// Reconfigured says that other settings are applied after the last MAIL.
	Reconfigured bool
}

type letter struct {
	Sender     string
	Recipients []string
	Content    string // "plain", "spam", "forged" or "large"
}

func randomVisit(d *dice) visit {
	v := visit{
		Way:          d.oneOf(bySMTP, bySMTP, bySMTP, bySMTP, bySMTP, bySMTP, bySMTP, bySMTP, bySMTP, byNode, byAPI, byTurn),
		Address:      d.oneOf("192.0.2.1", "192.0.2.66", "192.0.2.66", "198.51.100.5", "10.1.2.3", "10.9.0.7", "2001:db8::1"),
		Hello:        d.oneOf("mx.good.test", "mx.good.test", "pc"),
		TLS:          d.percent(50),
		Troubles:     d.someOf(4, "disk full", "no second copy", "slow", "DNS silent", "DNS silent", "directory down"),
		LateTroubles: d.someOf(4, "directory down"),
		Reconfigured: d.percent(10),
	}
	if v.Way == byAPI || v.Way == bySMTP && d.percent(25) {
		v.Account = d.oneOf("alice", "bob")
	}
	bounce, _ := srs.Forward("secret", mail.Address{Local: "eve", Domain: "outside.test"}, time.Now())
	for range 1 + d.below(2) {
		l := letter{
			Sender: d.oneOf("eve@outside.test", "ann@good.test", "ann@good.test", "alice@example.test", "alice@example.test", "robert@example.test",
				"all@example.test", "eve@bad.test", "eve@null.test", ""),
			Content: d.oneOf("plain", "plain", "plain", "spam", "spam", "forged", "forged", "large"),
		}
		for range 1 + d.below(4) {
			l.Recipients = append(l.Recipients, d.oneOf("bob@example.test", "bob@example.test", "alice@example.test", "all@example.test", "all+x@example.test",
				"full@example.test", "full@example.test", "nobody@example.test", "ghost@example.test", "postmaster@example.test", "postmaster",
				"postmaster@paris-1.example.test", "bob@[192.0.2.25]", "bob@old.test", "all@old.test", "nobody@old.test", "eve@shared.test",
				"eve%x.test@shared.test", "eve%x.test@example.test", "eve%x.test@outside.test", "eve@outside.test", "joe@outside.test",
				"bob@elsewhere.test", "eve@mx.partner.test", bounce+"@example.test", "SRS0=bad=00=outside.test=eve@example.test"))
		}
		v.Letters = append(v.Letters, l)
	}
	return v
}

func (l letter) text() string {
	from := l.Sender
	subject := "hello"
	body := "text\r\n"
	switch l.Content {
	case "spam":
		from = "boss@reject.test"
		subject = "spam"
		body = "spam\r\n"
	case "forged":
		from = "boss@reject.test"
	case "large":
		body = strings.Repeat(strings.Repeat("x", 900)+"\r\n", 75)
	}
	if from == "" {
		from = "daemon@good.test"
	}
	return "From: " + from + "\r\nSubject: " + subject + "\r\n\r\n" + body
}
