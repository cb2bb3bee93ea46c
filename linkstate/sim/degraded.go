package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/linkstate"
)

// An old server runs the same machine as the others. It gets no verdicts, and it reads the field Degraded as protobuf reads an
// unknown field: into the bytes of Unknown. Its table is therefore the table that release 0.6.0 has.

// Old says whether a server does not know degraded links.
func (w *World) Old(server linkstate.GUID) bool { return w.node(server).old }

// version is what a server says of its release. Only old servers need one.
func (n *node) version() string {
	if n.old {
		return "0.6.0"
	}
	return ""
}

// SetDegraded gives a server the verdict on one of its links. An old server has no verdicts.
func (w *World) SetDegraded(server, connector linkstate.GUID, cause linkstate.Degradation, reason string) {
	n := w.node(server)
	n.soon(func() {
		if n.machine == nil || n.old {
			return
		}
		w.note("%s judges %s: %d, %q", label(server), label(connector), cause, reason)
		if c, ours := n.link(connector); ours && (cause != linkstate.OnTrial || !onlyReported(c)) {
			n.verdicts[connector] = cause
		}
		n.perform(n.machine.SetDegraded(connector, cause, reason, n.clock()))
	})
}

// Judge has a random bridgehead come to a random verdict. Every third verdict ends a degradation.
func (w *World) Judge() {
	c := w.directory.Connectors[w.random.IntN(len(w.directory.Connectors))]
	cause, reason := linkstate.Sound, ""
	if w.random.IntN(3) > 0 {
		cause, reason = linkstate.Degradation(1+w.random.IntN(int(linkstate.OnTrial))), "half works"
	}
	w.SetDegraded(c.Local[w.random.IntN(len(c.Local))], c.GUID, cause, reason)
}

// Swap restarts a server with the other version and the same disk, as an upgrade or its reversal does.
func (w *World) Swap(server linkstate.GUID) {
	w.Crash(server, false)
	n := w.node(server)
	n.old = !n.old
	w.note("%s is old: %v", label(server), n.old)
	w.after(w.upTo(5*time.Second), func() { w.start(n) })
}

// link returns a connector over which the node sends, by its own directory.
func (n *node) link(connector linkstate.GUID) (linkstate.ConnectorInfo, bool) {
	for _, c := range n.members.Connectors {
		if c.GUID == connector {
			return c, slices.Contains(c.Local, n.server)
		}
	}
	return linkstate.ConnectorInfo{}, false
}

func onlyReported(c linkstate.ConnectorInfo) bool { return c.Holds || c.Detection.SuppressStateChanges }

// checkVerdicts compares the node's own record with the verdicts that it was given.
func (n *node) checkVerdicts(r *linkstate.Record) {
	maps.DeleteFunc(n.verdicts, func(connector linkstate.GUID, _ linkstate.Degradation) bool {
		_, ours := n.link(connector)
		return !ours
	})
	for _, s := range r.Connectors {
		c, ours := n.link(s.Connector)
		if !ours {
			continue
		}
		was, _ := n.last.Get(n.server).Connector(s.Connector)
		if s.IsDown() && !was.IsDown() {
			delete(n.verdicts, s.Connector)
		}
		want := n.verdicts[s.Connector]
		avoided := want != linkstate.Sound && want != linkstate.OnTrial && !onlyReported(c)
		switch {
		case s.IsDown():
			if c.Detection.SuppressStateChanges {
				n.broken("%s says that %s is down, whose changes are suppressed", label(n.server), label(c.GUID))
			}
		case s.Degraded != want:
			n.broken("%s says of %s: degraded %d, and its verdict is %d", label(n.server), label(c.GUID), s.Degraded, want)
		case s.Down != avoided || avoided && s.SuppressedUntil == 0:
			n.broken("%s tells older servers of %s: %+v, and mail should go round it: %v", label(n.server), label(c.GUID), s, avoided)
		}
	}
}

// degradedField begins the field Degraded on the wire. Its values here fit into one further byte.
const degradedField = 7 << 3

// understood is a state as a new server reads it.
func understood(s linkstate.ConnectorState) linkstate.ConnectorState {
	if len(s.Unknown) == 2 && s.Unknown[0] == degradedField {
		s.Degraded, s.Unknown = linkstate.Degradation(s.Unknown[1]), nil
	}
	return s
}

func (n *node) readState(s linkstate.ConnectorState) linkstate.ConnectorState {
	if s = understood(s); n.old && s.Degraded != linkstate.Sound {
		s.Degraded, s.Unknown = linkstate.Sound, []byte{degradedField, byte(s.Degraded)}
	}
	return s
}

// readRecords returns records as this node decodes them.
func (n *node) readRecords(records []*linkstate.Record) []*linkstate.Record {
	if n.w.conf.Old == 0 {
		return records
	}
	records = slices.Clone(records)
	for i, r := range records {
		read := *r
		read.Connectors = slices.Clone(r.Connectors)
		for j, s := range read.Connectors {
			read.Connectors[j] = n.readState(s)
		}
		records[i] = &read
	}
	return records
}

// read returns a frame as this node decodes it.
func (n *node) read(f linkstate.Frame) linkstate.Frame {
	sent, ok := f.(*linkstate.Records)
	if !ok || n.w.conf.Old == 0 {
		return f
	}
	got := &linkstate.Records{Records: n.readRecords(sent.Records)}
	for _, p := range sent.Patches {
		read := *p
		read.Connectors = slices.Clone(p.Connectors)
		for i, c := range read.Connectors {
			read.Connectors[i].State = n.readState(c.State)
		}
		got.Patches = append(got.Patches, &read)
	}
	return got
}
