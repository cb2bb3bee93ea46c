//go:build integration

package sites

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
	"google.golang.org/protobuf/encoding/protojson"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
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

func organizationOf(servers int) string {
	organization := threeServers
	for i := 1; i <= servers; i++ {
		organization += fmt.Sprintf(`---
{kind: Server, name: paris-%[1]d, spec: {routingGroup: paris, fqdn: paris-%[1]d.example.test, smtpAddress: "127.0.0.1:250%[1]d", gossipAddress: "127.0.0.1:690%[1]d", adminAddress: "127.0.0.1:695%[1]d"}}
---
{kind: VirtualServer, name: paris-%[1]d-smtp, spec: {server: paris-%[1]d, bindings: ["127.0.0.1:250%[1]d"]}}
`, i)
	}
	return organization
}

// A node is removed only when it has handed its mail over. The mail of a lost node is sent by its keeper.
func TestRemovalLosesNoMail(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, organizationOf(3))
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
	harness.Must(t, c.Ctl("node", "remove", "paris-3", "--dry-run").Says(0, "Server/paris-3 deleted (dry run)", "tracking events of paris-3 are lost"))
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

// The daily tables and the audit records of a host outlive it and its first heir. Searches and reports name what is lost.
func TestHistoryOutlivesAHost(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, organizationOf(4))
	const alice = "alice@example.test"
	for i := 1; i <= 4; i++ {
		node := fmt.Sprint("paris-", i)
		for n := range 1 << (i - 1) { // Each sum tells which hosts it counts.
			id := fmt.Sprint(n, node, "@sites.test")
			harness.Must(t, c.Send(node, "a@outside.test", id, "hello", alice))
			c.WaitMail(time.Minute, "paris-1", alice, id)
		}
	}
	c.AtNode("paris-4", "", "node", "outbound", "enable", "paris-4", "--reason", "only on paris-4", "--yes").OK(t)
	year := func(messages int64, removed ...string) {
		t.Helper()
		m := new(trackingv1.TopResponse)
		harness.Must(t, protojson.Unmarshal([]byte(c.Ctl("top", "--since", "365d", "-o", "json").OK(t).Stdout), m))
		if m.GetTotals().GetMessages() != messages || !slices.Equal(namesOf(m.GetRemoved()), removed) {
			t.Fatalf("the year has %v without %v, want %d messages without %v", m.GetTotals(), m.GetRemoved(), messages, removed)
		}
	}
	audited := func(removed ...string) {
		t.Helper()
		m := new(auditv1.ListRecordsResponse)
		harness.Must(t, protojson.Unmarshal([]byte(c.Ctl("directory", "log", "--since", "1d", "-o", "json").OK(t).Stdout), m))
		records := slices.DeleteFunc(m.GetRecords(), func(r *auditv1.Record) bool { return r.GetReason() != "only on paris-4" })
		if len(records) != 1 || records[0].GetNode() != "paris-4" || !slices.Equal(namesOf(m.GetRemoved()), removed) {
			t.Fatalf("the log has %v without %v, want one record of paris-4 without %v", records, m.GetRemoved(), removed)
		}
	}
	year(15)
	audited()

	harness.Must(t, c.AtNode("paris-3", "", "node", "remove", "paris-4").Says(0, "of paris-4 handed to paris-3", "tracking events of paris-4 are lost"))
	harness.Shows(t, time.Minute, c.Prints("node", "list"), "!paris-4")
	year(15)
	audited()
	harness.Must(t, c.Ctl("track", "find", "--client", "127.0.0.1").Says(0, "paris-4 was removed"))
	harness.Must(t, c.Ctl("track", "follow", "0paris-4@sites.test").Says(0, "paris-4 was removed"))
	harness.Must(t, c.Ctl("track", "follow", "other@sites.test").Says(3, "paris-4 was removed"))
	harness.Must(t, c.Ctl("top", "--once").Says(0, "paris-4 was removed"))

	harness.Must(t, c.Ctl("node", "remove", "paris-3").Says(0, "of paris-3 handed to paris-1"))
	harness.Shows(t, time.Minute, c.Prints("node", "list"), "!paris-3")
	year(15)
	audited()

	c.Signal(c.Node("paris-2").PID, syscall.SIGTERM)
	c.Await(time.Minute, "node", "remove", "paris-2", "--lost", "--yes")
	harness.Shows(t, time.Minute, c.Prints("node", "list"), "!paris-2")
	year(13, "paris-2")
	audited("paris-2")
	harness.Must(t, c.Ctl("top", "sites", "--since", "365d", "--csv").Says(0, "removed,paris-2"))
	harness.Must(t, c.Ctl("directory", "log", "--since", "1d").Says(0, "paris-2 was removed", "hand over the history of paris-4"))
}

func namesOf(hosts []*handoverv1.RemovedHost) (names []string) {
	for _, h := range hosts {
		names = append(names, h.GetName())
	}
	return names
}
