package schedule

import "container/heap"

// timer belongs to exactly one queue, link, connection, site, judge or retry budget, or to the uplink.
// at is in Unix ms, and 0 while the timer is stopped.
type timer struct {
	at     int64
	index  int // in the heap, -1 when not set
	queue  *queue
	link   *link
	conn   *conn
	site   *site
	judged *judged
	budget *retryBudget
}

// timers is a heap, the earliest first.
type timers []*timer

func (t timers) Len() int           { return len(t) }
func (t timers) Less(i, j int) bool { return t[i].at < t[j].at }

func (t timers) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].index, t[j].index = i, j
}

// Push implements heap.Interface; use set.
func (t *timers) Push(x any) {
	tm := x.(*timer)
	tm.index = len(*t)
	*t = append(*t, tm)
}

// Pop implements heap.Interface; use set.
func (t *timers) Pop() any {
	old := *t
	tm := old[len(old)-1]
	old[len(old)-1] = nil
	*t = old[:len(old)-1]
	tm.index = -1
	return tm
}

// set changes a timer; 0 stops it.
func (t *timers) set(tm *timer, at int64) {
	if tm.at == at {
		return
	}
	tm.at = at
	switch {
	case at == 0:
		heap.Remove(t, tm.index)
	case tm.index < 0:
		heap.Push(t, tm)
	default:
		heap.Fix(t, tm.index)
	}
}

// setSooner brings a timer forward to at, or starts it. 0 changes nothing.
func (t *timers) setSooner(tm *timer, at int64) {
	if at != 0 && (tm.at == 0 || at < tm.at) {
		t.set(tm, at)
	}
}

// pop stops and returns the first timer that is due, nil if none is.
func (t *timers) pop(now int64) *timer {
	if len(*t) == 0 || (*t)[0].at > now {
		return nil
	}
	tm := (*t)[0]
	t.set(tm, 0)
	return tm
}
