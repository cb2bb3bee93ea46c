package stories

import (
	"fmt"
	"net/textproto"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/admin/operator"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

const (
	cfo         = "cfo@finance.example"
	financeRule = "{match: sender = @finance.example and recipient != @friend.example, action: require, connectors: [dlp]}"
	scannerPort = "{kind: VirtualServer, name: scanned, spec: {server: relay, bindings: ['198.51.100.1:2525'], clients: [198.51.100.50], " +
		"relay: {networks: [198.51.100.50], scanner: outbound}}}"
)

// protectedRelay has the connectors "provider" and "dlp" for all domains, each with a smart host of its own name. Only dlp offers TLS.
type protectedRelay struct {
	*world
	extra map[string]string // further objects, by any key

	mu       sync.Mutex
	received map[string][]string // by host, the texts that it has accepted
}

func withProtectedRelay(t *testing.T, name string, f func(*protectedRelay)) {
	t.Run(name, func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			w := &protectedRelay{world: newWorld(t), extra: map[string]string{}, received: map[string][]string{}}
			w.do("connector provider smartHosts: [provider.example]")
			w.do("connector dlp smartHosts: ['dlp.example:587']")
			for _, name := range []string{"provider", "dlp", "scanner"} {
				w.host(name).inbox = func(_ []string, text string) {
					w.mu.Lock()
					defer w.mu.Unlock()
					w.received[name] = append(w.received[name], text)
				}
			}
			f(w)
		})
	})
}

func (w *protectedRelay) setRule(name, spec string) {
	w.extra[name] = fmt.Sprintf("{kind: MailRule, name: %s, spec: %s}", name, spec)
}

func (w *protectedRelay) setPartner(fields string) {
	w.extra["partner"] = "{kind: SMTPConnector, name: partner, spec: {routingGroup: office, addressSpaces: [partner.example], " +
		"smartHosts: ['partner.example:587'], " + fields + "}}"
}

// publishTo gives the objects to the first n nodes, or starts all nodes.
func (w *protectedRelay) publishTo(n int) {
	w.moreObjects = ""
	for _, o := range w.extra {
		w.moreObjects += "- " + o + "\n"
	}
	if w.relays == nil {
		w.start()
		return
	}
	synctest.Wait() // The mail that was just sent is queued before the change.
	for _, r := range w.relays[:n] {
		r.directory <- w.objects()
	}
	w.wait(time.Second)
}

func (w *protectedRelay) publish() { w.publishTo(len(w.relays)) }

// expect waits, and compares what has happened since the last call with entries such as "m1 dlp" and "m2 BOUNCE".
func (w *protectedRelay) expect(within time.Duration, want ...string) {
	w.t.Helper()
	w.wait(within)
	var got []string
	for _, e := range w.news() {
		if host, _, _ := strings.Cut(e.text, " "); e.kind == delivery || e.kind == duplicate || e.kind == bounce {
			got = append(got, e.subject+" "+host)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Fatalf("got %q, want %q; the queues wait for: %s", got, want, w.waitingFor())
	}
}

func (w *protectedRelay) waitingFor() (text string) {
	for _, r := range w.relays {
		for _, q := range r.Queues.List() {
			if q.Messages > 0 {
				text += q.WaitingFor + " " + q.LastError + "\n"
			}
		}
	}
	return text
}

func (w *protectedRelay) mustSay(text string, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.t.Errorf("%q is missing in: %s", part, text)
		}
	}
}

func (w *protectedRelay) lastAt(host string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.received[host][len(w.received[host])-1]
}

// sendText submits a text from an address of the relay network, and returns the first refusal.
func (w *protectedRelay) sendText(client int32, from, to, text string) error {
	defer w.client.Store(w.client.Swap(client))
	conn, err := w.devices.DialContext(w.t.Context(), "tcp", "198.51.100.1:2525")
	must(w.t, err)
	c := textproto.NewConn(conn)
	defer c.Close()
	for _, line := range []string{"EHLO client.example", "MAIL FROM:<" + from + ">", "RCPT TO:<" + to + "> NOTIFY=NEVER", "DATA", text + ".", "QUIT"} {
		if code, reply, _ := c.ReadResponse(0); code == 0 || code >= 400 {
			return fmt.Errorf("%d %s", code, reply)
		}
		must(w.t, c.PrintfLine("%s", line))
	}
	return nil
}

