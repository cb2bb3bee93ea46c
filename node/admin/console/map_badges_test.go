package console

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/authority/trust"
)

// randomMap has joined sites, further and parallel links, exits, and failures.
func randomMap(r *rand.Rand, sites int) testMap {
	m := threeSiteMap()
	m.Groups, m.Connectors = nil, nil
	site := func(i int) string { return m.Groups[i].GetName() }
	for i := range sites {
		m.site(fmt.Sprint(strings.Repeat("site", 1+r.IntN(3)), i), 1+r.IntN(4))
		if i > 0 {
			m.link(site(r.IntN(i)), site(i), 1+r.Int32N(100), r.Int64N(5000))
		}
		if i > 1 && r.IntN(3) == 0 {
			m.link(site(r.IntN(i)), site(i), 1+r.Int32N(100), 0)
		}
		if r.IntN(5) == 0 {
			m.Groups[i].Servers[0].State = "down"
		}
	}
	for range 1 + r.IntN(4) {
		m.exit("out", site(r.IntN(sites)), "SMTP:*;1")
	}
	for i, k := range m.Connectors {
		k.Name += fmt.Sprint("-", i)
		if r.IntN(6) == 0 {
			k.Up, k.Queued = false, r.Int64N(3)*r.Int64N(5000)
		}
	}
	return m
}

// area is a rectangle on the page.
type area struct{ left, top, right, bottom float64 }

func (a area) covers(b area) bool {
	return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom
}

// numbersIn returns the groups of each match as numbers. A group that did not match is 0.
func numbersIn(page, pattern string) (all [][]float64) {
	for _, match := range regexp.MustCompile(strings.ReplaceAll(pattern, "#", `(-?[\d.]+)`)).FindAllStringSubmatch(page, -1) {
		var numbers []float64
		for _, text := range match[1:] {
			n, _ := strconv.ParseFloat(text, 64)
			numbers = append(numbers, n)
		}
		all = append(all, numbers)
	}
	return all
}

// shapesIn reads the geometry from the page, as a browser would.
func shapesIn(page string) (boxes, heads, badges []area) {
	for _, n := range numbersIn(page, `translate\(# #\)"><title>[^<]*</title>\s*<rect width="#" height="#"`) {
		boxes = append(boxes, area{n[0], n[1], n[0] + n[2], n[1] + n[3]})
	}
	for _, n := range numbersIn(page, `d="M-3-6 9 0-3 6z" transform="translate\(# #\) rotate\(#\) scale\(#\)"`) {
		sin, cos := math.Sincos(n[2] * math.Pi / 180)
		head := area{n[0], n[1], n[0], n[1]}
		for _, c := range [][2]float64{{-3, -6}, {9, 0}, {-3, 6}} {
			x, y := n[0]+n[3]*(c[0]*cos-c[1]*sin), n[1]+n[3]*(c[0]*sin+c[1]*cos)
			head = area{min(head.left, x), min(head.top, y), max(head.right, x), max(head.bottom, y)}
		}
		heads = append(heads, head)
	}
	for _, n := range numbersIn(page, `translate\(# #\)"><title>[^<]*</title><g class="tag[^>]*><rect x="#" y="#" width="#" height="#"`) {
		badges = append(badges, area{n[0] + n[2], n[1] + n[3], n[0] + n[2] + n[4], n[1] + n[3] + n[5]})
	}
	return boxes, heads, badges
}

func TestNoBadgeHidesAnArrowheadABoxOrABadge(t *testing.T) {
	for seed := range uint64(testsize.Cases(200)) {
		r := rand.New(rand.NewPCG(seed, 1))
		sites := 1 + r.IntN([]int{4, 12, 12, 40}[seed%4])
		m := randomMap(r, sites)
		page := newRig(t, mapFake(m)).get(trust.RoleViewer, "/map").is(200).body
		boxes, heads, badges := shapesIn(page)
		if len(boxes) <= sites || len(heads) != len(m.Connectors) || len(badges) != strings.Count(page, `<g class="tag`) {
			t.Errorf("seed %d: found %d boxes, %d arrowheads and %d badges", seed, len(boxes), len(heads), len(badges))
		}
		size := numbersIn(page, `viewBox="0 0 # #" width`)[0]
		for i, badge := range badges {
			if badge.left < 0 || badge.top < 0 || badge.right > size[0] || badge.bottom > size[1] {
				t.Errorf("seed %d: the badge %v is cut off", seed, badge)
			}
			for what, list := range map[string][]area{"box": boxes, "arrowhead": heads, "badge": badges[:i]} {
				for _, other := range list {
					if badge.covers(other) {
						t.Errorf("seed %d: the badge %v hides the %s %.0f", seed, badge, what, other)
					}
				}
			}
		}
		// Leaving badges out would satisfy the rest.
		links := (len(m.Connectors) + len(boxes) - sites) / 2
		if len(badges) < links*9/10 || sites <= 12 && len(badges) < links {
			t.Errorf("seed %d: %d sites with %d links have only %d badges", seed, sites, links, len(badges))
		}
	}
}
