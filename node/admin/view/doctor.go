package view

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Diagnosis writes the faults that doctor found, and a line that counts all results. With all, it
// also writes the checks that passed or were skipped, and every effect with its cure.
func Diagnosis(m *doctorv1.ExamineResponse, all bool) string {
	return Findings(m.GetFindings(), all) + fmt.Sprintf("Checked %s: %s.\n", syntax.Count(len(m.GetExamined()), "node"), Results(m.GetFindings()))
}

// Results counts the findings by their result.
func Results(findings []*doctorv1.Finding) string {
	return fmt.Sprintf("%d failed, %s, %d passed, %d skipped", doctor.Count(findings, doctor.Fail),
		syntax.Count(doctor.Count(findings, doctor.Warn), "warning"), doctor.Count(findings, doctor.Pass), doctor.Count(findings, doctor.Skip))
}

const (
	findingIndent = "      "
	// mostEffects is how many effects of one cause are shown by default.
	mostEffects = 5
)

// Findings writes a paragraph for each cause, with its effects below it.
func Findings(findings []*doctorv1.Finding, all bool) string {
	var b strings.Builder
	var quiet string
	for len(findings) > 0 {
		f, n := findings[0], 1
		for n < len(findings) && findings[n].GetCausedBy() != "" {
			n++
		}
		head := strings.TrimPrefix(f.GetResult().String(), "RESULT_") + "  "
		switch {
		case f.GetResult() >= doctor.Warn:
			b.WriteString(head + findingTitle(f) + "\n" + findingBody(f, findingIndent) + effects(findings[1:n], all) + "\n")
		case all:
			quiet += head + OneLine(f.GetCode()+clause("  ", f.GetObject())+"  "+f.GetText()) + "\n"
		}
		findings = findings[n:]
	}
	if quiet != "" {
		quiet += "\n"
	}
	return b.String() + quiet
}

func findingTitle(f *doctorv1.Finding) string {
	title := f.GetCode() + clause("  ", f.GetObject())
	if nodes := Some(f.GetNodes(), ", "); f.GetObject() != "Server/"+nodes {
		title += clause("  on ", nodes)
	}
	return OneLine(title)
}

// findingBody does not wrap the lines to paste.
func findingBody(f *doctorv1.Finding, indent string) string {
	body := Wrap(indent, f.GetText())
	if f.GetSilence() != nil {
		body += Wrap(indent, Silenced(f))
	}
	if f.GetCure() != "" {
		body += Wrap(indent, "Cure: "+f.GetCure())
	}
	for line := range strings.Lines(f.GetPaste()) {
		body += indent + "  " + strings.TrimRight(line, "\n") + "\n"
	}
	return body
}

func effects(findings []*doctorv1.Finding, all bool) (text string) {
	for i, f := range findings {
		if i == mostEffects && !all {
			return text + fmt.Sprintf("%sEffects: %d more, which --all shows.\n", findingIndent, len(findings)-i)
		}
		text += findingIndent + "Effect: " + findingTitle(f) + "\n"
		if all {
			text += findingBody(f, findingIndent+"  ")
		}
	}
	return text
}

// HostDiagnosis is Diagnosis for `postroad doctor`, which has looked at one host as a user.
func HostDiagnosis(m *doctorv1.ExamineResponse, user string, runs, all bool) string {
	text := Findings(m.GetFindings(), all) + fmt.Sprintf("Checked this host as the user %s: %s.\n", user, Results(m.GetFindings()))
	if runs {
		text += "The node is running, so its ports were not tried. `postroadctl doctor` checks much more.\n"
	} else {
		text += "The spool and the catalog were not opened. If one of them is damaged, the last line of the node's log says so.\n"
	}
	return text
}

// MayStop writes what stopping a node would do, and the answer.
func MayStop(m *doctorv1.MayStopResponse, all bool) string {
	answer := " may be stopped now.\n"
	if !m.GetMayStop() {
		answer = " should not be stopped now.\n"
	}
	return Findings(m.GetFindings(), all) + m.GetNode() + answer
}
