//go:build integration

package harness

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

// row has three routing groups, of which only b is connected with both others.
func row() string {
	organization := "{kind: RecipientPolicy, name: ours, spec: {domains: [{domain: example.test}]}}\n"
	for _, name := range []string{"a", "b", "c"} {
		organization += fmt.Sprintf(`---
{kind: RoutingGroup, name: %[1]s}
---
{kind: Server, name: %[1]s, spec: {routingGroup: %[1]s, fqdn: %[1]s.example.test}}
---
{kind: VirtualServer, name: %[1]s-smtp, spec: {server: %[1]s}}
`, name)
	}
	for _, ends := range []string{"ab", "ba", "bc", "cb"} {
		organization += fmt.Sprintf("---\n{kind: RoutingGroupConnector, name: %s, spec: {sourceGroup: %c, targetGroup: %c, cost: 10}}\n", ends, ends[0], ends[1])
	}
	return organization
}

// No check in this test is repeated after Settle, because that is its promise to the other tests.
func TestSettle(t *testing.T) {
	c := Up(t, row(), "--no-restart")
	changes := 0
	change := func(c *Cluster) (address string) {
		t.Helper()
		changes++
		address = fmt.Sprintf("user%d@example.test", changes)
		c.Apply(fmt.Sprintf("{kind: Recipient, name: user%d, spec: {addresses: [%s], mailbox: {homeServer: a}}}", changes, address)).OK(t)
		return address
	}
	know := func(address string, nodes ...string) {
		t.Helper()
		for _, node := range nodes {
			Must(t, c.Send(node, "pat@outside.test", "hello@outside.test", "Hello", address))
		}
	}
	sockets := func(nodes ...string) map[string]string {
		all := map[string]string{}
		for _, node := range nodes {
			all[node] = c.Node(node).AdminSocket
		}
		return all
	}
	lags := func(check func() error, parts ...string) {
		t.Helper()
		Shows(t, time.Minute, func() string { return fmt.Sprint(check()) }, parts...)
	}
	know(change(c), "a", "b", "c")
	Eventually(t, time.Minute, func() error { return Settled(sockets("a", "b", "c")) })

	t.Log("a stopped node does not count until it goes on")
	c.Signal(c.Node("c").PID, syscall.SIGSTOP)
	missed := change(c)
	c.Signal(c.Node("c").PID, syscall.SIGCONT)
	c.Settle()
	know(missed, "c")

	t.Log("a dead hub does not count, and the nodes on its two sides need not agree")
	c.Kill("b")
	missed = change(c)
	know(missed, "a", "c")
	lags(func() error { return Settled(sockets("a", "b", "c")) }, "b does not answer", "!a does", "!c does")
	c.StartNode("b")
	know(missed, "b")
	for _, node := range []string{"a", "c"} {
		c.AtNode(node, "", "queue", "list", "--node", "b").OK(t)
	}

	t.Log("a node that is cut off is named with its lag, unless the test leaves it out")
	last := c.Node("c")
	config := ReadFile(t, last.Config)
	pid := last.PID
	cutOff := func(address string) {
		t.Helper()
		c.Terminate(pid)
		Must(t, Contains(config, address))
		WriteFile(t, last.Config, strings.ReplaceAll(config, address, fmt.Sprint("127.0.0.1:", Ports(t, 1))))
		pid = c.WithoutSettling("the node is cut off").StartNodeWith(Binary(t, "postroad"), "c")
	}
	cluster := func() error { return c.settled() }
	cutOff(last.Admin)
	lags(cluster, "a does not reach c", "b does not reach c")
	c.Settle("c")
	cutOff(c.Endpoints().Etcd.Address)
	missed = change(c.WithoutSettling("c cannot learn of the change"))
	lags(cluster, "c has revision", "!a has", "!b has")
	c.Settle("c")

	t.Log("without etcd, a node may keep the configuration that it has")
	etcd := c.Endpoints().Etcd.PID
	c.Signal(etcd, syscall.SIGSTOP)
	c.Settle()
	c.Signal(etcd, syscall.SIGKILL)
	c.Settle()
	know(missed, "a", "b")
}
