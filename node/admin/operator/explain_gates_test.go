package operator

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/smtp"
	"net/textproto"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/store/directory"
)

// The clients of the random virtual servers.
const (
	trustedClient = "127.0.1.1"
	namedClient   = "127.0.1.2" // its name is mx.partner.test
	deviceClient  = "127.0.1.3"
	listedClient  = "127.0.2.1" // on the block list
	otherClient   = "127.0.3.1"
)

// startDNS returns the address of a name server that knows the world of the random virtual servers.
func startDNS(t *testing.T) string {
	t.Helper()
	var zone []dns.RR
	for _, line := range []string{
		"2.1.0.127.in-addr.arpa. PTR mx.partner.test.", "mx.partner.test. A " + namedClient, "partner.test. MX 1 mx.partner.test.",
		"bad.test. MX 1 mx.partner.test.", "null.test. MX 0 .", "1.2.0.127.bl.test. A 127.0.0.2", "2.0.0.127.bl.test. A 127.0.0.2",
		"forged.test. MX 1 mx.partner.test.", `_dmarc.forged.test. TXT "v=DMARC1; p=reject"`,
	} {
		record, err := dns.NewRR(line)
		if err != nil {
			t.Fatal(err)
		}
		zone = append(zone, record)
	}
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan struct{})
	s := &dns.Server{PacketConn: conn, NotifyStartedFunc: func() { close(started) }}
	s.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		answer := new(dns.Msg).SetRcode(q, dns.RcodeNameError)
		answer.RecursionAvailable = true
		for _, record := range zone {
			if !strings.EqualFold(record.Header().Name, q.Question[0].Name) {
				continue
			}
			answer.Rcode = dns.RcodeSuccess
			if record.Header().Rrtype == q.Question[0].Qtype {
				answer.Answer = append(answer.Answer, record)
			}
		}
		_ = w.WriteMsg(answer)
	})
	go func() { _ = s.ActivateAndServe() }()
	<-started
	t.Cleanup(func() { _ = s.Shutdown() })
	return conn.LocalAddr().String()
}

// gateSurroundings are the programs around the random virtual servers.
type gateSurroundings struct {
	dns, sink string
	nowhere   string // a socket on which no milter and no policy service listens
}

// gates draws an organisation in which paris-1 has the virtual servers a and b.
func (w *world) gates(around gateSurroundings) string {
	w.object("Organization", "example", "%s", w.sometimes(3, "security: strict"))
	w.object("RecipientPolicy", "default", "domains: [{domain: corp.test}, {domain: shared.test, shared: true}]")
	w.object("RoutingGroup", "paris", "")
	w.object("Server", "paris-1", "routingGroup: paris, fqdn: paris-1.hosts.test")
	w.object("SMTPConnector", "out", `routingGroup: paris, smartHosts: [%q], addressSpaces: ["*"], %s`, around.sink,
		w.sometimes(4, `restrictions: {rejectFrom: ["@bad.test"]}`))
	w.object("Recipient", "ada", "addresses: [ada@corp.test], mailbox: {homeServer: paris-1}")
	w.object("Recipient", "bob", "addresses: [bob@corp.test], mailbox: {homeServer: paris-1}")
	w.object("Recipient", "all", "addresses: [all@corp.test, everyone@corp.test], group: {members: [ada, bob]}, %s",
		w.sometimes(3, "restrictions: {"+w.pick("authenticatedSendersOnly: true", "acceptFrom: [ada]")+"}"))
	w.object("Account", "ada", "%s", w.sometimes(2, "sendAs: [ada@corp.test]"))
	w.object("Device", "printer", "addresses: [%s], virtualServers: [a]", deviceClient)
	for _, o := range []struct{ kind, name, spec string }{
		{"MessageFilter", "spam", `senders: ["@bad.test"]` + w.pick("", ", action: disconnect", ", archive: true")},
		{"MessageFilter", "silent", "senders: [ghost@corp.test], action: silent"},
		{"MessageFilter", "blank", "blankSenders: true"},
		{"MailRule", "sender", "action: refuse, match: sender = @null.test" + w.sometimes(2, " and client = "+otherClient)},
		{"MailRule", "recipient", "action: refuse, temporary: true, match: addressee = all@corp.test and " + w.pick("submitter = stranger", "account != ada")},
		{"MailRule", "content", "action: refuse, match: " + w.pick("size > 2000", "header.Subject = red")},
		{"MailRule", "moved", "action: rewrite, fields: [recipient], addresses: [{address: nobody@corp.test, to: bob@corp.test}], match: client = " + trustedClient},
		{"MailRule", "alias", "action: rewrite, fields: [sender], addresses: [{address: bob@corp.test, to: ada@corp.test}], match: client = " + trustedClient},
	} {
		if w.IntN(3) == 0 {
			w.object(o.kind, o.name, "%s", o.spec)
		}
	}
	for i, name := range []string{"a", "b"} {
		w.object("VirtualServer", name, `server: paris-1, bindings: ["127.0.0.%d:0"], outbound: {dnsServers: [%q]}, %s`, 1+i, around.dns, w.gate(around, 1+2*i))
	}
	return w.yaml.String()
}

