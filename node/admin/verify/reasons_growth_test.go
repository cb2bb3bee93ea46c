package verify

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/internal/requestlimit/limittest"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestCompletingAMapGrowsWithItsConnectors(t *testing.T) {
	allocated := func(connectors int) float64 {
		r, m := Reasons{}, &topologyv1.ShowResponse{}
		for i := range connectors {
			name := fmt.Sprint("p", i)
			r["421 go…"] = append(r["421 go…"], linkReason{name, "a", "421 go away, " + name})
			m.Connectors = append(m.Connectors, &topologyv1.Connector{Name: name, Reason: "down: a: 421 go…"})
		}
		taken := limittest.Allocated(func() { r.CompleteMap(m) })
		if got := m.GetConnectors()[7].GetReason(); got != "down: a: 421 go away, p7" {
			t.Errorf("the reason is %q", got)
		}
		return float64(taken)
	}
	if small, large := allocated(100), allocated(1000); large > 20*small {
		t.Errorf("100 connectors allocate %.0f bytes, and ten times as many %.0f", small, large)
	}
}
