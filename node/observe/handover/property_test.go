package handover

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/directory"
)

// life is the time of one Server in the configuration.
type life struct {
	name    string
	words   map[string]time.Time
	last    string
	removed time.Time
}

// model knows what each data folder must have, without looking at books or files.
type model struct {
	*world
	lives   []*life
	current map[string]*life
	has     map[*host]map[string]bool
	words   int
}

// Whichever removals are interrupted, repeated with another heir, called off or cut short by a loss, a report counts
// no word twice and every word that was handed over. It names the host of each other word, and no host in vain.
func TestEachHistoryCountsOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "handover")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		m := &model{world: newWorld(t, dir, "witness"), current: map[string]*life{}, has: map[*host]map[string]bool{}}
		for range rapid.IntRange(10, 40).Draw(t, "steps") {
			m.step(t, rapid.SampledFrom([]string{"a", "b", "c", "edge"}).Draw(t, "host"))
			m.check(t)
		}
	})
}

func (m *model) step(t *rapid.T, name string) {
	h := m.hosts[name]
	if m.servers[name] == nil {
		if h != nil && rapid.Bool().Draw(t, "returns with its folder") {
			m.join(name)
		} else {
			h = m.add(name)
			m.has[h] = map[string]bool{}
		}
		m.current[name] = &life{name: name, words: map[string]time.Time{}}
		m.lives = append(m.lives, m.current[name])
		m.work(h)
		return
	}
	if h.off {
		m.start(h)
	}
	switch rapid.SampledFrom([]string{"work", "next day", "off", "lose", "remove", "remove", "remove"}).Draw(t, "step") {
	case "work":
		m.drain(name, "")
		m.work(h)
	case "next day":
		m.now = m.now.Add(24 * time.Hour)
	case "off":
		h.off = true
	case "lose":
		m.end(name)
	case "remove":
		m.drain(name, directory.ReasonLeaving)
		m.work(h)
		m.drain(name, directory.ReasonEmptied)
		for range rapid.IntRange(1, 2).Draw(t, "handovers") {
			m.handOver(t, h)
		}
		if rapid.Bool().Draw(t, "finishes") {
			m.end(name)
		}
	}
}

func (m *model) work(h *host) {
	m.words++
	l := m.current[h.name]
	l.last = fmt.Sprint(h.name, m.words)
	m.write(h, l.last)
	l.words[l.last] = m.now
	m.has[h][l.last] = true
}

func (m *model) end(name string) {
	m.delete(name)
	m.current[name].removed = m.now
}

func (m *model) handOver(t *rapid.T, from *host) {
	heirs := m.running()
	heir := heirs[rapid.IntRange(0, len(heirs)-1).Draw(t, "heir")]
	parts, end := m.sent(from), whole
	cut := rapid.IntRange(0, 3).Draw(t, "fate") == 0
	if cut {
		parts, end = parts[:rapid.IntRange(0, len(parts)).Draw(t, "parts")], func() error { return io.ErrUnexpectedEOF }
	}
	_, err := m.receive(heir, from.name, parts, end)
	unfit := heir.name == "edge" || m.servers[heir.name].GetServer().GetDrainNote() != nil
	if (err != nil) != (cut || unfit) {
		t.Fatalf("%s inherits from %s: %v", heir.name, from.name, err)
	}
	if err == nil && m.has[heir] == nil {
		m.has[heir] = map[string]bool{}
	}
	if err == nil {
		maps.Copy(m.has[heir], m.has[from])
	}
}

func (m *model) check(t *rapid.T) {
	running := m.running()
	s := m.survey(running[rapid.IntRange(0, len(running)-1).Draw(t, "asked node")].name)
	report := m.report(s)
	if len(slices.Compact(slices.Clone(report))) != len(report) {
		t.Fatalf("a word counts twice: %v", report)
	}
	if len(running) < len(m.servers) {
		return // the report names the silent nodes
	}
	kept := map[string]bool{}
	for _, h := range running {
		maps.Copy(kept, m.has[h])
	}
	lacking := 0
	for _, l := range m.lives {
		isLife := func(h *handoverv1.RemovedHost) bool {
			return h.GetName() == l.name && h.GetRemovedUnixMs() == l.removed.UnixMilli()
		}
		for word, at := range l.words {
			named := slices.ContainsFunc(s.Lacking(at.UnixMilli(), at.UnixMilli()+1), isLife)
			if !slices.Contains(report, word) && (kept[word] || !named) {
				t.Fatalf("%s is not in %v; kept: %v, host named: %v", word, report, kept[word], named)
			}
		}
		if !kept[l.last] {
			lacking++
		} else if slices.ContainsFunc(s.Lacking(0, 0), isLife) {
			t.Fatalf("%s is named, although %s counts", l.name, l.last)
		}
	}
	if got := s.Lacking(0, 0); len(got) != lacking {
		t.Fatalf("%d hosts are lacking, and these are named: %s", lacking, names(got))
	}
}

func names(hosts []*handoverv1.RemovedHost) string {
	var list []string
	for _, h := range hosts {
		text := h.GetName()
		if h.GetHeir() != "" {
			text += " at " + h.GetHeir()
		}
		if h.GetPartial() {
			text += " in part"
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}
