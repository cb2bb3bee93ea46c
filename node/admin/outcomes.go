package admin

import (
	"slices"

	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Flows says what this node has recently done with the mail of each connector, and where routing sends mail now.
type Flows interface {
	connector.Routes
	Flows() []*doctorv1.ConnectorFlow
}

// addOutcomes says what becomes of the mail of each failing connector. A node that is asked by another sends its flows instead.
func (d *doctorService) addOutcomes(req *doctorv1.ExamineRequest, resp *doctorv1.ExamineResponse, answers map[string]examined) {
	selected := func(code string) bool { return selects(req.GetChecks(), code) }
	if d.s.cfg.Flows == nil || !slices.ContainsFunc([]string{doctor.LinkDown, doctor.LinkDegraded, doctor.ProviderHold}, selected) {
		return
	}
	own := d.s.cfg.Flows.Flows()
	if req.GetForJoining() {
		resp.Flows = own
		return
	}
	flows := connector.Flows{ByNode: map[string][]*doctorv1.ConnectorFlow{resp.GetNode(): own}, Map: d.s.cfg.Node.Topology(), Routes: d.s.cfg.Flows}
	for name, a := range answers {
		flows.ByNode[name] = connector.OwnFlows(name, a.GetFlows(), flows.Map)
	}
	flows.Explain(resp.GetFindings())
	if selected(doctor.LinkDegraded) {
		resp.Outbound = flows.Outbound(resp.GetFindings())
	}
}
