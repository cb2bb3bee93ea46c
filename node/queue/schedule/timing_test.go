package schedule

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/mail"
)

var timingSeeds = flag.Int("timing-seeds", 150, "lines and hosts that TestNoMessageWaitsLongerThanWithAConnectionOfItsOwn draws")

// step is the resolution (ms) of the simulated line.
const step = 5

// path is a line, the host at its end, and the mail that is offered.
type path struct {
	trip, work int64 // ms
	rate       int64 // octets a second, which the connections share equally
	chunking   bool  // otherwise each message costs a second round trip, and none is sent ahead
	most       int   // connections
	letters    []letter
}

type letter struct {
	at, size int64
	thinks   int64 // how much longer than usual (ms) the host needs for it
}

func (p *path) opening() int64 { return 6 * p.trip }

// wire is a connection of the simulation.
type wire struct {
	id               ConnID
	opensAt          int64
	sending, waiting []*parcel // waiting for their replies
	hostFree         int64
	lastReply        int64
	asleep, closing  bool
	idleSince        int64
}

type parcel struct {
	n                    int
	left                 int64
	began, sent, replyAt int64
}

// run is one pass of the mail over a path.
type run struct {
	*path
	now    int64
	wires  []*wire
	delays []int64
	left   int
	// behindSlow marks the messages that were sent before a slow reply ahead of them could be noticed.
	behindSlow []bool
	mostEnds   int // unanswered on one connection
	dials      int
}

func newRun(p *path) *run {
	return &run{path: p, now: epoch, delays: make([]int64, len(p.letters)), behindSlow: make([]bool, len(p.letters)), left: len(p.letters)}
}

func (r *run) dial(id ConnID) *wire {
	w := &wire{id: id, opensAt: r.now + r.opening()}
	r.wires = append(r.wires, w)
	r.dials++
	return w
}

func (r *run) send(w *wire, n int) {
	for _, ahead := range slices.Concat(w.waiting, w.sending) {
		r.behindSlow[n] = r.behindSlow[n] || r.letters[ahead.n].thinks > 0
	}
	w.sending = append(w.sending, &parcel{n: n, left: r.letters[n].size, began: r.now})
}

// advance lets one step pass, and calls answered for each reply.
func (r *run) advance(answered func(*wire, *parcel)) {
	r.now += step
	var active []*wire
	for _, w := range r.wires {
		if len(w.sending) > 0 && (r.chunking || r.now >= w.sending[0].began+r.trip) {
			active = append(active, w)
		}
	}
	for _, w := range active {
		for share := r.rate * step / 1000 / int64(len(active)); share > 0 && len(w.sending) > 0; {
			p := w.sending[0]
			part := min(share, p.left)
			share -= part
			if p.left -= part; p.left > 0 {
				break
			}
			p.sent = r.now
			w.hostFree = max(w.hostFree, r.now+r.trip/2) + r.work + r.letters[p.n].thinks
			p.replyAt = w.hostFree + r.trip/2
			w.sending, w.waiting = w.sending[1:], append(w.waiting, p)
			r.mostEnds = max(r.mostEnds, len(w.waiting))
		}
	}
	for _, w := range slices.Clone(r.wires) {
		for len(w.waiting) > 0 && w.waiting[0].replyAt <= r.now {
			p := w.waiting[0]
			w.waiting = w.waiting[1:]
			r.delays[p.n] = r.now - epoch - r.letters[p.n].at
			r.left--
			answered(w, p)
			w.lastReply = r.now
		}
	}
}

// naive opens a connection for each message, in the order of arrival and within the limit.
func naive(p *path) *run {
	r := newRun(p)
	opening := map[*wire]int{}
	for next := 0; r.left > 0; {
		for ; next < len(p.letters) && epoch+p.letters[next].at <= r.now && len(r.wires) < p.most; next++ {
			opening[r.dial(0)] = next
		}
		for _, w := range r.wires {
			if n, waits := opening[w]; waits && w.opensAt <= r.now {
				delete(opening, w)
				r.send(w, n)
			}
		}
		r.advance(func(w *wire, _ *parcel) { r.wires = slices.DeleteFunc(r.wires, func(o *wire) bool { return o == w }) })
	}
	return r
}

