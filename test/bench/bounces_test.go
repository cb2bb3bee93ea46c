//go:build integration

package bench

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

// bouncing is a relay with short timers, which sends reports to a host of their own.
const bouncing = `
- {kind: Organization, name: bench, spec: {failedMail: {keep: true}}}
- {kind: RoutingGroup, name: here}
- {kind: Server, name: relay, spec: {routingGroup: here, fqdn: relay.bench.test}}
- {kind: VirtualServer, name: relay, spec: {server: relay, relay: {networks: [127.0.0.0/8]}, retry: {%s}}}
- {kind: SMTPConnector, name: out, spec: {routingGroup: here, localBridgeheads: [relay], %s addressSpaces: ["SMTP:*;1"]}}
- {kind: SMTPConnector, name: home, spec: {routingGroup: here, localBridgeheads: [relay], smartHosts: [%q], addressSpaces: ["SMTP:bench.test;1"]}}
`

const refusingMX = "127.0.0.25"

// BenchmarkBounces counts the reports about one message that has a recipient in each of many domains. In Dead, their
// MX host refuses them. In Late, a smart host defers them, a delay notice is due after 10 s, and they expire after 30 s.
func BenchmarkBounces(b *testing.B) {
	for _, domains := range []int{300, 3000} {
		b.Run(fmt.Sprint("Dead/", domains), func(b *testing.B) {
			serveOneMX(b)
			refusing(550, smtp.EnhancedCode{5, 1, 1}, "User unknown").Serve(b, harness.Listen(b, refusingMX+":25"))
			countReports(b, domains, "", "",
				append(usualTimers(), "smtp_host_lookup = dns", "smtp_dns_support_level = enabled", "disable_dns_lookups = no"))
		})
	}
	for _, domains := range []int{100, 1000} {
		b.Run(fmt.Sprint("Late/", domains), func(b *testing.B) {
			host := refusing(450, smtp.EnhancedCode{4, 2, 0}, "Mailbox busy").Serve(b, harness.Listen(b, "127.0.0.1:0")).Host
			countReports(b, domains, "first: 5s, second: 5s, third: 5s, subsequent: 5s, delayNotice: 10s, expiration: 30s", `smartHosts: ["`+host+`"],`,
				[]string{"relayhost = " + host, "minimal_backoff_time = 5s", "delay_warning_time = 10s", "maximal_queue_lifetime = 30s"})
		})
	}
}

func refusing(code int, status smtp.EnhancedCode, text string) *harness.Outside {
	return &harness.Outside{Rcpt: func(string) error { return &smtp.SMTPError{Code: code, EnhancedCode: status, Message: text} }}
}

// serveOneMX gives every name the address refusingMX.
func serveOneMX(b *testing.B) {
	port, err := net.ListenPacket("udp", "127.0.0.1:53")
	harness.Must(b, err)
	b.Cleanup(func() { port.Close() })
	go dns.ActivateAndServe(nil, port, dns.HandlerFunc(func(w dns.ResponseWriter, ask *dns.Msg) {
		reply := new(dns.Msg).SetReply(ask)
		reply.RecursionAvailable = true
		if q := ask.Question[0]; q.Qtype == dns.TypeA {
			header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: 3600}
			reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(refusingMX)}}
		}
		_ = w.WriteMsg(reply) // The relay asks again.
	}))
}

func countReports(b *testing.B, domains int, retry, smartHosts string, postfixSettings []string) {
	homes := []*harness.Outside{harness.StartOutside(b), harness.StartOutside(b)}
	cluster := harness.UpNotStrict(b, asMeasured, fmt.Sprintf(bouncing, retry, smartHosts, homes[0].Host))
	routes := map[string]string{"bench.test": fmt.Sprint("127.0.0.1:", homes[1].Port)}
	relays := both(cluster, harness.StartPostfix(b, "unused.test", routes, append(postfixSettings, "smtpd_recipient_limit = 10000")...))
	lines := make([]string, len(relays))
	sideBySide(b, len(relays), func(i int) {
		r := relays[i]
		cpu := cpuSeconds(r.pids())
		began := time.Now()
		harness.Must(b, SendOne(r.address, smallMessage, addresses(domains, domains)))
		for reportsAt(homes[i], "failed").named < domains && time.Since(began) < 5*time.Minute {
			time.Sleep(500 * time.Millisecond)
		}
		took := time.Since(began).Seconds()
		time.Sleep(2 * time.Second) // for reports that repeat a recipient
		lines[i] = fmt.Sprintf("%s\t%s\t%s\t%.0f s\t%.1f s", r.name, reportsAt(homes[i], "failed"), reportsAt(homes[i], "delayed"), took, cpuSeconds(r.pids())-cpu)
	})
	printTable(b, "Relay\tBounces\tDelay notices\tTime\tCPU", lines)
}

// reportCount counts reports, and the different recipients that they name.
type reportCount struct{ reports, named int }

func (c reportCount) String() string { return fmt.Sprintf("%d for %d recipients", c.reports, c.named) }

func reportsAt(home *harness.Outside, action string) (c reportCount) {
	recipient := regexp.MustCompile(`Final-Recipient: .*`)
	named := map[string]bool{}
	for _, text := range home.Mailbox("sender@bench.test") {
		if strings.Contains(text, "Action: "+action) {
			c.reports++
			for _, line := range recipient.FindAllString(text, -1) {
				named[line] = true
			}
		}
	}
	c.named = len(named)
	return c
}
