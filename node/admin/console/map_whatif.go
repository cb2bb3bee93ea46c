package console

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// whatIf says what would move without some links, connectors and servers, or with degraded links.
type whatIf struct {
	Out       []takenOut
	Drains    bool // a server is among them
	Verdict   state
	Load      string
	CutOff    []string
	Staying   []string // which mail would stay on degraded connectors
	Takeovers []*topologyv1.Takeover
	Ways      rowsPage[[]string]
	Unlisted  int // routes that the node counted but did not list
	missing   map[string]string
}

// takenOut is one value of the setting "out": link/CONNECTOR for both directions of a link,
// connector/NAME for one direction, or server/NAME. With degraded/CONNECTOR, both directions of a link half work.
type takenOut struct {
	Value, Name string
	Degraded    bool
	PutBack     string // the page's address without it
}

type linkChoice struct{ Value, Name string }

// Degraded is the value that supposes the link to be degraded instead of out.
func (c linkChoice) Degraded() string { return "degraded/" + strings.TrimPrefix(c.Value, "link/") }

var outState = state{bad, "out"}

// patiently is [latest] for a page that cannot do without an answer, and so waits for the first.
func patiently[T any](r *request, key string, age time.Duration, ask func(*request) (T, error)) (T, error) {
	once := func(r *request) (T, error) { return share(r, key, age/2, ask) }
	if got := latest(r, key, age, once)(); !got.At.IsZero() {
		return got.Value, got.Err
	}
	return once(r)
}

// askWhatIf asks what would move, and shows it in the picture.
func askWhatIf(r *request, p *picture, out []string) (*whatIf, error) {
	slices.Sort(out)
	out = slices.Compact(out)
	w := &whatIf{}
	req := &topologyv1.WhatIfRequest{}
	for i, value := range out {
		kind, name, _ := strings.Cut(value, "/")
		switch kind {
		case "server":
			req.Drains = append(req.Drains, &topologyv1.NewDrain{Name: name})
		case "connector":
			req.Down = append(req.Down, name)
		case "link":
			var connectors []string
			name, connectors = p.linkOf(name)
			req.Down = append(req.Down, connectors...)
		case "degraded":
			var connectors []string
			name, connectors = p.linkOf(name)
			req.Degraded = append(req.Degraded, connectors...)
		default:
			return nil, fmt.Errorf("%q must be link/NAME, connector/NAME, server/NAME or degraded/NAME", value)
		}
		rest := url.Values{"out": slices.Delete(slices.Clone(out), i, i+1)}
		w.Out = append(w.Out, takenOut{value, name, kind == "degraded", address("/map", rest, nil)})
	}
	m, err := patiently(r, fmt.Sprint("map what-if ", p.shown.GetTableVersion(), out), 5*time.Second, func(r *request) (*topologyv1.WhatIfResponse, error) {
		return topologyv1.NewTopologyServiceClient(r.conn).WhatIf(r.Context(), req)
	})
	if err != nil {
		return nil, err
	}
	w.Drains = len(req.GetDrains()) > 0
	w.describe(r, m)
	p.takeOut(req)
	p.move(m)
	for _, l := range p.Lines { // a click takes a further link out
		l.Link += "&" + url.Values{"out": out}.Encode()
	}
	return w, nil
}

func (w *whatIf) describe(r *request, m *topologyv1.WhatIfResponse) {
	ways := view.WhatIf(m).Ways.Rows
	moved := int(m.GetMovedWays() + m.GetMovedSpaces())
	w.Ways = pageOfRows(r, "routes", ways)
	w.Unlisted = max(0, moved-len(ways))
	w.Takeovers, w.missing = m.GetTakeovers(), m.GetMissing()
	for _, d := range m.GetDegraded() {
		w.Staying = append(w.Staying, view.DegradedWords(d))
	}
	for _, c := range m.GetCutOff() {
		w.CutOff = append(w.CutOff, c.GetGroup()+" "+view.CutWords(c)+".")
	}
	for _, server := range m.GetCutOffServers() {
		w.CutOff = append(w.CutOff, server+" "+view.ServerCutWords+".")
	}
	switch {
	case len(m.GetCutOff()) > 0:
		w.Verdict = state{bad, syntax.Count(len(m.GetCutOff()), "site") + " would be cut off"}
	case len(m.GetCutOffServers()) > 0:
		w.Verdict = state{bad, syntax.Count(len(m.GetCutOffServers()), "server") + " would be cut off"}
	case moved > 0:
		w.Verdict = state{warning, syntax.Count(moved, "route") + " would change"}
	default:
		w.Verdict = state{good, "No route would change"}
		return
	}
	w.Load = view.MovedLoad(m)
}

