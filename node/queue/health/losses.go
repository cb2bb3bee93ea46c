package health

import (
	"fmt"
	"math"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// TCP loses packets whenever it fills a line, and many at once when it first finds the limit. So only the losses of a line that
// is not full count, and only if they go on.
const (
	// tolerated is the share of packets that a sound line may lose.
	tolerated = 0.05
	// A sample has at least samplePackets, and lasts for a second and sampleTrips round trips.
	samplePackets, sampleTrips = 8, 4
	// Of the last keptSamples, at least lossySamples and at least half must be lossy.
	keptSamples, lossySamples = 12, 4
	// forgetAfter is the pause (ms) after which earlier samples say nothing about the line.
	forgetAfter = 10 * minute
	// A line is full if queuedPackets of ours wait on it, and for longer than the leastQueue (ms) that a busy processor adds.
	queuedPackets, leastQueue = 3, 15
	// reportCovers is the longest time (ms) for which a report speaks, and drainedAfter the pause (ms) after which our packets have left.
	reportCovers, drainedAfter = second / 4, 10 * second

	// A link needs so many clean packets to return: leastPackets after a stall, and lossyPackets after losses.
	leastPackets, lossyPackets = 30, 100
)

// count is a number of packets, and how many of them were lost.
type count struct{ sent, lost int }

func (c *count) add(l mail.Line) { c.sent, c.lost = c.sent+l.Sent, c.lost+l.Lost }

func (c count) share() float64 { return float64(c.lost) / float64(max(c.sent, 1)) }

// tooMany reports whether the losses are above the tolerated share by more than chance explains, which is 2.5 standard deviations.
func (c count) tooMany() bool {
	n := float64(c.sent)
	return float64(c.lost) > tolerated*n+2.5*math.Sqrt(tolerated*(1-tolerated)*n)
}

// text is rounded to five percent, because the measure is no better.
func (c count) text() string {
	return fmt.Sprintf("loses %.0f %% of packets", 5*max(math.Round(20*min(c.share(), 1)), 1))
}

// emptyLine is the round trip of a link without a queue. A connection that opens while others fill the line never sees it.
type emptyLine struct {
	least time.Duration
	at    int64 // of the last report
}

// correct judges a report by the shortest round trip of all connections. That is learned anew after a pause, because paths change.
func (e *emptyLine) correct(l mail.Line, now int64) mail.Line {
	if l.Least == 0 {
		return l
	}
	if l.Least < e.least || now-e.at > drainedAfter {
		e.least = l.Least
	}
	e.at = now
	l.Least, l.Full = e.least, l.Full || mail.LongQueue(l.Delay, e.least)
	return l
}

// load is how much the packets of a sample have filled the line.
type load struct {
	full   int   // packets that met a long queue
	waited int64 // the sum of the times (ms) that the packets spent in queues
	busy   int64 // the time (ms) in which they were sent
}

func (d *load) add(l mail.Line, sinceLast int64) {
	d.busy += min(sinceLast, reportCovers)
	if l.Full {
		d.full += l.Sent
	}
	if l.Least > 0 {
		d.waited += int64(l.Sent) * (l.Delay - l.Least).Milliseconds()
	}
}

// fills reports whether so many packets have filled the line. Losses lengthen the measured round trip as a short queue does, but
// they also keep the rate low. By Little's law, waited divided by busy is the number of packets in the queue.
func (d load) fills(sent int) bool {
	return 2*d.full >= sent || d.waited > leastQueue*int64(sent) && d.waited > queuedPackets*d.busy
}

// losses has the latest samples of a sound link.
type losses struct {
	samples   [keptSamples]count
	taken     int
	open      count
	load      load  // of the open sample
	began, at int64 // of the open sample, and of the last report
}

// add takes a report, and says whether the line keeps losing packets.
func (s *losses) add(l mail.Line, now int64) bool {
	if now-s.at > forgetAfter {
		*s = losses{began: now}
	}
	s.load.add(l, now-s.at)
	s.at = now
	s.open.add(l)
	if s.open.sent < samplePackets || now-s.began < second+sampleTrips*l.Delay.Milliseconds() {
		return false
	}
	sample, full := s.open, s.load.fills(s.open.sent)
	s.open, s.load, s.began = count{}, load{}, now
	if full {
		return false
	}
	s.samples[s.taken%keptSamples] = sample
	s.taken++
	// A short run of recent samples can decide as well as all of them, so a long clean past does not hide a fault.
	var run count
	lossy := 0
	for n := 1; n <= min(s.taken, keptSamples); n++ {
		c := s.samples[(s.taken-n)%keptSamples]
		run = count{run.sent + c.sent, run.lost + c.lost}
		if c.share() > tolerated {
			lossy++
		}
		if lossy >= lossySamples && 2*lossy >= n && run.tooMany() {
			s.open = run
			return true
		}
	}
	return false
}

// total is the run of samples that has just decided.
func (s *losses) total() count { return s.open }

// line is what the packets of a link or an address have shown.
type line struct {
	losses     losses
	emptyLine  emptyLine
	clean, all count // packets since the last loss that was too much, and since the verdict
}

// packetsNeeded is how many clean packets show that the line is well again.
func (v Verdict) packetsNeeded() int {
	switch v.Cause {
	case mail.Lossy:
		return lossyPackets
	case mail.Silent:
		return leastPackets
	}
	return 0
}

// loses counts the packets of mail, and reports whether too many were lost.
func (n *line) loses(l mail.Line, v *Verdict, now int64) bool {
	if l.Sent == 0 {
		return false
	}
	l = n.emptyLine.correct(l, now)
	if v.Avoided() {
		return !l.Full && !n.weigh(l, v)
	}
	return n.losses.add(l, now)
}

// weigh counts packets after a verdict, and reports whether they speak for its end.
func (n *line) weigh(l mail.Line, v *Verdict) bool {
	if l.Sent == 0 || l.Full { // without a measure, the trial itself has to do
		n.clean.sent += leastPackets / passesNeeded
		return true
	}
	n.all.add(l)
	n.clean.add(l)
	if v.packetsNeeded() == 0 || float64(n.clean.lost) <= 1+tolerated/2*float64(n.clean.sent) {
		return true
	}
	if v.Cause == mail.Silent && n.all.sent >= leastPackets && n.all.tooMany() {
		*v = Verdict{mail.Lossy, n.all.text()} // now the cause of the stall is known
	}
	n.clean = count{}
	return false
}
