package view

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/draw"
	"github.com/postroad/postroad/node/admin/verify"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// LinkState lists the servers of a node's link state table. Their connectors continue their rows.
func LinkState(m *linkstatev1.ListResponse, now time.Time) Table {
	names := make(map[string]string)
	for _, e := range m.GetEntries() {
		names[string(e.GetRecord().GetServer())] = e.GetServer()
	}
	t := NewTable("SERVER / CONNECTOR", "GROUP", "STATE", "SINCE", "REASON").Wide("RECORD", "DRAIN", "SOFTWARE")
	for _, e := range m.GetEntries() {
		r := e.GetRecord()
		t.Add(e.GetServer(), e.GetGroup(), Word(r.GetStatus().String(), "STATUS_"), When(serverSince(e, now), now),
			Dash(serverReason(r, names[string(r.GetAccuser())])),
			fmt.Sprintf("%d.%d", r.GetIncarnation(), r.GetSequence()), Dash(serverDrain(r)), Dash(r.GetVersion()))
		for _, k := range e.GetConnectors() {
			t.Add("  "+k.GetConnector(), "", linkWord(r, k), When(k.GetSinceUnixMs(), now), Dash(linkReason(k, now)), "", "", "")
		}
	}
	for _, name := range verify.Unheard(m) {
		t.Add(name, "-", "unknown", "-", "nothing is heard of it: it never ran, or no connector joins its group to this one", "-", "-", "-")
	}
	return t
}

// Digests says for each node whether it has the same link state table as the node that was asked.
// The digests are shortened unless whole is set.
func Digests(m *linkstatev1.ListResponse, whole bool) Table {
	t := NewTable("NODE", "DIGEST", "DIRECTORY REVISION", "CATALOG AGE", "TABLE")
	for _, n := range m.GetNodes() {
		if n.GetError() != "" {
			t.Add(n.GetNode(), "-", "-", "-", "no answer")
			continue
		}
		verdict := "same"
		digest := n.GetDigest()
		if digest != m.GetDigest() {
			verdict = "DIFFERS from " + m.GetNode()
		}
		if !whole {
			digest = shortDigest(digest)
		}
		t.Add(n.GetNode(), digest, fmt.Sprint(n.GetDirectoryRevision()), syntax.RoundAge(n.GetCatalogAgeMs()), verdict)
	}
	return t
}

// Neighbours lists the streams over which a node receives link state.
func Neighbours(m *linkstatev1.ListResponse, now time.Time) Table {
	t := NewTable("NEIGHBOUR OF "+m.GetNode(), "STREAM", "OVER", "SINCE", "REASON")
	for _, n := range m.GetNeighbours() {
		state, reason := "connected", "-"
		switch {
		case !n.GetConnected():
			state = "NONE"
			reason = Dash(n.GetLastError())
		case n.GetDivergedSinceUnixMs() != 0:
			state = "DIVERGED"
			reason = "has kept another table, since " + When(n.GetDivergedSinceUnixMs(), now)
		}
		t.Add(n.GetServer(), state, Dash(n.GetCarrier()), When(n.GetSinceUnixMs(), now), reason)
	}
	return t
}

// ServerLinkState lists what a node knows of one server, and of that server's connectors.
func ServerLinkState(m *linkstatev1.GetResponse, now time.Time) (server, connectors Table) {
	e := m.GetEntry()
	r := m.GetEntry().GetRecord()
	server = NewTable("FIELD", "VALUE")
	server.Rows = [][]string{
		{"server", e.GetServer()}, {"group", e.GetGroup()},
		{"state", Word(r.GetStatus().String(), "STATUS_") + clause(", ", serverReason(r, m.GetAccuser()))},
		{"changed", ago(r.GetSinceUnixMs(), now)}, {"seen here", syntax.RoundAge(e.GetAgeMs()) + " ago"},
		{"incarnation", fmt.Sprint(r.GetIncarnation())}, {"sequence", fmt.Sprint(r.GetSequence())},
		{"drain", cmp.Or(serverDrain(r), "none")}, {"version", Dash(r.GetVersion())}, {"as known to", m.GetNode()},
	}
	connectors = NewTable("CONNECTOR", "STATE", "SINCE", "REASON")
	for _, k := range e.GetConnectors() {
		connectors.Add(k.GetConnector(), linkWord(r, k), ago(k.GetSinceUnixMs(), now), Dash(linkReason(k, now)))
	}
	return server, connectors
}

// SameLinkState says that two nodes have the same link state table.
func SameLinkState(m *linkstatev1.DiffResponse) string {
	return fmt.Sprintf("%s and %s have the same table, digest %s\n", m.GetNodeA(), m.GetNodeB(), shortDigest(m.GetDigestA()))
}

