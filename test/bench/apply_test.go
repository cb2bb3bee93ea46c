//go:build integration

package bench

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var mailboxes = flag.Int("mailboxes", 20_000, "the smaller size of BenchmarkApply; 100000 needs about 10 GiB of memory")

const withMailboxes = `
{kind: RoutingGroup, name: here}
---
{kind: Server, name: mail, spec: {routingGroup: here, fqdn: mail.bench.test}}
---
{kind: VirtualServer, name: mail, spec: {server: mail}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: bench.test}]}}
`

// BenchmarkApply applies a file of new mailboxes to a strict organisation, and then a file of ten
// times as many to another one.
func BenchmarkApply(b *testing.B) {
	for b.Loop() {
		ratio := 1 / applyMailboxes(b, *mailboxes) * applyMailboxes(b, 10**mailboxes)
		fmt.Printf("ratio: ten times as many mailboxes take %.1f times the CPU\n", ratio)
		b.ReportMetric(ratio, "cpu-ratio")
	}
}

// applyMailboxes returns the CPU seconds of all processes, up to the moment at which the node knows the last mailbox.
func applyMailboxes(b *testing.B, n int) (cpu float64) {
	c := harness.Up(b, withMailboxes, upFlags()...)
	defer c.Stop()
	ctl := exec.Command(harness.Binary(b, "postroadctl"), "--data", c.Data, "apply", "-f", mailboxFile(b, n))
	ctl.Env = append(os.Environ(), "POSTROAD_CONFIG="+os.DevNull, "POSTROAD_CONTEXT=")
	ctl.Stderr = os.Stderr
	node := []int{c.Node("mail").PID}
	etcd := []int{c.Endpoints().Etcd.PID}
	nodeBefore := cpuSeconds(node)
	etcdBefore := cpuSeconds(etcd)
	start := time.Now()
	harness.Must(b, ctl.Run()) // harness.Ctl would not wait long enough
	awaitLastChange(b, c)
	fmt.Printf("%d mailboxes in %.1f s\n", n, time.Since(start).Seconds())
	report := func(process string, seconds float64, mib int) {
		fmt.Printf("  %-12s CPU %7.2f s, %4.0f µs each; most memory %4d MiB\n", process, seconds, seconds*1e6/float64(n), mib)
		cpu += seconds
	}
	ended := ctl.ProcessState
	report("postroadctl", (ended.UserTime() + ended.SystemTime()).Seconds(), int(ended.SysUsage().(*syscall.Rusage).Maxrss>>10))
	report("node", cpuSeconds(node)-nodeBefore, peakMiB(node))
	report("etcd", cpuSeconds(etcd)-etcdBefore, peakMiB(etcd))
	return cpu
}

// mailboxFile writes n mailboxes with two addresses each. As in a company, neither the file nor the
// second addresses are in the order of the names.
func mailboxFile(b *testing.B, n int) (path string) {
	f, err := os.Create(filepath.Join(b.TempDir(), "mailboxes.yaml"))
	harness.Must(b, err)
	w := bufio.NewWriter(f) // Linux would count a large text in this process towards the memory of postroadctl
	for i := range uint32(n) {
		name, alias := i*2654435761, i*2246822519 // an odd factor gives each number once
		fmt.Fprintf(w, "---\nkind: Recipient\nname: u%08x\nspec:\n  addresses: [u%08[1]x@bench.test, a%08x@bench.test]\n  mailbox: {homeServer: mail}\n", name, alias)
	}
	harness.Must(b, errors.Join(w.Flush(), f.Close()))
	return f.Name()
}
