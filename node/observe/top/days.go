package top

import (
	"errors"
	"iter"
	"os"
	"path/filepath"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/daily"
)

// dayBytes is the most that a table takes in the sum of a day, or 0 if days do not keep the table. Each table has its
// own share, so a flood in one costs the others nothing. 400 days take 200 MB at most.
func dayBytes(table int) int {
	switch table {
	case applications:
		return 220_000
	case domains, noTLS:
		return 110_000
	case sites, connectors:
		return 25_000
	}
	return 0
}

// KeptByDay reports whether a period of days has a table.
func KeptByDay(table trackingv1.TopTableKind) bool { return dayBytes(int(table)-1) > 0 }

// largestDay is above the size of a day's file just before it is replaced by its sum.
const largestDay = 3 << 20

func daysIn(dir string, g grain) series {
	const suffix = ".day"
	dir = filepath.Join(dir, "days")
	return series{dir: dir, layout: time.DateOnly + suffix, grain: g, history: &daily.Folder{Dir: dir, Suffix: suffix, MaxSize: largestDay, Check: checkDay}}
}

// fitDay reduces the period to the tables and the sizes of a day.
func (p *period) fitDay() {
	for i := range p.tables {
		r := &p.tables[i]
		if dayBytes(i) == 0 {
			*r = ranking{}
			continue
		}
		for keep := len(r.rows); len(r.appendTo(nil)) > dayBytes(i); r.forget(keep) {
			keep = keep * 3 / 4
		}
	}
}

// countsBegin returns the time from which a new file of a day has the counts. That is midnight if the node counted the day before.
func (s *series) countsBegin(now time.Time) int64 {
	if _, err := os.Stat(s.path(now.Add(-s.step))); err == nil {
		return now.Truncate(s.step).UnixMilli()
	}
	return now.UnixMilli()
}

func checkDay(file []byte) error {
	p := period{room: answerRoom}
	p.read(file)
	if p.from <= 0 {
		return errors.New("the file is damaged, or has no daily counts")
	}
	for i := range p.tables {
		if dayBytes(i) == 0 && len(p.tables[i].rows) > 0 {
			return errors.New("the file has a table that is not kept by the day")
		}
	}
	return nil
}

// Files yields the files of all days, with the counts up to now, and those that the node has adopted.
func (c *Counter) Files() iter.Seq2[daily.File, error] {
	c.save(time.Now())
	return c.days.history.Files()
}

// Adopt keeps a file of another host. Answers include it if they are asked for that host.
func (c *Counter) Adopt(file daily.File) error { return c.days.history.Adopt(file) }
