//go:build integration

package bench

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkGrowth measures Postroad alone, at a usual size and at ten times as much: what a
// message, recipient, node or connector costs should stay the same.
func BenchmarkGrowth(b *testing.B) {
	for _, row := range []struct {
		name  string
		usual int
		run   func(*testing.B, int)
	}{
		{"Waiting", 10_000, waiting},
		{"Recipients", 5000, recipientsOfOne},
		{"MiB", 10, largeMessage},
		{"Nodes", 6, nodes},
		{"Connectors", 100, connectors},
	} {
		for _, n := range []int{row.usual, 10 * row.usual} {
			b.Run(fmt.Sprintf("%s/%d", row.name, n), func(b *testing.B) {
				for b.Loop() {
					row.run(b, n)
				}
			})
		}
	}
}

// away starts a node whose next hop listens nowhere yet, and gives its address.
func away(b *testing.B) (c *harness.Cluster, next string) {
	b.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	next = l.Addr().String()
	l.Close()
	_, port, _ := strings.Cut(next, ":")
	org := strings.Replace(fmt.Sprintf(single, port), "name: bench\n", "name: bench\nspec: {maxRecipients: 100000}\n", 1)
	return harness.UpNotStrict(b, asMeasured, org, upFlags()...), next
}

// use prints what the nodes spent on f, in all and for each of n.
func use(b *testing.B, c *harness.Cluster, what string, n int, f func()) {
	b.Helper()
	pids := func() (all []int) {
		for _, node := range c.Endpoints().Nodes {
			all = append(all, node.PID)
		}
		return all
	}
	cpu := cpuSeconds(pids())
	start := time.Now()
	f()
	took := time.Since(start)
	if cpu = cpuSeconds(pids()) - cpu; cpu < 0 {
		b.Fatalf("%s: a node was started again", what)
	}
	fmt.Printf("%-34s CPU %7.2f s, %7.0f µs each; %6.1f s; most memory of a node %4d MiB\n", what, cpu, cpu*1e6/float64(n), took.Seconds(), peakMiB(pids()))
}

// peakMiB is the most memory that one of the processes ever had.
func peakMiB(pids []int) (most int) {
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, rest, _ := strings.Cut(string(text), "VmHWM:")
		if f := strings.Fields(rest); len(f) > 0 {
			kib, _ := strconv.Atoi(f[0])
			most = max(most, kib>>10)
		}
	}
	return most
}

