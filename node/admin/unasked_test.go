package admin

import (
	"context"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// refusedExaminer has one sign-in that has failed, and one that is not tested yet.
type refusedExaminer struct{ Examiner }

func (refusedExaminer) Standing(context.Context) []*doctorv1.Finding {
	return doctor.Complete([]string{doctor.SmartHostLogin}, []doctor.Finding{{Code: doctor.SmartHostLogin, Result: doctor.Fail}, doctor.Untested("SMTPConnector/b")})
}

func TestOnlyASurveyHearsOfASignInUnasked(t *testing.T) {
	d := &doctorService{s: &Server{cfg: Config{Examiner: refusedExaminer{}}}}
	if got := d.unasked(briefly(t.Context()), []string{doctor.ClockWrong}); len(got) != 1 || got[0].GetResult() != doctor.Fail {
		t.Errorf("a survey gets %v", got)
	}
	if got := d.unasked(briefly(t.Context()), []string{doctor.SmartHostLogin}); len(got) > 0 {
		t.Errorf("a survey that runs the check gets %v", got)
	}
	if got := d.unasked(t.Context(), []string{doctor.ClockWrong}); len(got) > 0 {
		t.Errorf("a person gets %v", got)
	}
}
