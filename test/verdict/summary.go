package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// summary is what a run has found so far.
type summary struct {
	made       []made
	notStarted []string
	passed     int
	// skipped has the names of tests by their reason.
	skipped  map[string][]string
	failures []failure
}

// failure is a test that failed. Without a test it stands for a whole package, and without a folder for a whole target.
type failure struct{ target, folder, test string }

// command repeats what has failed, with the flags and the environment that the Makefile gave it.
func (f failure) command() string {
	command := "make " + f.target
	if f.folder != "" {
		command += " ONLY=" + f.folder
	}
	if f.test != "" {
		command += " RUN=" + f.test
	}
	return command
}

// otherChecks are the targets that a run may leave out, with the reason.
var otherChecks = []struct{ target, why string }{
	{"integration", "make test-all adds the tests that need root or another program, or are slow"},
	{"fixtures", "make test-all adds the data folders of earlier releases"},
	{"end-to-end", "make test-all adds the tests with Postfix, Dovecot and other peers, which it installs"},
	{"lint", ".ci/run adds the analysis of the source"},
	{"race", ".ci/run adds the race detector"},
	{"test-docker", "the tests of the container image need Docker"},
	{"test-kubernetes", "the tests of the chart in a cluster need Kubernetes"},
	{"nightly", "the long and the newly drawn runs take more than half an hour"},
	{"fuzz", "fuzzing draws new input; its known cases are among the unit tests"},
	{"bench", "the benchmarks need an idle machine"},
}

// skip notes a test once, although the race detector runs it again.
func (s *summary) skip(folder, test, reason string) {
	if s.skipped == nil {
		s.skipped = map[string][]string{}
	}
	if name := folder + " " + test; !slices.Contains(s.skipped[reason], name) {
		s.skipped[reason] = append(s.skipped[reason], name)
	}
}

func (s *summary) print(out io.Writer) {
	planned := slices.Clone(s.notStarted)
	fmt.Fprint(out, "\nRan:\n")
	for _, m := range s.made {
		planned = append(planned, m.target)
		m.print(out)
	}
	if slices.Contains(planned, "pooled") {
		planned = append(planned, "integration", "end-to-end")
	}
	fmt.Fprint(out, "\nLeft out:\n")
	for _, target := range s.notStarted {
		fmt.Fprintf(out, "  make %s: a quicker check has failed\n", target)
	}
	for _, check := range otherChecks {
		if !slices.Contains(planned, check.target) {
			fmt.Fprintf(out, "  make %s: %s\n", check.target, check.why)
		}
	}
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(s.skipped)) {
		fmt.Fprintf(out, "  Skipped: %s\n", reason)
		for _, name := range slices.Sorted(slices.Values(s.skipped[reason])) {
			fmt.Fprintf(out, "      %s\n", name)
			skipped++
		}
	}
	if len(s.failures) > 0 {
		fmt.Fprint(out, "\nFailed. The output is above, and these commands repeat the failures:\n")
	}
	for _, f := range s.failures {
		fmt.Fprintf(out, "  %s\n", f.command())
	}
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", s.passed, len(s.failures), skipped)
}
