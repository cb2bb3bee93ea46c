package top

import (
	"math"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Sum adds the answers of other nodes to this node's own. A name that is low on every node may be
// high in the sum, so the answers should have more rows than req asks for.
func Sum(req *trackingv1.TopRequest, own *trackingv1.TopResponse, others ...*trackingv1.TopResponse) *trackingv1.TopResponse {
	q := orderOf(req)
	sum := period{room: math.MaxInt} // the answers are in memory already
	steps := make([]totals, len(own.GetSeries()))
	known := make([]bool, len(steps))
	var gaps []*trackingv1.TopGap
	for _, a := range append(others, own) {
		gaps = append(gaps, a.GetGaps()...)
		sum.totals.add(totalsOf(a.GetTotals()))
		for _, s := range a.GetSeries() {
			// The period of a node whose clock differs is shifted. Its first or last step takes
			// the excess, so that the series still adds up to the totals.
			i := (s.GetStartUnixMs() - own.GetSinceUnixMs()) / (1000 * own.GetStepSeconds())
			i = min(max(i, 0), int64(len(steps)-1))
			steps[i].add(totalsOf(s.GetTotals()))
			known[i] = known[i] || !s.GetUnknown()
		}
		for _, t := range a.GetTables() {
			if i := int(t.GetKind()) - 1; i >= 0 && i < tables {
				sum.tables[i].addTable(t, q.column, sum.room)
			}
		}
	}
	resp := &trackingv1.TopResponse{
		SinceUnixMs: own.GetSinceUnixMs(), UntilUnixMs: own.GetUntilUnixMs(), StepSeconds: own.GetStepSeconds(), Totals: sum.totals.message(),
		Gaps: gaps,
	}
	for i, s := range own.GetSeries() {
		resp.Series = append(resp.Series, &trackingv1.TopStep{StartUnixMs: s.GetStartUnixMs(), Totals: steps[i].message(), Unknown: !known[i]})
	}
	for _, t := range own.GetTables() {
		i := int(t.GetKind()) - 1
		resp.Tables = append(resp.Tables, sum.tables[i].table(i, q))
	}
	return resp
}

// addTable merges a table of an answer. An answer has bounds for the sorted column only. For the
// other columns a margin of 1 stands for "not exact", which is all that the sum tells of them.
func (r *ranking) addTable(t *trackingv1.TopTable, column, room int) {
	bounds := func(inexact bool, sorted int64) (c counts) {
		if inexact {
			c = counts{1, 1, 1, 1, 1, 1}
		}
		c[column] = sorted
		return c
	}
	floor := bounds(t.GetMore(), t.GetUnlistedAtMost())
	r.floor.add(&floor)
	for _, x := range t.GetRows() {
		d := row{sure: countsOf(x.GetCounts()), lead: bounds(x.GetApproximate(), x.GetMargin())}
		for i := range columns {
			d.lead[i] += d.sure[i] - floor[i]
		}
		r.add(x.GetName(), &d, room)
	}
}

func countsOf(c *trackingv1.TopCounts) counts {
	return counts{c.GetMessages(), c.GetRecipients(), c.GetBytes(), c.GetDeferred(), c.GetFailed(), c.GetRefused()}
}

func totalsOf(t *trackingv1.TopTotals) *totals {
	return &totals{counts{t.GetMessages(), t.GetRecipients(), t.GetBytes(), t.GetDeferred(), t.GetFailed(), t.GetRefused()}, t.GetDelivered(), t.GetSent()}
}
