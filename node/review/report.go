package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/store/directory"
)

// maxNamed is how many clients, servers or addresses a warning names.
const maxNamed = 10

// Report is the result of a review.
type Report struct {
	// Warnings has the losses first, and last what could not be checked.
	Warnings []directory.Problem
	// MayBounce says that queued mail would bounce, at once or when it expires without a route, or that it could and the queues cannot be read.
	MayBounce bool
	// Losses counts the warnings that are losses.
	Losses int
	// Incomplete says that a check lacked its source, or took a sample.
	Incomplete bool
}

// WithUndo adds to each loss how to take the change back, unless the advice is empty.
func (r Report) WithUndo(advice string) Report {
	r.Warnings = slices.Clone(r.Warnings)
	for i := range min(r.Losses, len(r.Warnings)) {
		if advice != "" {
			r.Warnings[i].Rule += string(phrase.ToUndo) + advice
		}
	}
	return r
}

// Texts returns each warning as one line.
func (r Report) Texts() (texts []string) {
	for _, w := range r.Warnings {
		texts = append(texts, w.Error())
	}
	return texts
}

// findings collects the warnings of all checks.
type findings struct {
	losses, warnings, unknown []directory.Problem
	mayBounce                 bool
}

func (f *findings) clone() findings {
	return findings{slices.Clone(f.losses), slices.Clone(f.warnings), slices.Clone(f.unknown), f.mayBounce}
}

// lossf notes that mail or a client which gets through now will not. The text must be safe to print, and have one line.
func (f *findings) lossf(format string, args ...any) {
	f.losses = append(f.losses, directory.Problem{Rule: fmt.Sprintf(format, args...)})
}

func (f *findings) warnAll(warnings []directory.Problem) {
	f.warnings = append(f.warnings, warnings...)
}

// unknownf notes a check that lacked its source, or took a sample.
func (f *findings) unknownf(format string, args ...any) {
	f.unknown = append(f.unknown, directory.Problem{Rule: fmt.Sprintf(format, args...)})
}

func (f *findings) report(undoAdvice func() string) Report {
	undo := ""
	if len(f.losses) > 0 && undoAdvice != nil {
		undo = undoAdvice()
	}
	// An older member of etcd returns some of our own warnings with those of its validation.
	said := map[directory.Problem]bool{}
	for _, w := range f.losses {
		said[w] = true
	}
	rest := slices.DeleteFunc(slices.Concat(f.warnings, f.unknown), func(w directory.Problem) bool {
		repeated := said[w]
		said[w] = true
		return repeated
	})
	return Report{Warnings: slices.Concat(f.losses, rest), MayBounce: f.mayBounce, Losses: len(f.losses), Incomplete: len(f.unknown) > 0}.WithUndo(undo)
}

// named lists at most maxNamed entries, and counts the others.
func named(list []string) string {
	if len(list) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:maxNamed], ", "), len(list)-maxNamed)
	}
	return strings.Join(list, ", ")
}
