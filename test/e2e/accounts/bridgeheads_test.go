//go:build integration

package accounts

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// Server oslo-N calls the provider from the address 127.0.0.1N.
const twoServers = `
- {kind: Organization, name: example, spec: {postmaster: scan@example.test, linkState: {keepalive: 1s}}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: oslo}
- {kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.example.test}}
- {kind: Server, name: oslo-2, spec: {routingGroup: oslo, fqdn: oslo-2.example.test}}
- {kind: VirtualServer, name: v1, spec: {server: oslo-1, relay: {networks: [127.0.0.0/8]}, outbound: {dnsServers: ["%[1]s"], sourceAddresses: [127.0.0.11]}}}
- {kind: VirtualServer, name: v2, spec: {server: oslo-2, relay: {networks: [127.0.0.0/8]}, outbound: {dnsServers: ["%[1]s"], sourceAddresses: [127.0.0.12]}}}
- {kind: Recipient, name: scan, spec: {addresses: [scan@example.test], mailbox: {homeServer: oslo-1}}}
- {kind: MailRule, name: arrival, spec: {action: rewrite, headers: [{replace: Subject, pattern: "^(.*)$", value: "[in] ${1}"}]}}
- {kind: MailRule, name: departure, spec: {match: connector = out, action: rewrite, headers: [{replace: Subject, pattern: "^(.*)$", value: "[out] ${1}"}]}}
`

// site is two servers, and a provider that tells them apart by their addresses.
type site struct {
	*harness.Cluster
	t        *testing.T
	dns      *harness.DNS
	port     int
	provider map[string]*standin.Provider // as it treats each server
}

func newSite(t *testing.T, connector string) *site {
	s := &site{t: t, dns: harness.StartDNS(t, ""), provider: map[string]*standin.Provider{}}
	behind := map[string]string{}
	for node, source := range map[string]string{"oslo-1": "127.0.0.11", "oslo-2": "127.0.0.12"} {
		p := standin.Microsoft365Connector("example.test")
		l := listen(t)
		p.ListedAddress = true
		p.Serve(t, l, standin.NewAuthority(t))
		s.provider[node], behind[source] = p, l.Addr().String()
	}
	front := listen(t)
	s.port = front.Addr().(*net.TCPAddr).Port
	go func() {
		for client, err := front.Accept(); err == nil; client, err = front.Accept() {
			go forward(client, behind[client.RemoteAddr().(*net.TCPAddr).IP.String()])
		}
	}()
	s.Cluster = harness.Up(t, fmt.Sprintf(twoServers, s.dns.Address)+s.connector(connector), "--no-restart")
	return s
}

func listen(t *testing.T) net.Listener {
	return harness.Listen(t, fmt.Sprint("127.0.0.1:", harness.Ports(t, 1)))
}

func forward(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() { _, _ = io.Copy(server, client); server.Close() }()
	_, _ = io.Copy(client, server)
}

func (s *site) connector(fields string) string {
	return fmt.Sprintf(`- {kind: SMTPConnector, name: out, spec: {routingGroup: oslo, addressSpaces: ["SMTP:*"], smartHosts: ["[127.0.0.1]:%d"], %s}}`,
		s.port, fields)
}

func (s *site) send(node, subject string) {
	s.t.Helper()
	harness.Must(s.t, s.Send(node, mailbox, subject, "A page.", "pat@far.test"))
}

// accepted waits until the provider has accepted so many messages from a server, and returns the last.
func (s *site) accepted(node string, n int) string {
	s.t.Helper()
	shows(s.t, func() string { return fmt.Sprintf("[%d]", len(s.provider[node].Accepted())) }, fmt.Sprintf("[%d]", n))
	return s.provider[node].Accepted()[n-1].Content
}

func TestADailyLimitOutlivesItsBridgehead(t *testing.T) {
	t.Parallel() // it mostly waits
	const limits = ", limits: {maxMessagesPerDay: 3}"
	s := newSite(t, "localBridgeheads: [oslo-2]"+limits)
	s.send("oslo-2", "first")
	s.send("oslo-2", "second")
	s.accepted("oslo-2", 2)
	saved := filepath.Join(filepath.Dir(s.Node("oslo-1").Maildir), "providers")
	shows(t, harness.File(saved), `"Version":4`) // two transactions have begun and ended

	s.Kill("oslo-2")
	s.Apply(s.connector("localBridgeheads: [oslo-1]" + limits)).OK(t)
	shows(t, s.Prints("route", "explain", "pat@far.test"), "smart host")
	s.send("oslo-1", "third")
	s.send("oslo-1", "fourth")
	s.accepted("oslo-1", 1)
	shows(t, s.Prints("route", "explain", "pat@far.test"), "the limit of connector out (messages in 24 hours: 3)")
	s.accepted("oslo-1", 1)
}