// scheduled lets the scheduler decide, and tells it what deliver would measure.
type scheduled struct {
	*run
	t     *testing.T
	s     *Scheduler
	queue string
}

func letterID(n int) mail.ID { return mail.ID{byte(n >> 8), byte(n), 1} }

func schedulerOver(t *testing.T, p *path) *run {
	k := keyFor(1)
	r := &scheduled{run: newRun(p), t: t, s: NewScheduler(alone(Limits{PerLink: p.most}, testPolicy)), queue: k.Name()}
	for next := 0; r.left > 0; {
		if r.now > epoch+3_600_000 {
			t.Fatalf("%d messages never leave", r.left)
		}
		for ; next < len(p.letters) && epoch+p.letters[next].at <= r.now; next++ {
			r.s.AddQueue(k, mail.Hop{Kind: mail.HopSmartHost, Name: "far"}, false, r.now)
			r.s.Reserve(r.queue, letterID(next))
			r.s.Commit(r.queue, Ref{ID: letterID(next), Due: r.now, Created: r.now, Size: p.letters[next].size}, r.now)
		}
		r.s.Tick(r.now)
		r.perform()
		for _, w := range slices.Clone(r.wires) {
			r.drive(w)
			r.perform()
		}
		before := map[*parcel]int64{}
		for _, w := range r.wires {
			if len(w.sending) > 0 {
				before[w.sending[0]] = w.sending[0].left
			}
		}
		r.advance(r.answered)
		r.reportProgress(before)
		r.perform()
	}
	return r.run
}

func (r *scheduled) perform() {
	for _, e := range r.s.Effects() {
		i := slices.IndexFunc(r.wires, func(w *wire) bool { return w.id == e.Conn })
		switch e.Kind {
		case EffectDial:
			r.dial(e.Conn)
			if len(r.wires) > r.most {
				r.t.Fatalf("%d connections, limit %d", len(r.wires), r.most)
			}
		case EffectWake, EffectHangUp:
			if !r.wires[i].asleep {
				r.t.Fatalf("connection %d does not sleep, and gets effect %d", e.Conn, e.Kind)
			}
			r.wires[i].asleep, r.wires[i].closing = false, e.Kind == EffectHangUp
		}
	}
}

// drive does what the writer of a session does.
func (r *scheduled) drive(w *wire) {
	busy := len(w.sending)+len(w.waiting) > 0
	if busy {
		w.idleSince = r.now
	}
	if w.asleep && r.now-w.idleSince > 30_000 {
		w.asleep, w.closing = r.s.Unidle(w.id), true
	}
	for r.now >= w.opensAt && !w.asleep && !w.closing {
		if ahead := len(w.sending) + len(w.waiting); ahead >= r.depth() || len(w.sending) > 0 && w.sending[len(w.sending)-1].left > smallMessage {
			return
		}
		if taken := r.s.Take(w.id, r.now); taken != nil {
			r.send(w, int(taken[0].Ref.ID[0])<<8|int(taken[0].Ref.ID[1]))
			continue
		}
		rest := r.s.Idle(w.id, r.now)
		if rest == RestAgain {
			r.t.Fatal("a connection gets no message, and is told to ask again")
		}
		w.asleep, w.closing, w.idleSince = rest == RestSleep, rest == RestClose, r.now
	}
	if w.closing && len(w.sending)+len(w.waiting) == 0 {
		r.wires = slices.DeleteFunc(r.wires, func(o *wire) bool { return o == w })
		r.s.Closed(w.id, Ending{}, r.now)
	}
}

func (p *path) depth() int {
	if p.chunking {
		return 16
	}
	return 1
}

