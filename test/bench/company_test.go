//go:build integration

package bench

import (
	"flag"
	"fmt"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/cmd/postroad/supervise"
	"github.com/postroad/postroad/test/e2e/harness"
)

var companySize = flag.Int("nodes", 40, "number of nodes in BenchmarkCompany, at least 14; each takes about 70 MiB")

const hubs = 3

// hubsAndSites is an organisation of routing groups with two nodes each. Three groups are hubs. Each
// other group is a site that hangs on two hubs and prefers one of them. site0 and site3 both prefer hub0.
func hubsAndSites(nodes int, urlFile string) string {
	var s strings.Builder
	s.WriteString("kind: Organization\nname: bench\nspec: {postmaster: far@bench.test, forwarding: true, secondCopy: {mode: off}}\n")
	add := func(kind, name, spec string, args ...any) {
		fmt.Fprintf(&s, "---\nkind: %s\nname: %s\nspec: {%s}\n", kind, name, fmt.Sprintf(spec, args...))
	}
	group := func(name string) {
		add("RoutingGroup", name, "")
		for _, node := range []string{name + "-a", name + "-b"} {
			add("Server", node, "routingGroup: %s, fqdn: %s.bench.test", name, node)
			add("VirtualServer", node, "server: %s", node)
		}
	}
	join := func(a, b string, cost int) {
		add("RoutingGroupConnector", a+"-"+b, "sourceGroup: %s, targetGroup: %s, cost: %d", a, b, cost)
		add("RoutingGroupConnector", b+"-"+a, "sourceGroup: %s, targetGroup: %s, cost: %d", b, a, cost)
	}
	hub := func(i int) string { return fmt.Sprint("hub", i%hubs) }
	for i := range hubs {
		group(hub(i))
		join(hub(i), hub(i+1), 10)
	}
	for i := range nodes/2 - hubs {
		site := fmt.Sprint("site", i)
		group(site)
		join(site, hub(i), 10)
		join(site, hub(i+1), 20)
	}
	add("RecipientPolicy", "default", "domains: [{domain: bench.test}]")
	add("Recipient", "far", "addresses: [far@bench.test], mailbox: {homeServer: site3-a}")
	add("Channel", "chat", "type: webhook, urlFile: %q", urlFile)
	return s.String()
}

// BenchmarkCompany runs a large company's nodes on one machine, with the default timings of link state.
// The organisation has a Channel, so the nodes also elect a sender of notices, which runs doctor's checks.
func BenchmarkCompany(b *testing.B) {
	chat := httptest.NewServer(new(harness.Notices))
	defer chat.Close()
	for b.Loop() {
		file := harness.TempFile(b, harness.Strict(b, hubsAndSites(*companySize, harness.TempFile(b, chat.URL))))
		began := time.Now()
		c := company{b: b, Cluster: harness.UpAgain(b, b.TempDir(), append(upFlags(), "--file", file, "--base-port", "5000", "--no-restart")...)}
		c.pids = c.PIDs()
		c.started("postroad up", began)
		c.idle()
		c.doctor("doctor, first run")
		c.doctor("doctor, second run")
		c.silentHub()
		c.powerCut()
		c.kill()
	}
}

type company struct {
	*harness.Cluster
	b    *testing.B
	pids []int // etcd's, and then those of Endpoints().Nodes
}

// row prints the time since began, and the CPU time of the nodes and etcd beyond before.
func (c *company) row(what string, began time.Time, before float64) {
	fmt.Printf("%-40s %6.1f s; CPU %6.1f s\n", what, time.Since(began).Seconds(), cpuSeconds(c.pids)-before)
}

// started is called when all nodes are ready. It waits until they also have the same link state, with nothing down.
func (c *company) started(what string, began time.Time) {
	c.row(what+": all are ready", began, 0)
	c.agree()
	c.row(what+": all agree", began, 0)
}

func (c *company) agree() {
	harness.Eventually(c.b, time.Minute, func() error {
		err := c.Ctl("linkstate", "validate").Err()
		if err != nil {
			time.Sleep(2 * time.Second) // the question is work for all nodes
		}
		return err
	})
}

// idle takes as long as one round of the checks that nodes run by themselves.
func (c *company) idle() {
	const period = 30 * time.Second
	nodes := c.pids[1:]
	before := cpuSeconds(nodes)
	etcd := cpuSeconds(c.pids[:1])
	time.Sleep(period)
	percent := 100 / period.Seconds()
	fmt.Printf("%-40s %.2f %% of a core and %d MiB; the largest had %d MiB; etcd %.1f %% and %d MiB\n", "an idle node",
		(cpuSeconds(nodes)-before)*percent/float64(len(nodes)), residentMiB(nodes)/len(nodes), peakMiB(nodes),
		(cpuSeconds(c.pids[:1])-etcd)*percent, residentMiB(c.pids[:1]))
}

func (c *company) doctor(what string) {
	began := time.Now()
	before := cpuSeconds(c.pids)
	r := c.Ctl("doctor")
	c.row(what, began, before)
	if r.Code != 0 {
		c.b.Errorf("%s: %v", what, r.Err())
	}
}

// silentHub stops both nodes of the hub that mail has just passed, so that connections to it are open.
func (c *company) silentHub() {
	through := func(id, hub string) {
		harness.Must(c.b, c.Send("site0-a", "near@bench.test", id, "text", "far@bench.test"))
		harness.Must(c.b, harness.Contains(c.WaitMail(2*time.Minute, "site3-a", "far@bench.test", id), "by "+hub))
	}
	signal := func(s syscall.Signal) {
		c.Signal(c.Node("hub0-a").PID, s)
		c.Signal(c.Node("hub0-b").PID, s)
	}
	through("before-the-silence", "hub0")
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	began := time.Now()
	before := cpuSeconds(c.pids)
	through("during-the-silence", "hub1")
	c.row("mail goes round a silent hub", began, before)
}

// powerCut kills etcd and all nodes, and starts them at once with their data. No process waits for another.
func (c *company) powerCut() {
	var commands [][]string
	for _, pid := range c.pids {
		commands = append(commands, strings.Split(strings.TrimSuffix(harness.ReadFile(c.b, fmt.Sprintf("/proc/%d/cmdline", pid)), "\x00"), "\x00"))
	}
	c.kill()
	nodes := c.Endpoints().Nodes
	logs := []string{filepath.Join(c.Data, "log", "etcd.log")}
	for _, n := range nodes {
		logs = append(logs, n.Log)
	}
	began := time.Now()
	for i, args := range commands {
		cmd := exec.Command(args[0], args[1:]...)
		start := func() error { c.pids[i] = harness.StartOn(c.b, nil, logs[i], cmd).PID; return nil }
		if i > 0 && supervise.IsCrowd(len(nodes)) {
			harness.Must(c.b, supervise.StartInCrowd(cmd, start))
		} else {
			harness.Must(c.b, start())
		}
	}
	for _, n := range nodes {
		harness.Eventually(c.b, time.Minute, func() error {
			_, err := supervise.Started(c.b.Context(), n.Metrics)
			return err
		})
	}
	c.started("after a power cut", began)
}

// kill signals all processes before it waits for any, so that none has time to react.
func (c *company) kill() {
	for _, pid := range c.pids {
		harness.Must(c.b, syscall.Kill(pid, syscall.SIGKILL))
	}
	harness.Eventually(c.b, time.Minute, func() error {
		if left := len(stats(c.pids)); left > 0 {
			return fmt.Errorf("%d processes are left", left)
		}
		return nil
	})
}
