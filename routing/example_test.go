package routing_test

import (
	"fmt"

	"github.com/postroad/postroad/routing"
)

func Example() {
	paris := routing.GUID{1}
	oslo := routing.GUID{2}
	paris1 := routing.GUID{3}
	oslo1 := routing.GUID{4}
	table := routing.Build(routing.Topology{
		Self:   paris1,
		Groups: []routing.Group{{GUID: paris, Name: "paris"}, {GUID: oslo, Name: "oslo"}},
		Servers: []routing.Server{
			{GUID: paris1, Name: "paris-1", Group: paris, Up: true},
			{GUID: oslo1, Name: "oslo-1", Group: oslo, Up: true},
		},
		Connectors: []routing.Connector{{
			GUID: routing.GUID{5}, Name: "paris-oslo", Kind: routing.RoutingGroupConnector,
			Group: paris, Targets: []routing.Edge{{Group: oslo, Cost: 10}},
			Bridgeheads: []routing.Bridgehead{{Server: paris1, Up: true}}, Remote: []routing.GUID{oslo1},
		}},
	})
	way := table.ExplainServer(oslo1, nil)
	fmt.Println(way.Kind, way.Next == oslo1, way.Reasons[0])
	// Output:
	// node true path paris > oslo, cost 10
}
