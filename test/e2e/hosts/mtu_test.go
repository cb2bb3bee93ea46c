//go:build integration

package hosts

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// The paths to three smart hosts drop large packets and say nothing of it. To "clear" the content
// stalls, to "secure" already the TLS handshake; both get all their mail in small packets. To
// "tiny" not even those pass, so the large message waits and only the small one arrives.
func TestPathDropsLargePackets(t *testing.T) {
	t.Parallel()
	mtus := map[string]int{"clear": 1400, "secure": 1000, "tiny": 500}
	hosts := map[string]*wan.Host{}
	w := start(t, atlas{servers: []string{"paris-1"}}, func(n *wan.Network) {
		for name, mtu := range mtus {
			hosts[name] = n.Host(name, name)
			n.Between("paris", name, wan.Path{MTU: mtu})
		}
	})
	node := w.node["paris-1"]
	config := fmt.Sprintf(`kind: VirtualServer
name: paris-1-smtp
spec:
  server: paris-1
  bindings: ["%[1]s:25"]
  relay: {networks: [%[1]s]}
  outbound: {timeouts: {block: 15s, greeting: 5s}}
`, node.host.Addr)
	sinks := map[string]*harness.Outside{}
	for name, h := range hosts {
		sinks[name] = w.sink(h, name == "secure")
		config += fmt.Sprintf(`---
kind: SMTPConnector
name: %[1]s
spec:
  routingGroup: paris
  addressSpaces: [%[1]s.example]
  smartHosts: ["[%[2]s]"]
  tls: %[3]s
  detection: {glitchInterval: 1s}
`, name, h.Addr, map[bool]string{true: "required", false: "none"}[name == "secure"])
	}
	w.apply("paris-1", config).OK(t)
	send := func(to, body string) {
		harness.Eventually(t, 20*time.Second, func() error { // until the node has the new configuration
			conn, err := node.host.Dial(t.Context(), "tcp", node.host.Addr.String()+":25")
			if err != nil {
				return err
			}
			c := smtp.NewClient(conn)
			defer c.Close()
			return c.SendMail("paris-1@example.test", []string{to}, strings.NewReader("Subject: x\r\n\r\n"+body))
		})
	}
	for name := range hosts {
		send("large@"+name+".example", small+small+small+small) // it fits into the send buffer
		send("small@"+name+".example", "x\r\n")
	}
	send("huge@clear.example", large)

	queueSays := func(words ...string) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error {
			out := w.ctl("paris-1", "queue", "list").Stdout
			for line := range strings.Lines(out) {
				if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
					return nil
				}
			}
			return fmt.Errorf("no queue with %q:\n%s", words, out)
		})
	}
	// expect waits until a smart host has one message for each of these local parts, and none for the others.
	expect := func(host string, locals ...string) {
		t.Helper()
		harness.Eventually(t, 2*time.Minute, func() error {
			var got []string
			for _, local := range []string{"huge", "large", "small"} {
				got = append(got, slices.Repeat([]string{local}, len(sinks[host].Mailbox(local+"@"+host+".example")))...)
			}
			if !slices.Equal(got, locals) {
				return fmt.Errorf("%s has %v, want %v", host, got, locals)
			}
			return nil
		})
	}
	queueSays("active", "data stalls", "MTU")
	expect("clear", "huge", "large", "small")
	expect("secure", "large", "small")
	expect("tiny", "small")
	queueSays("tiny.example", "retry", "data stalls", "MTU")
	if !strings.Contains(node.Output(), "the TLS handshake stalls") {
		t.Error("the handshake did not stall: the drill shows nothing of it")
	}

	w.net.Between("paris", "tiny", wan.Path{})
	w.ctl("paris-1", "queue", "retry").OK(t)
	expect("tiny", "large", "small")
}

// sink starts a smart host.
func (w *world) sink(h *wan.Host, withTLS bool) *harness.Outside {
	s := new(harness.Outside)
	if withTLS {
		harness.Certificate(w.t, h.Name, w.path("sink.crt"), w.path("sink.key"))
		cert, err := tls.LoadX509KeyPair(w.path("sink.crt"), w.path("sink.key"))
		harness.Must(w.t, err)
		s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	}
	l, err := h.Listen(w.t.Context(), "tcp", ":25")
	harness.Must(w.t, err)
	return s.Serve(w.t, l)
}
