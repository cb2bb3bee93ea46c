package admin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const quoting = "554 5.2.252 SendAsDenied; scan@example.test not allowed to send as secret@example.test"

func TestOnlyAdministratorsSeeQuotedHeaders(t *testing.T) {
	const sender, results = "scan@example.test", "dmarc=fail header.from=secret.example"
	failed := &trackingv1.Event{Kind: fail, OriginId: "a", Sender: sender, Detail: quoting}
	message := &queuev1.Message{Sender: sender, LastError: quoting, Authentication: results, FrozenReason: results}
	cause := &queuev1.Cause{Text: quoting, Name: quoting, By: quoting, Reason: quoting}
	line := func(event string, fields map[string]string) proto.Message {
		return &logv1.FollowLogResponse{Lines: []*logv1.LogLine{{Event: event, Fields: fields}}}
	}
	answers := []struct {
		answer proto.Message
		stays  string
	}{
		{&trackingv1.FindResponse{Events: []*trackingv1.Event{failed}}, sender + " not allowed"},
		{&trackingv1.SearchResponse{Messages: []*trackingv1.MessageSummary{{Outcomes: []*trackingv1.Outcome{{Event: failed}}}}}, sender + " not allowed"},
		{&trackingv1.FollowResponse{Events: []*trackingv1.Event{
			{OriginId: "a", Sender: "new@example.test", Detail: results},
			{OriginId: "a", Sender: sender, Detail: "rule r rewrites sender scan@example.test to new@example.test; rule r rewrites Cc secret@a.test to secret@b.test"},
			{OriginId: "a", Source: "CATEGORIZER", Detail: "members of list@example.test"},
		}}, "to new@example.test; rule r rewrites Cc (hidden) to (hidden)"},
		{&trackingv1.FindResponse{Events: []*trackingv1.Event{{Kind: trackingv1.EventKind_EVENT_KIND_ROUTE, Sender: sender, Detail: quoting}}}, sender + " not allowed"},
		{line("message", map[string]string{"recipients": `["scan@example.test"]`, "detail": quoting}), sender + " not allowed"},
		{line("tomorrows_event", map[string]string{"new_key": quoting, "results": results}), "dmarc=fail"},
		{line("pickup_sender_replaced", map[string]string{"sender": "secret@example.test", "sent_as": sender}), sender},
		{line("pickup_refused", map[string]string{"file": "bad/1", "error": `line 2 is "secret"`}), "bad/1"},
		{&queuev1.ListResponse{Queues: []*queuev1.Queue{{LastError: quoting, WaitingFor: quoting, Advice: quoting, Site: &queuev1.Site{SlowedBy: quoting}}}}, "SendAsDenied"},
		{&queuev1.ListResponse{Queues: []*queuev1.Queue{{Causes: []*queuev1.Cause{cause}}}}, "SendAsDenied"},
		{&queuev1.ShowResponse{Outlooks: []*queuev1.Outlook{{Message: message, Blocks: []*queuev1.Block{{Cause: cause}}}}}, sender},
		{&queuev1.MessagesResponse{Messages: []*queuev1.Message{message}}, sender + " not allowed"},
		{&queuev1.ShowResponse{Outlooks: []*queuev1.Outlook{{Message: message, Blocks: []*queuev1.Block{{Text: quoting}}, Attempts: []*queuev1.LastAttempt{{Text: quoting}}}}}, sender},
		{&queuev1.ShowResponse{Failed: []*queuev1.Message{message}}, sender + " not allowed"},
		{&trackingv1.ListDevicesResponse{Refused: []*trackingv1.RefusedClient{{Sender: sender, Reply: quoting}}}, sender + " not allowed"},
		{&trackingv1.GetDeviceRecordsResponse{Refused: []*trackingv1.RefusedClient{{Sender: sender, Reply: quoting}}}, sender + " not allowed"},
		{&probev1.SightingsResponse{Sightings: []*probev1.Sighting{{Reason: quoting}}}, "SendAsDenied"},
		{&probev1.MatrixResponse{Cells: []*probev1.Cell{{Trips: []*probev1.Trip{{Reason: quoting}}}}}, "SendAsDenied"},
		{&doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{
			{Code: doctor.ProviderHold, Area: doctorv1.Area_AREA_CLUSTER, Text: quoting}, {Code: doctor.LocalSender, Text: quoting, Paste: quoting},
			{Code: doctor.ClientsLockedOut, Area: doctorv1.Area_AREA_WORLD, Text: quoting, LastError: quoting},
			{Area: doctorv1.Area_AREA_WORLD, Text: "postmaster@example.test"},
		}}, "postmaster@example.test"},
	}
	w := newWorld(t)
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleOperator, trust.RoleAdmin} {
		own, _ := w.identity(role, string(role)).ClientTLS("").GetClientCertificate(&tls.CertificateRequestInfo{})
		ctx := peer.NewContext(context.Background(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: []*x509.Certificate{own.Leaf}}}})
		for _, x := range answers {
			answer := proto.Clone(x.answer)
			hideContent(ctx, answer)
			text := fmt.Sprint(answer)
			if role == trust.RoleAdmin && !proto.Equal(answer, x.answer) || role != trust.RoleAdmin && (strings.Contains(text, "secret") || !strings.Contains(text, x.stays)) {
				t.Errorf("%s sees %s", role, text)
			}
		}
	}
}

