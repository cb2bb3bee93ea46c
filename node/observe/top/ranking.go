package top

import "slices"

// The columns of a row, in the order of the API's TopColumn.
const (
	messages = iota
	recipients
	octets
	deferred
	failed
	refused
	columns
)

type counts [columns]int64

func (c *counts) add(d *counts) {
	for i := range c {
		c[i] += d[i]
	}
}

// row has the counts of one name. Each true count lies between sure and the ranking's floor plus
// lead. In this form two rankings are merged by plain addition.
type row struct{ sure, lead counts }

func (x *row) add(d *row) {
	x.sure.add(&d.sure)
	x.lead.add(&d.lead)
}

// ranking counts by name in bounded memory. It is exact until it has more names than its room.
type ranking struct {
	rows map[string]*row
	// floor is the most that a name without a row can have. It never exceeds the column's total
	// divided by room/keptShare.
	floor counts
}

// keptShare says that each column keeps an eighth of the room, so all six together free a quarter.
const keptShare = 8

// add adds to the row of a name, and forgets names if there are more than room.
func (r *ranking) add(name string, d *row, room int) {
	to := r.rows[name]
	if to == nil {
		if r.rows == nil {
			r.rows = make(map[string]*row)
		}
		to = new(row)
		r.rows[name] = to
	}
	to.add(d)
	if len(r.rows) > room {
		r.forget(room / keptShare)
	}
}

// forget drops the names that are not among the keep highest of any column. A report on a year spends
// much of its time here, so one pass serves all columns.
func (r *ranking) forget(keep int) {
	var leads [columns][]int64
	for _, x := range r.rows {
		for c, lead := range x.lead {
			if lead > 0 {
				leads[c] = append(leads[c], lead)
			}
		}
	}
	var bar, raise counts
	for c, all := range leads {
		if len(all) > keep {
			slices.Sort(all)
			bar[c] = all[len(all)-keep-1]
		}
	}
	kept := make(map[string]*row, len(r.rows))
	for name, x := range r.rows {
		if x.exceeds(&bar) {
			kept[name] = x
			continue
		}
		for c := range columns {
			raise[c] = max(raise[c], x.lead[c])
		}
	}
	r.rows = kept
	r.floor.add(&raise)
	for _, x := range r.rows {
		for c := range columns {
			x.lead[c] -= raise[c]
		}
	}
}

func (x *row) exceeds(bar *counts) bool {
	for c := range columns {
		if x.lead[c] > bar[c] {
			return true
		}
	}
	return false
}

// margin returns by how much each count of a row may be too low.
func (r *ranking) margin(x *row) (m counts) {
	for c := range columns {
		m[c] = r.floor[c] + x.lead[c] - x.sure[c]
	}
	return m
}
