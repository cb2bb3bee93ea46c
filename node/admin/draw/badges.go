package draw

import (
	"iter"
	"math"
)

// headRoom is half the side of the square that the largest arrowhead needs, whichever way it points.
const headRoom = 10

// A badge stands at one of badgeSteps places on each side of its arrow's middle, up to badgeReach from it as a part of the length.
const (
	badgeSteps = 12
	badgeReach = 0.46
)

// board finds places for the badges of arrows. A badge never covers a box, an arrowhead or another badge.
// It covers a piece of another arrow's line only if it has no other place.
type board struct {
	taken, lines cells
}

// newBoard takes the boxes, the middles of the arrowheads, and the lines by the number of their arrow.
func newBoard(boxes []rect, heads []point, lines []curve) *board {
	b := &board{cells{}, cells{}}
	for _, box := range boxes {
		b.taken.add(box, nobody)
	}
	for _, head := range heads {
		b.taken.add(rect{head, headRoom, headRoom}, nobody)
	}
	if len(lines) > manyEdges {
		return b // lines are everywhere
	}
	for arrow, k := range lines {
		for s := range samples + 1 {
			b.lines.add(rect{k.at(float64(s) / samples), 3, 3}, arrow)
		}
	}
	return b
}

// place puts a badge of the given size at an arrow, inside a frame. It reports false if there is no room.
func (b *board) place(badge rect, arrow int, k curve, frame rect) (rect, bool) {
	var best rect
	for badge.mid = range placesAt(k, badge) {
		x, y := badge.overlap(frame)
		spaced := rect{badge.mid, badge.w + 2, badge.h + 2}
		if x < 2*badge.w || y < 2*badge.h || b.taken.covered(spaced, arrow) {
			continue
		}
		if !b.lines.covered(badge, arrow) {
			best = badge
			break
		}
		if best.w == 0 {
			best = badge
		}
	}
	if best.w > 0 {
		b.taken.add(best, nobody)
	}
	return best, best.w > 0
}

// placesAt gives the places for the middle of a badge, the best first: on the line from its middle outwards, and then beside it.
func placesAt(k curve, badge rect) iter.Seq[point] {
	return func(yield func(point) bool) {
		for _, off := range [...]float64{0, 0.7, -0.7, 1.1, -1.1, 1.6, -1.6, 2.2, -2.2} {
			for step := range 2*badgeSteps + 1 {
				t := 0.5 + float64((step+1)/2)*(1-2*float64(step%2))*badgeReach/badgeSteps
				aside := k.ahead(t).right()
				touching := math.Abs(aside.x)*badge.w + math.Abs(aside.y)*badge.h // from this distance, the badge just touches the line
				if !yield(k.at(t).plus(aside.times(off * touching))) {
					return
				}
			}
		}
	}
}

// cells keeps rectangles by the squares of a grid that they reach into, so that a search looks only at its neighbourhood.
type cells map[[2]int][]owned

// owned is a rectangle with the number of its arrow.
type owned struct {
	rect
	arrow int
}

const (
	cellSide = 96
	nobody   = -1
)

func squaresOf(r rect) iter.Seq[[2]int] {
	square := func(f float64) int { return int(math.Floor(f / cellSide)) }
	return func(yield func([2]int) bool) {
		for x := square(r.mid.x - r.w); x <= square(r.mid.x+r.w); x++ {
			for y := square(r.mid.y - r.h); y <= square(r.mid.y+r.h); y++ {
				if !yield([2]int{x, y}) {
					return
				}
			}
		}
	}
}

func (c cells) add(r rect, arrow int) {
	for square := range squaresOf(r) {
		c[square] = append(c[square], owned{r, arrow})
	}
}

// covered reports whether r lies over a rectangle that does not belong to the arrow.
func (c cells) covered(r rect, arrow int) bool {
	for square := range squaresOf(r) {
		for _, other := range c[square] {
			if x, y := r.overlap(other.rect); x > 0 && y > 0 && other.arrow != arrow {
				return true
			}
		}
	}
	return false
}
