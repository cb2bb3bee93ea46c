//go:build integration

package sites

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// notReady checks that a node's page /readyz refuses with these words.
func notReady(c *harness.Cluster, node string, words ...string) error {
	resp, err := http.Get("http://" + c.Node(node).Metrics + "/readyz")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusServiceUnavailable {
		return fmt.Errorf("/readyz answers %s, %q, %v", resp.Status, text, err)
	}
	return harness.Contains(string(text), words...)
}

// The mail has no second copy, so that only the wait for etcd keeps the node from sending it.
func TestRemovedNodeReturnsWithItsDisk(t *testing.T) {
	t.Parallel()
	var open atomic.Bool
	outside := harness.StartRefusingOutside(t, func(string) error {
		if !open.Load() {
			return &smtp.SMTPError{Code: 451, Message: "later"}
		}
		return nil
	})
	organization := strings.Replace(threeServers, "mode: prefer", `mode: "off"`, 1) + fmt.Sprintf(`---
{kind: SMTPConnector, name: outside, spec: {routingGroup: paris, smartHosts: [%q], addressSpaces: ["SMTP:outside.test"], allowRelay: true}}
`, outside.Host)
	for i := 1; i <= 2; i++ {
		organization += fmt.Sprintf(`---
{kind: Server, name: paris-%[1]d, spec: {routingGroup: paris, fqdn: paris-%[1]d.example.test,
  smtpAddress: "127.0.0.1:250%[1]d", gossipAddress: "127.0.0.1:690%[1]d", adminAddress: "127.0.0.1:695%[1]d"}}
---
{kind: VirtualServer, name: paris-%[1]d-smtp, spec: {server: paris-%[1]d, bindings: ["127.0.0.1:250%[1]d"], retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}}}
`, i)
	}
	c := harness.Up(t, organization)
	const bob = "bob@outside.test"
	lost := c.Node("paris-2")
	etcd := c.Endpoints().Etcd.PID
	harness.Must(t, c.Send("paris-2", "alice@example.test", "waiting@sites.test", "hello", bob))
	c.Terminate(lost.PID)
	c.Await(time.Minute, "node", "remove", "paris-2", "--lost", "--yes")
	open.Store(true)
	standsBy := func() {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error { return notReady(c, "paris-2", "withdrawn", "postroad spool export") })
		harness.Eventually(t, time.Minute, func() error {
			return c.AtSocket("paris-2", "", "doctor").Says(1, "cert-withdrawn", "postroad spool export")
		})
		if c.Send("paris-2", "alice@example.test", "new@sites.test", "hello", bob) == nil {
			t.Error("the removed node accepts mail")
		}
		if sent := outside.Mailbox(bob); len(sent) > 0 {
			t.Errorf("the removed node has sent %q", sent)
		}
	}

	t.Log("etcd answers only after the node has opened its ports")
	c.Signal(etcd, syscall.SIGSTOP)
	pid := c.WithoutSettling("the test acts while the node starts").StartNodeWith(harness.Binary(t, "postroad"), "paris-2")
	harness.AwaitPort(t, lost.SMTP)
	c.Signal(etcd, syscall.SIGCONT)
	standsBy()
	harness.Has(t, c.AtSocket("paris-2", "", "queue", "list").Stderr, "postroad spool export")

	t.Log("the node remembers, also while etcd is away")
	c.Terminate(pid)
	c.Signal(etcd, syscall.SIGSTOP)
	c.WithoutSettling("the node is tried from its first moment").StartNode("paris-2")
	standsBy()
	c.Signal(etcd, syscall.SIGCONT)

	t.Log("its mail is rescued while it runs")
	rescued := t.TempDir()
	harness.Must(t, harness.Postroad(t, "spool", "export", "--data", filepath.Dir(lost.Maildir), "--to", rescued).Says(0, "1 message"))
	files, _ := filepath.Glob(filepath.Join(rescued, "*.eml"))
	harness.Postroad(t, append([]string{"spool", "import", "--data", filepath.Dir(c.Node("paris-1").Maildir)}, files...)...).OK(t)
	outside.Wait(bob, "waiting@sites.test")
}

func TestNodeWithoutEtcdSendsItsWaitingMail(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, threeServers+`---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test,
  smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: paris-1-smtp, spec: {server: paris-1, bindings: ["127.0.0.1:2501"]}}
`)
	const alice = "alice@example.test"
	c.Ctl("node", "outbound", "disable", "paris-1", "--reason", "mail is to wait", "--yes").OK(t)
	harness.Must(t, c.Send("paris-1", "a@outside.test", "waiting@sites.test", "hello", alice))
	c.Terminate(c.Node("paris-1").PID)
	c.Terminate(c.Endpoints().Etcd.PID)
	c.StartNode("paris-1")
	harness.Eventually(t, time.Minute, func() error {
		return c.AtSocket("paris-1", "", "node", "outbound", "enable", "paris-1", "--yes").Err()
	})
	c.WaitMail(time.Minute, "paris-1", alice, "waiting@sites.test")
}
