package console

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	showMethod    = topologyv1.TopologyService_Show_FullMethodName
	queuesMethod  = queuev1.QueueService_List_FullMethodName
	doctorMethod  = doctorv1.DoctorService_Examine_FullMethodName
	topMethod     = trackingv1.TopService_Top_FullMethodName
	devicesMethod = trackingv1.DeviceService_ListDevices_FullMethodName
)

func relayMap(up bool) *topologyv1.ShowResponse {
	m := ringOfSites(1)
	m.Connectors = []*topologyv1.Connector{{Name: "out", SourceGroup: "site-00", Up: up, Reason: "no answer",
		SmartHosts: []string{"smtp.provider.example"}, AddressSpaces: []string{"SMTP:*;1"}}}
	return m
}

func carriedByOut(c *trackingv1.TopCounts) *trackingv1.TopResponse {
	return &trackingv1.TopResponse{Tables: []*trackingv1.TopTable{
		{Kind: trackingv1.TopTableKind_TOP_TABLE_KIND_CONNECTORS, Rows: []*trackingv1.TopRow{{Name: "out", Counts: c}}}}}
}

func relayFake() *fake {
	return healthyFake(1).set(showMethod, relayMap(true)).set(topMethod, carriedByOut(&trackingv1.TopCounts{Messages: 12})).
		set(devicesMethod, &trackingv1.ListDevicesResponse{Devices: []*trackingv1.Allowed{{Name: "mfp3", Activity: trackingv1.Activity_ACTIVITY_ACTIVE}}})
}

func TestARelaySaysWhetherItsProviderTakesMail(t *testing.T) {
	const takes = ">accepting mail<"
	newRig(t, relayFake()).await(trust.RoleViewer, "/", takes, "The provider accepted 12 messages in the last 24 hours.", "No daily limit is set",
		"No client on your networks was refused", "Every named device has sent mail").lacks("overview-map")
	down := status.Error(codes.Unavailable, "down")
	away := map[string]string{"mail-2": "timeout"}
	for want, f := range map[string]*fake{
		">down<": relayFake().set(showMethod, relayMap(false)),
		">failing<": relayFake().set(doctorMethod, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{
			{Code: doctor.SmartHostLogin, Result: doctor.Fail, Object: "SMTPConnector/out"}}}),
		`warning">failing<`: relayFake().set(queuesMethod, &queuev1.ListResponse{Queues: []*queuev1.Queue{
			{Connector: "out", Messages: 1, State: queuev1.State_STATE_RETRY, ConnectorFails: true}}}),
		"Mail to 3 recipients has failed.":  relayFake().set(topMethod, carriedByOut(&trackingv1.TopCounts{Failed: 3})),
		"No mail was sent to this provider": relayFake().set(topMethod, &trackingv1.TopResponse{}),
		notAllAnswered:                      relayFake().set(queuesMethod, &queuev1.ListResponse{Missing: away}),
		"The request failed: down":          relayFake().fail(doctorMethod, down),
	} {
		newRig(t, f).await(trust.RoleViewer, "/", want, "Last 24 hours").lacks(takes)
	}
	newRig(t, relayFake().fail(devicesMethod, down)).await(trust.RoleViewer, "/", "The request failed: down").lacks("No client on your networks was refused")
	newRig(t, relayFake().set(devicesMethod, &trackingv1.ListDevicesResponse{Missing: away, Devices: []*trackingv1.Allowed{{Name: "new"}}})).
		await(trust.RoleViewer, "/", "unknown whether clients were refused", "unknown whether 1 device still sends mail")
}

func TestARelayShowsItsLimitsAndDevices(t *testing.T) {
	account := func(used int64) *queuev1.ProviderAccount {
		return &queuev1.ProviderAccount{Name: "account scan", MessagesPerDay: &queuev1.Allowance{Limit: 2000, Used: used}, RecipientsPerDay: &queuev1.Allowance{Used: 9}}
	}
	r := newRig(t, relayFake().set(queuesMethod, &queuev1.ListResponse{Accounts: []*queuev1.ProviderAccount{account(1700), account(1690)}}).
		set(devicesMethod, &trackingv1.ListDevicesResponse{
			Refused: []*trackingv1.RefusedClient{{Address: "10.9.0.7", Hello: hostile, Allowable: true, LastUnix: time.Now().Unix()}},
			Devices: []*trackingv1.Allowed{{Name: "old-fax", Activity: trackingv1.Activity_ACTIVITY_SILENT}}}))
	const allow = `href="/tasks/device?address=10.9.0.7"`
	r.await(trust.RoleAdmin, "/", `state warning">1,700 of 2,000 messages`, `width="85%"`, "1 client was refused", allow, "1 device has been silent", "old-fax").
		isInert().lacks("1,690", "No daily limit")
	r.await(trust.RoleHelpDesk, "/", allow)
	r.await(trust.RoleOperator, "/", "1 client was refused").lacks(allow)
}