// gate draws the settings of a virtual server. A greater rarity lets more clients get to the end of the dialogue.
func (w *world) gate(around gateSurroundings, rarity int) string {
	var checks string
	for _, check := range []string{
		"{match: client = " + trustedClient + ", action: OK}", "{match: helo = mx.partner.test, action: OK}", "{zone: bl.test, action: OK}",
		"{refuse: [non-fqdn-helo]}", "{refuse: [unknown-sender-domain, unlisted-sender]}", "{refuse: [unknown-client-name], dryRun: true}",
		"{match: addressee = all@corp.test and submitter != user, action: REJECT staff only}", "{match: client-name ~ *.partner.test, action: DEFER_IF_PERMIT}",
		"{match: sender = bob@corp.test, action: DISCARD}", "{match: sender = @partner.test, action: HOLD}",
		fmt.Sprintf("{match: recipient = bob@corp.test, policyService: {address: %q, defaultAction: %s}}", "unix:"+around.nowhere, w.pick("OK", "REJECT")),
		"{stage: data, match: sender = x@partner.test, action: REJECT no data}", "{stage: end, match: body-line ~ *red*, action: REJECT red}",
	} {
		checks += w.sometimes(6, check+", ")
	}
	return "checks: [" + checks + "], " +
		"relay: {" + w.sometimes(2, "domains: [partner.test], ") + w.sometimes(8*rarity, "only: true, ") + w.sometimes(6, "authenticatedMayNot: true, ") +
		"networks: [" + trustedClient + "]}, " +
		"senderPolicy: {" + w.sometimes(4, "refuseOwnDomains: true, ") + w.sometimes(4, "refuseNullMx: true, ") + w.sometimes(3, "ownAddressesOnly: true, ") + "}, " +
		"recipientFilter: {" + w.sometimes(3, "refused: [all@corp.test], ") + w.sometimes(5, "acceptUnknown: true") + "}, " +
		w.sometimes(20*rarity, "state: paused, ") +
		w.sometimes(10*rarity, "clients: [127.0.1.0/24], ") +
		w.sometimes(10*rarity, "tls: {required: true}, ") +
		w.sometimes(10*rarity, "authentication: {required: true}, ") +
		w.sometimes(6*rarity, "connectionControl: {"+w.pick("networks: [127.0.2.0/24]", "only: true, networks: [127.0.1.0/24]", "domains: [partner.test]")+"}, ") +
		w.sometimes(6, "limits: {maxMessageSize: 2500}, ") +
		w.sometimes(3, "blockLists: {lists: [{zone: bl.test}], exemptRecipients: [bob@corp.test]}, ") +
		w.sometimes(8, "rateLimits: [{per: client, messages: 1}], ") +
		w.sometimes(2, "senderAuthentication: {onFailure: refuse}, ") +
		w.sometimes(12*rarity, fmt.Sprintf("milters: [{address: %q}], ", around.nowhere))
}

// visit is one client with a message to one address.
type visit struct {
	id, server, client, helo, account, from, to, subject string
	tls, large                                           bool
}

