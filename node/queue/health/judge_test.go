package health

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

const epoch = int64(1e12)

func address(s string) mail.Address {
	local, domain, _ := strings.Cut(s, "@")
	return mail.Address{Local: local, Domain: domain}
}

// court runs a judge in virtual time, and answers its trials.
type court struct {
	Judge
	now        int64
	fault      *Verdict  // what trials find
	line       mail.Line // what padded trials measure
	unanswered bool
	trials     []Wanted
	changes    []string // "seconds cause"
	last       mail.Degradation
}

func newCourt() *court { return &court{now: epoch, line: mail.Line{Sent: 40}} }

func (c *court) note() {
	if cause := c.Verdict().Cause; cause != c.last {
		c.last = cause
		names := []string{"sound", "refusing", "silent", "lossy", "deferring", "hanging", "trial", "mute", "forbidden"}
		c.changes = append(c.changes, fmt.Sprint(float64(c.now-epoch)/1000, " ", names[cause]))
	}
}

func (c *court) pass(d time.Duration) {
	c.note()
	end := c.now + d.Milliseconds()
	for at := c.Next(); at != 0 && at <= end; at = c.Next() {
		c.now = max(c.now, at)
		if w, ok := c.Tick(c.unanswered, c.now); ok {
			c.trials = append(c.trials, w)
			c.Tried(c.fault, c.line, c.now)
		}
		c.note()
	}
	c.now = end
}

func (c *court) defers(to string) {
	c.Deferred(Deferral{Message: mail.ID{to[0]}, To: address(to), Reason: "451 4.3.0 error"}, c.now)
}

func (c *court) takes() { c.Took(c.now) }

func TestVerdicts(t *testing.T) {
	trouble := &Verdict{mail.Deferring, "451 4.3.0 error"}
	for name, c := range map[string]struct {
		story func(*court)
		want  string
	}{
		"a restart of the host": {func(c *court) { c.Failed("refused", c.now); c.pass(time.Second); c.takes() }, ""},
		"connections fail for a second": {func(c *court) {
			c.Failed("refused", c.now)
			c.pass(time.Second)
			c.Failed("refused", c.now)
		}, "1 refusing, 11 sound"},
		"one failure, and no retry": {func(c *court) {
			c.fault = &Verdict{mail.Refusing, "421"}
			c.Failed("421", c.now)
			c.pass(time.Minute)
			c.fault = nil
		}, "2.5 refusing, 66.5 sound"},
		"other mail between them":       {func(c *court) { c.defers("a@x"); c.takes(); c.defers("b@y") }, ""},
		"greylisting between them":      {func(c *court) { c.defers("a@x"); c.Answered(c.now); c.defers("b@y") }, ""},
		"one message after its end":     {func(c *court) { c.defers("a@x"); c.pass(time.Second); c.defers("a@x") }, ""},
		"two recipients of one message": {func(c *court) { c.defers("a@x"); c.defers("a@y") }, ""},
		"two messages after the end":    {func(c *court) { c.defers("a@x"); c.defers("b@x"); c.pass(20 * time.Second); c.takes() }, "0 deferring, 10 trial, 20 sound"},
		"a stall":                       {func(c *court) { c.Stalled(Verdict{mail.Silent, "no progress"}, 3500, c.now) }, "0 silent, 10 sound"},
		"a stall beside a scan": {func(c *court) {
			c.Moved(c.now)
			c.pass(time.Second)
			c.Stalled(Verdict{mail.Silent, "no progress"}, 3500, c.now)
		}, ""},
		"another bridgehead is wrong": {func(c *court) { c.Warned(c.now) }, ""},
		"another bridgehead is right": {func(c *court) { c.fault = trouble; c.Warned(c.now); c.pass(time.Second); c.fault = nil }, "0 deferring, 10 sound"},
		"down overrides": {func(c *court) {
			c.Stalled(Verdict{mail.Silent, "no progress"}, 3500, c.now)
			c.pass(time.Second)
			c.Drop(c.now)
		}, "0 silent, 1 sound"},
		"a slow reply that comes": {func(c *court) {
			c.unanswered = true
			c.defers("a@x")
			c.defers("b@x")
			c.pass(30 * time.Second)
			c.unanswered = false
			c.takes()
		}, "0 deferring, 90 sound"},
		"no trial while an end is unanswered": {func(c *court) {
			c.unanswered = true
			c.defers("a@x")
			c.defers("b@x")
			c.pass(10 * time.Minute)
			c.unanswered = false
		}, "0 deferring, 660 trial, 1260 sound"},
	} {
		t.Run(name, func(t *testing.T) {
			court := newCourt()
			c.story(court)
			court.pass(time.Hour)
			if got := strings.Join(court.changes, ", "); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
			if court.Next() != 0 {
				t.Error("a sound link keeps a timer")
			}
		})
	}
}