func TestEveryFindingHidesQuotedAddresses(t *testing.T) {
	for _, check := range doctor.Checks() {
		f := &doctorv1.Finding{Code: check.Code, Area: check.Area, Text: "The reply was: " + quoting, Cure: "Allow secret@example.test.", Paste: "sendAs+=secret@example.test"}
		answer := &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{f}}
		hideContent(context.Background(), answer)
		if text := fmt.Sprint(answer); strings.Contains(text, "secret@") || !strings.Contains(text, "SendAsDenied") {
			t.Errorf("a viewer sees %s", text)
		}
	}
}

func TestFindingsKeepAddressesOfTheConfiguration(t *testing.T) {
	const text, paste = "Mail for kim@example.test is sent as devices@example.test.", "ssh root@paris-1 doveadm user kim@example.test"
	answer := &doctorv1.ExamineResponse{Findings: []*doctorv1.Finding{
		{Object: "kim@example.test", Text: text, Paste: paste},
		{Text: "Mail bounces. Last error: 554 not as devices@example.test.", LastError: "554 not as devices@example.test"},
	}}
	hideContent(context.Background(), answer, "devices@example.test")
	if f := answer.Findings[0]; f.GetText() != text || f.GetPaste() != paste {
		t.Errorf("a viewer sees %v", f)
	}
	if _, quotation := doctor.SplitError(answer.Findings[1]); quotation != "Last error: 554 not as (hidden)." {
		t.Errorf("a viewer sees %v", answer.Findings[1])
	}
}

// refusedQueue is a node with one queue, whose last error quotes a header.
type refusedQueue struct{ *fakeNode }

func (n refusedQueue) Queues() []*queuev1.Queue {
	return []*queuev1.Queue{{Node: n.name, Id: "q", LastError: quoting, WaitingFor: quoting}}
}

func TestViewersCannotSearchForQuotedHeaders(t *testing.T) {
	w := newWorld(t)
	n := &fakeNode{name: "oslo"}
	oslo := w.start(n, func(c *Config) { c.Node = refusedQueue{n} })
	paris := w.start(&fakeNode{name: "paris", peers: []Peer{{"oslo", oslo.address}}})
	viewer := w.remote(paris, trust.RoleViewer, "vera")
	admin := w.remote(paris, trust.RoleAdmin, "ada")
	for text, want := range map[string][2]int{
		"error ~ *SendAsDenied*": {1, 1}, "error ~ *secr*": {0, 1}, `not reason =~ "secr"`: {1, 0}, `error = "` + quoting + `"`: {0, 1},
	} {
		req := &queuev1.ListRequest{AllNodes: true, Filter: text}
		forViewer, err := queuev1.NewQueueServiceClient(viewer).List(t.Context(), req)
		forAdmin, _ := queuev1.NewQueueServiceClient(admin).List(t.Context(), req)
		if got := [2]int{len(forViewer.GetQueues()), len(forAdmin.GetQueues())}; got != want || err != nil || len(forViewer.GetMissing()) > 0 {
			t.Errorf("%s: the viewer and the administrator find %v, want %v (%v, %v)", text, got, want, forViewer.GetMissing(), err)
		}
	}
}
