package linkstate_test

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/linkstate"
)

func Example() {
	now := time.Unix(1_800_000_000, 0)
	group := linkstate.GUID{1}
	here := linkstate.GUID{2}
	there := linkstate.GUID{3}
	line := linkstate.GUID{4}
	m := linkstate.New(linkstate.Config{Self: here, Incarnation: uint64(now.Unix()), Random: func(int) int { return 0 }})
	m.Configure(linkstate.Members{
		Self:    here,
		Servers: []linkstate.Member{{Server: here, Group: group}, {Server: there, Group: linkstate.GUID{5}}},
		Connectors: []linkstate.ConnectorInfo{{
			GUID: line, Group: group, Local: []linkstate.GUID{here}, Remote: []linkstate.GUID{there},
			Detection: linkstate.Detection{ProbeInterval: time.Minute}, // down at the first failure
		}},
	}, linkstate.Timings{}, now)

	// Mail could not be sent: what follows is in the effects, for the caller to perform.
	for _, effect := range m.LinkResult(line, false, "connection refused", now) {
		fmt.Printf("%T\n", effect)
	}
	state, _ := m.Table().Get(here).Connector(line)
	fmt.Println(state.Down, state.Reason)
	// Output:
	// linkstate.Changed
	// linkstate.Persist
	// true connection refused
}
