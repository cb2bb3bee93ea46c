package console

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	outageReply = "451 4.3.0 Local error in processing. Please try again later, or see the status page"
	urgentCard  = `id="urgent"`
)

// inOutage lets the provider defer all mail at two bridgeheads.
func inOutage(f *fake) *fake {
	m := relayMap(true)
	k := m.Connectors[0]
	k.Degraded = true
	nodes := []string{"mail-1", "mail-2"}
	for i, node := range nodes {
		k.Bridgeheads = append(k.Bridgeheads, &topologyv1.Bridgehead{Server: node, Up: true, Avoided: true,
			Degraded: linkstatev1.Degradation_DEGRADATION_DEFERRING, Reason: outageReply, SinceUnixMs: int64(i+1) * 1e6})
	}
	var found []*doctorv1.Finding
	for _, node := range nodes {
		found = append(found, doctor.Complete([]string{doctor.LinkDegraded}, doctor.DegradedLinks(node, m), node)...)
	}
	return f.set(showMethod, m).set(doctorMethod, &doctorv1.ExamineResponse{Findings: doctor.Fold(found)})
}

func TestTheCauseAndTheFixOfAnOutageFollowTheHeadline(t *testing.T) {
	page := newRig(t, inOutage(relayFake())).await(trust.RoleViewer, "/", doctor.LinkDegraded).lacks("found no problems")
	rest := page.body
	for _, text := range []string{"</h1>", urgentCard, "on mail-1, mail-2", outageReply, "Fix:", "key-figures"} {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			t.Fatalf("%q is missing or out of order", text)
		}
	}
	if top, _, _ := strings.Cut(page.body, "Fix:"); strings.Count(top, outageReply) != 1 {
		t.Errorf("the reply is repeated above the fix:\n%s", top)
	}
	if n := strings.Count(page.body, `<article class="finding`); n != 1 {
		t.Errorf("the page has %d findings, want one for both nodes", n)
	}
}

func TestTheHeadlineOfARelayCountsClientsRefusedInTheLastHour(t *testing.T) {
	const reply = "550 5.7.1 Unable to relay"
	f := relayFake().set(topMethod, &trackingv1.TopResponse{SinceUnixMs: 5000e3, Totals: &trackingv1.TopTotals{Refused: 1}}).
		set(devicesMethod, &trackingv1.ListDevicesResponse{Refused: []*trackingv1.RefusedClient{
			{Address: "10.9.0.7", LastUnix: 6000, Reply: reply}, {Address: "10.9.0.8", LastUnix: 4000, Reply: hostile}}})
	newRig(t, f).await(trust.RoleViewer, "/", "1 client was refused in the last hour", reply).isInert()
}

func TestAdviceIsNotUrgent(t *testing.T) {
	for _, code := range []string{doctor.WideNetworks, doctor.BackupsOnOneDisk} {
		f := relayFake().set(doctorMethod, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{{Code: code, Result: doctor.Warn}}})
		newRig(t, f).await(trust.RoleViewer, "/", code).lacks(urgentCard)
	}
}

func TestAnOutageLeavesTheOverviewWhenTheConnectorRecovers(t *testing.T) {
	f := inOutage(relayFake())
	r := newRig(t, f)
	r.await(trust.RoleViewer, "/", doctor.LinkDegraded)
	f.hang(t, doctorMethod)
	f.set(showMethod, relayMap(true))
	r.get(trust.RoleViewer, "/").lacks(outageReply, urgentCard)
}

// A provider that defers mail need not change link state, which would make the console ask doctor.
func TestDeferredMailAtAProviderRenewsTheHealthChecks(t *testing.T) {
	retry := queuev1.State_STATE_RETRY
	pause := []*queuev1.Cause{{Kind: queuev1.CauseKind_CAUSE_KIND_PROVIDER_PAUSE}}
	for name, c := range map[string]struct {
		queue  *queuev1.Queue
		renews bool
	}{
		"the smart host fails":  {&queuev1.Queue{Connector: "out", Messages: 1, State: retry, ConnectorFails: true}, true},
		"the quota is used up":  {&queuev1.Queue{Connector: "out", Messages: 1, Causes: pause}, true},
		"one MX host greylists": {&queuev1.Queue{Connector: "out", Messages: 1, State: retry, NextHop: "example.net (MX)"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, relayFake().set(queuesMethod, &queuev1.ListResponse{Queues: []*queuev1.Queue{c.queue}}))
			r.await(trust.RoleViewer, "/", "Checked 1 node", "oldest-why")
			s := r.console.shared
			s.mu.Lock()
			q := s.inquiries["viewer doctor"]
			q.last.at = q.last.at.Add(-2 * doctorWhenFailing)
			began := q.began
			s.mu.Unlock()
			r.get(trust.RoleViewer, "/")
			s.mu.Lock()
			defer s.mu.Unlock()
			if renewed := q.began.After(began); renewed != c.renews {
				t.Errorf("doctor was asked again: %t, want %t", renewed, c.renews)
			}
		})
	}
}

func TestAChangeAtOneBridgeheadOutdatesTheFindings(t *testing.T) {
	m := ringOfSites(2)
	before := linksKey(m)
	m.Connectors[0].Bridgeheads[0].Degraded = linkstatev1.Degradation_DEGRADATION_REFUSING
	if linksKey(m) == before {
		t.Error("the key has not changed")
	}
}
