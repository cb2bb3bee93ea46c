package draw

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Plan gives every part of a live map its place, in pixels. It depends only on the map's [Outline],
// so nothing moves when a state, a cost or the load changes.
type Plan struct {
	Width, Height int
	// Compact is set for a large organisation, whose boxes have room for their names only.
	Compact bool
	Boxes   []Box
	Links   []Link
	heads   []point // the middles of all arrowheads
}

// Box is a routing group, or the place outside to which a connector leads.
type Box struct {
	Group, Connector string // one of them is set
	Title            string // shortened to fit, like the next two
	Host, Spaces     string // of a place outside
	X, Y, W, H       int
}

// Link is a connector together with the connector that leads back, if there is one.
type Link struct {
	Lanes []Lane
	line  curve // between its lanes
}

// Lane is one direction of a link.
type Lane struct {
	Connector string
	From, To  string // routing groups; To is empty for a lane that leads outside
	Path      string // the data of an SVG path
	Tip       string // the SVG transform of an arrowhead that points along the x axis
}

// Measures of a group's box, which a front end needs to fill it.
const (
	BoxHead     = 40 // the height of the title
	BoxRow      = 24 // the height of a server's row
	BoxRows     = 6  // the most rows that a box has
	compactFrom = 13 // boxes
	nameLength  = 24
	titleWidth  = 9 // of one bold letter
	wordWidth   = 7 // of one small letter
	// compactHeight has room for two lines.
	compactHeight = 40
)

// Outline returns the parts of a map that decide its plan, in a fixed order.
func Outline(m *topologyv1.ShowResponse) *topologyv1.ShowResponse {
	o := &topologyv1.ShowResponse{}
	for _, g := range m.GetGroups() {
		group := &topologyv1.Group{Name: g.GetName()}
		for _, s := range g.GetServers() {
			group.Servers = append(group.Servers, &topologyv1.Server{Name: s.GetName()})
		}
		o.Groups = append(o.Groups, group)
	}
	for _, k := range m.GetConnectors() {
		c := &topologyv1.Connector{Name: k.GetName(), Kind: k.GetKind(), SourceGroup: k.GetSourceGroup(), TargetGroup: k.GetTargetGroup(),
			SmartHosts: k.GetSmartHosts(), NextHops: k.GetNextHops()}
		for _, space := range k.GetAddressSpaces() {
			c.AddressSpaces = append(c.AddressSpaces, Pattern(space))
		}
		o.Connectors = append(o.Connectors, c)
	}
	slices.SortFunc(o.Groups, func(a, b *topologyv1.Group) int { return cmp.Compare(a.GetName(), b.GetName()) })
	slices.SortFunc(o.Connectors, func(a, b *topologyv1.Connector) int {
		return cmp.Or(cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetTargetGroup(), b.GetTargetGroup()))
	})
	return o
}

// NewPlan lays a map out for a screen that is wider than high.
func NewPlan(m *topologyv1.ShowResponse) *Plan {
	c := newChart(Outline(m))
	plan := &Plan{Compact: len(c.nodes) >= compactFrom}
	if len(c.nodes) == 0 {
		return plan
	}
	p := &picture{chart: c}
	for i := range c.nodes {
		b := c.nodes[i].box(plan.Compact)
		plan.Boxes = append(plan.Boxes, b)
		p.boxes = append(p.boxes, rect{w: float64(b.W) / 2, h: float64(b.H) / 2})
	}
	p.layOut(plan.Compact)
	links := p.links(plan.Compact)
	size := p.frame()
	plan.Width, plan.Height = int(size.x), int(size.y)
	for i, r := range p.boxes {
		plan.Boxes[i].X, plan.Boxes[i].Y = int(r.mid.x-r.w), int(r.mid.y-r.h)
	}
	for _, edges := range links {
		plan.addLink(p, edges)
	}
	return plan
}

