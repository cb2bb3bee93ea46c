package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Result says how serious a finding is.
type Result = doctorv1.Result

// Results, from the least serious to the most.
const (
	Pass = doctorv1.Result_RESULT_PASS
	Skip = doctorv1.Result_RESULT_SKIP
	Warn = doctorv1.Result_RESULT_WARN
	Fail = doctorv1.Result_RESULT_FAIL
)

// Finding is what a judge returns; doctorv1.Finding describes the fields. A check that returns no
// finding has passed. Text and Cure are full sentences. They should not name the node that found
// them, so that equal findings of several nodes become one.
type Finding struct {
	Code   string
	Result doctorv1.Result
	// Nodes is filled in by the runner for the checks of a single node.
	Nodes             []string
	Object            string
	Text, Cure, Paste string
	// Cure and Paste are for a host with the package. InImage and InPod are set if those would not work in that place,
	// and [At] chooses among them. A pod takes InImage if it has no advice of its own.
	InImage, InPod *Variant
	// Remedy is Paste as a value, if the console has a button for it. Code that replaces one of them replaces both.
	Remedy    *Remedy
	DependsOn []string
	// Ends is set by a warning that something expires. Notices repeat it as that time nears.
	Ends time.Time
	// Undecided marks a check that could not be made, and a finding that stands for others which are not listed.
	Undecided bool
	// Maintenance marks a finding about drained nodes that are off with empty queues.
	Maintenance bool
	// Pending marks a check that is undecided because a session with a smart host is still running.
	Pending bool
	// AuthenticationFailed marks a hold whose fix is that of the check [SmartHostLogin].
	AuthenticationFailed bool
	// Outcome is set for a connector that fails. The node that is asked completes it, because another node may send the mail.
	Outcome *doctorv1.Outcome
	// LastError is a reply or an error, which [Complete] quotes at the end of the text.
	LastError string
	// Fault is equal in the findings that several nodes or queues have about one fault. They get one fix and one alert.
	Fault string
}

// Skipped returns the finding of a check that does not apply.
func Skipped(code, why string) Finding { return Finding{Code: code, Result: Skip, Text: why} }

// Undecided returns the finding of a check that could not be made.
func Undecided(code, why string) Finding {
	return Finding{Code: code, Result: Skip, Text: why, Undecided: true}
}

// Complete turns the findings of the checks with these codes into messages. It adds a PASS for each
// check without a finding, and drops the findings of other checks. Findings without nodes get
// those that are given.
func Complete(codes []string, found []Finding, nodes ...string) (all []*doctorv1.Finding) {
	for _, code := range codes {
		check, _ := Lookup(code)
		before := len(all)
		for _, f := range found {
			if f.Code != code {
				continue
			}
			if len(f.Nodes) == 0 {
				f.Nodes = nodes
			}
			all = append(all, &doctorv1.Finding{Code: code, Area: check.Area, Result: f.Result, Nodes: f.Nodes,
				Object: f.Object, Text: f.Text + quoted(f.LastError), LastError: f.LastError, Outcome: f.Outcome,
				Cure: f.Cure, Paste: f.Paste, Remedy: f.Remedy, Fault: f.Fault, Pending: f.Pending, AuthenticationFailed: f.AuthenticationFailed,
				DependsOn: f.DependsOn, EndsUnixMs: mail.Millis(f.Ends), Undecided: f.Undecided, Maintenance: f.Maintenance})
		}
		if len(all) == before {
			all = append(all, &doctorv1.Finding{Code: code, Area: check.Area, Result: Pass, Nodes: nodes, Text: check.Passed})
		}
	}
	return all
}

// Count returns how many findings have a result. Effects of other findings do not count.
func Count(findings []*doctorv1.Finding, result doctorv1.Result) (n int) {
	for _, f := range findings {
		if f.GetResult() == result && f.GetCausedBy() == "" {
			n++
		}
	}
	return n
}

// Known returns an error for the first code that names no check.
func Known(codes []string) error {
	for _, code := range codes {
		if _, ok := Lookup(code); !ok {
			return fmt.Errorf("no check has the code %q; `postroadctl doctor --all` shows the codes", code)
		}
	}
	return nil
}

// Failed returns an error if a finding is a failure.
func Failed(findings []*doctorv1.Finding) error {
	if n := Count(findings, Fail); n > 0 {
		return fmt.Errorf("%s failed", syntax.Count(n, "check"))
	}
	return nil
}

// FirstFailure describes the first failure of folded findings in one line. It is empty if there is none.
func FirstFailure(findings []*doctorv1.Finding) string {
	n := Count(findings, Fail)
	if n == 0 {
		return ""
	}
	f := findings[slices.IndexFunc(findings, func(f *doctorv1.Finding) bool { return f.GetResult() == Fail })]
	more := ""
	if n > 1 {
		more = fmt.Sprintf(" (and %d more)", n-1)
	}
	return fmt.Sprintf("FAIL %s%s: %s", strings.TrimSpace(f.GetCode()+" "+f.GetObject()), more, f.GetText())
}
