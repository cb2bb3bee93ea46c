package route

import (
	"github.com/postroad/postroad/node/mail"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
)

// DegradedLink is what link state says of a connector that half works at one server.
type DegradedLink struct {
	Connector, Server mail.GUID
	Cause             linkstatev1.Degradation
	// Avoided says that mail goes round the link where it has a sound way.
	Avoided bool
	Reason  string
	SinceMS int64
}

// MarkDegraded adds the links that half work to the result of [Route.Map]. The caller supplies them, because routing keeps only
// how far mail avoids a link, and not the cause.
func (r *Route) MarkDegraded(m *topologyv1.ShowResponse, links []DegradedLink) {
	s := r.current.Load()
	type names struct{ connector, server string }
	degraded := make(map[names]DegradedLink)
	for _, l := range links {
		degraded[names{s.connectorName(routing.GUID(l.Connector)), s.serverName(routing.GUID(l.Server))}] = l
	}
	for _, k := range m.GetConnectors() {
		for _, b := range k.GetBridgeheads() {
			l, found := degraded[names{k.GetName(), b.GetServer()}]
			if !found || !b.GetUp() || !k.GetUp() { // Down overrides degraded, and the last verdict of a dead server is out of date.
				continue
			}
			b.Degraded, b.Avoided = l.Cause, l.Avoided
			b.Reason, b.SinceUnixMs = l.Reason, l.SinceMS
			k.Degraded = k.GetDegraded() || l.Cause != linkstatev1.Degradation_DEGRADATION_ON_TRIAL
		}
	}
}
