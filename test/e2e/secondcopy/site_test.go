//go:build integration

// Package secondcopy destroys disks and processes of real nodes, and counts at an SMTP server
// outside what arrives of the acknowledged mail, and how often.
package secondcopy

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var long = flag.Bool("long", false, "also the drills that wait for long")

// The drills mostly wait, so more of them run at a time than a small machine has processors.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "4")
	harness.Isolate(m, harness.LocalResolver)
}

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("needs -long, as in `make test-all PART=secondcopy`")
	}
}

// soon is how long anything may take that happens by itself.
const soon = time.Minute

// site is a cluster in which a takes the mail, and b is its first keeper.
type site struct {
	*testing.T
	*harness.Cluster
	*record
	running map[string]int // processes, by node
}

func organization(secondCopy string) string {
	return fmt.Sprintf(`---
kind: Organization
name: drill
spec:
  security: strict
  secondCopy: {%s}
  linkState: {keepalive: 300ms, suspectAfter: 1500ms, refuteWithin: 1s, antiEntropy: 5s}
`, secondCopy)
}

func server(name, group, more string) string {
	return fmt.Sprintf(`---
kind: Server
name: %s
spec: {routingGroup: %s, fqdn: %[1]s.drill.test, %[3]s}
---
kind: VirtualServer
name: %[1]s-smtp
spec:
  server: %[1]s
  limits: {maxMessageSize: 50MiB}
  retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}
`, name, group, more)
}

func two() string   { return server("a", "here", "") + server("b", "here", "") }
func three() string { return two() + server("c", "here", "") }

// connector leads NAME.test to the sink.
func (s *site) connector(name, schedule string) string {
	return fmt.Sprintf(`---
kind: SMTPConnector
name: %s
spec: {routingGroup: here, smartHosts: [%q], addressSpaces: ["SMTP:%[1]s.test;1"], allowRelay: true, schedule: %[3]s}
`, name, s.sink, schedule)
}

// up starts a site whose mail for flow.test leaves, and for wait.test waits until release.
// It makes no copies if secondCopy is empty.
func up(t *testing.T, secondCopy, objects string) *site {
	t.Parallel()
	s := &site{T: t, record: newRecord(t), running: map[string]int{}}
	s.Cluster = harness.Up(t, organization(cmp.Or(secondCopy, "mode: off"))+objects+s.connector("flow", "always")+s.connector("wait", "never")+
		"---\nkind: RoutingGroup\nname: here\n---\nkind: RecipientPolicy\nname: ours\nspec: {domains: [{domain: example.test}]}\n", "--no-restart")
	for _, n := range s.Endpoints().Nodes {
		s.running[n.Name] = n.PID
	}
	if secondCopy != "" {
		s.available(true)
	}
	return s
}

// until waits for a condition; unmet says what is still wrong.
func (s *site) until(check func() (met bool, unmet string)) {
	s.Helper()
	harness.Eventually(s.T, soon, func() error {
		if met, unmet := check(); !met {
			<-time.After(75 * time.Millisecond) // most checks start a process
			return fmt.Errorf("%s", unmet)
		}
		return nil
	})
}

func (s *site) ctl(line string, more ...string) string {
	s.Helper()
	return s.Ctl(append(strings.Fields(line), more...)...).OK(s.T).Stdout
}

func (s *site) release() {
	s.WithoutSettling("a node whose disk is full cannot store the change").Apply(s.connector("wait", "always")).OK(s.T)
}

func (s *site) spool(node string) string { return filepath.Join(s.Data, "nodes", node, "spool") }

func (s *site) kill(node string) {
	s.Helper()
	s.Signal(s.running[node], syscall.SIGKILL)
	delete(s.running, node)
}

// destroy kills a node and leaves nothing of its folder but node.yaml.
func (s *site) destroy(node string) {
	s.Helper()
	s.kill(node)
	config := s.Node(node).Config
	all, err := filepath.Glob(filepath.Join(filepath.Dir(config), "*"))
	harness.Must(s.T, err)
	for _, path := range all {
		if path != config {
			harness.Must(s.T, os.RemoveAll(path))
		}
	}
}

func (s *site) start(node string) {
	s.Helper()
	program := harness.Binary(s.T, "postroad")
	s.running[node] = s.WithoutSettling("the drills go on while the node finds its keepers").StartNodeWith(program, node)
	s.await(node, "running", func(status) bool { return true })
}

