package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"time"
)

// partTime says how long a part took. The time for its prerequisites is included in the others.
type partTime struct {
	name                     string
	wall, prerequisites, cpu time.Duration
	packages                 []packageTime
}

type packageTime struct {
	folder string
	wall   time.Duration
}

const slowestShown = 5

func (p partTime) print(out io.Writer) {
	fmt.Fprintf(out, "  %s: %v, with %v of CPU time\n", p.name, p.wall.Round(time.Second), p.cpu.Round(time.Second))
	if p.prerequisites >= time.Second {
		fmt.Fprintf(out, "      its prerequisites took %v\n", p.prerequisites.Round(time.Second))
	}
	slices.SortFunc(p.packages, func(a, b packageTime) int { return cmp.Compare(b.wall, a.wall) })
	for _, slow := range p.packages[:min(len(p.packages), slowestShown)] {
		fmt.Fprintf(out, "      %s took %v\n", slow.folder, slow.wall.Round(time.Second))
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
