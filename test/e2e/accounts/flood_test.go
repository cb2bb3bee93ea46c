//go:build integration

package accounts

import (
	"fmt"
	"io"
	"net"
	"net/smtp"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const floodObjects = `
- {kind: Device, name: scanner-3, spec: {addresses: [127.0.0.33, 127.0.0.34], virtualServers: [v1, v2]}}
- {kind: SMTPConnector, name: partner, spec: {routingGroup: oslo, addressSpaces: ["SMTP:partner.test"], smartHosts: ["[127.0.0.1]:%d"]}}
`

// sendFromScanner sends so many messages to a node from an address of the device.
func (s *site) sendFromScanner(node, to string, messages int) {
	s.t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 33)}}).Dial("tcp", s.Node(node).SMTP)
	harness.Must(s.t, err)
	defer conn.Close()
	c, err := smtp.NewClient(conn, node)
	harness.Must(s.t, err)
	for i := range messages {
		harness.Must(s.t, c.Mail(mailbox))
		harness.Must(s.t, c.Rcpt(to))
		w, err := c.Data()
		harness.Must(s.t, err)
		_, err = io.WriteString(w, harness.Letter(mailbox, to, fmt.Sprintf("%s-%d-%s", node, i, to), "A page."))
		harness.Must(s.t, err)
		harness.Must(s.t, w.Close())
	}
}

// operatorShell returns a function that runs a line in the shell of a user with the role operator, who answers a question with y.
func (s *site) operatorShell() func(line string) harness.Result {
	dir := s.t.TempDir()
	file := filepath.Join(dir, "otto.context")
	s.Ctl("user", "add", "otto", "--role", "operator", "--ca-dir", filepath.Dir(s.Endpoints().Admin.CA), "--file", file).OK(s.t)
	shell := func(line string) harness.Result {
		s.t.Helper()
		return harness.Command(s.t, "y\n", "env", "PATH="+filepath.Dir(harness.Binary(s.t, "postroadctl")),
			"POSTROAD_CONFIG="+filepath.Join(dir, "contexts.yaml"), "POSTROAD_CONTEXT=", "/bin/sh", "-c", line)
	}
	shell("postroadctl context import " + file + " --endpoint " + s.Node("oslo-1").Admin).OK(s.t)
	return shell
}

func TestAnOperatorStopsAFloodOnTwoNodes(t *testing.T) {
	s := newSite(t, "localBridgeheads: [oslo-1, oslo-2], limits: {maxMessagesPerMinute: 2}")
	s.Apply(fmt.Sprintf(floodObjects, harness.Ports(t, 1))).OK(t)
	shell := s.operatorShell()
	queued := func(filter string, want int) {
		t.Helper()
		shows(t, func() string {
			r := shell("postroadctl queue messages -o name --limit 1000 --filter '" + filter + "'")
			return fmt.Sprintf("[%d, exit code %d] %s", strings.Count(r.Stdout, "\n"), r.Code, r.Stderr)
		}, fmt.Sprintf("[%d, exit code 0]", want))
	}

	// Each node gets the flood, and three messages that must stay: in a frozen queue, frozen by hand, and for another connector.
	shell("postroadctl queue freeze --destination '*parked.test*' --reason test --yes").OK(t)
	for _, node := range []string{"oslo-1", "oslo-2"} {
		s.sendFromScanner(node, "pat@far.test", 150)
		for _, to := range []string{"pat@parked.test", "frozen@far.test", "pat@partner.test"} {
			s.sendFromScanner(node, to, 1)
		}
	}
	harness.Has(t, shell("postroadctl message freeze --filter 'client = scanner-3 and recipient = frozen@far.test' --yes").OK(t).Stdout, "2 messages", "2 nodes")
	harness.Must(t, shell("postroadctl message delete --filter 'client != scanner-4' --no-ndr --reason typo --yes").Says(2))

	var finding string
	shows(t, func() string {
		finding = shell("postroadctl doctor --check client-floods").Stdout
		return finding
	}, "the device scanner-3", "queues of oslo-1", "queues of oslo-2", "device unblock scanner-3")
	t.Log(finding)
	commands := regexp.MustCompile(`(?m)^ +postroadctl .*$`).FindAllString(finding, -1)
	if len(commands) != 2 || strings.Count(finding, "client-floods") != 1 {
		t.Fatalf("want one finding with two commands:\n%s", finding)
	}
	harness.Has(t, shell(commands[1]+" --dry-run").OK(t).Stdout, "on 2 nodes", "!delete: 0 ")
	t.Log(shell(commands[0]).OK(t))
	for _, node := range []string{"oslo-1", "oslo-2"} {
		s.sendFromScanner(node, "pat@far.test", 5)
	}
	queued("recipient = pat@far.test and client = scanner-3 and hold != block", 0)
	s.send("oslo-2", "of-another-client")

	// A script without --all-nodes would reach one node, and is told of the rest.
	script := shell(strings.Replace(commands[1], "--all-nodes", "--yes --dry-run", 1)).OK(t)
	harness.Has(t, script.Stdout, "on 1 node")
	harness.Has(t, script.Stderr, "on other nodes (oslo-2: ")

	t.Log(shell(commands[1]).OK(t))
	queued("client = scanner-3 and recipient = pat@far.test", 0)
	queued("client = scanner-3", 6)
	shows(t, func() string {
		return s.Prints("queue", "messages", "-o", "json")() + fmt.Sprint(s.provider["oslo-2"].Accepted())
	}, "of-another-client")
	shell("postroadctl device unblock scanner-3").OK(t)
	queued("client = scanner-3 and connector = partner and hold = none", 2)

	// The thaw reaches the node that runs, and the printed command completes it later.
	s.Kill("oslo-2")
	thaw := shell("postroadctl message thaw --filter 'recipient = frozen@far.test' --yes")
	harness.Must(t, thaw.Says(6, "1 message"))
	later := regexp.MustCompile(`postroadctl message thaw .* --node oslo-2`).FindString(thaw.Stderr)
	s.StartNode("oslo-2")
	shows(t, func() string { return shell(later).Stdout }, "thaw: 1 message")
	queued("hold = hand", 0)
}
