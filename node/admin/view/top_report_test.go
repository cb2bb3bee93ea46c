package view

import (
	"strings"
	"testing"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func twoDays() *trackingv1.TopResponse {
	at := func(hours int) int64 { return time.Date(2026, 5, 4, hours, 0, 0, 0, time.UTC).UnixMilli() }
	return &trackingv1.TopResponse{
		SinceUnixMs: at(0), UntilUnixMs: at(40), StepSeconds: secondsOfDay, Totals: &trackingv1.TopTotals{Messages: 7},
		Series: []*trackingv1.TopStep{{StartUnixMs: at(0), Unknown: true}, {StartUnixMs: at(24), Totals: &trackingv1.TopTotals{Messages: 7}}},
		Tables: []*trackingv1.TopTable{{Kind: trackingv1.TopTableKind_TOP_TABLE_KIND_NO_TLS, More: true, UnlistedAtMost: 2, Rows: []*trackingv1.TopRow{
			{Name: "=cmd()\n.test", Approximate: true, Counts: &trackingv1.TopCounts{Messages: 5, Recipients: 6, Bytes: 700}}}}},
		Gaps:    []*trackingv1.TopGap{{Node: "paris", SinceUnixMs: at(0), UntilUnixMs: at(30)}, {Node: "oslo", SinceUnixMs: at(0), UntilUnixMs: at(31)}},
		Missing: map[string]string{"rome": "timeout"},
	}
}

func TestTopSaysFromWhenItHasCounts(t *testing.T) {
	m := twoDays()
	want := "From 2026-05-04 00:00 to 2026-05-05 16:00:00 UTC, counted by UTC days\nIn:   7 messages"
	gap := "The counts of oslo, paris are complete only from 2026-05-05 07:00 UTC. Earlier mail is unknown, not zero."
	if got := TopGaps(m, time.FixedZone("EST", -5*3600)); len(got) != 1 || got[0] != gap {
		t.Errorf("the gaps are %q", got)
	}
	if got := TopSummary(m, time.FixedZone("EST", -5*3600)); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if notes := strings.Join(TopTable(m.GetTables()[0], 0).Notes, " "); !strings.Contains(notes, "too many domains to") || !strings.Contains(notes, "more than 2 messages") {
		t.Errorf("the notes are %q", notes)
	}
	m.Gaps = append(m.Gaps, &trackingv1.TopGap{Node: "rome", SinceUnixMs: m.GetSinceUnixMs(), UntilUnixMs: m.GetUntilUnixMs()})
	if got := TopGaps(m, time.UTC); len(got) != 2 || got[0] != gap || got[1] != "The counts of rome do not cover this period." {
		t.Errorf("beside a node without counts, the gaps are %q", got)
	}
	m.Series = m.Series[:1]
	if got := TopSummary(m, time.UTC); !strings.HasSuffix(got, "In:   unknown\nOut:  unknown\n") {
		t.Errorf("a period without counts:\n%s", got)
	}
}

func TestTopCSV(t *testing.T) {
	want := "\ufeff" + `table,name,since,until,messages,recipients,bytes,deferred,failed,refused,approximate
no-tls,'=cmd() .test,2026-05-04T00:00:00Z,2026-05-05T16:00:00Z,5,6,700,0,0,0,true
totals,unknown,2026-05-04T00:00:00Z,2026-05-05T00:00:00Z,,,,,,,
totals,all mail,2026-05-05T00:00:00Z,2026-05-05T16:00:00Z,7,0,0,0,0,0,false
incomplete,no-tls: Further rows are not listed. None of them has more than 2 messages.,2026-05-04T00:00:00Z,2026-05-05T16:00:00Z,,,,,,,
incomplete,paris has no counts,2026-05-04T00:00:00Z,2026-05-05T06:00:00Z,,,,,,,
incomplete,oslo has no counts,2026-05-04T00:00:00Z,2026-05-05T07:00:00Z,,,,,,,
incomplete,rome did not answer: timeout,2026-05-04T00:00:00Z,2026-05-05T16:00:00Z,,,,,,,
`
	if got := strings.ReplaceAll(string(TopCSV(twoDays(), 0, true)), "\r\n", "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
