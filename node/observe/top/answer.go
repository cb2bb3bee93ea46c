package top

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// MaxRows is the most rows that a table of an answer may have.
const MaxRows = 5000

// question is a request that was checked, with its defaults filled in.
type question struct {
	length        time.Duration
	tables        []int
	column, limit int
}

// Check says what is wrong with a request.
func Check(req *trackingv1.TopRequest) error {
	if s := req.GetSeconds(); s < 0 || s > int64(Reach.Seconds()) {
		return fmt.Errorf(
			"the period must end now and be at most %.0f hours long, because nodes keep the counts no longer; for older mail use `postroadctl track find`",
			Reach.Hours())
	}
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
	return nil
}

func questionOf(req *trackingv1.TopRequest) question {
	q := question{
		length: cmp.Or(time.Duration(req.GetSeconds())*time.Second, time.Hour),
		column: max(int(req.GetSort())-1, messages), limit: cmp.Or(int(req.GetLimit()), 10),
	}
	for i := range tables {
		if len(req.GetTables()) == 0 || slices.Contains(req.GetTables(), trackingv1.TopTableKind(i+1)) {
			q.tables = append(q.tables, i)
		}
	}
	return q
}

// Top returns this node's counts for a request that has passed [Check].
func (c *Counter) Top(req *trackingv1.TopRequest, now time.Time) (*trackingv1.TopResponse, error) {
	q := questionOf(req)
	c.save(now)
	c.disk.Lock() // also keeps many questions at once from taking many times the memory
	defer c.disk.Unlock()
	s := &c.minutes
	if q.length > s.reach {
		s = &c.hours
	}
	sum := period{room: answerRoom}
	for i := range tables {
		sum.skip[i] = !slices.Contains(q.tables, i)
	}
	since := now.Add(-q.length).Truncate(s.step)
	resp := &trackingv1.TopResponse{SinceUnixMs: since.UnixMilli(), UntilUnixMs: now.UnixMilli(), StepSeconds: int64(s.step.Seconds())}
	for t := since; !t.After(now); t = t.Add(s.step) {
		file, err := s.load(t)
		if err != nil {
			return nil, fmt.Errorf("the counts cannot be read: %w; mail is not affected, and the file may be removed", err)
		}
		resp.Series = append(resp.Series, &trackingv1.TopStep{StartUnixMs: t.UnixMilli(), Totals: sum.read(file).message()})
	}
	resp.Totals = sum.totals.message()
	for _, i := range q.tables {
		resp.Tables = append(resp.Tables, sum.tables[i].table(i, q))
	}
	return resp, nil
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
