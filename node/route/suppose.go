package route

import (
	"fmt"
	"slices"

	"github.com/postroad/postroad/routing"
)

// Supposition is a set of hypothetical changes to the topology, with which an administrator asks how mail would flow.
// It names servers and connectors, which are the configured one-way routes for mail.
type Supposition struct {
	// Down names the connectors over which no server could send.
	Down []string
	// DownServers names the servers that would be down.
	DownServers []string
	// Degraded says for connectors how far mail would keep away from them, if they half worked at every server.
	Degraded map[string]routing.Degraded
	// Costs gives connectors a new cost from 1 to 100. It applies to each routing group and each address space (pattern
	// of outside addresses) to which the connector leads.
	Costs map[string]int
	// Drains says how far mail is kept away from servers and connectors. A name that both have means the server.
	Drains map[string]routing.Drain
}

// Apply returns a copy of a topology with the changes made, and leaves the original as it is. It fails for an unknown name
// and for a cost that is out of range.
func (s Supposition) Apply(topology routing.Topology) (routing.Topology, error) {
	topology.Servers = slices.Clone(topology.Servers)
	topology.Connectors = slices.Clone(topology.Connectors)
	for _, name := range s.Down {
		connector := connectorNamed(&topology, name)
		if connector == nil {
			return topology, fmt.Errorf("no connector is called %q, nor is a server or routing group; `postroadctl topology show` lists them", name)
		}
		markDown(connector)
	}
	for _, name := range s.DownServers {
		server := serverNamed(&topology, name)
		if server == nil {
			return topology, fmt.Errorf("no server is called %q; `postroadctl topology show` lists them", name)
		}
		server.Up, server.Reason = false, "supposed to be down"
	}
	for name, degraded := range s.Degraded {
		connector := connectorNamed(&topology, name)
		if connector == nil {
			return topology, unknownConnectorError(name)
		}
		markDegraded(connector, degraded)
	}
	for name, cost := range s.Costs {
		connector := connectorNamed(&topology, name)
		if connector == nil {
			return topology, unknownConnectorError(name)
		}
		if cost < 1 || cost > 100 {
			return topology, fmt.Errorf("cost of %s: %d must be 1 to 100", name, cost)
		}
		setCost(connector, cost)
	}
	for name, drain := range s.Drains {
		if !setDrain(&topology, name, drain) {
			return topology, fmt.Errorf("drain: no Server and no connector is called %q; `postroadctl topology show` lists them", name)
		}
	}
	return topology, nil
}

// unknownConnectorError returns the error for a name that no connector has.
func unknownConnectorError(name string) error {
	return fmt.Errorf("no connector is called %q; `postroadctl topology show` lists them", name)
}

// serverNamed returns a pointer to the topology's server with this name, or nil.
func serverNamed(topology *routing.Topology, name string) *routing.Server {
	i := slices.IndexFunc(topology.Servers, func(s routing.Server) bool { return s.Name == name })
	if i < 0 {
		return nil
	}
	return &topology.Servers[i]
}

// connectorNamed returns a pointer to the topology's connector with this name, or nil.
func connectorNamed(topology *routing.Topology, name string) *routing.Connector {
	i := slices.IndexFunc(topology.Connectors, func(c routing.Connector) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &topology.Connectors[i]
}

// markDown marks a connector as down at each of its bridgeheads, which are the servers that send over it. A bridgehead
// that is down already keeps its real reason. The list is copied first, because the original topology shares it.
func markDown(connector *routing.Connector) {
	connector.Bridgeheads = slices.Clone(connector.Bridgeheads)
	for i := range connector.Bridgeheads {
		if bridgehead := &connector.Bridgeheads[i]; bridgehead.Up {
			bridgehead.Up = false
			bridgehead.Reason = "supposed to be down"
			bridgehead.SinceMS = 0
			bridgehead.Degraded = routing.NotDegraded // Down overrides degraded, as it does in link state.
		}
	}
}

// markDegraded marks a connector as degraded at each of its bridgeheads. A bridgehead that is down, or at least as
// degraded, keeps its real state. The list is copied first, because the original topology shares it.
func markDegraded(connector *routing.Connector, degraded routing.Degraded) {
	connector.Bridgeheads = slices.Clone(connector.Bridgeheads)
	for i := range connector.Bridgeheads {
		if bridgehead := &connector.Bridgeheads[i]; bridgehead.Up && bridgehead.Degraded < degraded {
			bridgehead.Degraded = degraded
			bridgehead.Reason = "supposed to be degraded"
			bridgehead.SinceMS = 0
		}
	}
}

// setCost gives one cost to all targets and address spaces of a connector. The lists are copied first, because the
// original topology shares them.
func setCost(connector *routing.Connector, cost int) {
	connector.Targets = slices.Clone(connector.Targets)
	for i := range connector.Targets {
		connector.Targets[i].Cost = cost
	}
	connector.AddressSpaces = slices.Clone(connector.AddressSpaces)
	for i := range connector.AddressSpaces {
		connector.AddressSpaces[i].Cost = cost
	}
}

// setDrain sets the drain of the server with this name, or else of the connector. It reports whether it found either.
func setDrain(topology *routing.Topology, name string, drain routing.Drain) bool {
	if server := serverNamed(topology, name); server != nil {
		server.Drain, server.GroupDrain = drain, false
		return true
	}
	if connector := connectorNamed(topology, name); connector != nil {
		connector.Drain = drain
		return true
	}
	return false
}