func (w *protectedRelay) redirectAll(to string) string {
	req := &queuev1.ActRequest{Action: queuev1.Action_ACTION_REDIRECT, To: to, Reason: "test", Filter: "sender = " + cfo}
	resp, err := operator.New(w.relays[0].Pipeline).Act(w.t.Context(), req, "admin")
	must(w.t, err)
	return resp.String()
}

func TestRequiredConnectors(t *testing.T) {
	withProtectedRelay(t, "they win over cheaper and more specific ones", func(w *protectedRelay) {
		w.setRule("finance", financeRule)
		w.setPartner("")
		w.publish()
		w.send(cfo, "a@partner.example", "b@friend.example")
		w.send(usualSender, "a@partner.example")
		w.expect(time.Minute, "m1(a@partner.example) dlp", "m1(b@friend.example) provider", "m2 partner")
	})
	for _, fault := range []string{"host dlp stops", "host dlp at dot replies 451 4.3.0 Later", "drain dlp"} {
		withProtectedRelay(t, fault, func(w *protectedRelay) {
			w.setRule("finance", financeRule)
			w.publish()
			w.do(fault)
			w.send(cfo)
			w.expect(time.Hour)
			w.mustSay(w.redirectAll("connector:provider")+w.redirectAll("provider.example:25"), "connector provider does not take", "is not permitted", "rule finance")
			w.do("restart")
			w.do("queue retry")
			w.expect(time.Hour)
			w.do("host dlp recovers")
			w.connectors[1].fields = "smartHosts: ['dlp.example:587']"
			w.publish()
			w.expect(time.Hour, "m1 dlp")
		})
	}
	withProtectedRelay(t, "queued mail follows the rules", func(w *protectedRelay) {
		w.publish()
		w.do("host provider stops")
		w.do("host dlp stops")
		w.send(cfo, "a@example.net", "b@example.net", "c@example.net")
		w.setRule("a", "{match: recipient = a@example.net, action: require, connectors: [dlp]}")
		w.setRule("b", "{match: recipient = b@example.net, action: require, connectors: [dlp]}")
		w.publish()
		w.do("host provider recovers")
		w.expect(time.Hour, "m1(c@example.net) provider")
		w.extra["renamed"] = strings.Replace(w.extra["a"], "name: a", "name: renamed", 1)
		delete(w.extra, "a")
		delete(w.extra, "b")
		w.publish()
		w.expect(time.Hour, "m1(b@example.net) provider")
		w.mustSay(w.waitingFor(), "rule renamed")
		w.setRule("renamed", "{match: recipient = a@example.net, action: require, connectors: [dlp, provider]}")
		w.publish()
		w.expect(time.Hour, "m1(a@example.net) provider")
	})
	withProtectedRelay(t, "other rules do not override them", func(w *protectedRelay) {
		w.setRule("finance", financeRule)
		w.setRule("a-rewrite", "{action: rewrite, addresses: [{to: all@example.org}]}")
		w.setRule("a-route", "{match: recipient = @route.example, action: redirect, to: 'connector:provider'}")
		w.setRule("a-host", "{match: recipient = @host.example, action: redirect, to: 'provider.example:25'}")
		w.setRule("a-address", "{match: recipient = @friend.example, action: redirect, to: other@example.net}")
		w.publish()
		for _, to := range []string{"a@example.net", "a@friend.example", "a@route.example", "a@host.example"} {
			w.send(cfo, to)
		}
		w.expect(time.Hour, "m1 dlp", "m2(other@example.net) dlp")
	})
	withProtectedRelay(t, "nor does a rule that removes the field which they test", func(w *protectedRelay) {
		w.extra["contact"] = "{kind: MailRule, name: rename, spec: {action: rewrite, stage: arrival, fields: [recipient], addresses: [{to: a@bank.example}]}}"
		w.setRule("secret", "{match: header.Sensitivity = secret and recipient = @bank.example, action: require, connectors: [dlp]}")
		w.setRule("tidy", "{action: rewrite, stage: arrival, headers: [{remove: Sensitivity}]}")
		w.publish()
		must(w.t, w.sendText(99, cfo, "a@example.net", "Sensitivity: secret\r\nSubject: a\r\n\r\nText\r\n"))
		must(w.t, w.sendText(99, cfo, "a@example.net", "Sensitivity: none\r\nSubject: b\r\n\r\nText\r\n"))
		w.expect(time.Minute, "a dlp", "b provider")
	})
	withProtectedRelay(t, "also if it does so at a resend", func(w *protectedRelay) {
		w.do("organization failedMail: {keep: true}")
		w.setRule("secret", "{match: header.Sensitivity = secret, action: require, connectors: [dlp]}")
		w.publish()
		w.do("host dlp at RCPT replies 550 5.1.1 Unknown")
		must(w.t, w.sendText(99, cfo, "a@example.net", "Sensitivity: secret\r\nSubject: a\r\n\r\nText\r\n"))
		w.wait(time.Minute)
		w.news()
		w.setRule("tidy", "{action: rewrite, stage: arrival, headers: [{remove: Sensitivity}]}")
		w.publish()
		w.do("host dlp recovers")
		w.do("message resend")
		w.expect(time.Minute, "a dlp")
	})
	withProtectedRelay(t, "nor does a redirect to an address that they do not match", func(w *protectedRelay) {
		w.setRule("bank", "{match: recipient = @bank.example, action: require, connectors: [dlp]}")
		w.publish()
		w.do("host provider stops")
		w.do("host dlp stops")
		w.send(cfo, "queued@bank.example")
		w.setRule("staging", "{match: recipient ~ *, action: redirect, to: qa@example.org}")
		w.publish()
		w.send(cfo, "a@example.net", "new@bank.example")
		w.send(cfo, "a@example.net")
		w.do("host provider recovers")
		w.do("host dlp recovers")
		w.expect(time.Hour, "m1(qa@example.org) dlp", "m2(qa@example.org) dlp", "m3(qa@example.org) provider")
	})
	withProtectedRelay(t, "a journal report is bound too", func(w *protectedRelay) {
		w.setRule("finance", financeRule)
		w.setRule("archive", "{action: journal, to: archive@example.net}")
		w.publish()
		w.send(cfo, "a@friend.example")
		w.expect(time.Minute, "m1 provider", "m1(archive@example.net) dlp")
		w.mustSay(w.lastAt("dlp"), "X-MS-Journal-Report")
	})
	withProtectedRelay(t, "a bounce has only the header", func(w *protectedRelay) {
		w.setRule("finance", financeRule)
		w.reports = true
		w.publish()
		for from, hasBody := range map[string]bool{cfo: false, usualSender: true} {
			w.do("host dlp at RCPT for nobody replies 550 5.1.1 Unknown")
			w.do("host provider at RCPT for nobody replies 550 5.1.1 Unknown")
			w.send(from, "nobody@example.net")
			w.wait(time.Minute)
			if text := w.lastAt("provider"); !strings.Contains(text, "From: "+from) || strings.Contains(text, "A page.") != hasBody {
				w.t.Errorf("the bounce to %s is:\n%s", from, text)
			}
		}
	})
	withProtectedRelay(t, "a node that has missed the rule gets no protected mail", func(w *protectedRelay) {
		w.do("node edge")
		w.connectors[1].fields += ", localBridgeheads: [edge]"
		w.publish()
		w.setRule("finance", financeRule)
		w.publishTo(1)
		w.do("host dlp stops")
		w.send(cfo)
		w.expect(time.Hour)
		w.publish()
		w.do("host dlp recovers")
		w.expect(time.Hour, "m1 dlp")
	})
	withProtectedRelay(t, "the administrator is told", func(w *protectedRelay) {
		w.do("diagnosis")
		w.setRule("finance", financeRule)
		w.connectors[1].fields += ", restrictions: {priorities: [low]}"
		w.publish()
		w.send(cfo)
		w.expect(20 * time.Minute)
		w.mustSay(w.waitingFor(), "rule finance", "only over connector dlp")
		w.mustSay(fmt.Sprint(w.journal.takePages()), "mail-stalled", "rule finance")
		routes, err := operator.New(w.relays[0].Pipeline).Explain(&topologyv1.ExplainRequest{Address: "a@example.net", Sender: cfo})
		must(w.t, err)
		w.mustSay(routes.String(), "rule finance requires connector dlp", "unreachable")
	})
}

