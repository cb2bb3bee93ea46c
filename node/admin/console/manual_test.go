package console

import (
	"net/http"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func TestEveryRoleReadsTheManual(t *testing.T) {
	r := newRig(t, newFake())
	for role := range r.cookies {
		r.get(role, "/manual/").is(http.StatusOK).has(`href="/manual/" aria-current`, "Contents</h1>")
		r.get(role, "/manual/guide.md").is(http.StatusOK).has("<title>A guide")
		if got := r.get(role, "/manual/pictures/a.png").is(http.StatusOK).header.Get("Content-Type"); got != "image/png" {
			t.Errorf("a picture has the type %s", got)
		}
	}
	for _, name := range []string{"gone.md", "pictures/", "pictures/gone.png", "pictures/..%2Fguide.md"} {
		r.get(trust.RoleViewer, "/manual/"+name).is(http.StatusNotFound)
	}
	r.get("", "/manual/guide.md").is(http.StatusUnauthorized)
	r.get("", "/manual/pictures/a.png").is(http.StatusUnauthorized)
}

func TestFindingsLinkToTheManualAndMailDoesNot(t *testing.T) {
	const text = "Read /usr/share/doc/postroad/guide.md. " + hostile
	r := newRig(t, healthyFake(3).
		set(doctorv1.DoctorService_Examine_FullMethodName, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{{Code: doctor.MX, Result: doctor.Fail, Cure: text}}}).
		set(searchMethod, &trackingv1.SearchResponse{Messages: []*trackingv1.MessageSummary{{Subject: text}}}))
	r.await(trust.RoleAdmin, "/", `Read <a href="/manual/guide.md">guide.md</a>.`, `href="/manual/reference/doctor.md#mx"`).isInert().lacks("/usr/share/doc")
	r.get(trust.RoleAdmin, "/find?since=1d").isInert().lacks("/manual/guide.md")
}
