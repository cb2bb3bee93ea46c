package view

import (
	"maps"
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// withDeferringHosts adds the degraded connectors that only doctor knows. A host that defers all mail passes the probes of link state.
func (h LinkHealth) withDeferringHosts(findings []*doctorv1.Finding) LinkHealth {
	h.degraded = maps.Clone(h.degraded)
	inLinkState := func(b *topologyv1.Bridgehead) bool { return verify.IsDegraded(b.GetDegraded()) }
	for _, f := range findings {
		if !doctor.IsDegraded(f) {
			continue
		}
		for _, k := range h.shown.GetConnectors() {
			if f.GetObject() != k.GetKind()+"/"+k.GetName() || !slices.Contains(h.up, k.GetName()) {
				continue
			}
			if !k.GetDegraded() && !slices.ContainsFunc(k.GetBridgeheads(), inLinkState) {
				h.degraded[k.GetName()] = "" // The finding quotes the error.
			}
		}
	}
	return h
}