func (l *line) name() string {
	first := l.Lanes[0]
	switch {
	case first.To == "":
		return first.From + " → outside (" + first.Connector + ")"
	case len(l.Lanes) == 1:
		return first.From + " → " + first.To
	}
	return first.From + " ↔ " + first.To
}

// linkChoices lists the links by name. Parallel links are told apart by their connectors.
func (p *picture) linkChoices() (choices []linkChoice) {
	count := map[string]int{}
	for _, l := range p.Lines {
		count[l.name()]++
	}
	for _, l := range p.Lines {
		c := linkChoice{"link/" + l.Lanes[0].Connector, l.name()}
		if count[c.Name] > 1 {
			c.Name += " (" + l.Lanes[0].Connector + ")"
		}
		choices = append(choices, c)
	}
	slices.SortFunc(choices, func(a, b linkChoice) int { return cmp.Compare(a.Name, b.Name) })
	return choices
}

// linkOf returns the name of a connector's link, and the connectors of both its directions. An
// unknown connector is returned as it is, so that the node names the mistake.
func (p *picture) linkOf(connector string) (name string, connectors []string) {
	for _, l := range p.Lines {
		if slices.ContainsFunc(l.Lanes, func(l *lane) bool { return l.Connector == connector }) {
			for _, way := range l.Lanes {
				connectors = append(connectors, way.Connector)
			}
			return l.name(), connectors
		}
	}
	return connector, []string{connector}
}

// takeOut marks the connectors and servers that a what-if does without, and the connectors that it degrades.
func (p *picture) takeOut(req *topologyv1.WhatIfRequest) {
	p.Dimmed = true
	for l := range p.lanes {
		if slices.Contains(req.GetDown(), l.Connector) {
			l.State = outState
			l.Width = 2
			p.stress(l, kept)
		} else if slices.Contains(req.GetDegraded(), l.Connector) && l.State.Level == good {
			l.State = state{warning, string(connector.Degraded)}
			p.stress(l, kept)
		}
	}
	for _, g := range p.shown.GetGroups() {
		var out []string
		for _, s := range g.GetServers() {
			if slices.ContainsFunc(req.GetDrains(), func(d *topologyv1.NewDrain) bool { return d.GetName() == s.GetName() }) {
				out = append(out, s.GetName())
			}
		}
		if len(out) > 0 {
			s := p.site(g.GetName())
			s.Servers = serverRows(g, out...)
			s.State = state{warning, fmt.Sprintf("%d out", len(out))}
			s.Emphasis = kept
		}
	}
}

// move lights the lanes that more routes would take, and marks those that fewer would take.
func (p *picture) move(m *topologyv1.WhatIfResponse) {
	routes := map[string]int{}
	gains := map[string]int64{}
	count := func(by int, connectors ...string) {
		for _, name := range connectors {
			routes[name] += by
		}
	}
	for _, w := range m.GetWays() {
		count(-1, w.GetBefore().GetConnectors()...)
		count(+1, w.GetAfter().GetConnectors()...)
	}
	for _, s := range m.GetSpaces() {
		count(-1, s.GetBefore().GetConnectors()...)
		count(-1, s.GetBefore().GetConnector())
		count(+1, s.GetAfter().GetConnectors()...)
		count(+1, s.GetAfter().GetConnector())
	}
	for _, l := range m.GetLoads() {
		gains[l.GetConnector()] = l.GetMessagesDelta()
	}
	for l := range p.lanes {
		l.gain = gains[l.Connector]
		switch change := cmp.Or(l.gain, int64(routes[l.Connector])); {
		case change > 0:
			p.stress(l, lit)
		case change < 0:
			p.stress(l, lost)
		}
	}
	for _, c := range m.GetCutOff() {
		if s := p.site(c.GetGroup()); s != nil {
			s.State = state{bad, "cut off"}
		}
	}
}
