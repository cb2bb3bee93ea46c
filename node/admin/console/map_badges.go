package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/postroad/postroad/node/admin/draw"
)

// tag is a label in the picture, which is drawn around its middle.
type tag struct {
	Text, Level, Emphasis string
	Below                 string // a second line
	Plain                 bool   // it only gives a cost
}

// Half is half the width of a tag.
func (t tag) Half() int { return max(utf8.RuneCountInString(t.Text), len(t.Below))*7/2 + 8 }

func (t tag) Width() int { return 2 * t.Half() }

func (t tag) Height() int {
	if t.Below != "" {
		return 34
	}
	return 20
}

// badge is the tag of a link at its place.
type badge struct {
	*line
	tag
	X, Y int
}

// Badges returns the tags for which the picture has room. Those that tell of trouble choose their places first.
func (p *picture) Badges() (badges []badge) {
	tags := make([]tag, len(p.Lines))
	var wanted []draw.Badge
	for i, l := range p.Lines {
		if tags[i] = l.Tag(); tags[i].Text != "" {
			wanted = append(wanted, draw.Badge{Link: i, W: tags[i].Width(), H: tags[i].Height()})
		}
	}
	slices.SortStableFunc(wanted, func(a, b draw.Badge) int {
		return cmp.Or(gravity(state{Level: tags[b.Link].Level})-gravity(state{Level: tags[a.Link].Level}), b.W*b.H-a.W*a.H)
	})
	p.Place(wanted)
	slices.SortFunc(wanted, func(a, b draw.Badge) int { return a.Link - b.Link })
	for _, b := range wanted {
		if b.Placed {
			badges = append(badges, badge{p.Lines[b.Link], tags[b.Link], b.X, b.Y})
		}
	}
	return badges
}

// backlog is the number of waiting messages from which a link that is up shows a warning. A busy link
// always has a few.
const backlog = 100

// Tag says the most important things about a link: its state, its waiting mail, and else its cost.
func (l *line) Tag() tag {
	var t tag
	var costs, words []string
	var waiting, gain int64
	worst := l.Lanes[0]
	for _, way := range l.Lanes {
		costs = append(costs, draw.Cost(way.facts, way.To))
		if gravity(way.State) > gravity(worst.State) {
			worst = way
		}
		waiting = waiting + way.facts.GetQueued()
		gain = gain + way.gain
		t.Emphasis = stronger(t.Emphasis, way.Emphasis)
	}
	if worst.State.Level != good {
		words = append(words, worst.State.Word)
		t.Level = worst.State.Level
	}
	if t.Level == "" && gain == 0 && waiting >= backlog {
		t.Level = warning
	}
	if gain != 0 && t.Level == "" {
		words = append(words, fmt.Sprintf("%+d a day", gain))
	} else if waiting > 0 {
		words = append(words, roundCount(waiting)+" queued")
	}
	if len(words) == 0 {
		t.Text = strings.Join(slices.Compact(costs), " / ")
		t.Plain = true
	} else {
		t.Text = words[0]
		t.Below = strings.Join(words[1:], " ")
	}
	return t
}

// roundCount keeps a number short enough for a tag. The table has the exact number.
func roundCount(n int64) string {
	switch {
	case n >= 1_000_000:
		return fmt.Sprintf("%.1fM", float64(n)/1e6)
	case n >= 10_000:
		return fmt.Sprintf("%dk", n/1000)
	}
	return strconv.FormatInt(n, 10)
}