func TestHeldMailMovesToAnotherBridgehead(t *testing.T) {
	t.Parallel()
	s := newSite(t, "localBridgeheads: [oslo-1, oslo-2]")
	printed := s.Ctl("dkim", "create", "example.test").OK(t).Stdout
	s.dns.Add(regexp.MustCompile(`(?m)\S+\._domainkey\.example\.test\. .*TXT.*$`).FindString(printed) + "\n")
	s.Change("dkim", "publish", "example.test").OK(t)
	changedOnce := func(message, subject string) {
		t.Helper()
		if !strings.Contains(message, "Subject: [out] [in] "+subject+"\r\n") || strings.Count(message, "DKIM-Signature:") != 1 {
			t.Errorf("the message was not rewritten and signed exactly once:\n%s", message)
		}
	}
	first, second := s.provider["oslo-1"], s.provider["oslo-2"]

	// The provider does not know the address of oslo-1.
	first.Refuse(standin.AtRcpt, standin.MicrosoftNoConnector)
	s.send("oslo-1", "unlisted")
	changedOnce(s.accepted("oslo-2", 1), "unlisted")
	shows(t, s.Prints("track", "follow", "<unlisted>"), "deferred, because no connector of the tenant", "refuses this mail from oslo-1, so another bridgehead tries")
	shows(t, s.Prints("doctor", "--check", "provider-hold"), "WARN", "The smart host refuses mail from oslo-1", "The mail was handed to oslo-2", "5.7.64")
	shows(t, s.Prints("route", "explain", "pat@far.test", "--from", "oslo-1"), "if it refuses this message, oslo-2 tries")

	// It refuses both in unknown words. Two messages bounce, and the third is tried once at each bridgehead.
	const unknown = "550 5.7.999 Not today"
	first.Refuse(standin.AtRcpt, unknown)
	second.Refuse(standin.AtRcpt, unknown)
	for _, subject := range []string{"bounce-1", "bounce-2"} {
		s.send("oslo-1", subject)
		s.WaitMail(patience, "oslo-1", mailbox, subject)
	}
	s.send("oslo-1", "everywhere")
	shows(t, s.Prints("queue", "list"), "oslo-2", "the smart host, which refuses mail because several messages in a row")
	s.Ctl("queue", "retry", "--connector", "out").OK(t)
	shows(t, func() string { return fmt.Sprint([]int{first.Refusals()[unknown], second.Refusals()[unknown]}) }, "[3 2]")

	// Only oslo-1 is accepted again, and a drain brings the message back there.
	first.Refuse(standin.AtRcpt, "")
	s.Ctl("node", "drain", "oslo-2", "--reason", "refused", "--wait").OK(t)
	changedOnce(s.accepted("oslo-1", 1), "everywhere")
	shows(t, s.Prints("track", "follow", "<everywhere>"), "oslo-2 is drained, so another bridgehead takes the held mail")
	second.Refuse(standin.AtRcpt, "")
	s.Ctl("node", "undrain", "oslo-2").OK(t)
	// A message that is refused in the very moment when a bridgehead returns moves only at its next retry.
	s.Await(patience, "linkstate", "validate")

	// It blocks the address of oslo-1, which then hands on new mail untried.
	const banned = "550 5.7.708 Access denied, traffic not accepted from this IP"
	first.Refuse(standin.AtRcpt, banned)
	s.send("oslo-1", "banned")
	s.accepted("oslo-2", 2)
	shows(t, s.Prints("route", "explain", "pat@far.test", "--from", "oslo-1"), "refuses this mail from oslo-1, so another bridgehead tries")
	s.send("oslo-1", "untried")
	changedOnce(s.accepted("oslo-2", 3), "untried")
	if tried, bounces := first.Refusals()[banned], len(s.Mailbox("oslo-1", mailbox)); tried != 1 || bounces != 2 {
		t.Errorf("the blocked bridgehead has tried %d messages, and %d have bounced in all", tried, bounces)
	}
}
