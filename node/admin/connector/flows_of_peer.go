package connector

import (
	"regexp"
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

var hostName = regexp.MustCompile(`^[\w.:\[\]-]{0,255}$`)

// OwnFlows keeps what a node can know of itself, because a node in the perimeter may be compromised. It has tried mail only over the
// connectors whose bridgehead it is.
func OwnFlows(node string, flows []*doctorv1.ConnectorFlow, m *topologyv1.ShowResponse) (kept []*doctorv1.ConnectorFlow) {
	if len(flows) == 0 {
		return nil
	}
	unseen, sends := make(map[string]bool), make(map[string]bool)
	for _, k := range m.GetConnectors() {
		unseen[k.GetName()], sends[k.GetName()] = true, doctor.IsBridgehead(k, node)
	}
	for _, flow := range flows {
		if !unseen[flow.GetConnector()] {
			continue
		}
		unseen[flow.GetConnector()] = false
		if !sends[flow.GetConnector()] {
			flow.SentAgoMs, flow.Refused = nil, 0
		}
		flow.Deferred = max(flow.GetDeferred(), 0)
		flow.Failovers = slices.DeleteFunc(flow.GetFailovers()[:min(len(flow.GetFailovers()), len(sends))], func(f *doctorv1.Failover) bool {
			return !sends[f.GetConnector()] || !hostName.MatchString(f.GetSmartHost())
		})
		kept = append(kept, flow)
	}
	return kept
}
