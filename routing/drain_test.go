package routing

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// withConnectors returns a copy of a map in which each connector is changed.
func withConnectors(top Topology, change func(*Connector)) Topology {
	top.Connectors = slices.Clone(top.Connectors)
	for i := range top.Connectors {
		change(&top.Connectors[i])
	}
	return top
}

// No server sends over a connector with a strict drain. The mail moves exactly as if the connector were down, never bounces
// because of the drain, and names each connector whose return alone would let it move.
func TestStrictDrainKeepsItsPromise(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		drained := map[GUID]bool{}
		top := withConnectors(drawTopology(t), func(c *Connector) {
			c.StrictDrain = true
			if rapid.Bool().Draw(t, "drained") {
				c.Drain, c.Disabled = DrainHard, false
			}
			drained[c.GUID] = c.Drain == DrainHard && !c.Disabled
		})
		m := drawMessage(t, &top)
		home := rapid.SampledFrom(top.Servers).Draw(t, "home").GUID
		for _, s := range top.Servers {
			top.Self = s.GUID
			checkStrictDrain(t, top, m, drained, func(top Topology) Decision { return Build(top).ToServer(home, m) })
			checkStrictDrain(t, top, m, drained, func(top Topology) Decision { return Build(top).ToAddress("SMTP", "c.b.a", m) })
		}
	})
}

func checkStrictDrain(t *rapid.T, top Topology, m *Message, drained map[GUID]bool, decide func(Topology) Decision) {
	moves := func(d Decision) bool { return d.Kind != Unreachable && d.Kind != NoRoute }
	got := decide(top)
	if drained[got.Via] || drained[got.Connector] {
		t.Fatalf("mail uses a drained connector: %+v", got)
	}
	if len(got.Drained) > 0 && got.Kind != Unreachable || slices.ContainsFunc(got.Drained, func(g GUID) bool { return !drained[g] }) {
		t.Fatalf("a drain is blamed wrongly: %+v", got)
	}
	outage := withConnectors(top, func(c *Connector) {
		if drained[c.GUID] {
			c.Drain, c.OnLinkDown, c.Bridgeheads = DrainNone, Reroute, nil
		}
	})
	down := decide(outage)
	// A report uses the connectors of other senders only instead of bouncing, so it waits for the end of a drain.
	reportWaits := m.Sender.null() && len(got.Drained) > 0 && !down.Connector.IsZero() && Build(outage).selectConnector("SMTP", "c.b.a", m, nil).Kind == NoRoute
	if same := moves(got) == moves(down) && got.Next == down.Next && got.Via == down.Via; !same && !reportWaits {
		t.Fatalf("drained: %+v\ndown: %+v", got, down)
	}
	if all := decide(withConnectors(top, func(c *Connector) { c.Drain = DrainNone })); got.Kind == NoRoute && moves(all) {
		t.Fatalf("the drain bounces mail: %+v", got)
	}
	// Mail that has failed over to a connector which holds it waits for that connector instead.
	holds := func(c Connector) bool { return c.GUID == got.Waits && c.OnLinkDown == Hold && !drained[c.GUID] }
	if moves(got) || slices.ContainsFunc(top.Connectors, holds) {
		return
	}
	for _, one := range top.Connectors {
		if !drained[one.GUID] || slices.Contains(got.Drained, one.GUID) {
			continue
		}
		undrained := withConnectors(top, func(c *Connector) {
			if c.GUID == one.GUID {
				c.Drain = DrainNone
			}
		})
		if moves(decide(undrained)) {
			t.Fatalf("the mail waits for %s, but does not name it: %+v", one.Name, got)
		}
	}
}
