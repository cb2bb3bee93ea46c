package console

import (
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// latestFailovers asks all nodes for their degraded connectors. On a quiet relay, mail fails over without a change in link state or in
// the queues. The check authenticates at no smart host, so it may run more often than all of doctor.
func latestFailovers(r *request, m *topologyv1.ShowResponse) func() reading[[]*doctorv1.Finding] {
	if !slices.ContainsFunc(m.GetConnectors(), leadsToProvider) {
		return func() (none reading[[]*doctorv1.Finding]) { return none }
	}
	return latest(r, "failovers", doctorAfterChange, func(r *request) (found []*doctorv1.Finding, err error) {
		question := &doctorv1.ExamineRequest{AllNodes: true, Checks: []string{doctor.LinkDegraded}}
		answer, err := doctorv1.NewDoctorServiceClient(r.conn).Examine(r.Context(), question)
		for _, f := range doctor.Condense(answer.GetFindings()) {
			if doctor.IsDegraded(f) {
				dropCommands(f)
				fitCureToRole(f, r.who.Role)
				found = append(found, f)
			}
		}
		return found, err
	})
}

// failoversIn lists the degraded connectors, each with the route of its mail.
func failoversIn(findings []*doctorv1.Finding) (list []string) {
	for _, f := range findings {
		if doctor.IsDegraded(f) {
			list = append(list, f.GetObject()+" "+doctor.Outcome(f))
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}
