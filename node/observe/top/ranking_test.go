package top

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// flooded draws counts for a few busy and many rare names, and adds them to exact too. The period
// passes through a frame and a sum of frames, as it does on its way to an answer.
func flooded(t *rapid.T, room int, exact map[string]*counts) *period {
	var file []byte
	for range rapid.IntRange(1, 4).Draw(t, "frames") {
		p := period{room: room}
		for range rapid.IntRange(0, 150).Draw(t, "events") {
			name := fmt.Sprint(rapid.OneOf(rapid.IntRange(0, 3), rapid.IntRange(0, 500)).Draw(t, "name"))
			var c counts
			c[messages] = rapid.Int64Range(0, 1).Draw(t, "messages")
			c[rapid.IntRange(1, columns-1).Draw(t, "column")] = rapid.Int64Range(1, 1000).Draw(t, "amount")
			if exact[name] == nil {
				exact[name] = new(counts)
			}
			exact[name].add(&c)
			p.add(senders, name, c)
		}
		file = append(file, p.frame()...)
	}
	sum := &period{room: room}
	sum.read(file)
	return sum
}

func TestRankingAgainstExactCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		room := rapid.SampledFrom([]int{8, 32, 64, 1000}).Draw(t, "room")
		exact := map[string]*counts{}
		r := &flooded(t, room, exact).tables[senders]
		if len(r.rows) > room {
			t.Fatalf("%d rows in a room for %d", len(r.rows), room)
		}
		if len(exact) <= room && (r.floor != counts{} || len(r.rows) != len(exact)) {
			t.Fatalf("%d names fit, but there are %d rows and the floor is %v", len(exact), len(r.rows), r.floor)
		}
		var total counts
		for name, want := range exact {
			total.add(want)
			x := r.rows[name]
			if x == nil {
				x = new(row)
			}
			for c, margin := range r.margin(x) {
				if want[c] < x.sure[c] || want[c] > x.sure[c]+margin {
					t.Fatalf("%s has %d in column %d; counted %d with a margin of %d", name, want[c], c, x.sure[c], margin)
				}
			}
		}
		for c, floor := range r.floor {
			if floor > total[c]/int64(room/keptShare) {
				t.Fatalf("column %d: a name with %d of %d may be forgotten", c, floor, total[c])
			}
		}
	})
}

// What the sum of several nodes says of its own precision is true, also if they send few rows.
func TestSumAgainstExactCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		column := rapid.IntRange(0, columns-1).Draw(t, "sort")
		req := &trackingv1.TopRequest{Sort: trackingv1.TopColumn(column + 1), Limit: 5}
		room := rapid.SampledFrom([]int{16, 1000}).Draw(t, "room")
		each := rapid.SampledFrom([]int{5, 1000}).Draw(t, "rows of each")
		exact := map[string]*counts{}
		var answers []*trackingv1.TopResponse
		for range rapid.IntRange(1, 3).Draw(t, "nodes") {
			table := flooded(t, room, exact).tables[senders].table(senders, question{column: column, limit: each})
			answers = append(answers, &trackingv1.TopResponse{Tables: []*trackingv1.TopTable{table}})
		}
		table := Sum(req, answers[0], answers[1:]...).GetTables()[senders]
		for _, r := range table.GetRows() {
			got := countsOf(r.GetCounts())
			want := *exact[r.GetName()]
			if !r.GetApproximate() && got != want || want[column] < got[column] || want[column] > got[column]+r.GetMargin() {
				t.Fatalf("%v, but the true counts are %v", r, want)
			}
			if r.GetApproximate() && room == 1000 && each == 1000 {
				t.Fatalf("%v is approximate without need", r)
			}
			delete(exact, r.GetName())
		}
		for name, c := range exact {
			if !table.GetMore() || c[column] > table.GetUnlistedAtMost() {
				t.Fatalf("%s with %v is not listed in %v", name, c, table)
			}
		}
	})
}

func FuzzRead(f *testing.F) {
	p := period{room: 8}
	p.add(senders, "alice@example.test", counts{1, 2, 300})
	f.Add(p.frame()[frameHead:])
	f.Fuzz(func(t *testing.T, content []byte) {
		sum := period{room: 8}
		sum.read(content)
		sum.read(seal(append(make([]byte, frameHead), content...)))
		_ = checkDay(sum.frame())
		day := period{room: 8}
		day.read(sum.frame())
		day.fitDay()
		again := period{room: 8}
		again.read(sum.frame())
		if again.totals != sum.totals || len(again.tables[senders].rows) != len(sum.tables[senders].rows) {
			t.Errorf("%+v comes back as %+v", sum, again)
		}
	})
}