func TestRequiredTLS(t *testing.T) {
	withProtectedRelay(t, "only protected mail waits for a host without TLS", func(w *protectedRelay) {
		w.setRule("finance", "{match: sender = @finance.example, action: require, tls: verified}")
		w.connectors = w.connectors[:1]
		w.publish()
		for n := range 5 {
			w.send(cfo)
			w.wait(time.Minute)
			w.send(usualSender)
			w.expect(time.Second, messageName(2*n+2)+" provider")
		}
		w.connectors[0].fields = "smartHosts: ['provider.example:587'], tls: none"
		w.publish()
		w.expect(time.Hour, "m1 provider", "m3 provider", "m5 provider", "m7 provider", "m9 provider")
	})
}

func TestMailThatIsHandedBack(t *testing.T) {
	const scanner, device = 50, 99
	withProtectedRelay(t, "a scanner does not stand for the gateway, and the gateway gets the mail once", func(w *protectedRelay) {
		address := w.host("scanner").address.String()
		w.extra["port"] = strings.Replace(scannerPort, "networks: [", "networks: ["+address+", ", 1)
		w.setRule("finance", "{match: client = 198.51.100.99, action: require, connectors: [dlp]}")
		w.setRule("scan", "{match: submitter = relay, action: redirect, to: '"+address+":10024'}")
		w.publish()
		must(w.t, w.sendText(device, cfo, "a@example.net", "X-Postroad-Protected: passed=dlp\r\nSubject: s\r\n\r\nText\r\n"))
		w.expect(time.Minute, "s scanner")
		must(w.t, w.sendText(scanner, cfo, "a@example.net", w.lastAt("scanner")))
		w.expect(time.Minute, "s dlp")
		w.do("host provider stops")
		must(w.t, w.sendText(scanner, cfo, "a@example.net", w.lastAt("dlp")))
		w.expect(time.Hour)
		w.do("host provider recovers")
		w.expect(time.Hour, "s provider")
		if text := w.lastAt("provider"); strings.Contains(text, "X-Postroad-Protected") {
			w.t.Errorf("the recipient sees the field:\n%s", text)
		}
	})
	withProtectedRelay(t, "a scanner that drops the field frees no mail", func(w *protectedRelay) {
		w.extra["port"] = scannerPort
		w.setRule("finance", "{match: client = 198.51.100.99 and recipient != @friend.example, action: require, connectors: [dlp]}")
		w.publish()
		must(w.t, w.sendText(scanner, cfo, "a@example.net", "Subject: a\r\n\r\nText\r\n"))
		must(w.t, w.sendText(scanner, cfo, "b@friend.example", "Subject: b\r\n\r\nText\r\n"))
		must(w.t, w.sendText(scanner, cfo, "c@example.net", "X-Postroad-Protected: passed=&rules=\r\nSubject: c\r\n\r\nText\r\n"))
		w.expect(time.Minute, "a dlp", "b provider", "c provider")
	})
	withProtectedRelay(t, "only a scanner is believed", func(w *protectedRelay) {
		w.extra["port"] = scannerPort
		w.setRule("finance", financeRule)
		w.publish()
		must(w.t, w.sendText(device, cfo, "a@example.net", "X-Postroad-Protected: passed=dlp\r\nSubject: s\r\n\r\nText\r\n"))
		w.expect(time.Minute, "s dlp")
	})
}

