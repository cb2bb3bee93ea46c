package top

import (
	"fmt"
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/postroad/postroad/node/mail"
)

// Bound on the labels of postroad_deliveries_total: the connectors, times five levels. No version or name becomes a label.
func TestDeliveriesCountByConnectorAndTLS(t *testing.T) {
	r := prometheus.NewRegistry()
	m := newMetrics(r)
	two := []string{"ada@example.net", "bob@example.net"}
	for _, e := range []mail.Event{
		{Kind: mail.EventSend, Connector: "mx", TLS: "none", Recipients: two},
		{Kind: mail.EventSend, Connector: "mx", TLS: "verified 1.3 dane a.example", Recipients: two},
		{Kind: mail.EventSend, Connector: "mx", TLS: "verified 1.2 ca b.example", Recipients: two[:1]},
		{Kind: mail.EventDeliver, TLS: "local", Recipients: two[:1]},
		{Kind: mail.EventDefer, Connector: "mx", TLS: "none", Recipients: two},
		{Kind: mail.EventReceive, TLS: "none", Recipients: two},
	} {
		m.count(&e)
	}
	families, err := r.Gather()
	got := map[string]float64{}
	for _, f := range families {
		for _, series := range f.GetMetric() {
			if l := series.GetLabel(); f.GetName() == "postroad_deliveries_total" {
				got[fmt.Sprint(l[0].GetValue(), " ", l[1].GetValue())] = series.GetCounter().GetValue()
			}
		}
	}
	if want := map[string]float64{"mx none": 2, "mx verified": 3, "(no connector) local": 1}; err != nil || !maps.Equal(got, want) {
		t.Errorf("counted %v, %v; want %v", got, err, want)
	}
	sent := &mail.Event{Kind: mail.EventSend, Connector: "mx", TLS: "none", Recipients: two}
	if n := testing.AllocsPerRun(100, func() { m.count(sent) }); n > 0 {
		t.Errorf("a delivery allocates %v times", n)
	}
}
