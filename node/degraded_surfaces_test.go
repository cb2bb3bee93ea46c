package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/linkstate"
	words "github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// The record of a degraded link says "down" for older versions, which no view of another node may repeat.
func TestAllViewsShowADegradedLink(t *testing.T) {
	const measure, series = "loses 30 % of packets", `postroad_link_degraded{cause="lossy",connector="paris-berlin"} 1`
	c := startCluster(t)
	paris := c.members["paris-1"]
	connector, _ := paris.node.stages.Catalog.Config().RoutingGroupConnector("paris-berlin")
	metrics := func(node string) string {
		_, text := fetch(t, c.members[node].cfg.Metrics, "/metrics")
		return text
	}
	// shown is what oslo-1 prints for status, topology show and linkstate list.
	shown := func() (string, error) {
		m, err := topologyv1.NewTopologyServiceClient(c.api("oslo-1")).Show(t.Context(), &topologyv1.ShowRequest{})
		if err != nil {
			return "", err
		}
		table, err := linkstatev1.NewLinkStateServiceClient(c.api("oslo-1")).List(t.Context(), &linkstatev1.ListRequest{})
		text := words.Status(words.Overview{Links: words.LinkHealthOf(m)}, nil) + words.Topology(m)
		for _, row := range words.LinkState(table, time.Now()).Rows {
			text += strings.Join([]string{row[0], row[2], row[4]}, " ") + "\n"
		}
		return text, err
	}
	await := func(parts ...string) (text string) {
		eventually(t, patience, func() (err error) {
			text, err = shown()
			for _, part := range parts {
				if err == nil && !strings.Contains(text, part) {
					err = fmt.Errorf("no %q in:\n%s", part, text)
				}
			}
			return err
		})
		return text
	}

	paris.node.stages.Links.SetDegraded(mail.GUID(connector.GUID), linkstate.Lossy, measure)
	text := await("Connector paris-berlin is degraded.", "Last error of paris-berlin: "+measure,
		"paris-1 DEGRADED ("+measure+"), paris-2 →", "paris-berlin DEGRADED "+measure+"\n")
	t.Log("\n" + text)
	if strings.Contains(strings.ToLower(text), "down") || strings.Contains(text, "flapping") {
		t.Error("a degraded link is shown as down or flapping")
	}
	c.awaitCauses("WARN link-degraded RoutingGroupConnector/paris-berlin")
	if own := metrics("paris-1"); !strings.Contains(own, series) || !strings.Contains(own, "postroad_links_down 0") {
		t.Errorf("the bridgehead lacks %s, or counts the link as down", series)
	}
	if strings.Contains(metrics("paris-2"), "postroad_link_degraded{") {
		t.Error("a sound bridgehead has the series too")
	}

	const reply = "451 4.3.0 Local error in processing, try again later"
	paris.node.stages.Links.SetDegraded(mail.GUID(connector.GUID), linkstate.Deferring, reply)
	await("paris-1 DEGRADED ("+reply+")", "paris-berlin DEGRADED "+reply+"\n")

	paris.node.stages.Links.SetDegraded(mail.GUID(connector.GUID), linkstate.OnTrial, "being probed")
	await("All nodes and connectors are up.", "paris-1 (being probed)", "paris-berlin UP being probed\n")
	c.awaitCauses("")
	if strings.Contains(metrics("paris-1"), "postroad_link_degraded{") {
		t.Error("the series outlives the degradation")
	}
}
