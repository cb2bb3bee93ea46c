package mailsim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/linkstate/sim"
)

// patience is how long a way of working links has to be open for mail to arrive.
const patience = 30 * time.Second

// flap lets lines between groups fail and come back while mail is under way, up to two
// minutes long; some servers do not hear of it for up to one. Then the lines stay as they are, some of them
// broken, and all know it: whatever has a way left arrives.
func flap(seed uint64, change func(*post)) error {
	c := config(seed)
	c.Loss, c.Duplicate = 0, 0
	w := sim.New(c)
	p := newPost(w)
	change(p)
	if err := w.Run(10 * time.Second); err != nil {
		return err
	}
	all := w.Directory().Servers
	for range 1 + w.Pick(30) {
		w.Flap()
		s := all[w.Pick(len(all))].Server
		if w.Pick(4) == 0 {
			p.stale[s] = p.routes(s)
			w.After(w.UpTo(p.deaf), func() { delete(p.stale, s) })
		}
		for range 3 {
			p.write(all[w.Pick(len(all))].Server, all[w.Pick(len(all))].Server)
		}
		if err := w.Run(w.UpTo(8 * time.Second)); err != nil {
			return err
		}
	}
	clear(p.stale)
	// A message that went back and forth may have a return delay to sit out at each server on its way.
	// One that circles for ever reaches the limit of hops.
	excused := func(m *message) bool { return m.excused > 0 && p.due(m) }
	for more := true; more; more = slices.ContainsFunc(p.messages, excused) {
		if err := w.Run(patience); err != nil {
			return err
		}
	}
	w.After(0, func() {
		p.arrived()
		p.account()
	})
	return w.Run(time.Second)
}

// arrived: no message is under way that has a way of working links.
func (p *post) arrived() {
	for _, m := range p.messages {
		if p.due(m) {
			p.w.Break("message %d for %s is at %s after %d hops, though a way was open for %s: %s", m.id, sim.Label(m.home), sim.Label(m.at), m.hops, patience, way(m.visited))
		}
	}
}

// due says whether a message is still under way although working links lead to its home.
func (p *post) due(m *message) bool {
	return m.delivered == 0 && p.open(p.groups[m.at], p.groups[m.home])
}

// open says whether working connectors lead from one group to another.
func (p *post) open(from, to linkstate.GUID) bool {
	seen := map[linkstate.GUID]bool{from: true}
	for line := []linkstate.GUID{from}; len(line) > 0; line = line[1:] {
		for _, c := range p.w.Directory().Connectors {
			if c.Group != line[0] || !p.w.Works(c.GUID) || len(c.Remote) == 0 {
				continue
			}
			if next := p.groups[c.Remote[0]]; !seen[next] {
				seen[next] = true
				line = append(line, next)
			}
		}
	}
	return seen[to]
}

func TestFlappingLines(t *testing.T) {
	each(t, func(seed uint64) error { return flap(seed, func(*post) {}) })
}

// In this world a message comes back so often that two return delays of 15 s lie on its way.
func TestReturnDelaysOutlastPatience(t *testing.T) {
	if err := flap(27825, func(*post) {}); err != nil {
		t.Error(err)
	}
}

// The two halves of the rule are both needed: mail that may not turn back is trapped, and
// mail that does so without a delay is soon given up.
func TestFlappingLinesCatchFaults(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*post)
		want  string
	}{
		"no way back": {func(p *post) { p.once = true }, "though a way was open"},
		"no delay": {func(p *post) {
			p.deaf, p.delay = time.Hour, func(int) time.Duration { return 0 }
		}, "is given up"},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(400) {
				if err := flap(seed, c.fault); err != nil && strings.Contains(err.Error(), c.want) {
					return
				}
			}
			t.Error("no seed shows it")
		})
	}
}
