package routing

import "testing"

// An older server takes a degraded link for a damped one, so it prefers the cheap link to a dear one that is damped too. The newer
// server is the cheap link's bridgehead, and must not hand the mail back.
func TestPathsAgreeWithThoseOfOlderServers(t *testing.T) {
	for _, c := range []struct {
		name       string
		cheap      Bridgehead
		onLinkDown OnLinkDown
		dearDamped bool
		// alone is the next server while no older server is up, and mixed while one is.
		alone, mixed string
	}{
		{"the dear way is damped", Bridgehead{Up: true, Degraded: DegradedHere}, Reroute, true, "here-2", "far-1"},
		{"the dear way is sound", Bridgehead{Up: true, Degraded: DegradedHere}, Reroute, false, "here-2", "here-2"},
		{"the cheap way is on trial", Bridgehead{Up: true, Degraded: DegradedOnTrial}, Reroute, false, "here-2", "far-1"},
		{"the cheap way holds and is damped", Bridgehead{Damped: true}, Hold, false, "far-1", "here-2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.cheap.Server = guid("here-1")
			for older, want := range map[Server]string{{Up: true}: c.alone, {Older: true}: c.alone, {Older: true, Up: true}: c.mixed} {
				older.GUID, older.Group = guid("far-2"), guid("far")
				top := Topology{
					Self:   guid("here-1"),
					Groups: []Group{{guid("here"), "here"}, {guid("far"), "far"}},
					Servers: []Server{
						{GUID: guid("here-1"), Group: guid("here"), Up: true},
						{GUID: guid("here-2"), Group: guid("here"), Up: true},
						{GUID: guid("far-1"), Group: guid("far"), Up: true},
						older,
					},
					Connectors: []Connector{{
						GUID: guid("cheap"), Group: guid("here"), Targets: []Edge{{guid("far"), 1}}, OnLinkDown: c.onLinkDown,
						Bridgeheads: []Bridgehead{c.cheap}, Remote: []GUID{guid("far-1")},
					}, {
						GUID: guid("dear"), Group: guid("here"), Targets: []Edge{{guid("far"), 90}},
						Bridgeheads: []Bridgehead{{Server: guid("here-2"), Up: !c.dearDamped, Damped: c.dearDamped}}, Remote: []GUID{guid("far-1")},
					}},
				}
				if d := Build(top).ToServer(guid("far-1"), &Message{Priority: 1}); d.Next != guid(want) {
					t.Errorf("older: %v, up: %v: the decision is %+v, want %s", older.Older, older.Up, d, want)
				}
				if top.Connectors[0].Bridgeheads[0] != c.cheap {
					t.Error("Build has changed its topology")
				}
			}
		})
	}
}
