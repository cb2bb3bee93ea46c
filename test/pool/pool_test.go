package main

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheLoadDecidesHowManyJobsRun(t *testing.T) {
	for name, c := range map[string]struct {
		idle  float64
		quiet bool
		want  int
	}{
		"busy":                   {0.1, false, 3},
		"idle":                   {1, false, 9},
		"some idle":              {0.2, false, 9},
		"some idle, a quiet job": {0.2, true, 3},
		"idle, a quiet job":      {1, true, 9},
	} {
		synctest.Test(t, func(t *testing.T) {
			jobs := make([]job, 20)
			jobs[0] = job{[]string{"the longest, which fails"}, c.quiet}
			var mu sync.Mutex
			running, peak, ended := 0, 0, 0
			passed := schedule(jobs, 3, func() float64 { return c.idle }, func(j job) bool {
				mu.Lock()
				running++
				peak = max(peak, running)
				mu.Unlock()
				time.Sleep(time.Minute + time.Duration(len(j.command))*time.Hour)
				mu.Lock()
				defer mu.Unlock()
				running--
				ended++
				return j.command == nil
			})
			if passed || peak != c.want || ended != len(jobs) {
				t.Errorf("%s: passed is %v, %d jobs ran at once, and %d ended", name, passed, peak, ended)
			}
		})
	}
}

func TestAJobKeepsItsOutputAndItsResult(t *testing.T) {
	for script, want := range map[string]string{
		"echo one; printf two >&2": "one\ntwo\n",
		"echo one; exit 3":         "one\n./folder: exit status 3\n",
	} {
		var text strings.Builder
		passed := (&output{to: &text}).run(job{command: []string{"sh", "-c", script, "./folder"}})
		if text.String() != want || passed == strings.Contains(script, "exit") {
			t.Errorf("%s: passed is %v, with the output %q", script, passed, text.String())
		}
	}
}

func TestIdleShare(t *testing.T) {
	var m idleMeter
	m.advance("cpu  100 0 100 800 0 0 0 0 0 0\n")
	if got := m.advance("cpu  130 10 120 825 15 0 0 0 0 0\n"); got != 0.25 {
		t.Errorf("the share is %v", got)
	}
	if got := m.advance(""); got != 0 {
		t.Errorf("the share of an unknown load is %v", got)
	}
}
