package console

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// signInsAge is far shorter than the age of doctor's answer, because a secret's file changes without a trace in the configuration.
const signInsAge = 5 * time.Second

// latestSignIns asks this node what it knows of its smart hosts. The node connects to none for that.
func latestSignIns(r *request, m *topologyv1.ShowResponse) func() []*doctorv1.Finding {
	if !slices.ContainsFunc(m.GetConnectors(), leadsToProvider) {
		return func() []*doctorv1.Finding { return nil }
	}
	read := latest(r, "sign-ins", signInsAge, func(r *request) (found []*doctorv1.Finding, err error) {
		answer, err := doctorv1.NewDoctorServiceClient(r.conn).Examine(r.Context(), &doctorv1.ExamineRequest{Checks: doctor.SignInCodes()})
		for _, f := range answer.GetFindings() {
			if doctor.OfSmartHost(f) {
				dropCommands(f)
				found = append(found, f)
			}
		}
		return found, err
	})
	return func() []*doctorv1.Finding { return read().Value }
}

// withLaterFaults adds the faults that doctor's answer lacks. Other pages share that answer, so it is not changed.
func withLaterFaults(answer *doctorv1.ExamineResponse, own []*doctorv1.Finding) *doctorv1.ExamineResponse {
	later := slices.DeleteFunc(slices.Clone(own), func(f *doctorv1.Finding) bool {
		return f.GetResult() < doctor.Warn || f.GetCausedBy() != "" || slices.ContainsFunc(answer.GetFindings(), func(known *doctorv1.Finding) bool {
			return known.GetCode() == f.GetCode() && known.GetObject() == f.GetObject() && known.GetResult() >= doctor.Warn
		})
	})
	if len(later) == 0 || answer == nil {
		return answer
	}
	merged := proto.CloneOf(answer)
	merged.Findings = append(later, answer.Findings...) // examination.endRule is keyed by these pointers
	return merged
}
