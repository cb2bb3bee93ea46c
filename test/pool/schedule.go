package main

import "time"

// job is the command that tests one folder.
type job struct {
	command []string
	quiet   bool // it depends on punctual timers
}

const (
	// interval is long enough for the load of the last job to show.
	interval = 2 * time.Second
	// A further job needs this share of idle processor time, and more if it is a quiet job or would run beside one.
	idleForMore, idleForQuiet = 0.15, 0.3
	// maxFactor bounds the jobs, because many that wait can become busy at the same moment.
	maxFactor = 3
)

// schedule runs all jobs, and reports whether they have passed. base jobs run whatever the load is. idle returns the idle
// share of the processors since its last call.
func schedule(waiting []job, base int, idle func() float64, run func(job) bool) (passed bool) {
	type result struct{ quiet, passed bool }
	results := make(chan result)
	running, quiet := 0, 0
	start := func() {
		j := waiting[0]
		waiting = waiting[1:]
		running++
		if j.quiet {
			quiet++
		}
		go func() { results <- result{j.quiet, run(j)} }()
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for passed = true; running+len(waiting) > 0; {
		for running < base && len(waiting) > 0 {
			start()
			idle() // The time before this job says nothing about the load with it.
			ticker.Reset(interval)
		}
		select {
		case r := <-results:
			running--
			if r.quiet {
				quiet--
			}
			passed = passed && r.passed
		case <-ticker.C:
			share := idle()
			if len(waiting) == 0 || running >= maxFactor*base {
				continue
			}
			if share >= idleForQuiet || share >= idleForMore && quiet == 0 && !waiting[0].quiet {
				start()
			}
		}
	}
	return passed
}
