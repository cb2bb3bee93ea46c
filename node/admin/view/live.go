package view

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
)

// LogLine writes one event of a log as one line. The recent lines of a quiet node may be days
// old, so the time has its date.
func LogLine(l *logv1.LogLine) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s  %s  %-5s  %s  %s", time.UnixMicro(l.GetTimeUnixUs()).Format("2006-01-02 15:04:05.000"),
		l.GetNode(), l.GetLevel(), l.GetPart(), OneLine(l.GetEvent()))
	keys := sortedKeys(l.GetFields())
	// The message comes first, and the long explanations come last.
	place := map[string]int{"id": -1, "reason": 1, "error": 2, "cure": 3}
	slices.SortStableFunc(keys, func(x, y string) int { return cmp.Compare(place[x], place[y]) })
	for _, key := range keys {
		fmt.Fprintf(&b, " %s=%s", OneLine(key), quoted(l.GetFields()[key]))
	}
	if l.GetTruncated() {
		b.WriteString(" [truncated]")
	}
	return b.String() + "\n"
}

// quoted puts a value in quotes if it could be taken for several values or lines.
func quoted(value string) string {
	if value == "" || value[0] == '"' || strings.ContainsFunc(value, func(c rune) bool { return c == ' ' || !strconv.IsPrint(c) }) {
		return strconv.Quote(value)
	}
	return value
}

// TraceLine writes one line of an SMTP dialogue. ">" marks what the node sent, "<" what it
// received, and "*" an event of the connection.
func TraceLine(l *logv1.DialogLine) string {
	mark, way := "*", "in"
	switch kind := l.GetKind(); {
	case l.GetSent():
		mark = ">"
	case kind == logv1.DialogKind_DIALOG_KIND_COMMAND, kind == logv1.DialogKind_DIALOG_KIND_REPLY, kind == logv1.DialogKind_DIALOG_KIND_CONTENT:
		mark = "<"
	}
	if l.GetOutbound() {
		way = "out"
	}
	return fmt.Sprintf("%s  %s %s#%d %s  %s %s\n", time.UnixMicro(l.GetTimeUnixUs()).Format("15:04:05.000"),
		l.GetNode(), way, l.GetConnection(), OneLine(cmp.Or(l.GetRemote(), l.GetHost(), "-")), mark, OneLine(l.GetText()))
}

// Tracing says which dialogues a trace shows.
func Tracing(m *logv1.PeerMatch) string {
	var addresses []string
	for _, n := range m.GetNetworks() {
		if strings.Contains(n, ":") {
			addresses = append(addresses, strings.TrimSuffix(n, "/128"))
		} else {
			addresses = append(addresses, strings.TrimSuffix(n, "/32"))
		}
	}
	peers := strings.Join(slices.Concat(m.GetNames(), addresses), ", ")
	switch {
	case peers == "":
		return "tracing all SMTP dialogues until Ctrl-C\n"
	case len(addresses) == 0:
		peers += " (matched by name only)"
	}
	return "tracing SMTP dialogues with " + peers + " until Ctrl-C\n"
}

// LiveNotice reports a gap in the lines of a node, or its end.
func LiveNotice(n *logv1.Notice) string {
	switch n.GetKind() {
	case logv1.NoticeKind_NOTICE_KIND_SILENT:
		return fmt.Sprintf("no answer from %s: %s\n", n.GetNode(), OneLine(n.GetReason()))
	case logv1.NoticeKind_NOTICE_KIND_BACK:
		return n.GetNode() + " answers again\n"
	}
	return fmt.Sprintf("-- %s dropped %s that could not be read in time\n", n.GetNode(), syntax.Count(int64(n.GetDropped()), "line"))
}

// LogLevels lists the levels of the named parts, or of all parts if none is named. The nodes that
// agree on a part share one row.
func LogLevels(levels []*logv1.PartLevel, parts []string, now time.Time) Table {
	type state struct{ part, level, ends, about string }
	var states []state
	nodes := map[state][]string{}
	everyNode := map[string]bool{}
	named := func(part string) bool {
		return slices.ContainsFunc(parts, func(p string) bool { return strings.EqualFold(strings.TrimSpace(p), part) })
	}
	for _, l := range levels {
		everyNode[l.GetNode()] = true
		if len(parts) > 0 && !named("all") && !named(l.GetPart()) {
			continue
		}
		s := state{l.GetPart(), l.GetLevel(), "-", l.GetAbout()}
		if until := l.GetUntilUnixMs(); until != 0 {
			left := max(time.UnixMilli(until).Sub(now).Round(time.Second), time.Second)
			if left > time.Minute {
				left = left.Round(time.Minute) // Nodes that were changed together then share a row.
			}
			s.ends = "to " + l.GetConfigured() + " in " + syntax.FormatTime(left)
		}
		if nodes[s] == nil {
			states = append(states, s)
		}
		nodes[s] = append(nodes[s], l.GetNode())
	}
	slices.SortStableFunc(states, func(x, y state) int { return cmp.Compare(x.part, y.part) })
	t := NewTable("PART", "LEVEL", "RETURNS", "NODES", "ABOUT")
	for _, s := range states {
		where := strings.Join(nodes[s], ",")
		if n := len(nodes[s]); n > 1 && n == len(everyNode) {
			where = syntax.Count(n, "node")
		}
		t.Add(s.part, s.level, s.ends, where, s.about)
	}
	return t
}
