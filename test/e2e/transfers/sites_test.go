//go:build integration

package transfers

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// soon is how long anything may take that happens by itself.
const soon = time.Minute

const sender, receiver, keeper = "sender", "receiver", "keeper"

// sites is an organisation in which mail goes from the sender over the line to the receiver, and from there to a host outside.
type sites struct {
	*harness.Cluster
	t       *testing.T
	line    *line
	outside *harness.Outside
	running map[string]int // The key is the node, and the value its process.
	letters []*letter
	awaited int // So many of the letters are known to have arrived.
}

// organization has short waits between attempts. The times within a transfer are the defaults.
const organization = `{kind: Organization, name: transfers}
---
{kind: RoutingGroup, name: branch}
---
{kind: RoutingGroup, name: office}
---
{kind: RoutingGroupConnector, name: in, spec: {sourceGroup: branch, targetGroup: office, remoteBridgeheads: [receiver],
  detection: {glitchInterval: 1s, probeInterval: 1s, damping: {disabled: true}}}}
---
{kind: RoutingGroupConnector, name: back, spec: {sourceGroup: office, targetGroup: branch}}
---
{kind: SMTPConnector, name: out, spec: {routingGroup: office, localBridgeheads: [receiver], smartHosts: [%q], addressSpaces: ["*"]}}
`

const server = `---
{kind: Server, name: %s, spec: {routingGroup: %s, fqdn: %[1]s.example.test, smtpAddress: %[3]q, gossipAddress: %q, adminAddress: %q}}
---
{kind: VirtualServer, name: %[1]s, spec: {server: %[1]s, bindings: [%[6]q], relay: {networks: [127.0.0.0/8]},
  retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}, %[7]s}}
`

// within runs a test on new sites, and then accounts for its mail. With secondCopies, the receiver accepts a message only once
// a keeper has its copy.
//
// `postroad up` leaves the way through the line alone only without --base-port. Its etcd then has a fixed port, so each test has
// a network namespace of its own.
func within(t *testing.T, secondCopies bool, test func(*sites, *rand.Rand)) {
	t.Parallel()
	host := wan.New(t).Host("all", "all")
	host.Visit(t, func() {
		s := up(t, host, secondCopies)
		test(s, random(t))
		s.account()
	})
}

func up(t *testing.T, host *wan.Host, secondCopies bool) *sites {
	at := func(port int) string { return fmt.Sprint("127.0.0.1:", 2500+port) }
	s := &sites{t: t, outside: harness.StartOutside(t), running: map[string]int{}}
	objects := fmt.Sprintf(organization, s.outside.Host) + fmt.Sprintf(server, sender, "branch", at(0), at(1), at(2), at(0), "")
	mode := ""
	if secondCopies {
		mode = "secondCopy: {mode: require}"
		objects += fmt.Sprintf(server, keeper, "office", at(6), at(7), at(8), at(6), "")
	}
	objects += fmt.Sprintf(server, receiver, "office", at(9), at(4), at(5), at(3), mode)
	s.Cluster = harness.UpAgain(t, t.TempDir(), "--no-restart", "--file", harness.TempFile(t, harness.Strict(t, objects)))
	s.line = newLine(t, host, at(9), at(3)) // `postroad up` has checked by now that this port is free.
	s.Settle()
	for _, n := range s.Endpoints().Nodes {
		s.running[n.Name] = n.PID
	}
	return s
}

func (s *sites) kill(node string) { s.Signal(s.running[node], syscall.SIGKILL) }

func (s *sites) start(node, program string) { s.running[node] = s.StartNodeWith(program, node) }

// logged counts an event in a node's log.
func (s *sites) logged(node, event string) int {
	return strings.Count(harness.ReadFile(s.t, s.Node(node).Log), event)
}

// rest waits until all mail has arrived, and no node has any that could still arrive a second time.
func (s *sites) rest() {
	s.t.Helper()
	harness.Eventually(s.t, soon, s.arrived)
	for _, node := range []string{sender, receiver} { // Mail moves in this order, so none slips between two looks.
		harness.Eventually(s.t, soon, func() error {
			var list struct {
				Nodes []struct {
					Name   string
					Queued json.Number
				}
			}
			r := s.Ctl("node", "list", "-o", "json")
			_ = json.Unmarshal([]byte(r.Stdout), &list)
			for _, n := range list.Nodes {
				if n.Name == node && n.Queued == "0" {
					return nil
				}
			}
			return fmt.Errorf("%s still has mail:\n%s%s", node, r.Stdout, r.Stderr)
		})
	}
}

// syncReceiver makes the receiver's earlier deliveries durable. A node counts mail as gone before the sync, so a slow disk
// could otherwise let a kill repeat mail of an earlier batch. Accepting one more letter syncs all that came before it.
func (s *sites) syncReceiver() {
	s.t.Helper()
	l := s.write(rand.New(rand.NewPCG(0, 0)), 0)
	l.spare = 1 // Its own delivery may be the one that is not synced.
	s.send(l)
	s.rest()
}

// account checks all arrivals, the ledgers, and the data folders.
func (s *sites) account() {
	s.t.Helper()
	s.rest()
	s.compare(s.letters)
	harness.Eventually(s.t, soon, s.balanced)
	harness.Must(s.t, filepath.WalkDir(s.Data, func(path string, _ fs.DirEntry, _ error) error { // A running node may remove a file meanwhile.
		if strings.Contains(path, partPrefix) {
			s.t.Errorf("the part of a transfer is left as the file %s", path)
		}
		return nil
	}))
}

// balanced checks that as many messages and recipients have left each node as have entered it.
func (s *sites) balanced() error {
	var ledgers struct {
		Nodes []struct {
			Node, Imbalance string
			Lines           []struct {
				Name                 string
				In                   bool
				Messages, Recipients json.Number
			}
		}
	}
	r := s.Ctl("node", "ledger", "-o", "json")
	if err := json.Unmarshal([]byte(r.Stdout), &ledgers); err != nil || len(ledgers.Nodes) != len(s.running) {
		return fmt.Errorf("not all nodes show their ledgers (%v):\n%s%s", err, r.Stdout, r.Stderr)
	}
	for _, n := range ledgers.Nodes {
		sums := map[bool][2]int64{}
		for _, l := range n.Lines {
			messages, _ := l.Messages.Int64() // A missing number is 0.
			recipients, _ := l.Recipients.Int64()
			sums[l.In] = [2]int64{sums[l.In][0] + messages, sums[l.In][1] + recipients}
		}
		if n.Imbalance != "" || sums[true] != sums[false] || n.Node != keeper && sums[true][0] < int64(len(s.letters)) {
			return fmt.Errorf("the ledger does not balance, or lacks some of %d messages: %+v", len(s.letters), n)
		}
	}
	return nil
}

// partPrefix begins the name that the file of a part has for a moment on some file systems.
const partPrefix = ".part-"

// holdsNoPart looks among the receiver's open files, because a part has no name in any folder. Linux shows a file that
// never had a name as "#" and a number.
func (s *sites) holdsNoPart() error {
	open, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", s.running[receiver]))
	for _, descriptor := range open {
		file, _ := os.Readlink(descriptor)
		if strings.Contains(file, "/#") || strings.Contains(file, partPrefix) {
			return fmt.Errorf("the receiver still holds %s", file)
		}
	}
	return err
}
