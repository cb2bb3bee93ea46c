package console

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// await asks for a page after each answer of the nodes until it has all the texts, because a live page does not wait for a slow answer.
func (r *rig) await(role trust.Role, target string, texts ...string) reply {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	for {
		asked := time.Now()
		p := r.get(role, target)
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(p.body, text) }) || !r.answeredSince(ctx, asked) {
			return p.has(texts...)
		}
	}
}

// answeredSince waits until a question of [latest] has an answer that came after a time. It is false if none can come.
func (r *rig) answeredSince(ctx context.Context, since time.Time) bool {
	s := r.console.shared
	answered := false
	cases := []reflect.SelectCase{{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ctx.Done())}}
	s.mu.Lock()
	for _, q := range s.inquiries {
		answered = answered || !q.last.at.Before(since)
		if q.done != nil {
			cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(q.done)})
		}
	}
	s.mu.Unlock()
	if !answered && len(cases) > 1 {
		reflect.Select(cases)
		answered = true
	}
	return answered && ctx.Err() == nil
}

// ringOfSites has the routing groups site-00, site-01 and so on, each with one server.
func ringOfSites(n int) *topologyv1.ShowResponse {
	m := &topologyv1.ShowResponse{Node: "site-00-1"}
	for i := range n {
		name := fmt.Sprintf("site-%02d", i)
		next := fmt.Sprintf("site-%02d", (i+1)%n)
		m.Groups = append(m.Groups, &topologyv1.Group{Name: name, Servers: []*topologyv1.Server{{Name: name + "-1", State: "up"}}})
		m.Connectors = append(m.Connectors, &topologyv1.Connector{Name: name + "-" + next, SourceGroup: name, TargetGroup: next, Cost: 10, Up: true,
			Bridgeheads: []*topologyv1.Bridgehead{{Server: name + "-1", Up: true}}})
	}
	return m
}

// busyTop answers with a wave of mail, and with name in the first row of each table.
func busyTop(name string) func(*trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
	return func(req *trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
		m := &trackingv1.TopResponse{StepSeconds: 60, Totals: &trackingv1.TopTotals{Messages: 12000, Recipients: 12345, Bytes: 1 << 30, Delivered: 9000, Sent: 3210, Failed: 17}}
		if req.GetSeconds() > 7200 {
			m.StepSeconds = 3600
		}
		for i := range req.GetSeconds()/m.StepSeconds + 1 {
			n := int64(200+90*math.Sin(float64(i)/5)) + i*37%41
			m.Series = append(m.Series, &trackingv1.TopStep{Totals: &trackingv1.TopTotals{Recipients: n, Delivered: n - i*13%29, Failed: i % 17 / 16 * 9}})
		}
		kinds := req.GetTables()
		if len(kinds) == 0 {
			kinds = []trackingv1.TopTableKind{1, 2, 3, 4, 5, trackingv1.TopTableKind_TOP_TABLE_KIND_ERRORS}
		}
		for _, kind := range kinds {
			m.Tables = append(m.Tables, &trackingv1.TopTable{Kind: kind, More: true, Rows: []*trackingv1.TopRow{
				{Name: name, Counts: &trackingv1.TopCounts{Messages: 900, Recipients: 1200, Bytes: 1 << 24}},
				{Name: "5.1.1 example.com", Approximate: true, Counts: &trackingv1.TopCounts{Messages: 17, Failed: 17}}}})
		}
		return m, nil
	}
}

func healthyFake(sites int) *fake {
	f := newFake().set(topologyv1.TopologyService_Show_FullMethodName, ringOfSites(sites)).
		set(queuev1.QueueService_List_FullMethodName, &queuev1.ListResponse{}).
		set(doctorv1.DoctorService_Examine_FullMethodName, &doctorv1.ExamineResponse{Examined: []string{"site-00-1"}})
	respond(f, trackingv1.TopService_Top_FullMethodName, busyTop("alice@example.test"))
	return f
}

// hang makes a method wait until the test ends.
func (f *fake) hang(t *testing.T, method string) {
	f.handle(method, func(context.Context, proto.Message) ([]proto.Message, error) {
		<-t.Context().Done()
		return nil, t.Context().Err()
	})
}

