//go:build integration

// Package outages checks which notices a channel gets when nodes and etcd stop.
package outages

import (
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	speedVariable = "POSTROAD_TEST_NOTICE_SPEED"
	patience      = 3 * time.Minute
)

var speed = flag.Int("notice-speed", 5, "divide the waiting times of notices by this number")

func TestMain(m *testing.M) {
	flag.Parse()
	os.Setenv(speedVariable, fmt.Sprint(*speed))
	harness.Isolate(m, harness.LocalResolver)
}

var nodes = []string{"a", "b", "c"}

type site struct {
	*harness.Cluster
	t       *testing.T
	channel *harness.Notices
	sender  string
}

func start(t *testing.T) *site {
	s := &site{t: t, channel: &harness.Notices{}}
	receiver := httptest.NewServer(s.channel)
	t.Cleanup(receiver.Close)
	organization := fmt.Sprintf(`{kind: Organization, name: example, spec: {postmaster: a@example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Channel, name: hook, spec: {type: webhook, urlFile: %q}}
`, harness.TempFile(t, receiver.URL))
	for _, n := range nodes {
		organization += fmt.Sprintf(`---
{kind: Server, name: %[1]s, spec: {routingGroup: paris, fqdn: %[1]s.example.test}}
---
{kind: VirtualServer, name: %[1]s-smtp, spec: {server: %[1]s}}
---
{kind: Recipient, name: user-%[1]s, spec: {addresses: [%[1]s@example.test], mailbox: {homeServer: %[1]s}}}
`, n)
	}
	s.Cluster = harness.Up(t, organization)
	harness.Eventually(t, patience, func() error {
		senders := slices.DeleteFunc(slices.Clone(nodes), func(n string) bool {
			log := harness.ReadFile(t, s.Node(n).Log)
			return strings.Count(log, "notice_sender_began") == strings.Count(log, "notice_sender_ended")
		})
		if len(senders) != 1 {
			return fmt.Errorf("the senders are %v", senders)
		}
		s.sender = senders[0]
		return nil
	})
	return s
}

// failures waits until the channel has heard exactly these beginnings and ends of failures.
func (s *site) failures(want ...string) map[string]harness.Notice {
	s.t.Helper()
	byCode := map[string]harness.Notice{}
	harness.Eventually(s.t, patience, func() error {
		var got []string
		for _, n := range s.channel.All() {
			if n.Result == "fail" {
				byCode[n.Code] = n
				got = append(got, map[bool]string{true: "over "}[n.Ended]+n.Code)
			}
		}
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("want %q, got %+v", want, s.channel.All())
		}
		return nil
	})
	return byCode
}

func TestSenderDiesTogetherWithEtcd(t *testing.T) {
	t.Parallel()
	s := start(t)
	other := nodes[(slices.Index(nodes, s.sender)+1)%len(nodes)]
	etcd := s.Endpoints().Etcd.PID
	command := strings.Split(strings.TrimSuffix(harness.ReadFile(t, fmt.Sprintf("/proc/%d/cmdline", etcd)), "\x00"), "\x00")
	s.Terminate(s.Node(s.sender).PID) // `postroad up` would start a killed node again
	for _, id := range []string{"one@example.org", "two@example.org"} {
		harness.Must(t, s.Send(other, "pat@example.org", id, "Hello", s.sender+"@example.test"))
	}
	s.Terminate(etcd) // after the mail, which must be queued before the notice counts it
	n := s.failures("node-silent", "etcd-down")["node-silent"]
	if n.Object != "Server/"+s.sender || n.AffectedMessages != 2 || n.Since.IsZero() || n.Cure == "" {
		t.Errorf("want the dead node, two messages, a time and a cure: %+v", n)
	}

	if want := s.sender + ": the node does not answer"; n.Title != want {
		t.Errorf("the title is %q, want %q", n.Title, want)
	}

	s.AtNode(other, "", "notify", "silence", "node-silent", s.sender, "--for", "2h", "--reason", "new disk").OK(t)
	harness.Start(t, exec.Command(command[0], command[1:]...))
	harness.Has(t, harness.OneLine(s.AtNode(other, "", "doctor", "--check", "node-silent").Stdout), "Silenced by ", " UTC: new disk")
	s.StartNode(s.sender)
	s.failures("node-silent", "etcd-down", "over node-silent", "over etcd-down")
	harness.Has(t, s.AtNode(s.sender, "", "notify", "silences").OK(t).Stdout, "node-silent", "new disk")
	s.AtNode(s.sender, "", "notify", "unsilence", "node-silent", s.sender).OK(t)
	if list := s.AtNode(other, "", "notify", "silences").OK(t).Stdout; strings.Contains(list, "new disk") {
		t.Errorf("the silence has not ended:\n%s", list)
	}
}

func TestANodeThatIsKilledAgainAndAgainIsTold(t *testing.T) {
	t.Parallel()
	s := start(t)
	victim := s.sender
	other := nodes[(slices.Index(nodes, s.sender)+1)%len(nodes)]
	for kills := range 3 {
		s.AtNode(victim, "", "doctor", "--check", "node-killed").OK(t)
		s.Kill(victim) // `postroad up` starts it again
		harness.Eventually(t, patience, func() error {
			if noticed := strings.Count(harness.ReadFile(t, s.Node(victim).Log), "last_run_unclean"); noticed != kills+1 {
				return fmt.Errorf("the node has noticed %d of %d kills", noticed, kills+1)
			}
			return s.AtNode(victim, "", "node", "list").Err()
		})
	}
	harness.Eventually(t, patience, func() error { // The other node may still be waiting to connect again.
		return harness.Contains(s.AtNode(other, "", "status").Stdout, "FAIL  node-killed  Server/"+victim, "has crashed 3 times")
	})
	harness.Eventually(t, patience, func() error {
		return harness.Contains(fmt.Sprint(s.channel.All()), victim+": the node is killed again and again")
	})
}

// A real failure follows the restarts, so the test need not wait for nothing to happen.
func TestRollingRestartIsNotTold(t *testing.T) {
	t.Parallel()
	var told []harness.Notice
	t.Run(fmt.Sprint("speed ", *speed), func(t *testing.T) {
		s := start(t)
		for _, n := range nodes {
			s.Terminate(s.Node(n).PID)
			s.StartNode(n)
			s.Await(patience, "linkstate", "validate")
		}
		s.AtNode("b", "", "virtualserver", "pause", "b-smtp").OK(t)
		harness.Eventually(t, patience, func() error {
			told = slices.DeleteFunc(s.channel.All(), func(n harness.Notice) bool { return n.Result != "fail" })
			if !slices.ContainsFunc(told, func(n harness.Notice) bool { return n.Code == "node-refuses-mail" }) {
				return fmt.Errorf("the paused virtual server is not told: %+v", s.channel.All())
			}
			return nil
		})
	})
	if len(told) == 1 || t.Failed() {
		return
	}
	if *speed == 1 {
		t.Fatalf("want only the paused virtual server, got %+v", told)
	}
	// On a busy machine a restart outlasts the shortened waiting time. The promise is about the real one, so that decides.
	t.Logf("repeating at the real speed, because the channel has got %+v", told)
	if out, err := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-notice-speed", "1").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