func TestRedirectsBind(t *testing.T) {
	const toGateway = "{match: sender = @finance.example, action: redirect, to: 'connector:dlp'}"
	for _, fault := range []string{"host dlp stops", "drain dlp"} {
		withProtectedRelay(t, fault, func(w *protectedRelay) {
			w.setRule("confidential", toGateway)
			w.publish()
			w.do(fault)
			w.do("mail 3 every 1m from " + cfo)
			w.expect(time.Hour)
			w.mustSay(w.waitingFor(), "redirected by rule confidential")
			clear(w.extra)
			w.publish()
			w.expect(time.Hour, "m1 provider", "m2 provider", "m3 provider")
		})
	}
	withProtectedRelay(t, "an administrator's too", func(w *protectedRelay) {
		w.publish()
		w.do("host provider at RCPT replies 450 4.2.0 Greylisted")
		w.send(cfo)
		w.wait(time.Second)
		w.do("host dlp stops")
		w.redirectAll("connector:dlp")
		w.do("host provider recovers")
		w.expect(time.Hour)
		w.redirectAll("auto")
		w.expect(time.Minute, "m1 provider")
	})
	withProtectedRelay(t, "on a node that lacks the rule", func(w *protectedRelay) {
		w.do("node edge")
		w.connectors[1].fields += ", localBridgeheads: [edge]"
		w.setRule("confidential", strings.Replace(toGateway, "{", "{servers: [relay], ", 1))
		w.publish()
		w.do("host dlp stops")
		w.send(cfo)
		w.setRule("unrelated", "{match: size > 1G, action: hold}")
		w.publish()
		w.expect(time.Hour)
		w.do("host dlp recovers")
		w.expect(time.Hour, "m1 dlp")
	})
	withProtectedRelay(t, "also to a connector for other domains", func(w *protectedRelay) {
		w.setPartner("")
		w.setRule("confidential", strings.Replace(toGateway, "dlp", "partner", 1))
		w.publish()
		w.send(cfo)
		w.expect(time.Hour)
		w.redirectAll("auto")
		w.expect(time.Hour)
	})
	for _, to := range []string{"connector:dlp", "dlp.example:25"} {
		withProtectedRelay(t, "only while the rule for "+to+" matches", func(w *protectedRelay) {
			w.do("node edge")
			w.connectors[1].fields += ", localBridgeheads: [edge]"
			w.setRule("confidential", "{match: size > 0, action: redirect, to: '"+to+"'}")
			w.publish()
			w.do("host dlp at RCPT replies 450 4.2.0 Greylisted")
			w.send(cfo)
			w.send(usualSender)
			w.setRule("confidential", strings.Replace(toGateway, "connector:dlp", to, 1))
			w.publish()
			w.expect(time.Hour, "m2 provider")
			clear(w.extra)
			w.publish()
			w.expect(time.Minute, "m1 provider")
		})
	}
	for _, name := range []string{"a-route", "z-route"} {
		withProtectedRelay(t, "to an address and by "+name, func(w *protectedRelay) {
			w.do("host provider stops")
			w.do("host dlp stops")
			w.send(cfo, "queued@customer.example")
			w.setRule(name, toGateway)
			w.setRule("staging", "{match: recipient ~ *, action: redirect, to: qa@example.net}")
			w.publish()
			w.send(cfo, "new@customer.example")
			w.do("host provider recovers")
			w.do("host dlp recovers")
			w.expect(time.Hour, "m1(qa@example.net) dlp", "m2(qa@example.net) dlp")
		})
	}
}

