package route

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Explain decides like [Route.Hop], by the same code, and tells how, all objects by their names.
func (r *Route) Explain(dest mail.Destination, class mail.Class, visited []mail.GUID) *topologyv1.Route {
	e, _ := r.now.Load().explain(r.holds.Load(), dest, class, visited)
	return e
}

// ExplainRedirect is [Route.Explain] for mail that a rule sends to a host or, without one, over
// the connector of dest. Routing has no choice to explain then.
func (r *Route) ExplainRedirect(host string, dest mail.Destination, class mail.Class, visited []mail.GUID) *topologyv1.Route {
	v := r.now.Load()
	if host != "" {
		return v.named(dest, r.Via(host, class))
	}
	e, h := v.explain(r.holds.Load(), dest, class, visited)
	e.Candidates, e.Reasons = nil, []string{h.Reason}
	return e
}

func (v *view) explain(holds *Holds, dest mail.Destination, class mail.Class, visited []mail.GUID) (*topologyv1.Route, mail.Hop) {
	if dest.Unresolved() {
		h := v.unresolved(dest.Connector)
		e := v.named(dest, h)
		e.Reasons = []string{h.Reason}
		return e, h
	}
	m := message(dest, class, visited)
	var x routing.Explanation
	switch dest.Place {
	case mail.PlaceLocal:
		x = v.table.ExplainServer(v.top.Self, &m)
	case mail.PlaceServer:
		x = v.table.ExplainServer(v.serverFor(dest, &m), &m)
	default:
		x = v.table.ExplainAddress(dest.Type, dest.Domain, &m)
	}
	h := v.handOver(holds, v.hop(dest, x.Decision), visited)
	e := v.named(dest, h)
	// The connector is the one chosen, else the one that this hop crosses.
	e.Connector = cmp.Or(v.connectorName(x.Connector), v.connectorName(x.Via))
	e.Cost, e.Path, e.Reasons = int32(x.Cost), v.groupNames(x.Path), slices.Compact(append(x.Reasons, h.Reason))
	if h.Kind == mail.HopLMTP && dest.Place != mail.PlaceForeign {
		e.Result = "local"
	}
	for _, c := range x.Candidates {
		e.Candidates = append(e.Candidates, &topologyv1.Candidate{
			Connector: v.connectorName(c.Connector), AddressSpace: c.AddressSpace, Cost: int32(c.Cost),
			Path: v.groupNames(c.Path), Chosen: c.Chosen, Reason: c.Reason,
		})
	}
	for _, b := range x.Bridgeheads {
		if !h.RefusedFrom.IsZero() && b.Up {
			if b.Chosen, b.Reason = mail.GUID(b.Server) == h.Server, ""; mail.GUID(b.Server) == h.RefusedFrom {
				b.Reason = "the smart host has refused its mail"
			}
		}
		e.Bridgeheads = append(e.Bridgeheads, &topologyv1.RankedBridgehead{
			Server: v.serverName(b.Server), Up: b.Up, Weight: b.Weight, Chosen: b.Chosen, Reason: b.Reason,
		})
	}
	return e, h
}

// named is the part of an explanation that the hop alone gives.
func (v *view) named(dest mail.Destination, h mail.Hop) *topologyv1.Route {
	return &topologyv1.Route{
		Destination: v.destination(dest), Result: resultWord(h.Kind), NextHop: h.Name,
		VirtualServer: h.VirtualServerName, Status: h.Status.String(),
	}
}

func resultWord(k mail.HopKind) string {
	switch k {
	case mail.HopLocal:
		return "local"
	case mail.HopNode:
		return "node"
	case mail.HopSmartHost:
		return "smart host"
	case mail.HopMX:
		return "mx"
	case mail.HopLMTP:
		return "lmtp"
	case mail.HopDrop:
		return "drop"
	case mail.HopFail:
		return "failed"
	}
	return "unreachable"
}

func (v *view) destination(d mail.Destination) string {
	if d.Place == mail.PlaceServer && !d.Inside() {
		return "server " + v.serverName(routing.GUID(d.Server))
	}
	return d.String()
}

// A name that is gone is shown as the GUID.

func (v *view) serverName(g routing.GUID) string {
	if s, ok := v.conf.ServerByGUID(directory.GUID(g)); ok {
		return s.Name
	}
	return mail.GUID(g).String()
}

func (v *view) connectorName(g routing.GUID) string {
	if g.IsZero() {
		return ""
	}
	if name, ok := v.conf.ConnectorName(directory.GUID(g)); ok {
		return name
	}
	return mail.GUID(g).String()
}

func (v *view) groupName(g routing.GUID) string {
	if group, ok := v.conf.GroupByGUID(directory.GUID(g)); ok {
		return group.Name
	}
	return mail.GUID(g).String()
}

func (v *view) groupNames(path []routing.GUID) []string {
	var names []string
	for _, g := range path {
		names = append(names, v.groupName(g))
	}
	return names
}