func TestOverviewOfAHealthyOrganisation(t *testing.T) {
	f := healthyFake(3)
	r := newRig(t, f)
	r.await(trust.RoleViewer, "/", "All is well.", "No mail is queued.", "12,345", "12,210", "60 min ago", "24 h ago", "The health checks found no problems.").lacks("Check again")
	r.get(trust.RoleViewer, "/").is(http.StatusOK)
	if n := len(f.asked(doctorv1.DoctorService_Examine_FullMethodName)); n != 2 {
		t.Errorf("doctor was asked %d times for two pictures, want once for all checks and once for those of connectors", n)
	}
	r.post(trust.RoleViewer, "/doctor", nil).is(http.StatusForbidden)
	r.await(trust.RoleOperator, "/", "All is well.", "Check again")
	f.set(doctorv1.DoctorService_Examine_FullMethodName, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{{Code: "mx", Result: doctor.Fail}}})
	r.post(trust.RoleOperator, "/doctor", nil).is(http.StatusSeeOther)
	r.await(trust.RoleOperator, "/", "The MX records of a domain are wrong or missing.")
}

func TestOverviewFollowsLinkStateWhileOtherAnswersHang(t *testing.T) {
	f := healthyFake(3)
	for _, method := range []string{doctorv1.DoctorService_Examine_FullMethodName, queuev1.QueueService_List_FullMethodName, trackingv1.TopService_Top_FullMethodName} {
		f.hang(t, method)
	}
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/").has("All nodes and connectors are up.", "Loading…").lacks("All is well", "No mail is queued")
	m := ringOfSites(3)
	m.Groups[1].Servers[0].State = "down"
	m.Connectors[0].Up = false
	m.Connectors[1].Up = false
	f.set(topologyv1.TopologyService_Show_FullMethodName, m)
	r.get(trust.RoleViewer, "/").has("Node site-01-1 is down, and 2 connectors are down.")
}

func TestOverviewDropsFindingsThatLinkStateHasOvertaken(t *testing.T) {
	f := healthyFake(3)
	m := ringOfSites(3)
	m.Groups[1].Servers[0].State = "down"
	f.set(topologyv1.TopologyService_Show_FullMethodName, m).set(doctorv1.DoctorService_Examine_FullMethodName, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{
		{Code: doctor.ServerDown, Result: doctor.Fail}, {Code: "mail-stalled", Result: doctor.Warn, CausedBy: doctor.ServerDown}, {Code: doctor.CertExpiring, Result: doctor.Warn}}})
	r := newRig(t, f)
	r.await(trust.RoleViewer, "/", "Node site-01-1 is down, and 1 check has failed.", "mail-stalled")
	f.hang(t, doctorv1.DoctorService_Examine_FullMethodName)
	f.set(topologyv1.TopologyService_Show_FullMethodName, ringOfSites(3))
	r.await(trust.RoleViewer, "/", "The check cert-expiring needs attention.", "checking now").lacks(doctor.ServerDown, "mail-stalled")
}

func TestOverviewSentenceFollowsTheQueues(t *testing.T) {
	for want, m := range map[string]*queuev1.ListResponse{
		"Nothing is broken, and 2 messages are deferred.": {Queues: []*queuev1.Queue{{Messages: 2, State: queuev1.State_STATE_RETRY}}},
		"1 queue has been retrying for over an hour.":     {Queues: []*queuev1.Queue{{Messages: 2, State: queuev1.State_STATE_RETRY, OldestAgeMs: 4e6}}},
		"1,200 messages have no route.":                   {Queues: []*queuev1.Queue{{Messages: 1200, Kind: view.UnreachableKind}}},
		"Nothing is broken, and 1 message is frozen.":     {Queues: []*queuev1.Queue{{Messages: 1, State: queuev1.State_STATE_FROZEN}}},
		"Node site-02-1 does not answer.":                 {Missing: map[string]string{"site-02-1": "timeout"}},
	} {
		newRig(t, healthyFake(3).set(queuev1.QueueService_List_FullMethodName, m)).await(trust.RoleViewer, "/", "<h1>"+want+"</h1>")
	}
	f := healthyFake(3).fail(queuev1.QueueService_List_FullMethodName, status.Error(codes.Internal, "the spool is closed"))
	newRig(t, f).await(trust.RoleViewer, "/", "The queues cannot be read.", "the spool is closed").lacks("No mail is queued")
}

func TestADrainIsNoTrouble(t *testing.T) {
	m := ringOfSites(3)
	m.Groups[1].Servers[0].Drain = "hard"
	m.Connectors[1].Up = false
	newRig(t, healthyFake(3).set(topologyv1.TopologyService_Show_FullMethodName, m)).await(trust.RoleViewer, "/", "Nothing is broken, and node site-01-1 is drained.")
}

