package top

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/daily"
)

// MaxRows is the most rows that a table of an answer may have.
const MaxRows = 5000

// clocksApart is how far in the future a period may end, because the clock of another host has named its end.
const clocksApart = time.Hour

// grain is the step of a series, and the longest period that the series answers for.
type grain struct{ step, reach time.Duration }

func grains() [3]grain {
	return [...]grain{{time.Minute, 2 * time.Hour}, {time.Hour, Reach}, {daily.Day, daily.Keep}}
}

// question is a request with its defaults filled in.
type question struct {
	since, until  time.Time     // until is not part of the period
	step          time.Duration // 0: no series reaches that far back
	tables        []int
	column, limit int
}

func orderOf(req *trackingv1.TopRequest) question {
	return question{column: max(int(req.GetSort())-1, messages), limit: cmp.Or(int(req.GetLimit()), 10)}
}

func questionOf(req *trackingv1.TopRequest, now time.Time) question {
	q := orderOf(req)
	end := now
	q.until = now.Add(time.Millisecond) // a step that begins just now counts
	if ms := req.GetUntilUnixMs(); ms != 0 {
		end = time.UnixMilli(ms)
		q.until = end
	}
	q.since = end.Add(-cmp.Or(time.Duration(req.GetSeconds())*time.Second, time.Hour))
	if ms := req.GetSinceUnixMs(); ms != 0 {
		q.since = time.UnixMilli(ms)
	}
	for _, g := range grains() {
		kept := !q.since.Before(now.Add(-g.reach).Truncate(g.step))
		if kept && (g.step == daily.Day || end.Sub(q.since) <= g.reach) {
			q.step = g.step
			break
		}
	}
	for i := range tables {
		usual := i < applications // nodes that lack the later tables still take part in the default view
		if q.step == daily.Day {
			usual = dayBytes(i) > 0
		}
		if usual && len(req.GetTables()) == 0 || slices.Contains(req.GetTables(), trackingv1.TopTableKind(i+1)) {
			q.tables = append(q.tables, i)
		}
	}
	return q
}

// Check says what is wrong with a request.
func Check(req *trackingv1.TopRequest, now time.Time) error {
	if n := req.GetLimit(); n < 0 || n > MaxRows {
		return fmt.Errorf("limit %d: must be between 1 and %d", n, MaxRows)
	}
	if c := req.GetSort(); c < 0 || c > columns {
		return fmt.Errorf("sort %d: this node knows no such column", c)
	}
	for _, k := range req.GetTables() {
		if k < 1 || k > tables {
			return fmt.Errorf("table %d: this node knows no such table", k)
		}
	}
	q := questionOf(req, now)
	switch s := req.GetSeconds(); {
	case s < 0, s > int64(daily.Keep.Seconds()), q.step == 0:
		return fmt.Errorf("the period must begin within the last %d days, because nodes keep the counts no longer", daily.Keep/daily.Day)
	case s != 0 && req.GetSinceUnixMs() != 0:
		return errors.New("seconds and since_unix_ms contradict each other; leave one out")
	case !q.since.Before(q.until):
		return errors.New("the period must begin in the past, and before its end")
	case q.until.Sub(now) > clocksApart:
		return fmt.Errorf("the period ends in the future, because this node's clock says %s; correct the end or the clock", now.UTC().Format(time.RFC3339))
	}
	for _, i := range q.tables {
		if q.step == daily.Day && dayBytes(i) == 0 {
			name := strings.ToLower(strings.TrimPrefix(trackingv1.TopTableKind(i+1).String(), "TOP_TABLE_KIND_"))
			return fmt.Errorf("the table %s is kept for only %.0f hours; choose a shorter period, or one of the tables applications, sites, connectors, domains and no-tls",
				name, Reach.Hours())
		}
	}
	return nil
}

// ByDay reports whether the daily tables answer a request. Only they outlive a host.
func ByDay(req *trackingv1.TopRequest, now time.Time) bool {
	return questionOf(req, now).step == daily.Day
}

// Pin gives a checked request a fixed start and end, so that nodes whose clocks differ count the same days.
// It leaves the last minutes or hours alone, which nodes of every release can answer for.
func Pin(req *trackingv1.TopRequest, now time.Time) {
	if q := questionOf(req, now); q.step == daily.Day || req.GetSinceUnixMs() != 0 || req.GetUntilUnixMs() != 0 {
		req.Seconds, req.SinceUnixMs, req.UntilUnixMs = 0, q.since.UnixMilli(), q.until.UnixMilli()
	}
}
