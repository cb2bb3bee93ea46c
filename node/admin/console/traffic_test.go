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

func TestTrafficOfAYear(t *testing.T) {
	f := newFake()
	respond(f, trackingv1.TopService_Top_FullMethodName, func(req *trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
		const day = 86_400_000
		return &trackingv1.TopResponse{
			UntilUnixMs: 2*day + 1, StepSeconds: 86400, Gaps: []*trackingv1.TopGap{{Node: hostile, UntilUnixMs: day}},
			Series: []*trackingv1.TopStep{{Unknown: true}, {StartUnixMs: day, Totals: &trackingv1.TopTotals{Recipients: 5, Sent: 4}}, {StartUnixMs: 2 * day}},
			Tables: []*trackingv1.TopTable{{Kind: trackingv1.TopTableKind_TOP_TABLE_KIND_NO_TLS, More: true, Rows: []*trackingv1.TopRow{{Name: "=1+1"}}}},
		}, nil
	})
	r := newRig(t, f)
	r.await(trust.RoleViewer, "/traffic?since=365d", "recipients per day (UTC)", "1970-01-01: no counts", `class="flow-out" d="M15 33.3"`, "complete only from 1970-01-02",
		"Domains reached without TLS", `href="/traffic?since=365d&amp;table=no-tls"`, `href="/traffic.csv?since=365d"`, "since=365d&amp;tls=none").lacks("table=errors").isInert()
	r.get(trust.RoleViewer, "/traffic.csv?since=365d").is(http.StatusOK).has("no-tls,'=1+1,", "totals,unknown,", "has no counts")
	if req := f.asked(trackingv1.TopService_Top_FullMethodName)[1].(*trackingv1.TopRequest); !req.GetAllNodes() || req.GetSeconds() != 365*86400 || req.GetLimit() != 5000 {
		t.Errorf("the download asked for %v", req)
	}
	r.get("", "/traffic.csv").is(http.StatusUnauthorized)
	r.get(trust.RoleViewer, "/traffic?table=senders").has(`href="/traffic?since=7d"`, `href="/traffic?since=48h&amp;table=senders"`)
}

func TestTrafficNamesANodeWithoutTheTablesBySite(t *testing.T) {
	f := newFake()
	respond(f, trackingv1.TopService_Top_FullMethodName, func(req *trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
		m, err := busyTop("oslo")(req)
		if len(req.GetTables()) > 0 {
			m.Missing = map[string]string{"old-1": "table 9: this node knows no such table"}
		}
		return m, err
	})
	newRig(t, f).await(trust.RoleViewer, "/traffic", "<h2>Senders", "<h2>Sites", "<h2>Applications", "lack the counts of old-1").lacks("did not answer")
}

func TestTrafficWithoutMail(t *testing.T) {
	f := newFake().set(trackingv1.TopService_Top_FullMethodName, &trackingv1.TopResponse{Series: []*trackingv1.TopStep{{}}, Missing: map[string]string{"oslo-1": "timeout"}})
	newRig(t, f).await(trust.RoleViewer, "/traffic", "Nothing was counted", "oslo-1 did not answer").lacks("NaN")
}

func TestTrafficWithoutCountsIsUnknown(t *testing.T) {
	f := newFake().set(trackingv1.TopService_Top_FullMethodName, &trackingv1.TopResponse{Series: []*trackingv1.TopStep{{Unknown: true}}})
	newRig(t, f).await(trust.RoleViewer, "/traffic", "Accepted", "<b>unknown</b>").lacks("<b>0</b>", "0 B", "Nothing was counted")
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
