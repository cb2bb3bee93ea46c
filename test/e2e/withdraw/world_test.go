//go:build integration

// Package withdraw proves with real processes that a withdrawn certificate opens nothing, and that
// the root can be replaced while mail flows.
package withdraw

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	// promised is the time within which a withdrawal holds everywhere.
	promised = 10 * time.Second
	patience = time.Minute
)

// nodes are two in Paris, which keep copies for each other, and one in Oslo. Each has the mailbox
// of its own name.
var nodes = []string{"paris-1", "paris-2", "oslo-1"}

func organization() string {
	text := `{kind: Organization, name: example, spec: {postmaster: paris-1@example.test,
  linkState: {keepalive: 300ms, suspectAfter: 5s, refuteWithin: 2s, antiEntropy: 5s}}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {secondCopy: {mode: prefer}}}
---
{kind: RoutingGroup, name: oslo, spec: {}}
`
	for _, way := range [][2]string{{"paris", "oslo"}, {"oslo", "paris"}} {
		text += fmt.Sprintf(`---
{kind: RoutingGroupConnector, name: %[1]s-%[2]s, spec: {sourceGroup: %[1]s, targetGroup: %[2]s, cost: 10, localBridgeheads: [%[1]s-1], remoteBridgeheads: [%[2]s-1],
  detection: {glitchRetries: 1, glitchInterval: 300ms, probeInterval: 1s}}}
`, way[0], way[1])
	}
	for i, name := range nodes {
		text += fmt.Sprintf(`---
{kind: Server, name: %[1]s, spec: {routingGroup: %[2]s, fqdn: %[1]s.example.test,
  smtpAddress: "127.0.0.1:250%[3]d", gossipAddress: "127.0.0.1:690%[3]d", adminAddress: "127.0.0.1:695%[3]d"}}
---
{kind: VirtualServer, name: %[1]s-smtp, spec: {server: %[1]s, bindings: ["127.0.0.1:250%[3]d"], retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}}}
---
{kind: Recipient, name: %[1]s, spec: {addresses: [%[1]s@example.test], mailbox: {homeServer: %[1]s}}}
`, name, name[:len(name)-2], i+1)
	}
	return text
}

type world struct {
	*testing.T
	*harness.Cluster
}

func start(t *testing.T) world { return world{t, harness.Up(t, organization())} }

// holder has a copy of a certificate and its key, as a thief would.
type holder struct{ ca, cert, key string }

func (h holder) flags() []string { return []string{"--ca", h.ca, "--cert", h.cert, "--key", h.key} }

func (w world) caFolder() string { return filepath.Join(w.Data, "ca") }

func (w world) issue(role, name string) {
	w.Helper()
	harness.Postroad(w.T, "ca", "issue", "--organization", "example", "--dir", w.caFolder(), role, name, "--host", "127.0.0.1").OK(w.T)
}

func (w world) copyOf(name string) holder {
	w.Helper()
	dir := w.TempDir()
	for _, file := range []string{"ca.crt", name + ".crt", name + ".key"} {
		harness.WriteFile(w.T, filepath.Join(dir, file), harness.ReadFile(w.T, filepath.Join(w.caFolder(), file)))
	}
	return holder{filepath.Join(dir, "ca.crt"), filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")}
}

// asks has a holder put a question to a node's admin port.
func (w world) asks(h holder, node string) harness.Result {
	w.Helper()
	return harness.Ctl(w.T, "", append(h.flags(), "--endpoint", w.Node(node).Admin, "queue", "list", "--node", node)...)
}

// imports has a holder write a file straight into etcd.
func (w world) imports(h holder, etcd, file string) harness.Result {
	w.Helper()
	return harness.Postroad(w.T, append([]string{"import", "--organization", "example", "--etcd", etcd, "--file", file}, h.flags()...)...)
}

// refuses waits until a command fails with these words.
func (w world) refuses(words string, command func() harness.Result) {
	w.Helper()
	harness.Eventually(w.T, promised, func() error { return failedWith(command(), words) })
}

// shutsOut waits until a node refuses a holder.
func (w world) shutsOut(node string, h holder) {
	w.Helper()
	w.refuses("withdrawn", func() harness.Result { return w.asks(h, node) })
}

// carriedOut repeats a command until it has done its work. On a busy machine a node may answer too
// late, which makes a command give up, or end with the exit code for a partial answer.
func (w world) carriedOut(command func() harness.Result) (r harness.Result) {
	w.Helper()
	harness.Eventually(w.T, patience, func() error {
		if r = command(); r.Code == 6 {
			return nil
		}
		return r.Err()
	})
	return r
}

// ctl is a command of the demo's administrator that has to be carried out.
func (w world) ctl(args ...string) harness.Result {
	w.Helper()
	return w.carriedOut(func() harness.Result { return w.Ctl(args...) })
}

func failedWith(r harness.Result, words string) error {
	if r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, words) {
		return fmt.Errorf("want a refusal with %q, got exit code %d:\n%s%s", words, r.Code, r.Stdout, r.Stderr)
	}
	return nil
}

func (w world) tlsOf(h holder, protocol string) *tls.Config {
	w.Helper()
	pair, err := tls.LoadX509KeyPair(h.cert, h.key)
	harness.Must(w.T, err)
	return &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}, NextProtos: []string{protocol}}
}

// hold opens an idle HTTP/2 connection to a gRPC port. The channel is closed when the server ends it.
func (w world) hold(h holder, address string) <-chan struct{} {
	w.Helper()
	conn, err := tls.Dial("tcp", address, w.tlsOf(h, "h2"))
	harness.Must(w.T, err)
	_, err = io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00") // the preface and empty settings
	harness.Must(w.T, err)
	_, err = conn.Read(make([]byte, 1)) // the server has accepted the certificate
	harness.Must(w.T, err)
	return w.ending(conn)
}

func (w world) ending(conn net.Conn) <-chan struct{} {
	ended := make(chan struct{})
	w.Cleanup(func() { conn.Close() })
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, conn)
	}()
	return ended
}

func hasEnded(ended <-chan struct{}) bool {
	select {
	case <-ended:
		return true
	default:
		return false
	}
}

// send hands one node a message for the mailbox on another.
func (w world) send(from, to, id string) error {
	sender, recipient := from+"@example.test", to+"@example.test"
	return w.Send(from, sender, id+"@test", "hello", recipient)
}

func (w world) awaitMail(node, id string) {
	w.Helper()
	w.WaitMail(patience, node, node+"@example.test", "<"+id+"@test>")
}

func (w world) has(node, text string) bool {
	return strings.Contains(strings.Join(w.Mailbox(node, node+"@example.test"), ""), text)
}

func (w world) noBounces() {
	w.Helper()
	for _, node := range nodes {
		if w.has(node, "message/delivery-status") {
			w.Errorf("%s has got a bounce", node)
		}
	}
}

func (w world) logs(node, event string) error {
	return harness.Contains(harness.ReadFile(w.T, w.Node(node).Log), `"`+event+`"`)
}

// restart stops a node and starts it again, and waits until it answers.
func (w world) restart(node string) {
	w.Helper()
	n := w.Node(node)
	w.Terminate(n.PID)
	w.StartNode(node)
	harness.AwaitPort(w.T, n.SMTP)
}
