package draw

import (
	"strings"
	"testing"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestEachFormatShowsADegradedConnector(t *testing.T) {
	m := &topologyv1.ShowResponse{Groups: []*topologyv1.Group{group("a", "a-1"), group("b", "b-1")}, Connectors: both("a", "b", 10)}
	sick, back := m.Connectors[0], m.Connectors[1]
	sick.Degraded = true
	sick.Bridgeheads[0].Degraded, sick.Bridgeheads[0].Reason = linkstatev1.Degradation_DEGRADATION_LOSSY, "loses 30 % of packets"
	back.Bridgeheads[0].Degraded = linkstatev1.Degradation_DEGRADATION_ON_TRIAL
	const measure = "a-1 DEGRADED (loses 30 % of packets)"
	for format, parts := range map[string][]string{
		"txt": {measure, "b-1 (being probed)", "1 of 2 connectors not simply up: a-b DEGRADED"},
		"dot": {measure, "10 DEGRADED", "style=bold"},
		"mmd": {"a-b 10 DEGRADED", "linkStyle 0 stroke:orange"},
		"svg": {measure, "10 DEGRADED", `stroke-dasharray="10 3 2 3" marker-end="url(#degraded)"><title>`},
	} {
		var out strings.Builder
		if err := renderers[format](&out, m); err != nil {
			t.Fatal(err)
		}
		for _, part := range parts {
			if !strings.Contains(out.String(), part) {
				t.Errorf("%s lacks %q:\n%s", format, part, &out)
			}
		}
	}
}
