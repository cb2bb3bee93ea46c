package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"time"
)

// made is a target that has run.
type made struct {
	target    string
	wall, cpu time.Duration
	packages  []packageTime
}

type packageTime struct {
	folder string
	wall   time.Duration
}

const slowestShown = 5

func (m made) print(out io.Writer) {
	fmt.Fprintf(out, "  %s: %v, with %v of CPU time\n", m.target, m.wall.Round(time.Second), m.cpu.Round(time.Second))
	slices.SortFunc(m.packages, func(a, b packageTime) int { return cmp.Compare(b.wall, a.wall) })
	for _, p := range m.packages[:min(len(m.packages), slowestShown)] {
		fmt.Fprintf(out, "      %s took %v\n", p.folder, p.wall.Round(time.Second))
	}
}

// machineCPU returns the CPU time that the whole machine has used, or 0 if that is unknown. The usage of child processes would
// omit all daemons that end with their test's namespace.
func machineCPU() time.Duration {
	const tick = 10 * time.Millisecond
	var user, nice, system, idle, iowait, irq, softirq int64
	stat, _ := os.ReadFile("/proc/stat")
	_, _ = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq)
	return time.Duration(user+nice+system+irq+softirq) * tick
}
