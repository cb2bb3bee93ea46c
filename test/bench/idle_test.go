//go:build integration

package bench

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var idleFor = flag.Duration("idle", 2*time.Minute, "how long BenchmarkIdle measures the relays, after two minutes of rest")

// BenchmarkIdle measures what a relay costs while no mail comes: all processes of `postroad init
// --foreground` beside those of Postfix, at the same time. Each has a disk of its own, and has relayed one message.
func BenchmarkIdle(b *testing.B) {
	sink := newSink(b)
	relays := []idler{idlePostroad(b, sink.Address()), idlePostfix(b, sink.Address())}
	for _, r := range relays {
		sink.Reset(1)
		harness.Eventually(b, 2*time.Minute, func() error { return SendOne(r.address, 10<<10, []string{"someone@sink.test"}) })
		if _, _, missing := sink.Wait(2 * time.Minute); missing > 0 {
			b.Fatalf("%s has not relayed its message", r.name)
		}
		r.disk.Sync()
	}
	time.Sleep(2 * time.Minute) // Postfix's processes end after 100 idle seconds
	for b.Loop() {
		before := []idleUse{relays[0].use(), relays[1].use()}
		time.Sleep(*idleFor)
		for i, r := range relays {
			r.report(b, before[i], r.use())
		}
	}
}

// idler is a relay that has a disk to itself.
type idler struct {
	name, address string
	pids          func() []int
	disk          *harness.Disk
}

func idlePostroad(b *testing.B, next string) idler {
	return postroadOnDisk(b, harness.NewDisk(b, 16<<30), next)
}

// postroadOnDisk runs init with the disk as its root folder.
func postroadOnDisk(b testing.TB, disk *harness.Disk, next string) idler {
	return idler{"postroad", hostAddress + ":25", initHost(b, disk.Dir, next).pids, disk}
}

func idlePostfix(b *testing.B, next string) idler {
	return postfixOnDisk(b, harness.NewDisk(b, 1<<30), next)
}

func postfixOnDisk(b *testing.B, disk *harness.Disk, next string) idler {
	p := startPostfixOn(b, disk, next)
	return idler{"postfix", p.Address(), p.Processes, disk}
}

// idleUse is what a relay has used up to a moment.
type idleUse struct {
	at             time.Time
	threads        map[string]threadUse // by their folder in /proc
	bytes, flushes int64
}

type threadUse struct {
	cpu     time.Duration
	wakeUps int64 // how often it has gone to sleep of its own accord
}

func (r idler) use() idleUse {
	u := idleUse{at: time.Now(), threads: map[string]threadUse{}}
	u.bytes, u.flushes = r.disk.Traffic()
	for _, pid := range r.pids() {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
		for _, thread := range threads {
			var t threadUse
			_, switches, _ := strings.Cut(harness.File(thread+"/status")(), "\nvoluntary_ctxt_switches:")
			_, noSwitches := fmt.Sscan(switches, &t.wakeUps)
			_, noTime := fmt.Sscan(harness.File(thread+"/schedstat")(), &t.cpu)
			if noSwitches == nil && noTime == nil { // otherwise the thread has just ended
				u.threads[thread] = t
			}
		}
	}
	return u
}

// report leaves out the threads that have ended between the two moments.
func (r idler) report(b *testing.B, before, after idleUse) {
	var sum threadUse
	for thread, t := range after.threads {
		sum.cpu += t.cpu - before.threads[thread].cpu
		sum.wakeUps += t.wakeUps - before.threads[thread].wakeUps
	}
	if len(after.threads) == 0 {
		b.Fatalf("/proc shows no thread of %s with its schedstat", r.name)
	}
	took := after.at.Sub(before.at)
	cpu := 100 * sum.cpu.Seconds() / took.Seconds()
	wakeUps := float64(sum.wakeUps) / took.Seconds()
	// Writes are rare and come on timers, so a count that was scaled to an hour would mislead.
	kilobytes := float64(after.bytes-before.bytes) / 1e3
	flushes := float64(after.flushes - before.flushes)
	fmt.Printf("%-9s CPU %.3f %% of a core  %5.1f wake-ups/s  %4.0f kB written and %3.0f flushes in %s\n", r.name, cpu, wakeUps, kilobytes, flushes, took.Round(time.Second))
	b.ReportMetric(cpu, r.name+"-cpu-%")
	b.ReportMetric(wakeUps, r.name+"-wake-ups/s")
	b.ReportMetric(kilobytes, r.name+"-kB-written")
	b.ReportMetric(flushes, r.name+"-flushes")
}
