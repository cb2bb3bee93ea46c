package sim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/linkstate"
)

var (
	seeds = flag.Int("seeds", 2000, "how many seeds to simulate")
	first = flag.Uint64("first-seed", 1, "the first of them")
)

// config draws the shape of a world from its seed.
func config(seed uint64) Config {
	r := rand.New(rand.NewPCG(seed, 42))
	return Config{
		Seed:      seed,
		Groups:    2 + r.IntN(5),
		Servers:   1 + r.IntN(4),
		Extra:     r.IntN(6),
		Delay:     time.Duration(1+r.IntN(100)) * time.Millisecond,
		Loss:      []float64{0, 0.01, 0.1}[r.IntN(3)],
		Duplicate: []float64{0, 0.1}[r.IntN(2)],
		Timings: linkstate.Timings{
			Keepalive: time.Second, SuspectAfter: 4 * time.Second,
			RefuteWithin: 2 * time.Second, AntiEntropy: 10 * time.Second,
		},
		Detection: linkstate.Detection{
			GlitchRetries: r.IntN(3), GlitchInterval: 2 * time.Second, ProbeInterval: 3 * time.Second,
			IdleProbe: []time.Duration{0, 0, 5 * time.Second}[r.IntN(3)],
			Damping:   linkstate.Damping{Suppress: []float64{0, 1500}[r.IntN(2)]},
		},
	}
}

// quiet is enough for the longest patience (sixteen times SuspectAfter, with
// someone who was wrongly accused before), refuting, and a round of anti-entropy;
// and for the longest damping, 45 s.
const quiet = 80 * time.Second

// settle waits for agreement, in one world of eight for all of the quiet time: what
// was agreed must not be undone later. Two members that cannot reach each other
// suspect each other again, once in sixteen times SuspectAfter, and are refuted at
// once; who looks in that moment looks once more.
func settle(w *World, seed uint64) error {
	if seed%8 != 0 {
		return w.Settle(quiet)
	}
	if err := w.Run(quiet); err != nil {
		return err
	}
	return w.Settle(12 * time.Second)
}

func simulate(seed uint64) error {
	w := New(config(seed))
	for range 25 {
		if err := w.Run(w.upTo(4 * time.Second)); err != nil {
			return err
		}
		w.Trouble()
	}
	w.Calm()
	w.Heal()
	if seed%2 == 0 {
		w.Split()
		if err := settle(w, seed); err != nil {
			return fmt.Errorf("while split: %w", err)
		}
		w.Heal()
	}
	return settle(w, seed)
}

func TestSeeds(t *testing.T) { each(t, *seeds, simulate) }

// each runs a simulation with so many seeds.
func each(t *testing.T, seeds int, simulate func(seed uint64) error) {
	const workers = 4
	name := t.Name()
	for worker := range uint64(workers) {
		t.Run(fmt.Sprint(worker), func(t *testing.T) {
			t.Parallel()
			for i := worker; i < uint64(testsize.Cases(seeds)); i += workers {
				if err := simulate(*first + i); err != nil {
					t.Errorf("%v\nagain: go test ./linkstate/sim -run %s -seeds 1 -first-seed %d", err, name, *first+i)
					return
				}
			}
		})
	}
}

// A seed in a failure is worth nothing if the run cannot be repeated.
func TestSameSeedSameRun(t *testing.T) {
	run := func() []string {
		w := New(config(7))
		for range 10 {
			if err := w.Run(w.upTo(4 * time.Second)); err != nil {
				t.Fatal(err)
			}
			w.Trouble()
		}
		return w.trace
	}
	a, b := run(), run()
	if len(a) == 0 || !slices.Equal(a, b) {
		t.Errorf("two runs of one seed differ: %d and %d lines", len(a), len(b))
	}
}

// The rules themselves must be able to fail.
func TestRulesCatchLies(t *testing.T) {
	w := New(config(3))
	if err := w.Run(quiet); err != nil {
		t.Fatal(err)
	}
	w.Calm()
	if err := w.Run(quiet); err != nil {
		t.Fatal(err)
	}
	if err := w.Agreed(); err != nil {
		t.Fatal(err)
	}
	n, other := w.nodes[0], w.nodes[1]
	lie := *n.machine.Table().Get(other.server)
	lie.Incarnation += 100
	n.checkRecord(nil, &lie)
	if w.err == nil {
		t.Error("an incarnation that its owner never had is believed")
	}
	w.err = nil
	old := lie
	old.Incarnation -= 200
	n.checkRecord(&lie, &old)
	if w.err == nil {
		t.Error("an older record may replace a newer one")
	}
	w.Crash(other.server, true)
	n.machine.Configure(linkstate.Members{Self: n.server, Servers: w.directory.Servers[:1]}, w.conf.Timings, n.clock())
	if err := w.Agreed(); err == nil {
		t.Error("a node that knows nobody agrees with all")
	}
}
