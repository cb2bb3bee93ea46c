package ratelimit

import (
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"
	"time"
)

const week = 7 * 24 * time.Hour

var start = time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)

// send says whether a message was within the limits. It counts if none of them refuses.
func send(m *Meter, name string, recipients int, at time.Duration, limits ...Limit) bool {
	var t Ticket
	over := m.Reserve(&t, name, Amount{1, recipients}, limits, start.Add(at))
	m.Settle(&t, true, start.Add(at))
	return len(over) == 0
}

// The meter is compared with a list of every message: it never allows too much in a period, and
// refuses only what would be too much in a period that is a sixteenth longer.
func TestNoPeriodHasMoreThanTheLimit(t *testing.T) {
	for _, period := range []time.Duration{time.Second, time.Hour, week} {
		type message struct {
			at         time.Duration
			recipients int
		}
		var taken []message
		within := func(from time.Duration) (a Amount) {
			for i := len(taken) - 1; i >= 0 && taken[i].at > from; i-- {
				a = a.plus(Amount{1, taken[i].recipients})
			}
			return a
		}
		m := NewMeter(week)
		random := rand.New(rand.NewPCG(1, 2))
		limit := Limit{Amount{200, 1000}, period, true}
		fits := func(a Amount) bool { return a.Messages <= 200 && a.Recipients <= 1000 }
		at := time.Duration(0)
		refused := 0
		for range 20_000 {
			at += time.Duration(random.ExpFloat64() * float64(period) / 300)
			n := 1 + random.IntN(9)
			switch ok := send(m, "a", n, at, limit); {
			case ok && !fits(within(at-period).plus(Amount{1, n})):
				t.Fatalf("period %v: too much passed at %v", period, at)
			case !ok && fits(within(at-period-period/precision-1).plus(Amount{1, n})):
				t.Fatalf("period %v: refused without need at %v", period, at)
			case ok:
				taken = append(taken, message{at, n})
			default:
				refused++
			}
		}
		if spans := len(m.senders["a"].sent); refused == 0 || spans > 500 {
			t.Errorf("period %v: %d refused, %d spans", period, refused, spans)
		}
	}
}

func TestCountsOutliveTheirLimit(t *testing.T) {
	m := NewMeter(week)
	for i := range 10 {
		if !send(m, "a", 1, time.Duration(i)*time.Hour, Limit{Amount{Messages: 1}, time.Minute, true}) {
			t.Fatal("one message an hour exceeds one a minute")
		}
	}
	if send(m, "a", 1, 10*time.Hour, Limit{Amount{Messages: 10}, 24 * time.Hour, true}) {
		t.Error("a longer period has begun without the mail before it")
	}
}

// A million clients take about 9 MB.
func TestAMillionSenders(t *testing.T) {
	heap := func() uint64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return s.HeapAlloc
	}
	m := NewMeter(week)
	limit := Limit{Amount{Recipients: 100}, time.Hour, true}
	before := heap()
	send(m, "loud", 100, 0, limit)
	var open Ticket
	m.Reserve(&open, "slow", Amount{1, 100}, []Limit{limit}, start)
	for i := range 1_000_000 {
		send(m, "2001:db8:"+strconv.Itoa(i), 1, time.Duration(i)*time.Millisecond, limit)
	}
	grown := heap() - before
	t.Logf("%d senders in %.1f MB", len(m.senders), float64(grown)/1e6)
	if grown > 20e6 {
		t.Error("the meter is too large")
	}
	for _, name := range []string{"loud", "slow"} {
		if send(m, name, 1, 20*time.Minute, limit) {
			t.Errorf("the flood has cleared the count of %s", name)
		}
	}
}
