package draw

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/postroad/postroad/internal/testsize"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// randomSites has joined sites, further and parallel links, exits, and failures.
func randomSites(r *rand.Rand, sites int) *topologyv1.ShowResponse {
	m := &topologyv1.ShowResponse{}
	for i := range sites {
		name := fmt.Sprint("site", i)
		m.Groups = append(m.Groups, group(name, []string{name + "-1", name + "-2 down", name + "-3"}[:1+r.IntN(3)]...))
		for range min(i, 1+r.IntN(3)/2) {
			m.Connectors = append(m.Connectors, both(fmt.Sprint("site", r.IntN(i)), name, 1+r.Int32N(100))...)
		}
		if r.IntN(3) == 0 {
			m.Connectors = append(m.Connectors, exit("out-"+name, name, "SMTP:*;1"))
		}
	}
	for _, k := range m.Connectors {
		if r.IntN(6) == 0 {
			k.Up, k.Queued = false, r.Int64N(3)*r.Int64N(5000)
		}
	}
	return m
}

func TestNoLabelOfTheSVGHidesAnArrowheadABoxOrALabel(t *testing.T) {
	for seed := range uint64(testsize.Cases(200)) {
		r := rand.New(rand.NewPCG(seed, 2))
		p := newPicture(newChart(randomSites(r, 1+r.IntN(20))))
		hidden := p.boxes
		for _, k := range p.arrows {
			// The marker is 8 strokes of 1.6 long, and ends just beyond the line.
			ahead := k.c.minus(k.b).times(1 / k.c.minus(k.b).length())
			aside := point{-ahead.y, ahead.x}.times(5.2)
			base := k.c.minus(ahead.times(11.6))
			for _, corner := range []point{k.c.plus(ahead.times(1.3)), base.plus(aside), base.minus(aside)} {
				hidden = append(hidden, rect{corner, 0.1, 0.1})
			}
		}
		for i, label := range p.labels {
			name := p.edges[i].connector.GetName()
			if label.w == 0 {
				if len(p.label(&p.edges[i])) > 0 && !p.second(i) {
					t.Errorf("seed %d: %s has no label", seed, name)
				}
				continue
			}
			for _, other := range hidden {
				if x, y := label.overlap(other); x > 0 && y > 0 {
					t.Errorf("seed %d: the label of %s hides %.0f", seed, name, other)
				}
			}
			hidden = append(hidden, label)
		}
	}
}
