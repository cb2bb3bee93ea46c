package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// summary is what a run has found so far.
type summary struct {
	ran []partTime
	// earlier has the parts that passed in an earlier run, each with its stamp.
	earlier []string
	passed  int
	// skipped has the names of tests by their reason.
	skipped map[string][]string
	// failures has the commands that repeat them.
	failures []string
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
	if len(s.ran) > 0 {
		fmt.Fprint(out, "\nRan:\n")
	}
	for _, p := range s.ran {
		p.print(out)
	}
	printList(out, "Passed earlier. To run these parts again, delete "+stampFolder+":", s.earlier)
	skipped := 0
	for _, reason := range slices.Sorted(maps.Keys(s.skipped)) {
		printList(out, "Skipped: "+reason, slices.Sorted(slices.Values(s.skipped[reason])))
		skipped += len(s.skipped[reason])
	}
	printList(out, "Failed. The output is above, and these commands repeat the failures:", s.failures)
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", s.passed, len(s.failures), skipped)
}

func printList(out io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(out, "\n%s\n  %s\n", title, strings.Join(lines, "\n  "))
	}
}
