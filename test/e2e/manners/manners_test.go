//go:build integration

// Package manners proves the sending limits with real nodes and a next hop that counts. It
// asserts only that mail is not too fast, which no load on the machine can make it.
package manners

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

const patience = 2 * time.Minute

// sink is all hosts outside. It counts by the local part of the recipient.
type sink struct {
	mu              sync.Mutex
	got, open, peak map[string]int
}

func throttle(to string) error {
	switch local, _, _ := strings.Cut(to, "@"); local {
	case "flood":
		return &smtp.SMTPError{Code: 421, EnhancedCode: smtp.EnhancedCode{4, 7, 28}, Message: "later - gsmtp"}
	case "busy":
		return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 7, 500}, Message: "later"}
	}
	return nil
}

func (s *sink) count(to []string, read func() error) error {
	local, _, _ := strings.Cut(to[0], "@")
	s.mu.Lock()
	s.open[local]++
	s.peak[local] = max(s.peak[local], s.open[local])
	s.mu.Unlock()
	err := read()
	time.Sleep(50 * time.Millisecond) // so that connections overlap if they may
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[local]--
	if err == nil {
		s.got[local]++
	}
	return err
}

func (s *sink) await(t *testing.T, counts map[string]int, local string, want ...int) {
	t.Helper()
	harness.Eventually(t, patience, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !slices.Contains(want, counts[local]) {
			return fmt.Errorf("%s: %d, want %d", local, counts[local], want)
		}
		return nil
	})
}

func startSink(t *testing.T) (*sink, int) {
	s := &sink{got: map[string]int{}, open: map[string]int{}, peak: map[string]int{}}
	return s, (&harness.Outside{Rcpt: throttle, Data: s.count}).Serve(t, harness.Listen(t, "127.0.0.1:0")).Port
}

const organization = `
- {kind: Organization, name: example, spec: {postmaster: olav@example.test}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: oslo}
- {kind: RoutingGroup, name: ship}
- {kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
- {kind: Server, name: ship-1, spec: {routingGroup: ship, fqdn: ship-1.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
- kind: VirtualServer
  name: oslo-1-smtp
  spec:
    server: oslo-1
    bindings: ["127.0.0.1:2501"]
    relay: {networks: [127.0.0.0/8]}
    outbound:
      dnsServers: ["%[1]s"]
      port: %[2]d
      sites:
        - {mx: "*", maxConnections: 2}
        - {mx: "*.Tenants.test.", maxMessagesPerHour: 18000}
        - {mx: mx.thin.test, bandwidth: 32KiB/s}
        - {mx: relay.test, maxMessagesPerHour: 1}
- {kind: VirtualServer, name: ship-1-smtp, spec: {server: ship-1, bindings: ["127.0.0.1:2502"], outbound: {dnsServers: ["%[1]s"]}}}
- {kind: RoutingGroupConnector, name: oslo-ship, spec: {sourceGroup: oslo, targetGroup: ship, bandwidth: 128kbit/s, linkStateCarrier: smtp}}
- {kind: RoutingGroupConnector, name: ship-oslo, spec: {sourceGroup: ship, targetGroup: oslo, linkStateCarrier: smtp}}
- {kind: SMTPConnector, name: internet, spec: {routingGroup: oslo, addressSpaces: ["*"]}}
- {kind: SMTPConnector, name: relay, spec: {routingGroup: oslo, addressSpaces: [relayed.test], smartHosts: ["relay.test:%[2]d"]}}
- {kind: SMTPConnector, name: modem, spec: {routingGroup: oslo, addressSpaces: [modem.test], bandwidth: 1kB/s}}
- {kind: Recipient, name: olav, spec: {addresses: [olav@example.test], mailbox: {homeServer: oslo-1}}}
- {kind: Recipient, name: siri, spec: {addresses: [siri@example.test], mailbox: {homeServer: ship-1}}}
`

func zone() string {
	var b strings.Builder
	for _, host := range []string{"a.shared", "b.shared", "mx.thin", "relay", "flood", "busy", "modem"} {
		fmt.Fprintf(&b, "%s.test. A 127.0.0.1\n", host)
	}
	for i := range 10 {
		fmt.Fprintf(&b, "shared%[1]d.test. MX 1 a.shared.test.\nshared%[1]d.test. MX 1 b.shared.test.\nthin%[1]d.test. MX 1 mx.thin.test.\n", i)
		fmt.Fprintf(&b, "tenant%[1]d.test. MX 1 t%[1]d.tenants.test.\nt%[1]d.tenants.test. A 127.0.0.1\n", i)
	}
	return b.String()
}