func TestOnlyARelayAsksForItsDevices(t *testing.T) {
	f := healthyFake(3)
	newRig(t, f).await(trust.RoleViewer, "/", "All is well.", "overview-map")
	if n := len(f.asked(devicesMethod)); n != 0 {
		t.Errorf("the devices were asked for %d times", n)
	}
}

func TestFindingsHaveButtonsInPlaceOfCommands(t *testing.T) {
	drained := ringOfSites(3)
	drained.Groups[0].Servers[0].Drain = "hard"
	const node = "site-00-1"
	stalled := doctor.Queue{Queue: &queuev1.Queue{Id: "q", Node: node, Messages: 1, State: queuev1.State_STATE_RETRY, LastError: "451", OldestAgeMs: 1e7}}
	unrouted := doctor.Queue{Queue: &queuev1.Queue{Id: "q", Node: node, Messages: 1, WaitingFor: "a path", OldestAgeMs: 1e7}, Unrouted: true}
	stranger := &doctor.RefusedSender{Rule: "from", Sender: "a@b.test", Client: "10.9.0.7", VirtualServer: "mx"}
	for button, found := range map[string][]doctor.Finding{
		"Retry the mail":    doctor.Queues(node, []doctor.Queue{stalled}, nil, drained),
		"Open the map":      doctor.Queues(node, []doctor.Queue{unrouted}, nil, drained),
		"Undrain the node":  doctor.Drains(node, drained),
		"Resend the mail":   doctor.FailedMail{Node: node, Messages: 2}.Judge(),
		"Show the messages": doctor.JudgeOffenders([]doctor.Offender{{VirtualServer: "mx", Per: "client", Name: "10.9.0.7", Held: true}}),
		"Show the queues":   doctor.Holds(node, []doctor.Hold{{Text: "x", Cure: "y", Reply: "550", Bounced: new(2)}}),
		"Allow this device": doctor.Holds(node, []doctor.Hold{{Connector: "out", Text: "x", Cure: "y", Reply: "550", Bounced: new(0), Sender: stranger}}),
	} {
		findings := doctor.Fold(doctor.Complete([]string{found[0].Code}, found, node))
		newRig(t, healthyFake(3).set(doctorMethod, &doctorv1.ExamineResponse{Findings: findings})).
			await(trust.RoleAdmin, "/", found[0].Code).has(`class="button"`, button).lacks("postroadctl", "<pre")
		to, _ := url.Parse(buttonFor(findings[0].GetRemedy()).Link)
		if text := to.Query().Get("filter"); text != "" {
			subject := map[bool]filter.Subject{true: filter.Queues, false: filter.Messages}[strings.HasPrefix(button, "Retry")]
			if _, err := filter.Parse(subject, text); err != nil {
				t.Errorf("%s: %v", button, err)
			}
		}
	}
}

func TestAFindingWithoutAKnownRemedyKeepsItsCommand(t *testing.T) {
	r := newRig(t, healthyFake(3).set(doctorMethod, &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{
		{Code: doctor.MailStalled, Result: doctor.Warn, Paste: "postroadctl queue retry older"},
		{Code: doctor.MailStalled, Result: doctor.Warn, Paste: "postroadctl newer", Remedy: &doctor.Remedy{Kind: 99}},
		{Code: doctor.Drained, Result: doctor.Warn, Paste: "postroadctl node undrain a", Remedy: &doctor.Remedy{Kind: doctor.Undrain, Node: "a"}}}}))
	r.await(trust.RoleViewer, "/", "postroadctl queue retry older", "postroadctl newer", "This needs the role admin.").lacks("undrain", "Undrain")
}
