package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

// Drained names the hard-drained connectors that leave mail without a route. It returns nil for mail that has a route.
func (r *Route) Drained(dest mail.Destination, class mail.Class, visited []mail.GUID) (names []string) {
	if dest.Place == mail.PlaceLocal || dest.Unresolved() {
		return nil
	}
	s := r.current.Load()
	for _, connector := range s.decide(dest, class, visited).Drained {
		names = append(names, s.connectorName(connector))
	}
	return names
}

// WithSoftDrains returns a copy of the current routes in which every drain of a connector is soft. It builds a routing table.
func (r *Route) WithSoftDrains() *Route {
	s := r.current.Load()
	topology := s.topology
	topology.Connectors = slices.Clone(topology.Connectors)
	for i := range topology.Connectors {
		c := &topology.Connectors[i]
		c.Drain = min(c.Drain, routing.DrainSoft)
	}
	soft := new(Route)
	soft.holds.Store(r.holds.Load())
	soft.Update(topology, s.config)
	return soft
}