// layOut gives the boxes of a plan their places.
func (p *picture) layOut(compact bool) {
	if len(p.nodes) > tiledFrom {
		p.tile()
		return
	}
	at := p.arrange()
	if compact {
		at = level(at)
		p.settle(at, stretch(at), point{26, 30}, point{104, 76})
		return
	}
	for i := range p.edges {
		if e := &p.edges[i]; !p.inside(e) {
			at[e.to] = between(at[e.from], at[e.to], 0.65) // a place outside has a small box
		}
	}
	unit := point{420, 265}
	if len(p.nodes) > 5 {
		unit = point{320, 205}
	}
	p.settle(level(at), unit, point{gap, gap}, point{gapX, gapY})
}

// Badge is a label on a link. X and Y are its middle.
type Badge struct {
	Link, W, H int
	X, Y       int
	Placed     bool
}

// Place gives the badges their places, in their order. Their sizes depend on the state, so they are no part of the plan.
// A badge is not placed if it would hide a box, an arrowhead or an earlier badge wherever it stood.
func (plan *Plan) Place(badges []Badge) {
	area := func(x, y, w, h int) rect {
		half := point{float64(w) / 2, float64(h) / 2}
		return rect{half.plus(point{float64(x), float64(y)}), half.x, half.y}
	}
	var boxes []rect
	for _, b := range plan.Boxes {
		boxes = append(boxes, area(b.X, b.Y, b.W, b.H))
	}
	var lines []curve
	for _, l := range plan.Links {
		lines = append(lines, l.line)
	}
	b := newBoard(boxes, plan.heads, lines)
	for i := range badges {
		badge := &badges[i]
		r, placed := b.place(area(0, 0, badge.W, badge.H), badge.Link, lines[badge.Link], area(1, 1, plan.Width-2, plan.Height-2))
		badge.X, badge.Y, badge.Placed = int(math.Round(r.mid.x)), int(math.Round(r.mid.y)), placed
	}
}

// box names a node and gives it its size. A server's row, and the second line of a compact box, have room for the longest state.
func (n *node) box(compact bool) Box {
	width := func(s string, letter float64) int { return int(float64(utf8.RuneCountInString(s)) * letter) }
	if n.group == nil {
		name, host := exitName(n.connector)
		spaces, _ := Spaces(n.connector)
		b := Box{Connector: n.connector.GetName(), Title: Shorten(name), Host: host, Spaces: "for " + firstOf(spaces), H: 66}
		b.W = max(width(b.Title, titleWidth), width(b.Host, wordWidth), width(b.Spaces, wordWidth)) + 40
		if compact {
			b.W, b.H = max(width(b.Title, charWidth+0.8), width(b.Host, wordWidth))+32, compactHeight
		}
		return b
	}
	b := Box{Group: n.group.GetName(), Title: Shorten(n.group.GetName()), H: compactHeight}
	if compact {
		b.W = max(width(b.Title, charWidth+0.8), 76) + 36
		return b
	}
	servers := n.group.GetServers()
	b.W = max(172, width(b.Title, titleWidth)+100)
	b.H = BoxHead + min(max(len(servers), 1), BoxRows)*BoxRow + 12
	for _, s := range servers {
		b.W = max(b.W, width(Shorten(s.GetName()), charWidth)+110)
	}
	return b
}

// level turns a layout so that its longest extent is horizontal.
func level(at []point) []point {
	var mid point
	for _, p := range at {
		mid = mid.plus(p.times(1 / float64(len(at))))
	}
	var xx, yy, xy float64
	for _, p := range at {
		d := p.minus(mid)
		xx = xx + d.x*d.x
		yy = yy + d.y*d.y
		xy = xy + d.x*d.y
	}
	sin, cos := math.Sincos(math.Atan2(2*xy, xx-yy) / 2)
	for i, p := range at {
		d := p.minus(mid)
		at[i] = point{d.x*cos + d.y*sin, d.y*cos - d.x*sin}
	}
	return at
}

// stretch returns the length of an edge with which a large layout fills a screen.
func stretch(at []point) point {
	low, high := bounds(at)
	size := high.minus(low)
	room := math.Sqrt(float64(len(at)))
	return point{min(250*room/max(size.x, 1), 320), min(135*room/max(size.y, 1), 200)}
}

func bounds(at []point) (low, high point) {
	low, high = at[0], at[0]
	for _, q := range at {
		low = point{min(low.x, q.x), min(low.y, q.y)}
		high = point{max(high.x, q.x), max(high.y, q.y)}
	}
	return low, high
}

