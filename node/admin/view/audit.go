package view

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

// AuditRecords lists who did what. It names two objects of each change, or with allNames as many as the record has.
func AuditRecords(records []*auditv1.Record, allNames bool) Table {
	t := NewTable("TIME", "WHO", "FROM", "NODE", "COMMAND", "CALL", "CHANGE", "RESULT", "REASON").Wide("ROLE", "REVISION", "RELAYED TO")
	for _, r := range records {
		objects := r.GetObjects()
		if !allNames {
			objects = objects[:min(2, len(objects))]
		}
		result := auditResult(r)
		if r.GetCount() > 1 {
			result += fmt.Sprintf(" (%d times since %s)", r.GetCount(), auditTime(r.GetFirstUnixMs(), time.DateTime))
		}
		t.Add(auditTime(r.GetLastUnixMs(), time.DateTime), Dash(r.GetWho()), Dash(auditOrigin(r)), Dash(r.GetNode()), Dash(r.GetCommand()),
			Dash(strings.Trim(path.Base(r.GetMethod()), ".")), Dash(auditChange(r, objects)), result, Dash(r.GetReason()),
			Dash(r.GetRole()), Dash(auditRevision(r)), Dash(strings.Join(r.GetRelayedTo(), ", ")))
	}
	return t
}

func auditTime(unixMs int64, layout string) string { return time.UnixMilli(unixMs).Format(layout) }

func auditRevision(r *auditv1.Record) string {
	if r.GetRevision() == 0 {
		return ""
	}
	return fmt.Sprint(r.GetRevision())
}

func auditOrigin(r *auditv1.Record) string {
	switch r.GetOrigin() {
	case auditv1.Origin_ORIGIN_NETWORK:
		return cmp.Or(r.GetAddress(), "network")
	case auditv1.Origin_ORIGIN_SOCKET:
		if strings.Contains(r.GetWho(), r.GetAddress()) {
			return "socket"
		}
		return "socket, " + r.GetAddress()
	case auditv1.Origin_ORIGIN_CONSOLE:
		return "console" + clause(", ", r.GetAddress())
	case auditv1.Origin_ORIGIN_NODE:
		return "via " + cmp.Or(r.GetVia(), "a node")
	case auditv1.Origin_ORIGIN_ETCD:
		return "etcd's log"
	}
	return ""
}

func auditChange(r *auditv1.Record, objects []string) string {
	if r.GetGap() != "" {
		return "not recorded, because " + r.GetGap()
	}
	changed := strings.Join(objects, ", ")
	if more := r.GetObjectCount() - int64(len(objects)); more > 0 {
		changed += fmt.Sprintf(" and %d more", more)
	}
	asked := r.GetTarget() + clause(" with the filter ", r.GetFilter()) + clause(" on ", r.GetScope())
	switch {
	case asked == "":
		return changed
	case strings.HasSuffix(asked, changed):
		return asked
	}
	return asked + ": " + changed
}

func auditOutcome(r *auditv1.Record) string {
	if r.GetOutcome() == auditv1.Outcome_OUTCOME_UNSPECIFIED {
		return "unknown"
	}
	return Word(r.GetOutcome().String(), "OUTCOME_")
}

func auditDetail(r *auditv1.Record) string {
	return strings.TrimPrefix(r.GetResult()+clause("; no answer from ", strings.Join(r.GetSilentNodes(), ", ")), "; ")
}

func auditResult(r *auditv1.Record) string { return auditOutcome(r) + clause(": ", auditDetail(r)) }

// AuditGaps says in one sentence each what a list of records lacks, apart from the nodes that did not answer.
func AuditGaps(m *auditv1.ListRecordsResponse) []string {
	return slices.Concat(auditGaps(m), LateRecords(m), uncounted(m.GetRemoved(), "records"))
}

// LateRecords keeps the time before an upgrade or a new disk from being read as a time without changes.
func LateRecords(m *auditv1.ListRecordsResponse) (notes []string) {
	nodesOf := map[string][]string{}
	for _, node := range sortedKeys(m.GetBeginUnixMs()) {
		day := auditTime(m.GetBeginUnixMs()[node], time.DateOnly)
		nodesOf[day] = append(nodesOf[day], node)
	}
	for _, day := range sortedKeys(nodesOf) {
		notes = append(notes, fmt.Sprintf("The records of %s begin on %s.", strings.Join(nodesOf[day], ", "), day))
	}
	return notes
}

func auditGaps(m *auditv1.ListRecordsResponse) (gaps []string) {
	for _, node := range sortedKeys(m.GetIncomplete()) {
		gaps = append(gaps, fmt.Sprintf("The records of %s are incomplete: %s.", node, OneLine(m.GetIncomplete()[node])))
	}
	if m.GetLimited() {
		gaps = append(gaps, fmt.Sprintf("The list ends after %s. For older ones, ask again until %s.",
			syntax.Count(len(m.GetRecords()), "record"), auditTime(m.GetNextBeforeUnixMs(), time.RFC3339Nano)))
	}
	return gaps
}

// AuditCSV has a row for each record. Each gap becomes a last row with the outcome "incomplete", "begin" or "removed",
// because a file is read without the page or the terminal that it came from.
func AuditCSV(m *auditv1.ListRecordsResponse) []byte {
	head := []string{"time", "outcome", "result", "who", "role", "from", "node", "command", "method", "change", "object_count", "revision", "reason",
		"count", "first_time", "relayed_to"}
	var rows [][]string
	for _, r := range m.GetRecords() {
		rows = append(rows, []string{auditTime(r.GetLastUnixMs(), time.RFC3339), auditOutcome(r), auditDetail(r), r.GetWho(), r.GetRole(), auditOrigin(r),
			r.GetNode(), r.GetCommand(), r.GetMethod(), auditChange(r, r.GetObjects()), fmt.Sprint(r.GetObjectCount()), auditRevision(r), r.GetReason(),
			fmt.Sprint(r.GetCount()), auditTime(r.GetFirstUnixMs(), time.RFC3339), strings.Join(r.GetRelayedTo(), ", ")})
	}
	var silent []string
	for _, node := range sortedKeys(m.GetMissing()) {
		silent = append(silent, node+" did not answer: "+m.GetMissing()[node])
	}
	for _, gap := range slices.Concat(auditGaps(m), silent) {
		rows = append(rows, []string{"", "incomplete", gap})
	}
	for _, note := range LateRecords(m) {
		rows = append(rows, []string{"", "begin", note})
	}
	for _, gap := range uncounted(m.GetRemoved(), "records") {
		rows = append(rows, []string{"", "removed", gap})
	}
	return CSV(head, rows)
}