func (r *scheduled) answered(w *wire, p *parcel) {
	t := &mail.Transfer{Began: time.UnixMilli(p.began), Sent: time.UnixMilli(p.sent), Answered: time.UnixMilli(r.now), Previous: mail.TimeOf(w.lastReply),
		RoundTrip: span(r.trip), Depth: r.depth()}
	if r.chunking && r.letters[p.n].size <= smallMessage {
		t.Sent = t.Began // the kernel has taken it at once
	}
	r.s.worked(w.id, r.now)
	r.s.ended(r.queue, letterID(p.n), t, r.now)
	r.s.Gone(r.queue, letterID(p.n), r.now)
}

// reportProgress tells of the oldest message of each connection four times a second. before has what was left a step ago.
func (r *scheduled) reportProgress(before map[*parcel]int64) {
	for _, w := range r.wires {
		all := slices.Concat(w.waiting, w.sending)
		if len(all) == 0 || (r.now-all[0].began)%250 != 0 {
			continue
		}
		p := all[0]
		size := r.letters[p.n].size
		report := mail.TransferProgress{Message: letterID(p.n), Size: size, Acked: size - p.left, Moved: p.left > 0 || r.now-p.sent < 250}
		if p.left > 0 && size > smallMessage {
			report.Rate = (before[p] - p.left) * 1000 / step
		}
		r.s.Progressed(w.id, report, r.now)
	}
}

func drawPath(rnd *rand.Rand) *path {
	pick := func(from ...int64) int64 { return from[rnd.IntN(len(from))] }
	p := &path{trip: pick(10, 50, 100, 300, 600), work: pick(0, 5, 50, 500, 2000), rate: pick(125_000, 250_000, 1_250_000, 12_500_000),
		chunking: rnd.IntN(2) == 0, most: int(pick(2, 3, 8, 8, 8))}
	gap := pick(100, 300, 1000, 5000)
	at := int64(0)
	for range 5 + rnd.IntN(60) {
		l := letter{at: at, size: pick(1000, 5000, 20_000)}
		switch rnd.IntN(25) {
		case 0:
			l.size = p.rate * pick(5, 20, 60)
		case 1:
			l.thinks = pick(5000, 60_000)
		}
		p.letters = append(p.letters, l)
		if rnd.IntN(4) > 0 { // otherwise the next comes in the same moment
			at += step * rnd.Int64N(2*gap/step)
		}
	}
	return p
}

// A small message is answered no later than if each message had a connection of its own, apart from the time that it takes to
// notice an overdue reply. Large messages give way to small ones, and still all mail is through about as soon.
func TestNoMessageWaitsLongerThanWithAConnectionOfItsOwn(t *testing.T) {
	var ours, theirs int64
	var small, behindSlow, late, ourDials, theirDials int
	for seed := range testsize.Cases(*timingSeeds) {
		p := drawPath(rand.New(rand.NewPCG(uint64(seed), 72)))
		got, want := schedulerOver(t, p), naive(p)
		what := fmt.Sprintf("seed %d (%d ms, work %d ms, %d B/s, chunking %v, %d connections)", seed, p.trip, p.work, p.rate, p.chunking, p.most)
		ourDials, theirDials = ourDials+got.dials, theirDials+want.dials
		var ourEnd, theirEnd int64
		for n, l := range p.letters {
			ourEnd, theirEnd = max(ourEnd, l.at+got.delays[n]), max(theirEnd, l.at+want.delays[n])
			if l.size > smallMessage {
				continue
			}
			small++
			ours, theirs = ours+got.delays[n], theirs+want.delays[n]
			switch noticing := 2*p.opening() + p.work; {
			case got.behindSlow[n]:
				behindSlow++
			case got.delays[n] > want.delays[n]*11/10+500+noticing:
				late++
				t.Logf("%s: message %d takes %d ms, and %d ms in the naive model", what, n, got.delays[n], want.delays[n])
			}
		}
		if ourEnd > theirEnd*3/2+60_000 {
			t.Errorf("%s: all mail is through after %d ms, and after %d ms in the naive model", what, ourEnd, theirEnd)
		}
		if needed := 2 + int(max(p.trip, jitter.Milliseconds())/max(p.work, 1)); got.mostEnds > needed || p.work >= 5*p.trip && p.work > 50 && got.mostEnds > 1 {
			t.Errorf("%s: a connection has %d unanswered ends", what, got.mostEnds)
		}
	}
	t.Logf("%d small messages: %d ms on average against %d ms; %d were late, %d behind a slow reply; %d connections against %d",
		small, ours/int64(small), theirs/int64(small), late, behindSlow, ourDials, theirDials)
	// A large message that starts later meets other company on the line, so a rare message is late for no fault of the scheduler.
	if late*10_000 > small || behindSlow*50 > small || ours >= theirs || 2*ourDials > theirDials {
		t.Error("the scheduler does worse than the naive model")
	}
}

