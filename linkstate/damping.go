package linkstate

import (
	"math"
	"time"
)

// Damping keeps a connector that goes up and down again and again out of use
// until it has been quiet for a while, so that one bad line does not move the
// mail and the tables of the whole organisation back and forth.
//
// Each change from up to down adds Penalty to a sum, which halves every HalfLife. When the sum reaches
// Suppress, the connector stays down, even if it works, until the sum has decayed to Reuse. It is then
// probed, and is up at the first success. Flaps during a suppression extend it, but the new end is
// published only when the published end has come. They therefore cost at most one record for each
// suppression. The sum is bounded, so that no connector is suppressed for longer than Maximum after its
// last change.
//
// The default times are multiples of the probe interval. With the defaults of Detection, the half-life is
// 5 minutes and a suppression lasts at most 15 minutes. It takes at least four changes within some minutes
// to cause one.
type Damping struct {
	Disabled bool
	Penalty  float64       // of one change; zero: 1000
	Suppress float64       // zero: 3000
	Reuse    float64       // below Suppress; zero: 1000
	HalfLife time.Duration // zero: 5 probe intervals
	Maximum  time.Duration // zero: 3 half-lives
}

// Defaults of Damping.
const (
	DefaultPenalty  = 1000
	DefaultSuppress = 3000
	DefaultReuse    = 1000
	// DefaultHalfLife is counted in probe intervals, DefaultMaximum in half-lives.
	DefaultHalfLife = 5
	DefaultMaximum  = 3
)

func (d Damping) withDefaults(probe time.Duration) Damping {
	for _, v := range []struct {
		v   *float64
		def float64
	}{{&d.Penalty, DefaultPenalty}, {&d.Suppress, DefaultSuppress}, {&d.Reuse, DefaultReuse}} {
		if !(*v.v > 0) {
			*v.v = v.def
		}
	}
	if d.HalfLife <= 0 {
		d.HalfLife = DefaultHalfLife * probe
	}
	if d.Maximum <= 0 {
		d.Maximum = DefaultMaximum * d.HalfLife
	}
	d.Reuse = min(d.Reuse, d.Suppress)
	return d
}

// flaps is the damping state of one connector.
type flaps struct {
	penalty   float64   // the sum of the penalties at the time at
	at        time.Time // the last change to down
	until     time.Time // suppressed until then; zero: not suppressed
	published time.Time // the value of until in this server's record
}

// note counts one change from up to down.
func (f *flaps) note(d Damping, now time.Time) {
	if d.Disabled {
		*f = flaps{}
		return
	}
	if !f.at.IsZero() {
		f.penalty *= math.Exp2(-float64(now.Sub(f.at)) / float64(d.HalfLife))
	}
	ceiling := max(d.Suppress, d.Reuse*math.Exp2(float64(d.Maximum)/float64(d.HalfLife)))
	f.penalty = min(f.penalty+d.Penalty, ceiling)
	f.at = now
	if f.penalty >= d.Suppress || f.suppressed(now) && f.penalty > d.Reuse {
		wait := d.Maximum
		// Compared as a float: the time to decay may be more than a Duration holds.
		if decay := math.Log2(f.penalty/d.Reuse) * float64(d.HalfLife); decay < float64(d.Maximum) {
			wait = time.Duration(decay).Truncate(time.Millisecond)
		}
		f.until = now.Add(wait)
	}
}

// suppressed says whether the connector has to stay down at this time.
func (f *flaps) suppressed(now time.Time) bool { return now.Before(f.until) }

// publish puts the current end of the suppression into the next record.
func (f *flaps) publish() { f.published = f.until }

// overdue reports whether the published end of the suppression has passed and differs from the true one.
func (f *flaps) overdue(now time.Time) bool {
	return !f.published.Equal(f.until) && !now.Before(f.published)
}

// free ends the suppression; the penalty stays.
func (f *flaps) free() { f.until, f.published = time.Time{}, time.Time{} }

// millis returns the published end in Unix milliseconds, or 0 if the connector is not suppressed.
func (f *flaps) millis() int64 {
	if f.published.IsZero() {
		return 0
	}
	return f.published.UnixMilli()
}

// restore shortens or ends a running suppression that new settings no longer allow.
func (f *flaps) restore(d Damping, now time.Time) {
	switch {
	case d.Disabled:
		*f = flaps{}
	case f.until.After(now.Add(d.Maximum)):
		f.until = now.Add(d.Maximum)
		f.publish()
	}
}