func TestSendingLimits(t *testing.T) {
	outside, port := startSink(t)
	c := harness.Up(t, fmt.Sprintf(organization, harness.StartDNS(t, zone()).Address, port))
	oslo := c.Node("oslo-1")
	send := func(t *testing.T, to string, kib int) {
		t.Helper()
		text := harness.Letter("olav@example.test", to, to, strings.Repeat(strings.Repeat("x", 62)+"\r\n", 16*kib))
		harness.Must(t, harness.Send(t, oslo.SMTP, "olav@example.test", text, to))
	}
	toTenDomains := func(t *testing.T, name string, kib int) time.Duration {
		began := time.Now()
		for i := range 10 {
			send(t, fmt.Sprintf("%[1]s@%[1]s%d.test", name, i), kib)
		}
		outside.await(t, outside.got, name, 10)
		return time.Since(began)
	}

	t.Run("connections", func(t *testing.T) {
		toTenDomains(t, "shared", 1)
		outside.await(t, outside.peak, "shared", 1, 2)
	})
	t.Run("rate", func(t *testing.T) {
		if took := toTenDomains(t, "tenant", 1); took < 1600*time.Millisecond {
			t.Errorf("ten messages in %s, at five a second", took)
		}
	})
	t.Run("bandwidth", func(t *testing.T) {
		if took := toTenDomains(t, "thin", 8); took < 2*time.Second {
			t.Errorf("80 KiB in %s, at 32 a second", took)
		}
	})
	t.Run("nodes", func(t *testing.T) {
		began := time.Now()
		send(t, "siri@example.test", 112)
		c.WaitMail(patience, "ship-1", "siri@example.test", "xxx")
		if took := time.Since(began); took < 6*time.Second {
			t.Errorf("112 KiB in %s, at 16 kB a second", took)
		}
	})
	t.Run("unknown-domain", func(t *testing.T) {
		send(t, "nobody@nowhere.test", 1)
		c.WaitMail(patience, "oslo-1", "olav@example.test", "the domain does not exist")
	})
	t.Run("waiting", func(t *testing.T) {
		send(t, "first@relayed.test", 1)
		outside.await(t, outside.got, "first", 1)
		send(t, "second@relayed.test", 1)
		harness.Shows(t, patience, c.Prints("queue", "list"), "its turn at site relay.test (messages an hour: 1)")
		harness.Shows(t, patience, c.Metrics("oslo-1"), `postroad_site_links_waiting{mx="relay.test"} 1`)
		const filter = "recipient = second@relayed.test and attempts = 0"
		c.Ctl("message", "freeze", "--filter", filter, "--yes").OK(t)
		harness.Shows(t, patience, c.Metrics("oslo-1"), `postroad_site_links_waiting{mx="relay.test"} 0`)
		c.Ctl("message", "thaw", "--filter", filter, "--yes").OK(t)
		harness.Shows(t, patience, c.Metrics("oslo-1"), `postroad_site_links_waiting{mx="relay.test"} 1`)
		c.Ctl("message", "delete", "--filter", filter, "--ndr", "--reason", "test", "--yes").OK(t)
		c.WaitMail(patience, "oslo-1", "olav@example.test", "second@relayed.test")
	})
	t.Run("slowed", func(t *testing.T) {
		send(t, "flood@flood.test", 1)
		send(t, "busy@busy.test", 1)
		harness.Shows(t, patience, c.Prints("queue", "list"), "site flood.test is slowed to 1/", "site busy.test is slowed to 1/2", "(Gmail: too much mail")
		if list := c.Prints("queue", "list")(); strings.Contains(list, "Microsoft") {
			t.Errorf("another host's code is taken for Microsoft's:\n%s", list)
		}
		harness.Shows(t, patience, c.Prints("queue", "list", "-o", "json"), `"Gmail: too much mail`)
		harness.Shows(t, patience, c.Prints("ndr", "explain", "421 4.7.28 later - gsmtp"), "Gmail: too much mail")
		harness.Shows(t, patience, c.Metrics("oslo-1"), `postroad_sites_slowed{mx="*"} 2`)
		harness.Shows(t, patience, harness.File(oslo.Log), "site_slowed")
	})
	t.Run("changed", func(t *testing.T) {
		send(t, "large@modem.test", 1024)
		harness.Shows(t, patience, c.Prints("queue", "list"), "the bandwidth of connector modem")
		c.Apply("{kind: SMTPConnector, name: modem, spec: {routingGroup: oslo, addressSpaces: [modem.test]}}").OK(t)
		outside.await(t, outside.got, "large", 1)
	})
	t.Run("stop", func(t *testing.T) {
		send(t, "last@thin0.test", 512) // paced, it would take longer than a node waits
		outside.await(t, outside.peak, "last", 1)
		c.Stop()
		outside.await(t, outside.got, "last", 1)
	})
}
