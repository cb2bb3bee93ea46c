package console

import (
	"cmp"
	"slices"
)

// narrowMap is the map for a phone, on which the picture would be too small to read. The sites stand
// below each other, each with the arrows that leave it.
type narrowMap struct {
	Sites []*narrowSite
	More  int
}

type narrowSite struct {
	*siteBox
	Arrows []narrowArrow
	More   int
	weight int
}

type narrowArrow struct {
	*lane
	Tag  tag
	Exit *exitBox // nil for an arrow to a site
}

// arrowsListed bounds the arrows of a site. The table of connectors has all.
const arrowsListed = 12

// Narrow begins with the sites and arrows that answer the page's question, and continues with those in trouble.
func (p *picture) Narrow() (m narrowMap) {
	sites := map[string]*narrowSite{}
	for _, s := range p.Sites {
		sites[s.Group] = &narrowSite{siteBox: s, weight: weight(s.Emphasis, s.State)}
		m.Sites = append(m.Sites, sites[s.Group])
	}
	for l := range p.lanes {
		s := sites[l.From]
		s.Arrows = append(s.Arrows, narrowArrow{l, (&line{Lanes: []*lane{l}}).Tag(), p.exit(l)})
		s.weight = max(s.weight, weight(l.Emphasis, l.State))
	}
	slices.SortStableFunc(m.Sites, func(a, b *narrowSite) int { return b.weight - a.weight })
	m.Sites, m.More = firstRows(m.Sites, mapRows)
	for _, s := range m.Sites {
		slices.SortStableFunc(s.Arrows, func(a, b narrowArrow) int {
			return cmp.Or(weight(b.Emphasis, b.State)-weight(a.Emphasis, a.State), cmp.Compare(a.To, b.To))
		})
		s.Arrows, s.More = firstRows(s.Arrows, arrowsListed)
	}
	return m
}

func weight(emphasis string, s state) int { return 10*strength(emphasis) + gravity(s) }

func firstRows[T any](all []T, most int) (first []T, more int) {
	return all[:min(len(all), most)], max(len(all)-most, 0)
}
