package console

import (
	"net/http"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

func TestAuditRecords(t *testing.T) {
	f := newFake()
	var asked *auditv1.ListRecordsRequest
	respond(f, auditv1.AuditService_ListRecords_FullMethodName, func(req *auditv1.ListRecordsRequest) (*auditv1.ListRecordsResponse, error) {
		asked = req
		return &auditv1.ListRecordsResponse{
			Records: []*auditv1.Record{{Who: hostile, Command: hostile, Target: hostile, Reason: "=cmd()", Revision: 9}},
			Missing: map[string]string{"oslo-1": "refused"}, Incomplete: map[string]string{"rome-1": hostile}, Limited: true, NextBeforeUnixMs: 77,
			BeginUnixMs: map[string]int64{"paris-1": 1},
		}, nil
	})
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/configuration/audit?user=ada&since=90d").is(http.StatusOK).isInert().
		has("/configuration/history/9", "oslo-1", "The records of rome-1 are incomplete", "<span>The records of paris-1 begin on", "before=77", `value="90d" selected`, "/configuration/audit.csv?")
	if days := time.Since(time.UnixMilli(asked.GetSinceUnixMs())).Round(24*time.Hour) / (24 * time.Hour); asked.GetUser() != "ada" || days != 90 || !asked.GetAllNodes() {
		t.Errorf("asked for %v", asked)
	}
	r.get(trust.RoleViewer, "/configuration/audit?before=99").is(http.StatusOK).has(`"/configuration/audit.csv"`)
	if asked.GetBeforeUnixMs() != 99 {
		t.Errorf("asked for %v", asked)
	}
	r.get(trust.RoleViewer, "/configuration/audit.csv").is(http.StatusOK).has("'=cmd()", ",incomplete,oslo-1 did not answer", `,incomplete,"The list ends`)
	r.get(trust.RoleViewer, "/configuration/audit?since=soon").is(http.StatusBadRequest)
	r.get(trust.RoleViewer, "/configuration/history?user=ada").is(http.StatusSeeOther)
}
