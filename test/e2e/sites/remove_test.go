//go:build integration

package sites

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

const threeServers = `
kind: Organization
name: example
spec:
  postmaster: alice@example.test
  secondCopy: {mode: prefer, takeOverAfter: 1h}
  linkState: {keepalive: 300ms, suspectAfter: 1500ms, refuteWithin: 1s, antiEntropy: 5s}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Recipient, name: alice, spec: {addresses: [alice@example.test], mailbox: {homeServer: paris-1}}}
`

// A node is removed only when it has handed its mail over. The mail of a lost node is sent by its keeper.
func TestRemovalLosesNoMail(t *testing.T) {
	t.Parallel()
	organization := threeServers
	for i := 1; i <= 3; i++ {
		organization += fmt.Sprintf(`---
{kind: Server, name: paris-%[1]d, spec: {routingGroup: paris, fqdn: paris-%[1]d.example.test, smtpAddress: "127.0.0.1:250%[1]d", gossipAddress: "127.0.0.1:690%[1]d", adminAddress: "127.0.0.1:695%[1]d"}}
---
{kind: VirtualServer, name: paris-%[1]d-smtp, spec: {server: paris-%[1]d, bindings: ["127.0.0.1:250%[1]d"]}}
`, i)
	}
	c := harness.Up(t, organization)
	const alice = "alice@example.test"
	// hold leaves a message in the queue of a node, with a second copy on another.
	hold := func(node string) {
		t.Helper()
		c.Ctl("node", "outbound", "disable", node, "--reason", "test", "--yes").OK(t)
		harness.Must(t, c.Send(node, "a@outside.test", node+"@sites.test", "held", alice))
		harness.Shows(t, time.Minute, c.Prints("message", "show", node+"@sites.test"), "second copy on")
	}
	harness.Must(t, c.Ctl("node", "remove", "paris-1").Says(4, "Recipient/alice", "connected to"))
	harness.Must(t, c.Ctl("node", "remove", "paris-3", "--lost", "--yes").Says(4, "it is not lost"))

	hold("paris-3")
	slow, err := smtp.Dial(c.Node("paris-3").SMTP)
	harness.Must(t, err)
	defer slow.Close()
	harness.Must(t, errors.Join(slow.Mail("a@outside.test", nil), slow.Rcpt(alice, nil)))
	data, err := slow.Data()
	harness.Must(t, err)
	harness.Must(t, c.Ctl("node", "remove", "paris-3", "--dry-run").Says(0, "Server/paris-3 deleted (dry run)"))
	harness.Must(t, c.Ctl("node", "remove", "paris-3", "--timeout", "1s").Says(6, "not drained → drained hard"))
	harness.Eventually(t, time.Minute, func() error {
		r := c.Ctl("node", "remove", "paris-3", "--timeout", "1s")
		return errors.Join(r.Says(6), harness.Contains(r.Stderr, "is stopped, and still has 1 connection"))
	})
	_, err = io.WriteString(data, harness.Letter("a@outside.test", alice, "slow@sites.test", "late"))
	harness.Must(t, errors.Join(err, data.Close()))
	harness.Must(t, c.Ctl("node", "remove", "paris-3").Says(0, "certificates of paris-3 withdrawn", "VirtualServer/paris-3-smtp deleted Server/paris-3 deleted"))
	for _, id := range []string{"paris-3@sites.test", "slow@sites.test"} { // They could not leave paris-3, and are frozen where they are now.
		harness.Shows(t, time.Minute, c.Prints("message", "show", id), "frozen")
		c.Ctl("message", "thaw", id, "--yes").OK(t)
		c.WaitMail(time.Minute, "paris-1", alice, id)
	}
	harness.Must(t, c.Ctl("ca", "list").Says(0, "node remove"))
	harness.Must(t, c.Ctl("node", "remove", "paris-3").Says(3, "paris-1, paris-2"))

	hold("paris-2")
	c.Signal(c.Node("paris-2").PID, syscall.SIGTERM) // after this it is not started again
	harness.Eventually(t, time.Minute, func() error {
		r := c.Ctl("node", "remove", "paris-2", "--dry-run")
		return errors.Join(r.Says(5), harness.Contains(r.Stderr, "--lost"))
	})
	harness.Must(t, c.Ctl("node", "remove", "paris-2", "--lost").Says(1, "second copies of 1 message", "--yes"))
	harness.Must(t, c.Ctl("node", "remove", "paris-2", "--lost", "--yes").Says(0, "Server/paris-2 deleted"))
	// The keeper freezes the mail that was held on the lost node.
	harness.Eventually(t, time.Minute, func() error {
		r := c.Ctl("message", "thaw", "paris-2@sites.test", "--yes")
		if n := len(c.Mailbox("paris-1", alice)); n != 3 {
			return fmt.Errorf("%d messages have arrived; %v", n, r)
		}
		return nil
	})

	t.Log("tracking says which files of an export have been sent already")
	rescued := t.TempDir()
	harness.Postroad(t, "spool", "export", "--data", filepath.Dir(c.Node("paris-2").Maildir), "--to", rescued).OK(t)
	files, _ := filepath.Glob(filepath.Join(rescued, "*.eml"))
	if len(files) != 1 {
		t.Fatalf("the export has %v", files)
	}
	harness.Shows(t, time.Minute, c.Prints("track", "follow", strings.TrimSuffix(filepath.Base(files[0]), ".eml")), "TAKEOVER")
}
