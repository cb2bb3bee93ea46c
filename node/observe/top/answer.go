package top

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/daily"
)

// Top returns this node's counts for a request that has passed [Check]. A period of days includes the adopted hosts that are named.
func (c *Counter) Top(req *trackingv1.TopRequest, now time.Time, adopted ...string) (*trackingv1.TopResponse, error) {
	q := questionOf(req, now)
	if q.step == 0 { // midnight has passed since the check
		return nil, Check(req, now)
	}
	c.save(now)
	c.disk.Lock() // also keeps many questions at once from taking many times the memory
	defer c.disk.Unlock()
	a := newAnswer(q, now)
	var err error
	switch q.step {
	case c.minutes.step:
		err = a.readRecent(&c.minutes, c.days.history)
	case c.hours.step:
		err = a.readRecent(&c.hours, c.days.history)
	default:
		err = a.readDays(c.days.history, adopted)
	}
	if err != nil {
		return nil, fmt.Errorf("the counts cannot be read: %w; mail is not affected, and the file may be removed", err)
	}
	a.resp.Totals = a.sum.totals.message()
	for _, i := range q.tables {
		a.resp.Tables = append(a.resp.Tables, a.sum.tables[i].table(i, q))
	}
	return a.resp, nil
}

// answer is a response in the making. Its question is widened to whole steps.
type answer struct {
	question
	sum  period
	resp *trackingv1.TopResponse
}

func newAnswer(q question, now time.Time) *answer {
	q.since, q.until = q.since.Truncate(q.step), q.until.Add(-time.Millisecond).Truncate(q.step).Add(q.step)
	a := &answer{question: q, sum: period{room: answerRoom}, resp: &trackingv1.TopResponse{
		SinceUnixMs: q.since.UnixMilli(), UntilUnixMs: min(q.until.UnixMilli(), now.UnixMilli()), StepSeconds: int64(q.step.Seconds()),
	}}
	for i := range tables {
		a.sum.skip[i] = !slices.Contains(q.tables, i)
	}
	return a
}

// readRecent adds up minutes or hours.
func (a *answer) readRecent(s *series, days *daily.Folder) error {
	for t := a.since; t.Before(a.until); t = t.Add(a.step) {
		file, err := s.load(t)
		if err != nil {
			return err
		}
		a.resp.Series = append(a.resp.Series, &trackingv1.TopStep{StartUnixMs: t.UnixMilli(), Totals: a.sum.read(file).message()})
	}
	if slices.Max(a.tables) < applications {
		return nil
	}
	// A node has counted the later tables for as long as it has kept days.
	for day := a.since.Truncate(daily.Day); day.Before(a.until); day = day.Add(daily.Day) {
		file, err := days.Read(daily.Entry{Day: day})
		if err != nil {
			return err
		}
		var head period
		for i := range head.skip {
			head.skip[i] = true
		}
		head.read(file)
		a.noteGap(day, head.from)
	}
	return nil
}

// readDays adds up the days of this node and of adopted hosts.
func (a *answer) readDays(days *daily.Folder, adopted []string) error {
	files, err := days.List(adopted...)
	if err != nil {
		return err
	}
	ofDay := map[int64][]daily.Entry{}
	for _, e := range files {
		ofDay[e.Day.Unix()] = append(ofDay[e.Day.Unix()], e)
	}
	for day := a.since; day.Before(a.until); day = day.Add(daily.Day) {
		var step totals
		var ownFrom, anyFrom int64
		for _, e := range ofDay[day.Unix()] {
			file, err := days.Read(e)
			if err != nil {
				return err
			}
			a.sum.from = 0
			added := a.sum.read(file)
			step.add(&added)
			anyFrom = max(anyFrom, a.sum.from)
			if e.Host == "" {
				ownFrom = a.sum.from
			}
		}
		a.noteGap(day, ownFrom)
		a.resp.Series = append(a.resp.Series, &trackingv1.TopStep{StartUnixMs: day.UnixMilli(), Totals: step.message(), Unknown: anyFrom == 0})
	}
	return nil
}

// noteGap notes the part of a day before its counts begin. from is 0 for a day without counts.
func (a *answer) noteGap(day time.Time, from int64) {
	since := max(day.UnixMilli(), a.resp.GetSinceUnixMs())
	until := min(cmp.Or(from, day.Add(daily.Day).UnixMilli()), a.resp.GetUntilUnixMs())
	switch gaps := a.resp.GetGaps(); {
	case since >= until:
	case len(gaps) > 0 && gaps[len(gaps)-1].GetUntilUnixMs() == since:
		gaps[len(gaps)-1].UntilUnixMs = until
	default:
		a.resp.Gaps = append(gaps, &trackingv1.TopGap{SinceUnixMs: since, UntilUnixMs: until})
	}
}

// table returns the highest rows. A row with nothing in the sorted column comes last, but is listed.
func (r *ranking) table(kind int, q question) *trackingv1.TopTable {
	type named struct {
		name string
		*row
	}
	all := make([]named, 0, len(r.rows))
	for name, x := range r.rows {
		all = append(all, named{name, x})
	}
	slices.SortFunc(all, func(a, b named) int {
		if by := cmp.Compare(b.sure[q.column], a.sure[q.column]); by != 0 {
			return by
		}
		return cmp.Or(slices.Compare(b.sure[:], a.sure[:]), cmp.Compare(a.name, b.name))
	})
	t := &trackingv1.TopTable{Kind: trackingv1.TopTableKind(kind + 1), More: r.floor != counts{}, UnlistedAtMost: r.floor[q.column]}
	for i, x := range all {
		if i >= q.limit {
			t.More = true
			t.UnlistedAtMost = max(t.UnlistedAtMost, r.floor[q.column]+x.lead[q.column])
			continue
		}
		m := r.margin(x.row)
		t.Rows = append(t.Rows, &trackingv1.TopRow{Name: x.name, Approximate: m != counts{}, Margin: m[q.column], Counts: &trackingv1.TopCounts{
			Messages: x.sure[messages], Recipients: x.sure[recipients], Bytes: x.sure[octets],
			Deferred: x.sure[deferred], Failed: x.sure[failed], Refused: x.sure[refused],
		}})
	}
	return t
}

func (t totals) message() *trackingv1.TopTotals {
	return &trackingv1.TopTotals{
		Messages: t.counts[messages], Recipients: t.counts[recipients], Bytes: t.counts[octets], Deferred: t.counts[deferred],
		Failed: t.counts[failed], Refused: t.counts[refused], Delivered: t.delivered, Sent: t.sent,
	}
}