func waiting(b *testing.B, n int) {
	c, next := away(b)
	use(b, c, "accept", n, func() {
		if _, err := (Load{Target: c.Node("relay").SMTP, Messages: n, Size: 2 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"}).Send(); err != nil {
			b.Fatal(err)
		}
	})
	for _, command := range []string{
		"queue list",
		"queue messages --filter sender=nobody@x",
		"message freeze --yes --filter sender=nobody@x",
		"message freeze --yes --filter sender=sender@bench.test",
		"message thaw --yes --filter sender=sender@bench.test",
	} {
		use(b, c, strings.NewReplacer(" --yes", "", " --filter", "").Replace(command), n, func() {
			c.Ctl(append(strings.Fields(command), "--timeout", "5m")...).OK(b)
		})
	}
	c.Stop()
	start := time.Now()
	c = harness.UpAgain(b, c.Data, upFlags()...)
	fmt.Printf("%-34s %.1f s\n", "start", time.Since(start).Seconds())
	sink, err := sinkAt(next, n, nil)
	if err != nil {
		b.Fatal(err)
	}
	defer sink.Close()
	use(b, c, "the next hop is back", n, func() {
		if _, twice, missing := sink.Wait(5 * time.Minute); twice != 0 || missing != 0 {
			b.Errorf("%d came twice, %d not at all", twice, missing)
		}
	})
	t := sink.Tally()
	fmt.Printf("%-34s %.0f messages a second\n", "", float64(n)/t.Last.Sub(t.First).Seconds())
}

func recipientsOfOne(b *testing.B, n int) {
	c, next := away(b)
	sink, err := sinkAt(next, 1, nil)
	if err != nil {
		b.Fatal(err)
	}
	defer sink.Close()
	use(b, c, "one message for all", n, func() {
		if err := SendOne(c.Node("relay").SMTP, 2<<10, addresses(n, n/100)); err != nil {
			b.Fatal(err)
		}
		harness.Eventually(b, time.Minute, func() error {
			if got := sink.Tally().Recipients; got != n {
				return fmt.Errorf("%d of %d recipients have it", got, n)
			}
			return nil
		})
	})
}

func largeMessage(b *testing.B, n int) {
	c, next := away(b)
	sink, err := sinkAt(next, 1, nil)
	if err != nil {
		b.Fatal(err)
	}
	defer sink.Close()
	use(b, c, "one message of as many MiB", n, func() {
		if _, err := (Load{Target: c.Node("relay").SMTP, Messages: 1, Size: n << 20, Sessions: 1, PerConn: 1, To: "someone@sink.test"}).Send(); err != nil {
			b.Fatal(err)
		}
		if _, _, missing := sink.Wait(time.Minute); missing != 0 {
			b.Error("it did not arrive")
		}
	})
}

// ring is an organisation of groups in a ring, with servers in turn and connectors to partners.
func ring(groups, servers, partners int) string {
	var s strings.Builder
	s.WriteString("kind: Organization\nname: bench\nspec: {secondCopy: {mode: off}}\n")
	add := func(kind, name, spec string) {
		fmt.Fprintf(&s, "---\nkind: %s\nname: %s\nspec: {%s}\n", kind, name, spec)
	}
	for g := range groups {
		add("RoutingGroup", fmt.Sprintf("g%d", g), "")
		for _, to := range []int{(g + 1) % groups, (g + groups - 1) % groups} {
			if name := fmt.Sprintf("g%d-g%d", g, to); !strings.Contains(s.String(), name+"\n") {
				add("RoutingGroupConnector", name, fmt.Sprintf("sourceGroup: g%d, targetGroup: g%d, cost: 10", g, to))
			}
		}
	}
	for n := range servers {
		add("Server", fmt.Sprintf("n%d", n), fmt.Sprintf("routingGroup: g%d, fqdn: n%d.bench.test", n%groups, n))
		add("VirtualServer", fmt.Sprintf("n%d", n), fmt.Sprintf("server: n%d", n))
	}
	for p := range partners {
		add("SMTPConnector", fmt.Sprintf("partner%d", p), fmt.Sprintf("routingGroup: g%d, smartHosts: ['[127.0.0.1]:9'], addressSpaces: ['SMTP:partner%d.test;1']", p%groups, p))
	}
	return s.String()
}

// ringAt needs more ports than the harness gives out: they begin at 5000.
func ringAt(b *testing.B, groups, servers, partners int) *harness.Cluster {
	b.Helper()
	dir := b.TempDir()
	file := filepath.Join(dir, "given.yaml")
	if err := os.WriteFile(file, []byte(ring(groups, servers, partners)), 0o600); err != nil {
		b.Fatal(err)
	}
	start := time.Now()
	c := harness.UpAgain(b, dir, append(upFlags(), "--file", file, "--base-port", "5000")...)
	fmt.Printf("%-34s %.1f s\n", "start", time.Since(start).Seconds())
	return c
}

func nodes(b *testing.B, n int) {
	c := ringAt(b, n/3, n, 0)
	defer c.Stop()
	time.Sleep(10 * time.Second) // until all have met
	use(b, c, "ten seconds of nothing", n, func() { time.Sleep(10 * time.Second) })
	change(b, c, n, "RoutingGroupConnector", "g0-g1", "cost: 10", "cost: 11")
	use(b, c, "linkstate validate", n, func() { c.Ctl("linkstate", "validate", "--timeout", "1m") })
}

func connectors(b *testing.B, n int) {
	c := ringAt(b, 3, 3, n)
	defer c.Stop()
	change(b, c, n, "SMTPConnector", "partner7", "partner7.test;1", "partner7.test;2")
	use(b, c, "topology whatif --drain n1", n, func() { c.Ctl("topology", "whatif", "--drain", "n1", "--timeout", "1m").OK(b) })
}

// change measures what one changed object costs all nodes, until all have it.
func change(b *testing.B, c *harness.Cluster, n int, kind, name, from, to string) {
	b.Helper()
	text := c.Ctl("get", kind, name, "-o", "yaml").OK(b).Stdout
	file := filepath.Join(c.Data, "change.yaml")
	if err := os.WriteFile(file, []byte(strings.Replace(text, from, to, 1)), 0o600); err != nil {
		b.Fatal(err)
	}
	use(b, c, "apply one change", n, func() {
		c.Ctl("apply", "-f", file).OK(b)
		awaitLastChange(b, c)
	})
}

// awaitLastChange waits until all nodes have the newest change of the directory's log.
func awaitLastChange(b *testing.B, c *harness.Cluster) {
	revisions := func(field string, command ...string) (all []int) {
		out := c.Ctl(append(command, "-o", "json")...).Stdout
		for _, m := range regexp.MustCompile(`"`+field+`":\s*"(\d+)"`).FindAllStringSubmatch(out, -1) {
			n, _ := strconv.Atoi(m[1])
			all = append(all, n)
		}
		return all
	}
	last := slices.Max(revisions("revision", "directory", "log"))
	harness.Eventually(b, 5*time.Minute, func() error {
		if have := revisions("directory_revision", "node", "list"); len(have) < len(c.Endpoints().Nodes) || slices.Min(have) < last {
			return fmt.Errorf("the nodes have the revisions %v, want %d", have, last)
		}
		return nil
	})
}