func TestALinkRestsLongerAfterEachRelapse(t *testing.T) {
	c := newCourt()
	var rests []int64
	for c.now < epoch+3*60*minute {
		began := c.now
		c.Stalled(Verdict{mail.Silent, "no progress"}, 0, c.now)
		for c.Verdict().Cause != mail.Sound {
			c.pass(time.Second)
		}
		rests = append(rests, (c.now-began)/second)
	}
	if got, want := fmt.Sprint(rests), "[10 20 40 80 160 320 640 1280 1800 1800 1800 1800 1800]"; got != want {
		t.Errorf("it has rested for %s seconds, want %s", got, want)
	}
	c.pass(time.Hour)
	c.Stalled(Verdict{mail.Silent, "no progress"}, 0, c.now)
	c.pass(10 * time.Second)
	if c.Verdict().Cause != mail.Sound {
		t.Error("relapses still count after an hour of health")
	}
}

func TestTrialsAreRare(t *testing.T) {
	for pause, most := range map[int64]int{0: 66, 10 * minute: 6} {
		c := newCourt()
		c.LeastPause, c.fault = pause, &Verdict{mail.Deferring, "451"}
		c.takes()
		c.defers("a@x")
		c.defers("b@y")
		c.pass(time.Hour)
		if n := len(c.trials); n == 0 || n > most || len(c.changes) != 1 {
			t.Fatalf("%d trials in an hour, and changes %v", n, c.changes)
		}
	}
}

// lose draws the report of some packets.
func lose(r *rand.Rand, packets int, share float64) mail.Line {
	l := mail.Line{Sent: packets, Delay: 30 * time.Millisecond}
	for range packets {
		if r.Float64() < share {
			l.Lost++
		}
	}
	return l
}

// Each line carries half an hour of mail, as small messages every five seconds or as scans.
func TestOnlyALineThatKeepsLosingPacketsIsDegraded(t *testing.T) {
	const lines = 200
	for _, c := range []struct {
		share       float64
		packets     int
		every       time.Duration
		full, burst bool
		least, most int // degraded lines
		within      time.Duration
	}{
		{share: 0.01, packets: 8, every: 5 * time.Second},
		{share: 0.02, packets: 40, every: 250 * time.Millisecond, most: 2},
		{share: 0.3, packets: 40, every: 250 * time.Millisecond, full: true},
		{packets: 40, every: 250 * time.Millisecond, burst: true},
		{share: 0.1, packets: 40, every: 250 * time.Millisecond, least: lines, most: lines, within: 10 * time.Second},
		{share: 0.3, packets: 8, every: 5 * time.Second, least: lines, most: lines, within: time.Minute},
	} {
		degraded := 0
		for seed := range uint64(lines) {
			r := rand.New(rand.NewPCG(seed, 73))
			var j Judge
			for now := epoch; now < epoch+30*minute && !j.Verdict().Avoided(); now += c.every.Milliseconds() {
				l := lose(r, c.packets, c.share)
				if c.burst && now%(20*second) < second { // TCP overshoots when a scan begins
					l = lose(r, 4*c.packets, 0.4)
				}
				l.Full = c.full
				j.Measured(l, now)
				if j.Verdict().Avoided() && c.within > 0 && now-epoch > c.within.Milliseconds() {
					t.Errorf("%+v, seed %d: degraded only after %d s", c, seed, (now-epoch)/second)
				}
			}
			if j.Verdict().Avoided() {
				degraded++
			}
		}
		if degraded < c.least || degraded > c.most {
			t.Errorf("%+v: %d of %d lines are degraded", c, degraded, lines)
		}
	}
}

// The figures are those of real connections over a line with a round trip of 30 ms.
func TestAQueueIsToldFromLosses(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		line  mail.Line
		every int64
		lossy bool
	}{
		"a connection that opened on a full line": {mail.Line{Sent: 10, Lost: 2, Delay: 230 * ms, Least: 200 * ms}, 60, false},
		"a full line with a short buffer":         {mail.Line{Sent: 10, Lost: 2, Delay: 70 * ms, Least: 60 * ms}, 60, false},
		"a scan whose losses lengthen its trips":  {mail.Line{Sent: 16, Lost: 2, Delay: 60 * ms, Least: 30 * ms}, 250, true},
		"small messages whose losses do so":       {mail.Line{Sent: 3, Lost: 1, Delay: 80 * ms, Least: 30 * ms}, 5000, true},
		"a path that has become longer":           {mail.Line{Sent: 9, Lost: 3, Delay: 230 * ms, Least: 200 * ms}, 15000, true},
	} {
		var j Judge
		j.Measured(mail.Line{Sent: 10, Delay: 40 * ms, Least: 30 * ms}, epoch)
		for n := range int64(200) {
			j.Measured(c.line, epoch+(n+1)*c.every)
		}
		if j.Verdict().Avoided() != c.lossy {
			t.Errorf("%s: the verdict is %+v", name, j.Verdict())
		}
	}
}

func TestALossyLineReturnsOnlyWhenItsTrialsAreClean(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 73))
	c := newCourt()
	c.Stalled(Verdict{mail.Silent, "mail makes no progress"}, 0, c.now)
	for range 3600 {
		c.line = lose(r, 45, 0.3)
		c.pass(time.Second)
	}
	if v := c.Verdict(); len(c.changes) != 2 || !strings.HasPrefix(v.Reason, "loses ") || !c.trials[0].Padded {
		t.Fatalf("%+v after the changes %v", v, c.changes)
	}
	c.line = mail.Line{Sent: 45}
	c.pass(70 * time.Second)
	if c.Verdict().Cause != mail.Sound {
		t.Errorf("the line is well, and the changes are %v", c.changes)
	}
}
