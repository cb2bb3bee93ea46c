//go:build integration

package slowhosts

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

const goodDomain = "partner.test"

// gateway is Postfix with postscreen and a before-queue filter. The filter keeps the mail.
type gateway struct {
	*harness.Postfix
	machine *harness.Machine
	filter  *harness.Outside
	delay   atomic.Int64
}

// greetsAfter returns the settings with which postscreen delays the end of each greeting. Without them it lets the relay pass.
func greetsAfter(seconds int) []string {
	// Postfix counts whole seconds, so a wait can end almost a second early.
	return []string{"postscreen_access_list =", fmt.Sprintf("postscreen_greet_wait = %ds", seconds+1)}
}

func startGateway(t *testing.T, m *harness.Machine, settings []string) *gateway {
	t.Helper()
	g := &gateway{machine: m}
	g.filter = (&harness.Outside{Rcpt: lookUp, Data: g.scan}).Serve(t, listen(t, m, "127.0.0.1:10025"))
	questions, err := m.ListenPacket(t.Context(), "udp", "127.0.0.1:53")
	harness.Must(t, err)
	t.Cleanup(func() { questions.Close() })
	go dns.ActivateAndServe(nil, questions, dns.HandlerFunc(resolve))

	settings = append([]string{harness.Postscreen, harness.UsualQueueScans, "inet_interfaces = all", "mynetworks = static:all",
		"smtpd_peername_lookup = no", "smtpd_proxy_filter = 127.0.0.1:10025",
		"smtpd_recipient_restrictions = reject_unknown_recipient_domain"}, settings...)
	m.Visit(t, func() { g.Postfix = harness.StartPostfixAt(t, 25, "gateway.test", nil, settings...) })
	return g
}

// delayNext makes the filter take so long for the next message.
func (g *gateway) delayNext(d time.Duration) { g.delay.Store(int64(d)) }

func (g *gateway) scan(_ []string, read func() error) error {
	time.Sleep(time.Duration(g.delay.Swap(0)))
	return read()
}

// lookUp is the filter's check of a recipient. Unlike the reply of Postfix, its reply does not say that the address is at fault.
func lookUp(to string) error {
	if strings.Contains(to, "@broken") {
		return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 3, 0}, Message: "Temporary lookup failure"}
	}
	return nil
}

// resolve is the gateway's name server. It knows the good domain with its subdomains, and fails for other names that begin with "broken".
func resolve(w dns.ResponseWriter, question *dns.Msg) {
	answer := new(dns.Msg).SetReply(question)
	answer.RecursionAvailable = true
	switch name := question.Question[0].Name; {
	case dns.IsSubDomain(goodDomain+".", name):
		answer.Answer = []dns.RR{&dns.MX{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeMX, Class: dns.ClassINET}, Mx: "mx." + name}}
	case strings.HasPrefix(name, "broken"):
		answer.Rcode = dns.RcodeServerFailure
	default:
		answer.Rcode = dns.RcodeNameError
	}
	_ = w.WriteMsg(answer) // Postfix asks again.
}
