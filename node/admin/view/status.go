package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

const (
	// statusLines leaves room for the closing lines and the prompt on a terminal of 24 lines.
	statusLines = 20
	// replyLines has room for the longest reply that a node keeps.
	replyLines = 16
)

// Status writes an overview with doctor's first findings, and the fix of the first. It fits a terminal of 24 lines of 80
// columns, however large the organisation is. Only a long reply or fix makes it longer.
func Status(o Overview, findings []*doctorv1.Finding) string {
	const mostFindings = 3
	troubles, advice := doctor.Faults(findings)
	advice, steps := doctor.SplitSteps(advice)
	var first string
	if len(troubles) > 0 {
		first = withFix(troubles[0].Cause)
	}
	text := o.statusHead(first) + "\n"
	for _, f := range o.Figures() {
		text += fmt.Sprintf("%-15s %10s  %s\n", f.Name, f.Value, f.Detail)
	}
	text += "\n" + first
	others := troubles[min(len(troubles), 1):min(len(troubles), mostFindings)]
	if strings.Count(text+briefs(others), "\n") <= statusLines {
		text += briefs(others)
	} else {
		for _, g := range others {
			text += titleLine(g.Cause)
		}
	}
	switch room := mostFindings - len(troubles); {
	case room > 0 && len(advice) > room:
		text += fmt.Sprintf("%s (%d of %d):\n", adviceHeading, room, len(advice)) + briefs(advice[:room])
	case room > 0 && len(advice) > 0:
		text += adviceHeading + ":\n" + briefs(advice)
	case len(advice) > room:
		text += fmt.Sprintf("… and %d more.\n", len(advice)-room)
	}
	if len(troubles) == 0 && len(advice) <= 1 { // more would fill the screen
		text += stepList(steps)
	}
	switch {
	case len(troubles)+len(advice) > 0:
		return text + "\n'postroadctl doctor' shows all fixes, and also checks DNS and other hosts.\n"
	case len(steps) > 0:
		return text + "\n'postroadctl doctor' explains each step, and also checks DNS and other hosts.\n"
	}
	return text + "'postroadctl doctor' also checks DNS and other hosts.\n"
}

// statusHead writes the verdict. It does not repeat an error that the finding below quotes.
func (o Overview) statusHead(below string) string {
	v, all := o.Verdict(), connectorStates(o.Connectors())
	text := firstLines(3, "", v.Sentence)
	for _, detail := range o.routeDetails(all) {
		text += firstLines(2, "", detail)
	}
	letters := func(s string) string { return strings.Join(strings.Fields(s), "") }
	for _, e := range all.lastErrors() {
		if !strings.Contains(letters(below), letters(e.text)) {
			text += wrapReply(e.String())
		}
	}
	var also []string
	for _, r := range v.Remarks {
		if !strings.Contains(" "+v.Sentence, " "+r.Text) { // A repeated count would read as further mail.
			also = append(also, r.Text)
		}
	}
	if len(also) > 0 {
		text += firstLines(2, "", "Also: "+strings.Join(also, "; ")+".")
	}
	if n := o.Hour.GetTotals().GetFailed(); n > 0 && below == "" {
		text += Wrap("", "Mail to "+syntax.Count(n, "recipient")+" failed in the last hour.") + "'postroadctl track find --state failed' shows why.\n"
	}
	return text + o.Waiting.statusOfBlocks() + o.lastRefusal()
}

// lastRefusal tells of the client that was refused last. No check reports it, because a refusal may be intended.
func (o Overview) lastRefusal() string {
	if len(o.Refused) == 0 {
		return ""
	}
	c := o.Refused[0]
	text := wrapReply("Refused client " + cmp.Or(c.GetDevice(), c.GetAddress()) + ": " + c.GetReply())
	if c.GetAllowable() {
		return text + "Fix: If it should relay, run 'postroadctl device allow NAME " + OneLine(c.GetAddress()) + "'.\n"
	}
	return text + "'postroadctl device list' shows the refused clients.\n"
}

// withFix writes a finding with its whole last error and its fix.
func withFix(f *doctorv1.Finding) string {
	found, quotation := doctor.SplitError(f)
	text := titleLine(f) + firstLines(6, findingIndent, found)
	if quotation != "" {
		text += findingIndent + wrapReply(quotation)
	}
	if f.GetCure() != "" {
		text += Wrap(findingIndent, "Fix: "+f.GetCure())
	}
	for line := range strings.Lines(f.GetPaste()) {
		text += findingIndent + "  " + strings.TrimRight(line, "\n") + "\n"
	}
	return text
}

// wrapReply wraps a reply without cutting its long words. The lines after the first are indented, so that none can pose as a verdict.
func wrapReply(text string) string {
	lines := strings.SplitAfter(strings.TrimLeft(Wrap(findingIndent, text), " "), "\n")
	if len(lines) > replyLines+1 {
		lines = append(lines[:replyLines], findingIndent+"…\n")
	}
	return strings.Join(lines, "")
}

func titleLine(f *doctorv1.Finding) string {
	head := resultWord(f)
	if f.GetSilence() != nil {
		head += "(silenced)  "
	}
	return shortened(head + findingTitle(f))
}

// stepList writes one line for each next step, however many nodes lack it.
func stepList(steps []doctor.Group) (text string) {
	for _, g := range steps {
		if line := "  - " + g.NextStep() + "\n"; g.Cause.GetSilence() == nil && !strings.Contains(text, line) {
			text += line
		}
	}
	if text == "" {
		return ""
	}
	return stepsHeading + ":\n" + text
}

// briefs writes at most three lines for each cause.
func briefs(groups []doctor.Group) (text string) {
	for _, g := range groups {
		text += titleLine(g.Cause) + firstLines(2, findingIndent, g.Cause.GetText())
	}
	return text
}

// firstLines is [Wrap] for at most n lines.
func firstLines(n int, indent, text string) (kept string) {
	lines := strings.Split(strings.TrimSuffix(Wrap(indent, text), "\n"), "\n")
	if len(lines) > n {
		lines = append(lines[:n-1], lines[n-1]+" …")
	}
	for _, line := range lines {
		kept += shortened(line)
	}
	return kept
}

// shortened ends a line within 80 columns.
func shortened(line string) string {
	if r := []rune(line); len(r) > 80 {
		line = string(r[:79]) + "…"
	}
	return line + "\n"
}