// The situations in which counting messages went wrong. The host is 50 ms away, and needs half a second for a message.
func TestDelaysBehindOtherMail(t *testing.T) {
	steady := make([]letter, 90)
	for n := range steady {
		steady[n] = letter{at: int64(n) * 335, size: 2000}
	}
	scans := slices.Repeat([]letter{{size: 5 << 20}}, 12)
	for name, c := range map[string]struct {
		letters []letter
		most    int
		from    int   // the first message that is measured
		within  int64 // ms
	}{
		"an alarm after a scan":                {[]letter{{size: 20 << 20}, {at: 3000, size: 2000}}, 8, 1, 900},
		"an alarm after more scans than fit":   {append(scans, letter{at: 3000, size: 2000}), 8, 12, 1000},
		"the same with three connections":      {append(scans, letter{at: 3000, size: 2000}), 3, 12, 1000},
		"a message after a slow reply":         {[]letter{{size: 2000}, {at: 2000, size: 2000, thinks: 60_000}, {at: 4000, size: 2000}}, 8, 2, 900},
		"a message right behind a slow reply":  {[]letter{{size: 2000}, {at: 2000, size: 2000, thinks: 60_000}, {at: 2005, size: 2000}}, 8, 2, 900},
		"three messages a second":              {steady, 8, 3, 900},
		"a backlog of twenty on an idle relay": {slices.Repeat([]letter{{size: 2000}}, 20), 8, 0, 2700},
	} {
		t.Run(name, func(t *testing.T) {
			got := schedulerOver(t, &path{trip: 50, work: 500, rate: 250_000, chunking: true, most: c.most, letters: c.letters})
			if worst := slices.Max(got.delays[c.from:]); worst > c.within {
				t.Errorf("the delays are %v ms, want at most %d", got.delays[c.from:], c.within)
			}
			if got.mostEnds > 1 {
				t.Errorf("a connection has %d unanswered ends, although the host is the limit", got.mostEnds)
			}
		})
	}
}

// One connection to a quick host that is far away is kept full.
func TestALongLineIsKeptFull(t *testing.T) {
	p := &path{trip: 100, rate: 125_000_000, chunking: true, most: 1, letters: slices.Repeat([]letter{{size: 10_000}}, 960)}
	got := schedulerOver(t, p)
	if took, best := slices.Max(got.delays), p.opening()+(1+960/16)*(p.trip+step); got.mostEnds != 16 || took > best {
		t.Errorf("%d ms with %d messages under way, want %d ms with 16", took, got.mostEnds, best)
	}
}

func TestEstimatesOutliveLinksWithinABound(t *testing.T) {
	var all estimates
	used := mail.Hop{Name: "used"}
	kept := all.of(used)
	for i := range 10 * keptEstimates {
		all.of(mail.Hop{Name: fmt.Sprint(i)})
		if i%1000 == 0 && all.of(used) != kept {
			t.Fatalf("a next hop in use is forgotten after %d others", i)
		}
	}
	if n := len(all.recent) + len(all.older); n > 2*keptEstimates {
		t.Errorf("%d estimates are kept", n)
	}
}
