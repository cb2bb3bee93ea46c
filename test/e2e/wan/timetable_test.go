//go:build integration

package wan

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const (
	ms = time.Millisecond
	// dropped stands for the arrival of a packet that found no room.
	dropped time.Duration = -1
)

// offer is a packet that enters a line.
type offer struct {
	at     time.Duration
	octets int64
	path   Path
}

func arrivals(offers []offer) []time.Duration {
	var table timetable
	var all []time.Duration
	for _, o := range offers {
		arrival, ok := table.book(o.at, o.octets, o.path)
		if !ok {
			arrival = dropped
		}
		all = append(all, arrival)
	}
	return all
}

func TestTimetable(t *testing.T) {
	const rate = 8 * Mbit // 1000 octets take a millisecond
	burst := func(n int, at time.Duration, p Path) []offer { return slices.Repeat([]offer{{at, 1000, p}}, n) }
	plain := Path{Rate: rate}
	two := Path{Rate: rate, BufferOctets: 2000}
	long := Path{Rate: rate, BufferOctets: 1, Delay: 100 * ms}
	for name, c := range map[string]struct {
		offers []offer
		want   []time.Duration // in milliseconds
	}{
		"no limits":                    {burst(2, 5*ms, Path{}), []time.Duration{5, 5}},
		"a delay alone":                {burst(2, 0, Path{Delay: 7 * ms}), []time.Duration{7, 7}},
		"the delay follows the rate":   {burst(2, 0, Path{Rate: rate, Delay: 7 * ms}), []time.Duration{8, 9}},
		"an idle line saves nothing":   {slices.Concat(burst(1, 0, plain), burst(2, 50*ms, plain)), []time.Duration{1, 51, 52}},
		"a buffer in octets":           {burst(4, 0, two), []time.Duration{1, 2, 3, dropped}},
		"a buffer in time":             {burst(4, 0, Path{Rate: rate, Buffer: 2 * ms}), []time.Duration{1, 2, 3, dropped}},
		"the default buffer":           {burst(4, 0, Path{Rate: 80 * Kbit}), []time.Duration{100, 200, 300, dropped}},
		"a sent packet makes room":     {slices.Concat(burst(4, 0, two), burst(2, ms, two)), []time.Duration{1, 2, 3, dropped, 4, dropped}},
		"flight takes no room":         {[]offer{{0, 1000, long}, {ms, 1000, long}, {2 * ms, 1000, long}}, []time.Duration{101, 102, 103}},
		"a lower delay keeps order":    {[]offer{{0, 1000, Path{Delay: 9 * ms}}, {ms, 1000, Path{}}, {10 * ms, 1000, Path{}}}, []time.Duration{9, 9, 10}},
		"a new rate":                   {slices.Concat(burst(2, 0, plain), burst(1, 0, Path{Rate: rate / 10})), []time.Duration{1, 2, 12}},
		"the rate is lifted":           {slices.Concat(burst(3, 0, two), burst(2, 0, Path{})), []time.Duration{1, 2, 3, 3, 3}},
		"a smaller buffer keeps all":   {slices.Concat(burst(4, 0, plain), burst(1, 0, two)), []time.Duration{1, 2, 3, 4, dropped}},
		"a faster line has room again": {slices.Concat(burst(3, 0, Path{Rate: 80 * Kbit}), burst(1, 0, plain)), []time.Duration{100, 200, 300, 301}},
	} {
		for i, w := range c.want {
			c.want[i] = max(w*ms, dropped)
		}
		if got := arrivals(c.offers); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// The process comes at uneven times and fills the buffer. The line carries its rate all the same.
func TestRateDoesNotDrift(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := Path{Rate: rapid.Int64Range(Mbit, 10*Mbit).Draw(t, "rate")}
		var table timetable
		var now, last time.Duration
		var packets float64
		for _, late := range rapid.SliceOfN(rapid.Int64Range(0, int64(150*ms)), 1, 100).Draw(t, "late") {
			for {
				arrival, ok := table.book(now, mtu, p)
				if !ok {
					break
				}
				last = arrival
				packets++
			}
			now += time.Duration(late)
		}
		exact := packets * mtu * 8 / float64(p.Rate) * float64(time.Second)
		if over := float64(last) - exact; over < -0.01 || over > packets {
			t.Fatalf("%v packets took %v, which is %v ns too long", packets, last, over)
		}
	})
}

// tickByTick is a router that moves one octet at a time, in steps of a microsecond. It knows
// only rates at which an octet takes a whole number of steps.
func tickByTick(offers []offer) []time.Duration {
	const tick = time.Microsecond
	all := slices.Repeat([]time.Duration{dropped}, len(offers))
	ticksPerOctet := func(p Path) int64 { return 8 * Mbit / p.Rate }
	var queue []int // the first is being sent
	var sent, ticks int64
	finish := func(now time.Duration) {
		for len(queue) > 0 && (offers[queue[0]].path.Rate == 0 || sent == offers[queue[0]].octets) {
			all[queue[0]] = max(now+offers[queue[0]].path.Delay, slices.Max(all))
			queue = queue[1:]
			sent = 0
		}
	}
	next := 0
	for now := time.Duration(0); next < len(offers) || len(queue) > 0; now += tick {
		finish(now)
		for ; next < len(offers) && offers[next].at == now; next++ {
			o := offers[next]
			room := int64(math.MaxInt64)
			if len(queue) > 0 && o.path.Rate > 0 {
				room = o.path.BufferOctets + int64(o.path.Buffer/tick)/ticksPerOctet(o.path)
				for _, i := range queue[1:] {
					room -= offers[i].octets
				}
			}
			if o.octets <= room {
				queue = append(queue, next)
			}
			finish(now)
		}
		if len(queue) > 0 {
			if ticks++; ticks == ticksPerOctet(offers[queue[0]].path) {
				ticks = 0
				sent++
			}
		}
	}
	return all
}

func TestTimetableAgreesWithANaiveRouter(t *testing.T) {
	micros := func(t *rapid.T, name string, from, to int) time.Duration {
		return time.Duration(rapid.IntRange(from, to).Draw(t, name)) * time.Microsecond
	}
	paths := rapid.Custom(func(t *rapid.T) Path {
		p := Path{Delay: micros(t, "delay", 0, 300), Rate: rapid.SampledFrom([]int64{Mbit, 2 * Mbit, 8 * Mbit, 0}).Draw(t, "rate")}
		switch {
		case p.Rate == 0:
		case rapid.Bool().Draw(t, "in octets"):
			p.BufferOctets = rapid.Int64Range(1, 60).Draw(t, "octets")
		default:
			p.Buffer = micros(t, "buffer", 1, 200)
		}
		return p
	})
	rapid.Check(t, func(t *rapid.T) {
		var offers []offer
		var now time.Duration
		for _, p := range rapid.SliceOfN(paths, 1, 6).Draw(t, "paths") {
			for range rapid.IntRange(1, 20).Draw(t, "packets") {
				now += micros(t, "pause", 0, 60)
				offers = append(offers, offer{now, rapid.Int64Range(1, 20).Draw(t, "size"), p})
			}
		}
		if got, want := arrivals(offers), tickByTick(offers); !slices.Equal(got, want) {
			t.Fatalf("got  %v\nwant %v", got, want)
		}
	})
}