// number is one of any size, which JSON has with quotes or without.
type number int

func (n *number) UnmarshalJSON(b []byte) error {
	_, err := fmt.Sscan(strings.Trim(string(b), `"`), n)
	return err
}

type status struct {
	Name     string
	Queued   number
	Pressure string `json:"back_pressure"`
	Copies   struct {
		Copied, Without, Kept number
		Available             bool
	} `json:"second_copy"`
}

// statuses are those of the nodes that answer.
func (s *site) statuses() map[string]status {
	var list struct{ Nodes []status }
	_ = json.Unmarshal([]byte(s.Ctl("node", "list", "-o", "json").Stdout), &list)
	all := map[string]status{}
	for _, n := range list.Nodes {
		all[n.Name] = n
	}
	return all
}

func (s *site) await(node, what string, is func(status) bool) {
	s.Helper()
	s.until(func() (bool, string) {
		all := s.statuses()
		n, answers := all[node]
		return answers && is(n), fmt.Sprintf("%s is not %s: %+v", node, what, all)
	})
}

func (s *site) available(want bool) {
	s.Helper()
	s.await("a", fmt.Sprint("at available: ", want), func(n status) bool { return n.Copies.Available == want })
}

func (s *site) keeps(node string, copies number) {
	s.Helper()
	s.await(node, fmt.Sprint("keeping ", copies), func(n status) bool { return n.Copies.Kept == copies })
}

// holds waits until the running nodes have so many messages of their own, and so many copies.
func (s *site) holds(messages, copies number) {
	s.Helper()
	s.until(func() (bool, string) {
		all := s.statuses()
		var queued, kept number
		for _, n := range all {
			queued = queued + n.Queued
			kept = kept + n.Copies.Kept
		}
		return len(all) == len(s.running) && queued == messages && kept == copies, fmt.Sprintf("want %d messages and %d copies: %+v", messages, copies, all)
	})
}

// rests waits until only mail for wait.test is left, with one copy each.
func (s *site) rests() {
	s.Helper()
	s.arrived("flow.test")
	s.lists(0, "recipient ~ *@flow.test")
	s.until(func() (bool, string) {
		all := s.statuses()
		var queued, copied, kept number
		for _, n := range all {
			queued = queued + n.Queued
			copied = copied + n.Copies.Copied
			kept = kept + n.Copies.Kept
		}
		return len(all) == len(s.running) && queued == copied && copied == kept, fmt.Sprintf("not one copy of each message: %+v", all)
	})
}

// lists waits until a filter means so many messages.
func (s *site) lists(messages int, filter string) {
	s.Helper()
	s.until(func() (bool, string) {
		r := s.Ctl("queue", "messages", "-o", "name", "--filter", filter)
		return r.Code == 0 && strings.Count(r.Stdout, "\n") == messages, fmt.Sprintf("want %d with %s:\n%s%s", messages, filter, r.Stdout, r.Stderr)
	})
}

// ledger checks the ledgers of idle nodes, and sums the messages of each line.
func (s *site) ledger() map[string]number {
	s.Helper()
	var all struct {
		Nodes []struct {
			Node, Imbalance string
			Lines           []struct {
				Name                 string
				In                   bool
				Messages, Recipients number
			}
		}
	}
	s.until(func() (bool, string) {
		r := s.Ctl("node", "ledger", "-o", "json")
		return json.Unmarshal([]byte(r.Stdout), &all) == nil && len(all.Nodes) == len(s.running), r.Stdout + r.Stderr
	})
	sums := map[string]number{}
	for _, n := range all.Nodes {
		messages, recipients := map[bool]number{}, map[bool]number{}
		for _, l := range n.Lines {
			sums[l.Name] += l.Messages
			messages[l.In] += l.Messages
			recipients[l.In] += l.Recipients
		}
		if n.Imbalance != "" || messages[true] != messages[false] || recipients[true] != recipients[false] {
			s.Errorf("a ledger does not balance: %+v", n)
		}
	}
	return sums
}

// account ends each drill: all acknowledged mail has arrived, none more often than it may, nothing
// is left, and the ledgers balance.
func (s *site) account() (ledger map[string]number) {
	s.Helper()
	s.release()
	s.arrived("")
	s.holds(0, 0)
	s.doubles()
	return s.ledger()
}
