package console

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func mapSection() section {
	return section{
		Name: "Map", Path: "/map",
		Icon: "M6 4a2.5 2.5 0 1 0 0 5 2.5 2.5 0 0 0 0-5zM18 7a2.5 2.5 0 1 0 0 5 2.5 2.5 0 0 0 0-5zM10 16a2.5 2.5 " +
			"0 1 0 0 5 2.5 2.5 0 0 0 0-5zM8.5 7l7 2M7 9l2 7M16.3 11.4l-4.6 5.2",
		pages: []page{{pattern: "GET /map", refresh: live, load: loadMap}},
	}
}

type mapPage struct {
	Picture  *picture
	Node     string
	Problems []string // why a question has no answer; the map is shown all the same
	History  *routingHistory
	Trace    *addressTrace
	WhatIf   *whatIf
	Site     string

	// The choices of the forms.
	ServerNames []string
	LinkChoices []linkChoice

	Connectors rowsPage[connectorFacts]
	Servers    rowsPage[serverFacts]
}

// loadMap answers the settings in the address. A what-if is always about the present, and the node
// cannot explain an address under it, so "out" overrules "at" and "address".
func loadMap(r *request) (*content, error) {
	d := &mapPage{}
	out := slices.DeleteFunc(slices.Clone(r.Form["out"]), func(s string) bool { return s == "" })
	var version uint64
	var err error
	if at := r.Form.Get("at"); at != "" && len(out) == 0 {
		if version, err = strconv.ParseUint(at, 10, 64); err != nil {
			d.Problems = append(d.Problems, "The setting \"at\" must be the number of a routing table. The map shows the current state.")
			version = 0
		}
	}
	if version != 0 {
		if d.Picture, err = pastPicture(r, version); d.failed("The map shows the current state", err) {
			version = 0
		}
	}
	if version == 0 {
		readQueues := latestWaitingMail(r)
		if d.Picture, err = mapPicture(r); err != nil {
			return nil, err
		}
		waiting := readQueues().Value
		d.Picture.judge(latestConnectorChecks(r, d.Picture.shown)().Value.findingsAt(d.Picture.shown), waiting)
		d.Picture.Summary = withDeferred(d.Picture.Summary, waiting)
	}
	p := d.Picture
	m := d.Picture.shown
	d.Node = m.GetNode()
	d.ServerNames = serverNames(m)
	d.LinkChoices = p.linkChoices()
	d.History, err = loadRoutingHistory(r, m.GetTableVersion(), version != 0)
	d.failed("The routing history cannot be read", err)

	var missing map[string]string
	if len(out) > 0 {
		if d.WhatIf, err = askWhatIf(r, p, out); !d.failed("The simulation failed", err) {
			missing = d.WhatIf.missing
		}
	} else if r.Form.Get("address") != "" {
		d.Trace, err = traceAddress(r, p, d.History)
		d.failed("The route cannot be shown", err)
	}
	if site := r.Form.Get("site"); site != "" {
		d.Site = site
		if !p.focus(site) {
			d.Site = ""
			d.Problems = append(d.Problems, "The map has no site "+site+". The tables list all sites.")
		}
	}
	d.Connectors = connectorRows(r, p, d.Site)
	d.Servers = siteServerRows(r, m, d.Site)
	return &content{title: "Map", template: "map", data: d, missing: silence(missing, m.GetMissing())}, nil
}

// judge replaces the link state of the connectors with their whole state.
func (p *picture) judge(findings []*doctorv1.Finding, w waitingMail) {
	p.connectors = connector.States(connector.Facts{Map: p.shown, Findings: findings, Queues: w.Connectors})
	active := map[string]bool{}
	for l := range p.lanes {
		active[l.Connector] = l.Active
	}
	p.Summary = p.summary()
	p.Lines = nil
	p.addLines()
	for l := range p.lanes {
		l.Active = active[l.Connector]
	}
}

// withDeferred qualifies a summary that finds everything up, because single messages and domains may still be deferred.
func withDeferred(summary state, w waitingMail) state {
	if summary.Level != good || w.Retrying == 0 {
		return summary
	}
	n := syntax.Count(w.Retrying, "message")
	if w.AtMost {
		n = "up to " + n
	}
	return state{warning, summary.Word + ", but mail is deferred (" + n + ")"}
}

// failed reports whether there is an error, and puts it on the page.
func (d *mapPage) failed(effect string, err error) bool {
	if err != nil {
		d.Problems = append(d.Problems, effect+": "+status.Convert(err).Message())
	}
	return err != nil
}

// Past reports whether the page shows an earlier routing table.
func (d *mapPage) Past() bool { return d.History.Past }

func serverNames(m *topologyv1.ShowResponse) (names []string) {
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			names = append(names, s.GetName())
		}
	}
	slices.Sort(names)
	return names
}

// focus lets everything recede but a site and its neighbours, unless the picture already answers
// another question. It reports whether the site exists.
func (p *picture) focus(site string) bool {
	found := p.site(site) != nil
	if !found || p.Dimmed {
		return found
	}
	p.Dimmed = true
	for l := range p.lanes {
		if l.From == site || l.To == site {
			p.stress(l, kept)
		}
	}
	p.site(site).Emphasis = lit
	return true
}

func (p *picture) site(name string) *siteBox {
	if i, ok := slices.BinarySearchFunc(p.Sites, name, func(s *siteBox, name string) int { return cmp.Compare(s.Group, name) }); ok {
		return p.Sites[i]
	}
	return nil
}

// exit returns the place outside to which a lane leads, or nil.
func (p *picture) exit(l *lane) *exitBox {
	i, ok := slices.BinarySearchFunc(p.Exits, l.Connector, func(e *exitBox, name string) int { return cmp.Compare(e.Connector, name) })
	if ok && l.To == "" {
		return p.Exits[i]
	}
	return nil
}

// stress gives a lane and the boxes at its ends an emphasis, unless they have a stronger one.
func (p *picture) stress(l *lane, emphasis string) {
	if l.Emphasis = stronger(l.Emphasis, emphasis); l.Emphasis == lit {
		l.Width = max(l.Width, 5)
	}
	for _, name := range []string{l.From, l.To} {
		if s := p.site(name); s != nil {
			s.Emphasis = stronger(s.Emphasis, emphasis)
		}
	}
	if e := p.exit(l); e != nil {
		e.Emphasis = l.Emphasis
	}
}