func TestOverviewOfALargeOrganisationInTrouble(t *testing.T) {
	f := healthyFake(60)
	links := ringOfSites(60)
	links.Groups[7].Servers[0].State = "down"
	links.Connectors[6].Up = false
	queues := &queuev1.ListResponse{Missing: map[string]string{"site-07-1": hostile}}
	for i := range int64(5000) {
		queues.Queues = append(queues.Queues, &queuev1.Queue{Node: "site-03-1", Destination: fmt.Sprintf("d%d.example", i), Messages: 200,
			OldestAgeMs: i * 1000, State: queuev1.State_STATE_RETRY, LastError: "451 4.7.1 " + hostile})
	}
	found := &doctorv1.ExamineResponse{}
	for i := range 30 {
		object := fmt.Sprint(hostile, i)
		found.Findings = append(found.Findings, &doctorv1.Finding{Code: "smart-host", Result: doctor.Fail, Object: object, Text: hostile, Cure: hostile, Paste: hostile},
			&doctorv1.Finding{Code: "mail-stalled", Result: doctor.Warn, CausedBy: "smart-host", Object: fmt.Sprint(i), DependsOn: []string{object}, Text: hostile})
	}
	f.set(topologyv1.TopologyService_Show_FullMethodName, links).set(queuev1.QueueService_List_FullMethodName, queues).set(doctorv1.DoctorService_Examine_FullMethodName, found)
	newRig(t, f).await(trust.RoleViewer, "/", "1,000,000", "30 checks have failed", "lists 10 more", "d4999.example", "site-07-1 did not answer").lacks("d4994.example").isInert()
}

func TestAWarningLeadsTheOverview(t *testing.T) {
	f := healthyFake(3).set(doctorv1.DoctorService_Examine_FullMethodName, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{
		{Code: doctor.SmartHost, Result: doctor.Warn, Text: "The smart host does not answer (connection refused). Mail waits."}}})
	newRig(t, f).await(trust.RoleViewer, "/", "<h1>Warning: The smart host does not answer.</h1>", `class="verdict warning"`).lacks("All is well")
}

func TestStandingAdviceIsListedApart(t *testing.T) {
	f := healthyFake(3).set(doctorv1.DoctorService_Examine_FullMethodName, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{
		{Code: doctor.BackupsOnOneDisk, Result: doctor.Warn, Text: "All backups are on one disk."},
		{Code: doctor.WideNetworks, Result: doctor.Warn, Text: "A wide network may relay."},
		{Code: doctor.MailStalled, Result: doctor.Warn, Text: "3 messages wait."}}})
	newRig(t, f).await(trust.RoleViewer, "/", "<h1>Warning: 3 messages wait.</h1>",
		"<p>3 messages wait.</p>\n</article></section>", "at the top of the page.</p>\n    <header id=\"advice\"><h2>Standing advice</h2>",
		"<p>A wide network may relay.</p>\n</article>\n    <header id=\"steps\"><h2>Next steps</h2>")
}

func TestAConnectorWhoseSmartHostFailsIsNotCalledUp(t *testing.T) {
	const connector = "site-00-site-01"
	rigWith := func(connectorFails bool) *rig {
		return newRig(t, healthyFake(3).set(queuev1.QueueService_List_FullMethodName, &queuev1.ListResponse{Queues: []*queuev1.Queue{
			{Connector: connector, ConnectorFails: connectorFails, LastError: "connection refused", Messages: 2, State: queuev1.State_STATE_RETRY}}}))
	}
	r := rigWith(true)
	r.await(trust.RoleViewer, "/", "<h1>Connector "+connector+" is failing.</h1>", `class="verdict warning"`, "<b>2 of 3</b>", "1 failing",
		laneOf("warning ", connector))
	r.await(trust.RoleViewer, "/map", "1 connector failing", "connection refused", laneOf("warning ", connector)).lacks("connectors are up")
	rigWith(false).await(trust.RoleViewer, "/", "Nothing is broken").lacks("failing")
}

func TestTheOverviewSaysWhatEachRoleCanDoWithHeldMail(t *testing.T) {
	n := startRealNode(t, withEntrance)
	a := n.answers(n.send("audit@shut.test"))
	a.findings.Findings = append(a.findings.Findings, &doctorv1.Finding{Code: doctor.NoChannel, Result: doctor.Skip, Text: doctor.NoChannelInDemo})
	r := a.rig(t)
	const end = `href="/tasks/end-rule?rule=audit"`
	r.await(trust.RoleAdmin, "/", "1 message waits because the rule audit holds the mail", "Read the messages", "Show the messages", end).
		has(`href="/tasks/channel"`, "1 warning from the health checks").lacks("postroadctl")
	r.await(trust.RoleOperator, "/", "only an administrator can read them", "Alerts are not set up").lacks("Look at", end)
	r.await(trust.RoleViewer, "/", "Ask an operator").lacks("Look at", end)
}
