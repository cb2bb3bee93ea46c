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
	dest, visited = s.withoutOutdatedChoice(dest, class, visited)
	for _, connector := range s.decide(dest, class, visited).Drained {
		names = append(names, s.connectorName(connector))
	}
	return names
}

// DespiteDrains returns the routes for alerts and callouts, which a drain must not stop. These are r itself, unless a hard
// drain leaves this mail without a route.
func (r *Route) DespiteDrains(dest mail.Destination, class mail.Class, visited []mail.GUID) *Route {
	if len(r.Drained(dest, class, visited)) == 0 {
		return r
	}
	soft := new(Route)
	soft.holds.Store(r.holds.Load())
	soft.current.Store(r.current.Load().withSoftDrains())
	return soft
}

// softenDrains returns a copy of a topology in which every drain of a connector is soft.
func softenDrains(topology routing.Topology) routing.Topology {
	topology.Connectors = slices.Clone(topology.Connectors)
	for i := range topology.Connectors {
		c := &topology.Connectors[i]
		c.Drain = min(c.Drain, routing.DrainSoft)
	}
	return topology
}