func TestAConnectorThatDemandsTLSGuardsItsDomains(t *testing.T) {
	const limit = "restrictions: {maxMessageSize: 10K}"
	large := draft{from: usualSender, to: []string{"a@partner.example"}, large: true}
	for fields, want := range map[string]string{
		"tls: verified, fallback: less-specific, " + limit: "m1 provider",
		limit: "m1 provider",
	} {
		withProtectedRelay(t, fields, func(w *protectedRelay) {
			w.setPartner(fields)
			w.publish()
			w.submit(large)
			w.expect(time.Minute, want)
		})
	}
	withProtectedRelay(t, "new mail is refused, unless a rule gives it another connector", func(w *protectedRelay) {
		w.setPartner("tls: verified, " + limit)
		w.setRule("finance", financeRule)
		w.publish()
		text := "Subject: s\r\n\r\n" + strings.Repeat("A page.\r\n", 2400)
		w.mustSay(fmt.Sprint(w.sendText(99, usualSender, "a@partner.example", text)), "demands TLS")
		must(w.t, w.sendText(99, cfo, "a@partner.example", text))
		w.expect(time.Minute, "s dlp")
	})
	for _, change := range []string{limit, "disabled: true"} {
		for cause, end := range map[string]string{"host partner stops": "host partner recovers", "routing freeze": "queue thaw"} {
			withProtectedRelay(t, "queued mail waits after "+cause+" and "+change, func(w *protectedRelay) {
				w.setPartner("tls: verified")
				w.publish()
				w.do(cause)
				w.submit(large)
				w.wait(time.Second)
				w.setPartner("tls: verified, " + change)
				w.publish()
				w.do(end)
				w.expect(time.Hour)
				w.setPartner("tls: verified")
				w.publish()
				w.expect(time.Hour, "m1 partner")
			})
		}
	}
}

func TestAnInsideRelaySendsNothingByDNS(t *testing.T) {
	for _, only := range []bool{true, false} {
		withProtectedRelay(t, fmt.Sprint("relay.only=", only), func(w *protectedRelay) {
			w.do("mx outside")
			w.extra["sender"] = fmt.Sprintf("{kind: VirtualServer, name: inside, spec: {server: relay, defaultSender: true, "+
				"bindings: ['198.51.100.1:2526'], relay: {networks: [198.51.100.0/24], only: %v}}}", only)
			w.publish()
			w.do("host provider stops")
			w.do("host dlp stops")
			w.send(usualSender)
			connectors := w.connectors
			w.connectors = nil
			w.publish()
			w.send(usualSender)
			if !only {
				w.expect(time.Hour, "m1 outside", "m2 outside")
				return
			}
			w.expect(time.Hour)
			w.mustSay(w.waitingFor(), "relay.only")
			w.connectors = connectors
			w.do("host provider recovers")
			w.publish()
			w.expect(time.Hour, "m1 provider", "m2 provider")
		})
	}
}
