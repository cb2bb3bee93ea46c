package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/admin/draw"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// mapRows is the number of rows that a table below the map shows at a time.
const mapRows = 25

// rowsPage is one page of a table below the map.
type rowsPage[T any] struct {
	Rows               []T
	First, Last, Total int
	Previous, Next     string // addresses, or empty
}

// pageOfRows returns the page whose number is in the named setting.
func pageOfRows[T any](r *request, setting string, all []T) rowsPage[T] {
	number, _ := strconv.Atoi(r.Form.Get(setting)) // anything else is the first page
	number = max(1, min(number, (len(all)+mapRows-1)/mapRows))
	p := rowsPage[T]{First: (number-1)*mapRows + 1, Last: min(number*mapRows, len(all)), Total: len(all)}
	p.Rows = all[p.First-1 : p.Last]
	to := func(number int) string {
		return address(r.URL.Path, r.URL.Query(), []string{setting, strconv.Itoa(number)}) + "#" + setting
	}
	if number > 1 {
		p.Previous = to(number - 1)
	}
	if p.Last < len(all) {
		p.Next = to(number + 1)
	}
	return p
}

type connectorFacts struct {
	*topologyv1.Connector
	State state
	cause string
}

// To names the routing group, or the address spaces and hosts, to which the connector leads.
func (k connectorFacts) To() string {
	to := k.GetTargetGroup()
	if to == "" {
		spaces, _ := draw.Spaces(k.Connector)
		to = view.Some(spaces, ", ") + " via " + view.Some(draw.Hosts(k.Connector), ", ")
	}
	if len(k.GetSenders()) > 0 {
		to += ", for " + view.Few(k.GetSenders())
	}
	return to
}

// Costs is the cost of the connector, or the range of its address spaces' costs.
func (k connectorFacts) Costs() string { return draw.Cost(k.Connector, k.GetTargetGroup()) }

// Load is the mail of the last day.
func (k connectorFacts) Load() string { return view.Load(k.GetMessages(), k.GetBytes()) }

// Queues is the address of the queues that wait for the connector.
func (k connectorFacts) Queues() string {
	return link("/queues", "filter", "connector = "+strconv.Quote(k.GetName()))
}

// Why says why the connector is down, or which of its bridgeheads are down or degraded.
func (k connectorFacts) Why() string {
	if k.GetBeyondPartition() {
		return k.cause
	}
	var reasons []string
	for _, b := range k.GetBridgeheads() {
		switch {
		case verify.IsDegraded(b.GetDegraded()) && !b.GetAvoided():
			reasons = append(reasons, b.GetServer()+": "+b.GetReason()+" (its settings prevent failover)")
		case !b.GetUp(), verify.DegradationWord(b.GetDegraded()) != "":
			reasons = append(reasons, b.GetServer()+": "+b.GetReason())
		}
	}
	return cmp.Or(strings.Join(reasons, "; "), k.cause)
}

// connectorRows lists the connectors of a site, or of all sites. Those in trouble come first.
func connectorRows(r *request, p *picture, site string) rowsPage[connectorFacts] {
	var rows []connectorFacts
	for _, k := range p.connectors {
		if site == "" || site == k.GetSourceGroup() || site == k.GetTargetGroup() {
			rows = append(rows, connectorFacts{k.Connector, connectorState(k), whyNotUp(k)})
		}
	}
	slices.SortStableFunc(rows, func(a, b connectorFacts) int {
		return cmp.Or(gravity(b.State)-gravity(a.State), cmp.Compare(a.GetName(), b.GetName()))
	})
	return pageOfRows(r, "connectors", rows)
}

type serverFacts struct {
	*topologyv1.Server
	Site  string
	State state
}

// siteServerRows lists the servers of a site, or of all sites. Those in trouble come first.
func siteServerRows(r *request, m *topologyv1.ShowResponse, site string) rowsPage[serverFacts] {
	var rows []serverFacts
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if site == "" || site == g.GetName() {
				rows = append(rows, serverFacts{s, g.GetName(), mapServerState(s)})
			}
		}
	}
	slices.SortFunc(rows, func(a, b serverFacts) int {
		return cmp.Or(gravity(b.State)-gravity(a.State), cmp.Compare(a.GetName(), b.GetName()))
	})
	return pageOfRows(r, "servers", rows)
}
