package console

import (
	"net/http"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func TestTrafficTakesItsSettingsFromTheAddress(t *testing.T) {
	f := healthyFake(3)
	respond(f, trackingv1.TopService_Top_FullMethodName, busyTop(hostile))
	r := newRig(t, f)
	r.await(trust.RoleViewer, "/traffic?since=24h&sort=failed&table=errors", "recipients per hour", `aria-sort="descending"><a href="/traffic?since=24h&amp;sort=failed&amp;table=errors">Failed`, "may be too low").isInert()
	req := f.asked(trackingv1.TopService_Top_FullMethodName)[0].(*trackingv1.TopRequest)
	if !req.GetAllNodes() || req.GetSeconds() != 86400 || req.GetSort() != trackingv1.TopColumn_TOP_COLUMN_FAILED || req.GetTables()[0] != trackingv1.TopTableKind_TOP_TABLE_KIND_ERRORS {
		t.Errorf("top was asked for %v", req)
	}
	for _, query := range []string{"since=9h", "sort=colour", "table=chairs"} {
		r.get(trust.RoleViewer, "/traffic?"+query).is(http.StatusBadRequest).has("must be one of")
	}
}

func TestTrafficWithoutMail(t *testing.T) {
	f := newFake().set(trackingv1.TopService_Top_FullMethodName, &trackingv1.TopResponse{Series: []*trackingv1.TopStep{{}}, Missing: map[string]string{"oslo-1": "timeout"}})
	newRig(t, f).await(trust.RoleViewer, "/traffic", "Nothing was counted", "oslo-1 did not answer").lacks("NaN")
}

// probedRing has a site-02 that no probe reaches, and a slow way from site-00 to site-01.
func probedRing(sites int) *probev1.MatrixResponse {
	m := &probev1.MatrixResponse{}
	groups := ringOfSites(sites).GetGroups()
	for i, from := range groups {
		for j, to := range groups {
			trip := &probev1.Trip{State: probev1.State_STATE_ARRIVED, TookUs: 12000, Path: []string{from.GetName(), to.GetName()}}
			if j == 2 {
				trip = &probev1.Trip{State: probev1.State_STATE_WAITING, Path: []string{"site-01-1"}, Reason: hostile}
			} else if i == 0 && j == 1 {
				trip.TookUs = 3e6
			}
			m.Cells = append(m.Cells, &probev1.Cell{From: from.GetName(), To: to.GetName(), Trips: []*probev1.Trip{trip}})
		}
	}
	return m
}

func TestViewersSeeTheProbesThatAnOperatorSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const method, page = probev1.ProbeService_Matrix_FullMethodName, "/traffic/probes"
		f := newFake()
		arrive := make(chan struct{})
		respond(f, method, func(*probev1.MatrixRequest) (*probev1.MatrixResponse, error) {
			<-arrive
			return probedRing(3), nil
		})
		r := newRig(t, f)
		r.get(trust.RoleViewer, page).has("There is no result yet").lacks("Send probes")
		r.post(trust.RoleViewer, page, nil).is(http.StatusForbidden)
		r.post(trust.RoleOperator, page, nil).is(http.StatusSeeOther)
		r.post(trust.RoleOperator, page, nil).is(http.StatusSeeOther)
		r.get(trust.RoleViewer, page).has(`role="status">Probes are running`)
		close(arrive)
		synctest.Wait()
		r.get(trust.RoleViewer, page).has("3 ways failed. Probes arrived on 6 of 9 ways.", ">12ms<", `<td class="state warning"`, ">waits<", "Sent by alice").isInert()
		if n := len(f.asked(method)); n != 1 {
			t.Errorf("%d tests were started, want 1", n)
		}
		f.fail(method, status.Error(codes.Unavailable, "the node is stopping"))
		r.post(trust.RoleOperator, page, nil)
		synctest.Wait()
		r.get(trust.RoleViewer, page).has("could not be sent: the node is stopping")
	})
}

func TestProbesOfSixtySites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nodesFake(60).set(probev1.ProbeService_Matrix_FullMethodName, probedRing(60)))
		r.post(trust.RoleOperator, "/traffic/probes", nil)
		synctest.Wait()
		r.get(trust.RoleViewer, "/traffic/probes").has("60 ways failed", "probe-compact", "and 40 more").isInert()
	})
}
