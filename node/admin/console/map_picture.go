package console

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/draw"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// picture is the data of the part "map".
type picture struct {
	*draw.Plan
	Sites []*siteBox // by name
	Exits []*exitBox // by connector
	Lines []*line
	// Dimmed lets everything without an emphasis recede.
	Dimmed  bool
	Summary state
	// OnlyFrom names this node while the load of the others is not known.
	OnlyFrom   string
	shown      *topologyv1.ShowResponse
	connectors []connector.State // those of shown
}

// An emphasis is the class with which a part of the picture answers a question.
const (
	lit  = "lit"  // mail goes this way, or would
	lost = "lost" // mail does not go this way, or would no longer
	kept = "kept" // the part only does not recede
)

type siteBox struct {
	draw.Box
	State          state
	Servers        []serverRow
	Link, Emphasis string
}

type serverRow struct {
	Name  string
	State state
	Y     int
}

type exitBox struct {
	draw.Box
	Emphasis string
}

// line is a link with its label.
type line struct {
	Lanes      []*lane
	Link, Hint string
}

type lane struct {
	draw.Lane
	State    state
	Width    float64
	Emphasis string
	Active   bool  // it carries mail now
	gain     int64 // messages a day, in a what-if
	facts    *topologyv1.Connector
}

// mapPicture draws the organisation as it is now.
func mapPicture(r *request) (*picture, error) {
	// The states come from this node alone, so that a node that hangs does not delay them.
	topology := topologyv1.NewTopologyServiceClient(r.conn)
	everywhere := latest(r, "map load", live*3/4, func(r *request) (*topologyv1.ShowResponse, error) {
		return topology.Show(r.Context(), &topologyv1.ShowRequest{AllNodes: true})
	})
	report := everywhere()
	sums := report.Value
	m, err := topology.Show(r.Context(), &topologyv1.ShowRequest{})
	if err != nil {
		return nil, err
	}
	byName := map[string]*topologyv1.Connector{}
	for _, k := range sums.GetConnectors() {
		byName[k.GetName()] = k
	}
	for _, k := range m.GetConnectors() {
		if sum := byName[k.GetName()]; sum != nil {
			k.Queued = sum.GetQueued()
			k.Messages = sum.GetMessages()
			k.Bytes = sum.GetBytes()
		}
	}
	verify.CopyPartition(m, sums)
	m.Missing = sums.GetMissing()
	p, err := newPicture(r, m)
	if err != nil {
		return nil, err
	}
	if sums == nil {
		p.OnlyFrom = m.GetNode()
		return p, nil
	}
	seen, err := share(r, "map activity", time.Hour, func(*request) (*activity, error) { return &activity{}, nil })
	if err != nil {
		return nil, err
	}
	active := seen.observe(sums, report.At)
	for l := range p.lanes {
		l.Active = active[l.Connector]
	}
	return p, nil
}

func newPicture(r *request, m *topologyv1.ShowResponse) (*picture, error) {
	outline, err := proto.Marshal(draw.Outline(m))
	if err != nil {
		return nil, err
	}
	plan, err := share(r, fmt.Sprintf("map plan %x", sha256.Sum256(outline)), time.Hour, func(*request) (*draw.Plan, error) { return draw.NewPlan(m), nil })
	if err != nil {
		return nil, err
	}
	p := &picture{Plan: plan, shown: m, connectors: connector.States(connector.Facts{Map: m})}
	p.Summary = p.summary()
	groups := map[string]*topologyv1.Group{}
	for _, g := range m.GetGroups() {
		groups[g.GetName()] = g
	}
	for _, b := range plan.Boxes {
		if g := groups[b.Group]; g != nil {
			p.Sites = append(p.Sites, &siteBox{Box: b, State: siteState(g), Servers: serverRows(g), Link: link("/map", "site", b.Group)})
		} else {
			p.Exits = append(p.Exits, &exitBox{Box: b})
		}
	}
	p.addLines()
	return p, nil
}

// addLines gives each lane its state and its width. The width grows with the root of the load, so
// that one busy connector does not make all others look idle.
func (p *picture) addLines() {
	connectors := map[[2]string]connector.State{}
	busiest := 20.0
	for _, k := range p.connectors {
		connectors[[2]string{k.GetName(), k.GetTargetGroup()}] = k
		connectors[[2]string{k.GetName(), ""}] = k
		busiest = max(busiest, float64(k.GetMessages()))
	}
	thin, thick := 1.5, 6.5
	if p.Compact {
		thin, thick = 1, 4
	}
	for _, l := range p.Links {
		drawn := &line{Link: link("/map", "out", "link/"+l.Lanes[0].Connector)}
		for _, way := range l.Lanes {
			k := connectors[[2]string{way.Connector, way.To}]
			width := thin + (thick-thin)*math.Sqrt(float64(k.GetMessages())/busiest)
			if !k.GetUp() || k.GetBeyondPartition() || k.GetDegraded() {
				width = 2 // thick dashes would look like load
			}
			drawn.Lanes = append(drawn.Lanes, &lane{Lane: way, State: connectorState(k), Width: math.Round(width*4) / 4, facts: k.Connector})
			word := string(k.Status)
			if k.Status == connector.Degraded && k.LastError != "" {
				word += " (" + k.LastError + ")"
			}
			drawn.Hint += fmt.Sprintf("%s: %s, %s in 24 hours\n", k.GetName(), word, view.Load(k.GetMessages(), k.GetBytes()))
		}
		p.Lines = append(p.Lines, drawn)
	}
}

