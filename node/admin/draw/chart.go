package draw

import (
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// chart is the map as a graph: what all pictures have in common.
type chart struct {
	nodes []node
	edges []edge
	fates fates
}

// node is a group, or a place outside that one connector leads to.
type node struct {
	group     *topologyv1.Group     // nil: outside
	connector *topologyv1.Connector // that leads there; nil: a group
}

// edge is one direction of a link.
type edge struct {
	from, to  int
	connector *topologyv1.Connector
	link      connector.Status
}

// newChart leaves out edges between groups that the map does not have.
func newChart(m *topologyv1.ShowResponse) *chart {
	c := &chart{fates: fatesOf(m)}
	at := make(map[string]int)
	for _, g := range m.GetGroups() {
		at[g.GetName()] = len(c.nodes)
		c.nodes = append(c.nodes, node{group: g})
	}
	outside := make(map[string]bool) // connectors whose outside is drawn
	for _, s := range connector.States(connector.Facts{Map: m}) {
		k := s.Connector
		from, ok := at[k.GetSourceGroup()]
		if !ok {
			continue
		}
		if to, ok := at[k.GetTargetGroup()]; ok {
			c.edges = append(c.edges, edge{from, to, k, s.Link})
		}
		// One that leads to groups stands in the map once for each of them.
		if outgoing(k) && !outside[k.GetName()] {
			outside[k.GetName()] = true
			c.edges = append(c.edges, edge{from, len(c.nodes), k, s.Link})
			c.nodes = append(c.nodes, node{connector: k})
		}
	}
	return c
}

func outgoing(k *topologyv1.Connector) bool {
	return k.GetTargetGroup() == "" || len(k.GetAddressSpaces()) > 0
}

const notJoined = "not joined"

// ServerState is the state of a server as far as it is known. Beyond a partition, link state is only a guess.
func ServerState(s *topologyv1.Server) string {
	if s.GetNewHost() != nil {
		return notJoined
	}
	if s.GetBeyondPartition() {
		return "unknown"
	}
	return s.GetState()
}

// state names the style of an edge: "up", "down", "unknown", "disabled", "drained" or "degraded".
func (e *edge) state() string {
	if e.link == connector.Pending || e.link == connector.NoServer {
		return string(connector.Disabled)
	}
	return string(e.link)
}

// inside says whether the edge leads to another group.
func (c *chart) inside(e *edge) bool { return c.nodes[e.to].group != nil }

// label is what stands at an edge: cost with state if that is not up, and what
// waits; at most two lines.
func (c *chart) label(e *edge) []string {
	first := Cost(e.connector, c.nodes[e.to].group.GetName())
	if s := e.stateWords(); s != "" {
		first = strings.TrimSpace(first + " " + s)
	}
	var lines []string
	if first != "" {
		lines = append(lines, first)
	}
	if n := e.connector.GetQueued(); n > 0 {
		lines = append(lines, strconv.FormatInt(n, 10)+" queued")
	}
	return lines
}

// stateWords are empty for an edge that is simply up.
func (e *edge) stateWords() string {
	switch e.link {
	case connector.Up:
		return ""
	case connector.Drained:
		return strings.TrimSpace("DRAINED " + e.connector.GetDrain())
	}
	return strings.ToUpper(string(e.link))
}

// spacesListed bounds the address spaces that a place outside shows.
const spacesListed = 4

// lines are the texts in a place outside: its connector, its host, and the address spaces.
func (n *node) lines() []string {
	name, host := exitName(n.connector)
	out := []string{name, host}
	spaces, _ := Spaces(n.connector)
	for i, s := range spaces {
		if i == spacesListed {
			return append(out, "and "+strconv.Itoa(len(spaces)-i)+" more")
		}
		out = append(out, "for "+s)
	}
	return out
}

// text is the whole label of a node, for formats that lay the map out themselves.
func (n *node) text() string {
	if n.group == nil {
		return strings.Join(n.lines(), "\n")
	}
	text := n.group.GetName()
	for _, s := range n.group.GetServers() {
		text += "\n" + serverMark(s) + " " + serverText(s)
	}
	return text
}

// serverMark tells states apart without colour.
func serverMark(s *topologyv1.Server) string {
	switch {
	case s.GetBeyondPartition():
		return "?"
	case s.GetState() == "up":
		return "●"
	}
	return "○"
}

// serverText is a server with its state where that is not plainly up.
func serverText(s *topologyv1.Server) string {
	text := s.GetName()
	if state := ServerState(s); state != "up" {
		text += " " + state
	}
	if s.GetDrain() != "" {
		text += ", drained " + s.GetDrain()
	}
	if s.GetRefusal() != "" {
		text += ", refuses mail"
	}
	return text
}

// load is what a connector carried; empty for nothing.
func load(k *topologyv1.Connector) string {
	if k.GetMessages() == 0 {
		return ""
	}
	return syntax.Count(int(k.GetMessages()), "message") + ", " + syntax.RoundSize(k.GetBytes())
}

// story is all that is known of a connector, for whoever points at it.
func (c *chart) story(k *topologyv1.Connector) string {
	lines := []string{k.GetKind() + " " + k.GetName(), c.fates.carriers(k)}
	if l := load(k); l != "" {
		lines = append(lines, "last 24 hours: "+l)
	}
	return strings.Join(lines, "\n")
}