// links pairs each edge with one that leads back, and finds a curve for the first of each pair.
func (p *picture) links(compact bool) (links [][]int) {
	p.arrows, p.drawn = make([]curve, len(p.edges)), make([]bool, len(p.edges))
	p.pair = slices.Repeat([]int{-1}, len(p.edges))
	tries := straight[:]
	if p.crowded() {
		tries = tries[:1]
	} else if compact {
		tries = tries[:7] // among many boxes, a wide bend confuses more than a line behind a box
	}
	single := map[[2]int][]int{}
	parallel := map[[2]int]int{}
	for i, e := range p.edges {
		if back := [2]int{e.to, e.from}; len(single[back]) > 0 {
			links[single[back][0]] = append(links[single[back][0]], i)
			single[back] = single[back][1:]
			continue
		}
		forth := [2]int{e.from, e.to}
		ends := [2]int{min(e.from, e.to), max(e.from, e.to)}
		single[forth] = append(single[forth], len(links))
		links = append(links, []int{i})
		p.arrows[i], p.drawn[i] = route(p.boxes, ends[0], ends[1], parallel[ends], tries)
		parallel[ends]++
		if forth != ends {
			p.arrows[i] = p.arrows[i].reversed()
		}
	}
	return links
}

// frame moves the boxes and curves so that they begin at the border, and returns the size of it all.
func (p *picture) frame() point {
	var at []point
	for _, b := range p.boxes {
		at = append(at, b.mid.minus(point{b.w, b.h}), b.mid.plus(point{b.w, b.h}))
	}
	for i, k := range p.arrows {
		if p.drawn[i] {
			at = append(at, k.at(0.25), k.at(0.5), k.at(0.75))
		}
	}
	low, high := bounds(at)
	shift := point{border, border}.minus(low)
	for i := range p.boxes {
		p.boxes[i].mid = p.boxes[i].mid.plus(shift)
	}
	for i, k := range p.arrows {
		p.arrows[i] = k.moved(shift)
	}
	return high.plus(shift).plus(point{border, border})
}

// addLink draws the lanes of a link side by side.
func (plan *Plan) addLink(p *picture, edges []int) {
	k := p.arrows[edges[0]]
	apart, tip := 6.5, 12.0
	if plan.Compact {
		apart, tip = 3.5, 7
	}
	l := Link{line: k}
	for _, i := range edges {
		e := p.edges[i]
		lane := k
		length := max(k.c.minus(k.a).length(), 1)
		if len(edges) == 2 {
			lane = k.beside(apart)
		}
		lane = lane.cut(min(tip/3/length, 0.2), max(1-tip/length, 0.6))
		ahead := lane.ahead(1)
		plan.heads = append(plan.heads, lane.c.plus(ahead.times(2.5)))
		l.Lanes = append(l.Lanes, Lane{
			Connector: e.connector.GetName(), From: p.nodes[e.from].group.GetName(), To: p.nodes[e.to].group.GetName(),
			Path: fmt.Sprintf("M%.1f,%.1f Q%.1f,%.1f %.1f,%.1f", lane.a.x, lane.a.y, lane.b.x, lane.b.y, lane.c.x, lane.c.y),
			Tip:  fmt.Sprintf("translate(%.1f %.1f) rotate(%.0f)", lane.c.x, lane.c.y, math.Atan2(ahead.y, ahead.x)*180/math.Pi),
		})
		k = k.reversed()
	}
	plan.Links = append(plan.Links, l)
}

// beside is the curve that runs at a distance to the right of this one.
func (k curve) beside(distance float64) curve {
	first, last := k.ahead(0).right(), k.ahead(1).right()
	corner := first.plus(last).times(1 / max(1+first.x*last.x+first.y*last.y, 0.5))
	return curve{k.a.plus(first.times(distance)), k.b.plus(corner.times(distance)), k.c.plus(last.times(distance))}
}

func (k curve) reversed() curve { return curve{k.c, k.b, k.a} }

func (k curve) moved(by point) curve { return curve{k.a.plus(by), k.b.plus(by), k.c.plus(by)} }
