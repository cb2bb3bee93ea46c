//go:build integration

package ldap

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkSource measures two nodes and OpenLDAP, with a group of 20,000 (or of all, if they are fewer):
//
//	go test -tags integration ./test/e2e/ldap -run '^$' -bench Source -benchtime 1x -timeout 30m
func BenchmarkSource(b *testing.B) {
	for _, people := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(people), func(b *testing.B) { measure(b, people) })
	}
}

func measure(b *testing.B, people int) {
	w := newWorld(b, harness.StartSlapd(b, crowd(people, min(people, 20_000))), "2m")
	// known is the time from an action until all nodes take mail for the names.
	known := func(unit string, action func(), names ...string) {
		began := time.Now()
		action()
		for _, name := range names {
			for _, node := range []string{"first", "second"} {
				harness.Eventually(b, 15*time.Minute, func() error { return w.rcpt(node, name) })
			}
		}
		b.ReportMetric(time.Since(began).Seconds(), unit)
	}
	nextRun := func() {
		const runs = `postroad_source_runs_total{result="ok",source="corp"}`
		before := w.metric("first", runs)
		tick := time.Tick(500 * time.Millisecond) // asking costs what is measured
		harness.Eventually(b, 5*time.Minute, func() error {
			<-tick
			if w.metric("first", runs) == before {
				return fmt.Errorf("no run after the first %v", before)
			}
			return nil
		})
	}
	memory := func(node, unit string) { b.ReportMetric(w.metric(node, "process_resident_memory_bytes")/(1<<20), unit) }

	memory("second", "empty-MiB")
	known("import-s", func() { w.source(w.SecureURL, harness.SlapdReader, staff, "interval: 15s") }, "all", fmt.Sprint("p", people-1))
	memory("first", "importing-MiB")
	nextRun()
	nextRun() // the run after an import compares once more
	cpu := w.metric("first", "process_cpu_seconds_total")
	nextRun()
	b.ReportMetric(w.metric("first", "process_cpu_seconds_total")-cpu, "quiet-run-cpu-s")
	memory("first", "reader-MiB")
	memory("second", "other-MiB")
	// Just after a run, so with nearly a whole interval.
	known("change-s", func() { w.set("uid=p7,"+staff, "mailLocalAddress", "seven@example.test") }, "seven")
	w.Kill("second")
	known("start-s", func() { w.WithoutSettling("the start is measured").StartNode("second") }, "seven")
	b.ReportMetric(0, "ns/op")
}