func (w *world) visit(n int) visit {
	v := visit{
		id:      fmt.Sprintf("v%d@visits.test", n),
		server:  w.pick("a", "b"),
		client:  w.pick(trustedClient, namedClient, deviceClient, listedClient, listedClient, otherClient, otherClient),
		helo:    w.pick("mx.partner.test", "mail.other.test", "pc"),
		account: w.sometimes(5, "ada"),
		from: w.pick("x@partner.test", "x@partner.test", "ada@corp.test", "bob@corp.test", "ghost@corp.test",
			"x@bad.test", "x@forged.test", "x@forged.test", "x@null.test", "x@gone.test", ""),
		to: w.pick("ada@corp.test", "ada@corp.test", "bob@corp.test", "all@corp.test", "all+x@corp.test", "everyone@corp.test", "nobody@corp.test",
			"x@partner.test", "x%partner.test@shared.test"),
		subject: w.pick("red", "green", "green"),
		large:   w.IntN(6) == 0,
	}
	v.tls = v.account != "" || w.IntN(4) == 0
	return v
}

func (v visit) text() string {
	text := fmt.Sprintf("From: <%s>\r\nMessage-ID: <%s>\r\nSubject: %s\r\n\r\n%[3]s\r\n", v.author(), v.id, v.subject)
	if v.large {
		text += strings.Repeat("a line of text\r\n", 200)
	}
	return text
}

func (v visit) author() string {
	if v.from == "" {
		return "ada@corp.test"
	}
	return v.from
}

// gateNode is a running node whose log tells which setting has refused a client.
type gateNode struct {
	*Operator
	log *observer.ObservedLogs
}

const gatePassword = "a password of the test"

func startGates(t *testing.T, organization string) gateNode {
	t.Helper()
	objects := testnode.Objects(t, []byte(organization))
	keys, err := directory.HashPassword(gatePassword)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objects {
		if account := o.GetAccount(); account != nil {
			account.Keys = keys
		}
	}
	core, log := observer.New(zap.InfoLevel)
	parts := testnode.Of(t, objects)
	parts.Logger = zap.New(core)
	return gateNode{startParts(t, parts), log}
}

// heard is how a real dialogue has ended. The zero value means that the node has accepted the message.
type heard struct {
	reply   string // "250" for a message that was dropped
	setting string // by the log
}

// receive holds the dialogue of a visit over a socket.
func (n gateNode) receive(t *testing.T, v visit) (h heard) {
	t.Helper()
	n.log.TakeAll()
	err := n.talk(v)
	for _, line := range n.log.TakeAll() {
		if setting, ok := line.ContextMap()["setting"].(string); ok {
			h.setting = setting
		}
	}
	if strings.HasPrefix(h.setting, "milters[") { // only the dialogue tells which of them refuses
		h.setting = "milters"
	}
	if refused, ok := errors.AsType[*textproto.Error](err); ok {
		h.reply = fmt.Sprintf("%d %s", refused.Code, refused.Msg)
		return h
	} else if err != nil {
		t.Fatalf("%+v: %v", v, err)
	}
	found, err := n.stages.Tracking.Find(track.Query{Message: v.id, Kinds: []mail.EventKind{mail.EventReceive}, Limit: 1})
	if err != nil {
		t.Fatal(err)
	}
	if len(found.Events) == 0 {
		h.reply = "250"
	}
	return h
}

func (n gateNode) talk(v visit) error {
	var address string
	for _, a := range n.stages.Servers.Addresses() {
		if a.VirtualServer == v.server {
			address = a.Addr.String()
		}
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(v.client)}}
	conn, err := dialer.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	c, err := smtp.NewClient(conn, "localhost")
	if err != nil {
		return err
	}
	err = c.Hello(v.helo)
	if err == nil && v.tls {
		err = c.StartTLS(&tls.Config{InsecureSkipVerify: true})
	}
	if err == nil && v.account != "" {
		err = c.Auth(smtp.PlainAuth("", v.account, gatePassword, "localhost"))
	}
	say := func(code int, format string, args ...any) {
		if err == nil {
			err = c.Text.PrintfLine(format, args...)
		}
		if err == nil {
			_, _, err = c.Text.ReadResponse(code)
		}
	}
	say(250, "MAIL FROM:<%s> SIZE=%d", v.from, len(v.text()))
	say(250, "RCPT TO:<%s>", v.to)
	say(354, "DATA")
	say(250, "%s.", v.text())
	return err
}
