package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// verdict is the sentence that says whether all is well.
type verdict struct {
	Level, Sentence string
	// Remarks are the facts that did not fit into the sentence.
	Remarks []remark
}

// remark is a clause of a verdict, with the page that says more.
type remark struct{ Level, Text, Link string }

// linkHealth sorts the nodes and connectors by their link state.
type linkHealth struct {
	nodes, connectors                         int
	down, suspect, unknown, refusing, drained []string
	broken, resting                           []string // connectors that are down, and those that are drained
	beyond                                    []string // connectors whose state a partition hides
}

func linkHealthOf(m *topologyv1.ShowResponse) (h linkHealth) {
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			h.nodes++
			lists := map[string]*[]string{"down": &h.down, "suspect": &h.suspect, "unknown": &h.unknown, "refuses mail": &h.refusing,
				"drained hard": &h.drained, "drained soft": &h.drained}
			if list := lists[serverState(s).Word]; list != nil {
				*list = append(*list, s.GetName())
			}
		}
	}
	for _, c := range m.GetConnectors() {
		if c.GetDisabled() {
			continue
		}
		h.connectors++
		switch {
		case c.GetBeyondPartition():
			h.beyond = append(h.beyond, c.GetName())
		case c.GetDrain() != "", !c.GetUp() && hasDrainedEnd(c, h.drained):
			h.resting = append(h.resting, c.GetName())
		case !c.GetUp():
			h.broken = append(h.broken, c.GetName())
		}
	}
	return h
}

// hasDrainedEnd reports whether all bridgeheads at one end are drained, so that a connector is down by intent.
func hasDrainedEnd(c *topologyv1.Connector, drained []string) bool {
	all := func(servers []string) bool {
		return len(servers) > 0 && !slices.ContainsFunc(servers, func(name string) bool { return !slices.Contains(drained, name) })
	}
	var local []string
	for _, b := range c.GetBridgeheads() {
		local = append(local, b.GetServer())
	}
	return all(local) || all(c.GetRemoteBridgeheads())
}

// serverState says what link state knows of a server.
func serverState(s *topologyv1.Server) state {
	switch {
	case s.GetBeyondPartition():
		return state{warning, "unknown"}
	case s.GetState() == "down":
		return state{bad, "down"}
	case s.GetState() != "up":
		return state{warning, s.GetState()}
	case s.GetRefusal() != "":
		return state{bad, "refuses mail"}
	case s.GetDrain() != "":
		return state{idle, "drained " + s.GetDrain()}
	}
	return state{good, "up"}
}

// silent lists the nodes that are not declared down, but of which link state or a question got no word.
func (h linkHealth) silent(missing map[string]string) []string {
	names := slices.Concat(h.suspect, h.unknown)
	for name := range missing {
		if !slices.Contains(names, name) && !slices.Contains(h.down, name) {
			names = append(names, name)
		}
	}
	return names
}

func (h linkHealth) nodeFigure(missing map[string]string) keyFigure {
	away := len(h.down) + len(h.silent(missing))
	f := keyFigure{Name: "Nodes", Value: fmt.Sprintf("%d of %d", h.nodes-away, h.nodes), Level: good, Detail: "all up", Link: "/nodes"}
	switch {
	case len(h.down) > 0:
		f.Level, f.Detail = bad, fmt.Sprint(len(h.down), " down")
	case len(h.refusing) > 0:
		f.Level, f.Detail = bad, fmt.Sprint(len(h.refusing), " refusing mail")
	case away > 0:
		f.Level, f.Detail = warning, fmt.Sprint(away, " silent")
	case len(h.drained) > 0:
		f.Level, f.Detail = idle, fmt.Sprint(len(h.drained), " drained")
	}
	return f
}

func (h linkHealth) connectorFigure() keyFigure {
	f := keyFigure{Name: "Connectors", Value: fmt.Sprintf("%d of %d", h.connectors-len(h.broken)-len(h.resting)-len(h.beyond), h.connectors),
		Level: good, Detail: "all up", Link: "/map"}
	switch {
	case h.connectors == 0:
		f.Value, f.Level, f.Detail = "0", "", "none configured"
	case len(h.broken) > 0:
		f.Level, f.Detail = bad, fmt.Sprint(len(h.broken), " down")
	case len(h.beyond) > 0:
		f.Level, f.Detail = warning, fmt.Sprint(len(h.beyond), " unknown")
	case len(h.resting) > 0:
		f.Level, f.Detail = idle, fmt.Sprint(len(h.resting), " drained")
	}
	return f
}

// judge words the state of the organisation. Link state and queues come first, because doctor may
// not have seen their last change.
func judge(h linkHealth, queues reading[waitingMail], d diagnosis) verdict {
	var all []remark
	name := func(level, link string, names []string, noun, one, many string) {
		if len(names) == 1 {
			all = append(all, remark{level, noun + " " + names[0] + " " + one, link})
		} else if len(names) > 1 {
			all = append(all, remark{level, syntax.Count(len(names), noun) + " " + many, link})
		}
	}
	count := func(level, link string, n int64, one, many string) {
		if n == 1 {
			all = append(all, remark{level, "1 " + one, link})
		} else if n > 1 {
			all = append(all, remark{level, thousands(n) + " " + many, link})
		}
	}
	w := queues.Value
	name(bad, "/nodes", h.down, "node", "is down", "are down")
	name(bad, "/nodes", h.refusing, "node", "refuses mail", "refuse mail")
	name(bad, "/map", h.broken, "connector", "is down", "are down")
	count(bad, "#doctor", d.failures, "check has failed", "checks have failed")
	name(warning, "/nodes", h.silent(w.missing), "node", "does not answer", "do not answer")
	count(warning, "/queues", w.unreachable, "message has no route", "messages have no route")
	count(warning, "/queues", w.late, "queue has been retrying for over an hour", "queues have been retrying for over an hour")
	if queues.Err != nil {
		all = append(all, remark{warning, "the queues cannot be read", "/queues"})
	}
	troubles := len(all)
	name(idle, "/nodes", h.drained, "node", "is drained", "are drained")
	name(idle, "/map", h.resting, "connector", "is drained", "are drained")
	count(idle, "/queues", w.frozen, "message is frozen", "messages are frozen")
	count(idle, "/queues", w.retrying, "message waits for another attempt", "messages wait for another attempt")
	notes := len(all) - troubles
	count(warning, "#doctor", d.warnings, "warning from doctor", "warnings from doctor")

	// Only doctor and the queues together justify a word about everything.
	known := d.Absence == "" && !queues.At.IsZero()
	switch said := min(troubles, 2); {
	case said > 0:
		return verdict{all[0].Level, sentence(all[:said]), all[said:]}
	case notes > 0 && known:
		return verdict{good, "Nothing is broken, and " + all[0].Text + ".", all[1:]}
	case notes > 0:
		return verdict{good, sentence(all[:1]), all[1:]}
	case known:
		return verdict{good, "All is well.", all}
	}
	return verdict{good, "All nodes and connectors are up.", all}
}

func sentence(clauses []remark) string {
	var texts []string
	for _, c := range clauses {
		texts = append(texts, c.Text)
	}
	s := strings.Join(texts, ", and ")
	return strings.ToUpper(s[:1]) + s[1:] + "."
}
