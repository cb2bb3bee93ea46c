package view

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const secondsOfDay = 24 * 3600

// TopByDay reports whether the steps of an answer are days.
func TopByDay(m *trackingv1.TopResponse) bool { return m.GetStepSeconds() == secondsOfDay }

// TopUnknown reports whether no node has counts for any part of the period.
func TopUnknown(m *trackingv1.TopResponse) bool {
	return len(m.GetSeries()) > 0 && !slices.ContainsFunc(m.GetSeries(), func(s *trackingv1.TopStep) bool { return !s.GetUnknown() })
}

// TopTime returns a time of an answer in a place. A period of days is always shown in UTC, where its days begin.
func TopTime(m *trackingv1.TopResponse, ms int64, place *time.Location) time.Time {
	if TopByDay(m) {
		place = time.UTC
	}
	return time.UnixMilli(ms).In(place)
}

// TopGaps says for which times nodes have no counts, and which removed hosts are missing. Gaps that begin and end on the same days share a sentence.
func TopGaps(m *trackingv1.TopResponse, place *time.Location) (lines []string) {
	const mostLines = 6
	groups := joinedGaps(m.GetGaps(), m.GetUntilUnixMs())
	at := func(ms int64) string { return TopTime(m, ms, place).Format("2006-01-02 15:04 MST") }
	for _, g := range groups[:min(len(groups), mostLines)] {
		subject := "The counts of " + Some(g.nodes, ", ")
		if !TopByDay(m) {
			subject += " by application, site and TLS"
		}
		switch {
		case g.since > m.GetSinceUnixMs():
			lines = append(lines, fmt.Sprintf("%s have a gap between %s and %s.", subject, at(g.since), at(g.until)))
		case g.until < m.GetUntilUnixMs():
			lines = append(lines, fmt.Sprintf("%s are complete only from %s. Earlier mail is unknown, not zero.", subject, at(g.until)))
		default:
			lines = append(lines, subject+" do not cover this period.")
		}
	}
	if more := len(groups) - mostLines; more > 0 {
		lines = append(lines, fmt.Sprintf("Further gaps: %d. The CSV file lists them all.", more))
	}
	return append(lines, uncounted(m.GetRemoved(), "counts")...)
}

type gapOfNodes struct {
	nodes        []string
	since, until int64
}

func joinedGaps(gaps []*trackingv1.TopGap, end int64) (groups []gapOfNodes) {
	days := func(since, until int64) []int64 {
		if until >= end { // such a gap has a sentence of its own
			until = math.MaxInt64
		}
		return []int64{since / 1000 / secondsOfDay, until / 1000 / secondsOfDay}
	}
	for _, g := range slices.SortedFunc(slices.Values(gaps), func(a, b *trackingv1.TopGap) int {
		return cmp.Or(slices.Compare(days(a.GetSinceUnixMs(), a.GetUntilUnixMs()), days(b.GetSinceUnixMs(), b.GetUntilUnixMs())), cmp.Compare(a.GetNode(), b.GetNode()))
	}) {
		since, until := g.GetSinceUnixMs(), g.GetUntilUnixMs()
		if n := len(groups) - 1; n < 0 || !slices.Equal(days(groups[n].since, groups[n].until), days(since, until)) {
			groups = append(groups, gapOfNodes{since: since})
		}
		last := &groups[len(groups)-1]
		*last = gapOfNodes{append(last.nodes, g.GetNode()), min(last.since, since), max(last.until, until)}
	}
	return groups
}

// TopCSV has a row for each row of each table, and with steps a row for the totals of each step. Whatever the counts lack
// follows in rows of the tables "incomplete" and "removed", because a file is read without the page or the terminal that it came from.
func TopCSV(m *trackingv1.TopResponse, sort trackingv1.TopColumn, steps bool) []byte {
	var rows, lacks [][]string
	row := func(table, name string, since, until int64, counts ...int64) []string {
		cells := []string{table, name, time.UnixMilli(since).UTC().Format(time.RFC3339), time.UnixMilli(until).UTC().Format(time.RFC3339)}
		for _, n := range counts {
			cells = append(cells, strconv.FormatInt(n, 10))
		}
		return cells
	}
	since, until := m.GetSinceUnixMs(), m.GetUntilUnixMs()
	for _, t := range m.GetTables() {
		for _, r := range t.GetRows() {
			c := r.GetCounts()
			cells := row(TopName(t.GetKind()), r.GetName(), since, until, c.GetMessages(), c.GetRecipients(), c.GetBytes(), c.GetDeferred(), c.GetFailed(), c.GetRefused())
			rows = append(rows, append(cells, strconv.FormatBool(r.GetApproximate())))
		}
		if t.GetMore() {
			lacks = append(lacks, row("incomplete", TopName(t.GetKind())+": "+unlisted(t, sort), since, until))
		}
	}
	for _, s := range m.GetSeries() {
		c, start := s.GetTotals(), s.GetStartUnixMs()
		end := min(start+1000*m.GetStepSeconds(), until)
		switch {
		case !steps:
		case s.GetUnknown():
			rows = append(rows, row("totals", "unknown", start, end))
		default:
			cells := row("totals", "all mail", start, end, c.GetMessages(), c.GetRecipients(), c.GetBytes(), c.GetDeferred(), c.GetFailed(), c.GetRefused())
			rows = append(rows, append(cells, "false"))
		}
	}
	for _, g := range m.GetGaps() {
		lacks = append(lacks, row("incomplete", g.GetNode()+" has no counts", g.GetSinceUnixMs(), g.GetUntilUnixMs()))
	}
	for _, node := range sortedKeys(m.GetMissing()) {
		lacks = append(lacks, row("incomplete", node+" did not answer: "+m.GetMissing()[node], since, until))
	}
	for _, h := range m.GetRemoved() {
		lacks = append(lacks, row("removed", h.GetName(), max(since, h.GetAddedUnixMs()), min(until, h.GetRemovedUnixMs())))
	}
	return CSV([]string{"table", "name", "since", "until", "messages", "recipients", "bytes", "deferred", "failed", "refused", "approximate"}, append(rows, lacks...))
}
