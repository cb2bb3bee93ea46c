package stories

import (
	"maps"
	"strings"
	"testing"
	"time"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

type carried struct{ messages, bytes int64 }

// carriedMail returns the mail of each connector as the map and `top` show it.
func (w *world) carriedMail() (onMap, inTop map[string]carried) {
	onMap, inTop = map[string]carried{}, map[string]carried{}
	m, err := topologyv1.NewTopologyServiceClient(w.adminConnection()).Show(w.t.Context(), &topologyv1.ShowRequest{AllNodes: true})
	must(w.t, err)
	for _, k := range m.GetConnectors() {
		if k.GetMessages() > 0 {
			onMap[k.GetName()] = carried{k.GetMessages(), k.GetBytes()}
		}
	}
	top, err := trackingv1.NewTopServiceClient(w.adminConnection()).Top(w.t.Context(), &trackingv1.TopRequest{
		AllNodes: true, Seconds: 24 * 3600, Tables: []trackingv1.TopTableKind{trackingv1.TopTableKind_TOP_TABLE_KIND_CONNECTORS},
	})
	must(w.t, err)
	for _, row := range top.GetTables()[0].GetRows() {
		inTop[row.GetName()] = carried{row.GetCounts().GetMessages(), row.GetCounts().GetBytes()}
	}
	return onMap, inTop
}

func TestTheMapAndTopCountAMessageOnce(t *testing.T) {
	manyDomains := []string{"a@one.example", "b@one.example", "c@two.example", "d@three.example", "e@four.example", "f@five.example"}
	for name, c := range map[string]struct {
		nodes, sites []string
		fields       string
		to           []string
		// late is deferred at first.
		late       string
		connectors []string
	}{
		"one recipient":      {to: manyDomains[:1]},
		"several domains":    {to: manyDomains},
		"deferral and retry": {to: manyDomains[:2], late: manyDomains[1]},
		"another site":       {nodes: []string{"far"}, sites: []string{"far"}, fields: "routingGroup: far", to: manyDomains, connectors: []string{"to-far"}},
		"hop to a bridgehead": {
			nodes: []string{"second"}, fields: "localBridgeheads: [second]", to: manyDomains, late: manyDomains[2],
		},
		"two bridgeheads": {nodes: []string{"second", "third"}, fields: "localBridgeheads: [second, third]", to: manyDomains},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newWorld(t)
				w.reviews = true // for the admin API
				w.nodes, w.sites = append(w.nodes, c.nodes...), c.sites
				w.connectors = []connector{{"internet", "smartHosts: [gw.example], " + c.fields}}
				gw := w.host("gw")
				gw.follow(func(at stage, about string) (r reaction) {
					if at == atRcpt && c.late != "" && strings.Contains(about, c.late) {
						r.reply = "450 4.2.1 Mailbox busy"
					}
					return r
				})
				w.start()
				const messages = 4
				for range messages {
					w.send(usualSender, c.to...)
				}
				w.wait(30 * time.Second)
				gw.recover()
				w.wait(time.Hour)
				if left := w.journal.pending(); len(left) > 0 {
					t.Fatalf("still queued: %v", left)
				}
				onMap, inTop := w.carriedMail()
				if !maps.Equal(onMap, inTop) {
					t.Errorf("the map has %v, and top has %v", onMap, inTop)
				}
				for _, k := range append(c.connectors, "internet") {
					if onMap[k].messages != messages || inTop[k].messages != messages {
						t.Errorf("%s: the map has %v and top %v, want %d messages", k, onMap[k], inTop[k], messages)
					}
				}
			})
		})
	}
}
