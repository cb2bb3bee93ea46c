package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func TestTopRefusesWrongOptions(t *testing.T) {
	for args, want := range map[string]string{
		"users":          `top has no table "users"; it has senders, accounts`,
		"--sort age":     "--sort age: must be one of messages",
		"--limit 0":      "--limit 0: must be between 1 and 5000",
		"--since 402d":   "keep these counts for 400 days",
		"--until 2h":     "must be later than --since",
		"--until never":  "--until never: must be how long ago",
		"--csv -o json":  "cannot be combined",
		"--since -1h":    "must be how long ago",
		"--once --watch": "contradict each other",
		"--output name":  "needs exactly one table",
	} {
		var stdout, stderr strings.Builder
		code := execute(t.Context(), append([]string{"top", "--endpoint", "unix:" + t.TempDir() + "/none"}, strings.Fields(args)...), nil, &stdout, &stderr)
		if code != exitUsage || !strings.Contains(stderr.String(), want) {
			t.Errorf("top %s: exit code %d and %q, want %q", args, code, stderr.String(), want)
		}
	}
}

func TestTopPeriods(t *testing.T) {
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, time.FixedZone("CET", 3600))
	utc := func(ms int64) string {
		if ms == 0 {
			return " -"
		}
		return time.UnixMilli(ms).UTC().Format(" 01-02T15:04")
	}
	for typed, want := range map[[2]string]string{
		{"48h", ""}:                  "172800 - -",
		{"2027-01-09", ""}:           "43200 - -",
		{"09:00", "10:00"}:           "0 01-09T08:00 01-09T09:00",
		{"90d", ""}:                  "0 10-11T11:00 -",
		{"120d", "90d"}:              "0 09-11T11:00 10-11T00:00",
		{"2026-10-01", "2027-01-01"}: "0 10-01T00:00 01-01T00:00",
		{"2027-01-01", "2027-04-01"}: "0 01-01T00:00 -",
	} {
		req := &trackingv1.TopRequest{}
		err := (&topFlags{since: typed[0], until: typed[1]}).setPeriod(req, now)
		if got := fmt.Sprint(req.GetSeconds(), utc(req.GetSinceUnixMs()), utc(req.GetUntilUnixMs())); err != nil || got != want {
			t.Errorf("%q: %s, %v; want %s", typed, got, err, want)
		}
	}
}

func TestTopFitsTheScreen(t *testing.T) {
	for _, lines := range []int{24, 30, 50} {
		m := &trackingv1.TopResponse{Missing: map[string]string{"oslo-1": "connection refused"}}
		for kind, rows := range []int{10, 0, 10, 10, 2, 10} {
			table := &trackingv1.TopTable{Kind: trackingv1.TopTableKind(kind + 1)}
			for i := range rows {
				table.Rows = append(table.Rows, &trackingv1.TopRow{Name: fmt.Sprint("a\nb", i), Approximate: kind == 0, Margin: 12})
			}
			m.Tables = append(m.Tables, table)
		}
		var out strings.Builder
		c := &printer{out: &out, format: "table"}
		fitTop(m, lines)
		if err := c.printTop(m, nil); err != nil || c.missingBelow(m.GetMissing(), true) != nil {
			t.Fatal(err)
		}
		if n := strings.Count(out.String(), "\n"); n != lines-1 {
			t.Errorf("%d lines for a screen of %d:\n%s", n, lines, &out)
		}
		for _, want := range []string{"0+", "too many senders", "No row lacks more than 12 messages.", "\nERROR ", "no answer from oslo-1"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("no %q in\n%s", want, &out)
			}
		}
	}
}
