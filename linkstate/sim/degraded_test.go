package sim

import (
	"testing"
	"time"

	"github.com/postroad/postroad/linkstate"
)

// simulateVerdicts adds verdicts and changes of version to the usual trouble.
func simulateVerdicts(seed uint64) error {
	c := config(seed)
	c.Old, c.Held, c.Suppressed = 0.3, 0.2, 0.1
	w := New(c)
	for range 25 {
		for range 3 {
			if err := w.Run(w.upTo(1500 * time.Millisecond)); err != nil {
				return err
			}
			w.Judge()
		}
		w.Trouble()
		if w.Pick(8) == 0 {
			w.Swap(w.nodes[w.Pick(len(w.nodes))].server)
		}
	}
	w.Calm()
	w.Heal()
	return settle(w, seed)
}

func TestSeedsWithVerdicts(t *testing.T) { each(t, (*seeds+15)/16, simulateVerdicts) }

// The simulation of old servers proves nothing unless they really lack the field.
func TestOldServersSeeADampedLink(t *testing.T) {
	c := config(3)
	c.Old, c.Loss = 0.5, 0
	w := New(c)
	link := w.directory.Connectors[0]
	bridgehead, old := w.node(link.Local[0]), w.node(link.Remote[0])
	bridgehead.old, old.old = false, true
	if err := w.Run(quiet); err != nil {
		t.Fatal(err)
	}
	w.SetDegraded(bridgehead.server, link.GUID, linkstate.Lossy, "loses 30 % of packets")
	if err := w.Settle(quiet); err != nil {
		t.Fatal(err)
	}
	for _, n := range w.nodes {
		s, _ := n.machine.Table().Get(bridgehead.server).Connector(link.GUID)
		if !s.Down || s.SuppressedUntil == 0 || s.IsDown() != n.old || (len(s.Unknown) > 0) != n.old {
			t.Errorf("%s, old: %v, has %+v", label(n.server), n.old, s)
		}
	}
}
