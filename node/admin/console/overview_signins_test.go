package console

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Doctor's own answer is from before the change, and has no fault.
func TestTheOverviewShowsTheNodesOwnTestOfASignIn(t *testing.T) {
	const object = "SMTPConnector/internet"
	for want, found := range map[string]doctor.Finding{
		"No fault was found, but authentication at a smart host is not tested yet.": doctor.Untested(object),
		"<h1>The login as ada fails.</h1>":                                          {Code: doctor.SmartHostLogin, Result: doctor.Fail, Object: object, Text: "The login as ada fails."},
	} {
		f := relayFake()
		respond(f, doctorv1.DoctorService_Examine_FullMethodName, func(req *doctorv1.ExamineRequest) (*doctorv1.ExamineResponse, error) {
			if !slices.Equal(req.GetChecks(), doctor.ConnectorCodes()) {
				return &doctorv1.ExamineResponse{}, nil
			}
			return &doctorv1.ExamineResponse{Findings: doctor.Complete([]string{found.Code}, []doctor.Finding{found}, "relay")}, nil
		})
		newRig(t, f).await(trust.RoleViewer, "/", want).lacks("All is well")
	}
}
