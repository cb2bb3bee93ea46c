// Package examine gathers the facts for the checks of one node, has package doctor judge them, and
// keeps each check within its time limit. It changes nothing and sends no mail.
package examine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/cluster/transport"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Exam gathers one set of facts and judges it.
type Exam struct {
	// Codes are the checks that these facts decide. Each one without a finding has passed.
	Codes []string
	// Run's context ends at the longest limit of those checks. Run then has a moment left to
	// return its findings, so that it can name the host that was silent.
	Run func(context.Context) []doctor.Finding
}

// grace is how long an exam may take to return after its context has ended.
const grace = 500 * time.Millisecond

// Run runs all exams at once, and returns the findings of the checks that wanted selects.
func Run(ctx context.Context, node string, exams []Exam, wanted func(doctor.Check) bool) []*doctorv1.Finding {
	results := make([][]*doctorv1.Finding, len(exams))
	var running sync.WaitGroup
	for i, e := range exams {
		var codes []string
		var limit time.Duration
		for _, code := range e.Codes {
			if check, _ := doctor.Lookup(code); wanted(check) {
				codes = append(codes, code)
				limit = max(limit, check.Limit)
				if check.FollowsLine { // The exam limits the time of each host itself.
					limit = max(limit, check.Limit+transport.LongestExtension)
				}
			}
		}
		if len(codes) > 0 {
			running.Go(func() { results[i] = Complete(codes, e.within(ctx, codes, limit), node) })
		}
	}
	running.Wait()
	return slices.Concat(results...)
}

// lacking returns the exams as they are to be run without a source.
func lacking(gap doctor.Gap, exams ...Exam) (all []Exam) {
	for _, e := range exams {
		all = append(all, e.unless(func() []doctor.Gap { return []doctor.Gap{gap} }))
	}
	return all
}

// unless keeps the exam's checks from passing if one of their sources is missing. gaps may do I/O.
func (e Exam) unless(gaps func() []doctor.Gap) Exam {
	return Exam{e.Codes, func(ctx context.Context) []doctor.Finding { return doctor.WithGaps(e.Codes, e.Run(ctx), gaps()...) }}
}

// Only selects the checks with these codes, or all checks if there is no code.
func Only(codes []string) func(doctor.Check) bool {
	return func(c doctor.Check) bool { return len(codes) == 0 || slices.Contains(codes, c.Code) }
}

// within leaves an exam behind that does not return, such as one that reads from a hung disk. A
// panic in an exam must not stop the node's mail.
func (e Exam) within(ctx context.Context, codes []string, limit time.Duration) []doctor.Finding {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	done := make(chan []doctor.Finding, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- unfinished(codes, fmt.Sprintf("The check crashed: %v.", p), "Please report this as a bug of Postroad.")
			}
		}()
		found := e.Run(ctx)
		// An exam that names no fault after its time is up has given up on some of its facts.
		if ctx.Err() != nil && !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Result >= doctor.Warn }) {
			found = append(found, undecided(codes, fmt.Sprintf("The check did not get all its answers within %v.", limit))...)
		}
		done <- found
	}()
	select {
	case found := <-done:
		return found
	case <-ctx.Done():
	}
	select {
	case found := <-done:
		return found
	case <-time.After(grace):
		return unfinished(codes, fmt.Sprintf("The check did not finish within %v.", limit),
			"Run it again. If this repeats, look for a disk that hangs or a host that is overloaded.")
	}
}

// unfinished warns once for an exam, and skips its other checks.
func unfinished(codes []string, text, cure string) []doctor.Finding {
	found := []doctor.Finding{{Code: codes[0], Result: doctor.Warn, Text: text, Cure: cure, Undecided: true}}
	for _, code := range codes[1:] {
		found = append(found, doctor.Undecided(code, text))
	}
	return found
}
