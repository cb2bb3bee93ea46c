package view

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/importfile"
)

// Sources lists the LDAP sources, with their problems as notes.
func Sources(sources []*directoryv1.SourceStatus, now time.Time) Table {
	t := NewTable("SOURCE", "READER", "STATE", "LAST RUN", "NEXT", "ENTRIES", "SKIPPED", "LAST CHANGE")
	for _, s := range sources {
		t.Add(s.GetName(), Dash(s.GetReader()), Word(s.GetState().String(), "SOURCE_STATE_"),
			When(s.GetLastRunUnixMs(), now), nextRun(s, now), fmt.Sprint(s.GetEntries()), fmt.Sprint(s.GetSkipped()), lastImport(s, now))
		for _, line := range sourceTroubles(s) {
			t.Notes = append(t.Notes, s.GetName()+": "+OneLine(line))
		}
	}
	return t
}

// Source describes one LDAP source and its problems.
func Source(s *directoryv1.SourceStatus, now time.Time) string {
	w := &strings.Builder{}
	for _, row := range [][2]string{
		{"source", s.GetName()}, {"state", Word(s.GetState().String(), "SOURCE_STATE_")}, {"reader", s.GetReader()}, {"read from", s.GetUrl()},
		{"entries", fmt.Sprintf("%d, %d skipped", s.GetEntries(), s.GetSkipped())},
		{"last run", When(s.GetLastRunUnixMs(), now)}, {"it took", syntax.RoundAge(s.GetTookMs())}, {"last success", When(s.GetLastSuccessUnixMs(), now)},
		{"last full run", When(s.GetLastFullUnixMs(), now)}, {"last change", lastImport(s, now)}, {"next run", nextRun(s, now)},
	} {
		fmt.Fprintf(w, "%-15s%s\n", row[0], Dash(row[1]))
	}
	for _, line := range sourceTroubles(s) {
		fmt.Fprintln(w, OneLine(line))
	}
	return w.String()
}

func nextRun(s *directoryv1.SourceStatus, now time.Time) string {
	switch next := s.GetNextRunUnixMs(); {
	case s.GetRunning():
		return "running"
	case s.GetPaused():
		return "paused"
	case next != 0 && time.UnixMilli(next).Sub(now) < time.Second:
		return "now"
	}
	return When(s.GetNextRunUnixMs(), now)
}

func lastImport(s *directoryv1.SourceStatus, now time.Time) string {
	if s.GetLastChangeUnixMs() == 0 {
		return "-"
	}
	return fmt.Sprintf("%s: %d created, %d changed, %d deleted", When(s.GetLastChangeUnixMs(), now), s.GetCreated(), s.GetChanged(), s.GetDeleted())
}

func sourceTroubles(s *directoryv1.SourceStatus) (lines []string) {
	if s.GetState() == directoryv1.SourceState_SOURCE_STATE_FAILED {
		for line := range strings.SplitSeq(s.GetError(), "\n") {
			lines = append(lines, "failed: "+line)
		}
	}
	if s.GetHold() != nil {
		lines = append(lines, "held: "+SourceHold(s.GetName(), s.GetHold()))
	}
	for _, n := range s.GetNotes() {
		lines = append(lines, importNote(n))
	}
	if more := int(s.GetNoted()) - len(s.GetNotes()); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more: postroadctl source show %s", more, s.GetName()))
	}
	return lines
}

// SourceHold says why a source is held, and how to let it go on.
func SourceHold(name string, h *directoryv1.ImportHold) string {
	return fmt.Sprintf("%s; repair the directory, or if this is meant: postroadctl source confirm %s --token %s", h.GetReason(), name, h.GetToken())
}

// ImportFile says which format a file was read as, and which field each of its columns fills.
func ImportFile(name string, file *importfile.File) string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "%s: %s\n", name, strings.TrimSuffix(file.Format+" in "+file.Encoding+", "+file.Layout, ", "))
	t := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	var ignored []string
	for _, column := range file.Columns {
		if len(column.Fields) == 0 {
			ignored = append(ignored, OneLine(column.Name))
		} else {
			fmt.Fprintf(t, "  %s\t-> %s\n", OneLine(column.Name), strings.Join(column.Fields, ", "))
		}
	}
	if len(ignored) > 0 {
		fmt.Fprintf(t, "  ignored: %s\n", Some(ignored, ", "))
	}
	_ = t.Flush() // a Builder does not fail
	return w.String()
}

// ImportNotes has a line for each warning of an import and for each entry that it skipped.
func ImportNotes(m *directoryv1.ImportResponse) string {
	w := &strings.Builder{}
	for _, warning := range m.GetPart().GetWarnings() {
		fmt.Fprintf(w, "warning: %s\n", OneLine(warning))
	}
	for _, n := range m.GetNotes() {
		fmt.Fprintln(w, importNote(n))
	}
	return w.String()
}

func importNote(n *directoryv1.ImportNote) string {
	label := "warning"
	if n.GetSkipped() {
		label = "skipped"
	}
	return OneLine(label + ": " + n.GetPlace() + ": " + n.GetReason())
}

// ImportTotal counts what an import did or would do.
func ImportTotal(m *directoryv1.ImportResponse, dryRun bool) string {
	suffix := ""
	if dryRun {
		suffix = " (dry run)"
	} else if m.GetHold() != nil {
		suffix = " (held: nothing was changed)"
	}
	return fmt.Sprintf("%s, %d unchanged, %d skipped%s\n", tally(m.GetPart().GetChanges()), m.GetUnchanged(), verify.Skipped(m), suffix)
}
