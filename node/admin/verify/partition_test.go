package verify

import (
	"strings"
	"testing"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// The servers a, b, c and d stand in a row, each in a routing group of its own, and a has the map.
func TestPartitionHidesWhatNoNewsComesFrom(t *testing.T) {
	for name, c := range map[string]struct{ outOfReach, heard, down, want string }{
		"nothing is cut":                      {"", "b", "", ""},
		"a stopped node":                      {"", "", "b", ""},
		"a partition":                         {"b c d", "", "b", "b c d ba bc cb cd dc"},
		"a partition before any accusation":   {"c d", "a b", "", "c d bc cb cd dc"},
		"only the admin ports are closed":     {"b c d", "b", "", ""},
		"the detour ends before the last hop": {"c d", "c", "d", "d dc"},
	} {
		m := &topologyv1.ShowResponse{}
		for _, s := range []string{"a", "b", "c", "d"} {
			state := map[bool]string{false: "up", true: "down"}[s == c.down]
			m.Groups = append(m.Groups, &topologyv1.Group{Name: s, Servers: []*topologyv1.Server{{Name: s, State: state}}})
		}
		for _, k := range []string{"ab", "ba", "bc", "cb", "cd", "dc"} {
			m.Connectors = append(m.Connectors, &topologyv1.Connector{Name: k, RemoteBridgeheads: []string{k[1:]},
				Bridgeheads: []*topologyv1.Bridgehead{{Server: k[:1], Up: c.down == "" || !strings.Contains(k, c.down)}}})
		}
		MarkPartition(m, strings.Fields(c.outOfReach), []*topologyv1.TrafficResponse{{Hears: strings.Fields(c.heard)}})
		var got []string
		for _, g := range m.Groups {
			if g.Servers[0].BeyondPartition {
				got = append(got, g.Name)
			}
		}
		for _, k := range m.Connectors {
			if k.BeyondPartition {
				got = append(got, k.Name)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