// Large reports whether the picture needs the whole width of a page.
func (p *picture) Large() bool { return p.Compact || p.Width > 1000 }

// Rem is the picture's width in the page's letters, which grow on a wall screen.
func (p *picture) Rem() int { return p.Width / 14 }

func (p *picture) lanes(yield func(*lane) bool) {
	for _, l := range p.Lines {
		for _, way := range l.Lanes {
			if !yield(way) {
				return
			}
		}
	}
}

// TipSize is the scale of a lane's arrowhead.
func (l *lane) TipSize() string { return strconv.FormatFloat(0.5+l.Width/11, 'f', 2, 64) }

func strength(emphasis string) int { return slices.Index([]string{"", kept, lost, lit}, emphasis) }

func stronger(a, b string) string {
	if strength(a) > strength(b) {
		return a
	}
	return b
}

// gravity orders states from good to bad.
func gravity(s state) int { return slices.Index([]string{good, idle, warning, bad}, s.Level) }

func connectorState(k connector.State) state { return state{view.ConnectorLevel(k), string(k.Status)} }

// whyNotUp words the cause of a connector's status. It may be empty.
func whyNotUp(k connector.State) string {
	switch {
	case k.Status == connector.Unknown:
		return "The servers of the connector are beyond a network partition."
	case k.Finding != nil && k.Status != k.Link:
		return firstSentence(k.Finding.GetText())
	}
	return cmp.Or(k.GetReason(), k.LastError)
}

// Degraded reports whether the lane has the pattern of a link that half works, which other warnings do not share.
func (l *lane) Degraded() bool { return l.State.Word == string(connector.Degraded) }

func mapServerState(s *topologyv1.Server) state {
	switch {
	case s.GetNewHost() != nil:
		return newState(view.ServerState(s))
	case s.GetBeyondPartition():
		return state{warning, "unknown"}
	case s.GetState() == "down":
		return state{bad, "down"}
	case s.GetState() == "suspect":
		return state{warning, "suspect"}
	case s.GetState() != "up":
		return state{idle, "unknown"}
	case s.GetRefusal() != "":
		return state{warning, "refusing"}
	case s.GetDrain() != "":
		return state{idle, "drained"}
	case s.GetSlowDisk():
		return state{warning, "slow disk"}
	}
	return state{good, "up"}
}

// siteState is the state of a site's servers if they agree, and else counts those that are up.
func siteState(g *topologyv1.Group) state {
	states := map[state]int{}
	last := state{idle, "no servers"}
	for _, s := range g.GetServers() {
		last = mapServerState(s)
		states[last]++
	}
	if len(states) <= 1 {
		return last
	}
	return state{warning, fmt.Sprintf("%d of %d up", states[state{good, "up"}], len(g.GetServers()))}
}

// serverRows fills a site's box. If there are too many servers, those in trouble come first.
func serverRows(g *topologyv1.Group, out ...string) (rows []serverRow) {
	for _, s := range g.GetServers() {
		row := serverRow{Name: draw.Shorten(s.GetName()), State: mapServerState(s)}
		if slices.Contains(out, s.GetName()) {
			row.State = outState
		}
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(a, b serverRow) int { return cmp.Compare(a.Name, b.Name) })
	last := draw.BoxRows - 1
	if len(rows) > draw.BoxRows {
		slices.SortStableFunc(rows, func(a, b serverRow) int { return gravity(b.State) - gravity(a.State) })
		rows = append(rows[:last], serverRow{Name: fmt.Sprintf("%d more", len(rows)-last), State: state{Level: rows[last].State.Level}})
	}
	for i := range rows {
		rows[i].Y = draw.BoxHead + 6 + i*draw.BoxRow + draw.BoxRow/2
	}
	return rows
}

// summary counts the servers and connectors in each state other than up.
func (p *picture) summary() state {
	m := p.shown
	type kind struct {
		noun string
		state
	}
	var kinds []kind
	counts := map[kind]int{}
	count := func(k kind) {
		if counts[k]++; counts[k] == 1 && k.Level != good {
			kinds = append(kinds, k)
		}
	}
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			count(kind{"server", mapServerState(s)})
		}
	}
	seen := map[string]bool{} // a connector is listed once for each group to which it leads
	for _, k := range p.connectors {
		if !seen[k.GetName()] {
			count(kind{"connector", connectorState(k)})
		}
		seen[k.GetName()] = true
	}
	if len(kinds) == 0 {
		return state{good, "All servers and connectors are up"}
	}
	slices.SortStableFunc(kinds, func(a, b kind) int { return gravity(b.state) - gravity(a.state) })
	var words []string
	for _, k := range kinds {
		words = append(words, syntax.Count(counts[k], k.noun)+" "+k.Word)
	}
	return state{kinds[0].Level, strings.Join(words, ", ")}
}
