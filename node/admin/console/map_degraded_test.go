package console

import (
	"testing"

	"github.com/postroad/postroad/node/authority/trust"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func makeLossy(k *topologyv1.Connector, avoided bool) {
	k.Degraded = true
	k.Bridgeheads = []*topologyv1.Bridgehead{
		{Server: "paris-1", Up: true, Degraded: linkstatev1.Degradation_DEGRADATION_LOSSY, Avoided: avoided, Reason: "loses 30 % of packets"}}
}

func TestMapShowsADegradedConnector(t *testing.T) {
	for avoided, note := range map[bool]string{
		true:  ">paris-1: loses 30 % of packets<",
		false: ">paris-1: loses 30 % of packets (its settings prevent failover)<",
	} {
		m := threeSiteMap()
		makeLossy(m.connector("paris-berlin"), avoided)
		newRig(t, mapFake(m)).get(trust.RoleViewer, "/map").is(200).
			has("1 connector degraded", laneOf("warning degraded ", "paris-berlin"), laneOf("good ", "berlin-paris"), "<text>degraded</text>",
				"paris-berlin: degraded (loses 30 % of packets)", `<li class="degraded">degraded</li>`, note).
			lacks("All servers and connectors are up")
	}
}

func TestARelayShowsADegradedProvider(t *testing.T) {
	m := relayMap(true)
	makeLossy(m.Connectors[0], true)
	newRig(t, relayFake().set(showMethod, m)).
		await(trust.RoleViewer, "/", "Connector out is degraded.", "Last error of out: loses 30 % of packets", ">degraded<", "Last 24 hours").lacks(">accepting mail<")
}