// LinkStateDiff lists where the link state tables of two nodes differ.
func LinkStateDiff(m *linkstatev1.DiffResponse) Table {
	t := NewTable("SERVER", "CONNECTOR", "FIELD", "ON "+m.GetNodeA(), "ON "+m.GetNodeB())
	for _, d := range m.GetDifferences() {
		t.Add(d.GetServer(), Dash(d.GetConnector()), d.GetField(), Dash(d.GetValueA()), Dash(d.GetValueB()))
	}
	return t
}

// Checks lists the result of each check with its details.
func Checks(checks []*linkstatev1.Check) string {
	w := &strings.Builder{}
	for _, k := range checks {
		result := strings.ToUpper(Word(k.GetResult().String(), "CHECK_RESULT_"))
		if k.GetWarning() {
			result = "WARN"
		}
		fmt.Fprintf(w, "%s  %s\n", result, k.GetName())
		for _, d := range k.GetDetails() {
			fmt.Fprintf(w, "      %s\n", d)
		}
	}
	return w.String()
}

// LinkChange describes one change of link state in a line.
func LinkChange(k *linkstatev1.LinkChange) string {
	text := fmt.Sprintf("%s  %s%s  %s %s%s", time.UnixMilli(k.GetTimeUnixMs()).Format("15:04:05.000"),
		k.GetServer(), clause("  ", k.GetConnector()), k.GetWhat(), cmp.Or(k.GetNow(), "none"), clause(", was ", k.GetWas()))
	return text + clause(": ", strings.TrimSpace(k.GetReason())) + "\n"
}

// serverReason names the node that reported a server as down, or says why mail avoids the server.
func serverReason(r *linkstatev1.Record, accuser string) string {
	slow := ""
	if r.GetSlowDisk() {
		slow = "its disk is slow"
	}
	return cmp.Or(clause("says ", accuser), clause("refuses mail: ", r.GetRefusal()), slow)
}

// serverDrain returns how a server is drained, or "".
func serverDrain(r *linkstatev1.Record) string {
	return strings.TrimPrefix(Word(r.GetDrain().String(), "DRAIN_"), "unspecified")
}

func shortDigest(digest string) string { return digest[:min(len(digest), 16)] }

// linkWord returns the state of a connector. If its bridgehead is down, that is the last known state.
func linkWord(r *linkstatev1.Record, k *linkstatev1.ConnectorEntry) string {
	word := upDown(k.GetUp())
	if verify.IsDegraded(k.GetDegraded()) {
		word = "DEGRADED"
	}
	if r.GetStatus() == linkstatev1.Status_STATUS_DOWN {
		return "was " + word
	}
	return word
}

// serverSince returns when a server entered its state. The incarnation of a live server is the
// second in which its process started. Any other state dates from the last change of the record.
func serverSince(e *linkstatev1.TableEntry, now time.Time) int64 {
	if e.GetRecord().GetStatus() == linkstatev1.Status_STATUS_ALIVE {
		return int64(e.GetRecord().GetIncarnation()) * 1000
	}
	return now.UnixMilli() - e.GetAgeMs()
}

// linkReason says why a connector is down or degraded, and when it may return if it flapped.
func linkReason(k *linkstatev1.ConnectorEntry, now time.Time) string {
	if verify.IsDegraded(k.GetDegraded()) && !k.GetAvoided() {
		return k.GetReason() + "; failover is turned off for it"
	}
	until := k.GetSuppressedUntilUnixMs()
	if until <= now.UnixMilli() { // the connector is not, or no longer, held down for flapping
		return k.GetReason()
	}
	return k.GetReason() + "; flapping, may return at " + time.UnixMilli(until).Format(time.TimeOnly)
}

// ago is like When for a time that is known to be past, even if another host's clock is ahead.
func ago(ms int64, now time.Time) string {
	if ms == 0 {
		return "-"
	}
	return syntax.RoundAge(max(now.UnixMilli()-ms, 0)) + " ago"
}

// Topology draws the routing groups and connectors as text, below a line that says whose map it is.
func Topology(m *topologyv1.ShowResponse) string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "The organisation as %s sees it: routing table %d, directory revision %d, catalog %s old\n\n",
		m.GetNode(), m.GetTableVersion(), m.GetDirectoryRevision(), syntax.RoundAge(m.GetCatalogAgeMs()))
	_ = draw.Text(w, m) // a Builder does not fail
	w.WriteString("\nThis map shows link state. 'postroadctl status' also shows whether connectors deliver their mail.\n")
	return w.String()
}

// TopologyNames lists the servers and connectors of a map, each once.
func TopologyNames(m *topologyv1.ShowResponse) Table {
	t := NewTable("NAME")
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			t.Add(s.GetName())
		}
	}
	last := ""
	for _, k := range m.GetConnectors() {
		if k.GetName() != last {
			t.Add(k.GetName())
		}
		last = k.GetName()
	}
	return t
}
