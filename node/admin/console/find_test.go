package console

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail/journey"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// fakeStory knows one message, which is delivered for ada, delayed for bob, and has bounced for eve.
func fakeStory() *fake {
	start := time.Now().Add(-time.Hour)
	var events []*trackingv1.Event
	add := func(minute time.Duration, node, id, kind, peer, code, detail string, to ...string) *trackingv1.Event {
		e := &trackingv1.Event{TimeUnixUs: start.Add(minute * time.Minute).UnixMicro(), Node: node, QueueId: id, OriginId: "A", MessageId: hostile, Sender: hostile, Subject: hostile,
			Kind: trackingv1.EventKind(trackingv1.EventKind_value["EVENT_KIND_"+kind]), Peer: peer, Status: code, Detail: detail, Recipients: to, Size: 4000}
		events = append(events, e)
		return e
	}
	all := []string{"ada@example.com", "bob@example.net", "eve@example.org"}
	add(0, "paris-1", "A", "RECEIVE", hostile, "", "", all...)
	add(15, "paris-1", "A", "SEND", "london-1", "2.0.0", "250 queued", all...)
	add(15, "london-1", "B", "RECEIVE", "paris-1", "", "", all...)
	add(16, "london-1", "B", "DELIVER", "local delivery", "2.1.5", "stored in the mailbox", all[0])
	add(20, "london-1", "B", "FAIL", "mx.example.org", "5.1.1", "550 "+hostile, all[2])
	add(20, "london-1", "C", "DSN", "", "", "", hostile).OriginId = "C"
	add(40, "london-1", "B", "DEFER", "mx.example.net", "4.2.2", "452 mailbox full", all[1])
	missing := map[string]string{"oslo-1": "connection refused"}
	sources := journey.Sources{Nodes: []string{"london-1"}, Queues: map[string]*trackingv1.WaitingResponse{
		"london-1": {Messages: map[string]*trackingv1.WaitingMessage{"B": {Recipients: all[1:2]}, "C": {Recipients: []string{hostile}}}},
	}}
	return newFake().set(trackingv1.TrackingService_Follow_FullMethodName, &trackingv1.FollowResponse{Events: events, Missing: missing}).
		set(trackingv1.TrackingService_Search_FullMethodName, &trackingv1.SearchResponse{Messages: journey.Summaries(events, sources), Missing: missing, Filtered: true}).
		set(queuev1.QueueService_Show_FullMethodName, &queuev1.ShowResponse{Outlooks: []*queuev1.Outlook{{
			Message: &queuev1.Message{Node: "london-1", Queue: "q", QueueId: "B", Recipients: all[1:2]}, Blocks: []*queuev1.Block{{Text: hostile}}}}})
}

func TestFindListsEachMessageOnce(t *testing.T) {
	r := newRig(t, fakeStory())
	p := r.get(trust.RoleViewer, "/find?q=ada@example.com").is(http.StatusOK).isInert().has("Not delivered", "Delayed", "oslo-1 did not answer")
	if n := strings.Count(p.body, `href="/find/A"`); n != 1 {
		t.Errorf("the message is listed %d times", n)
	}
	r.get(trust.RoleViewer, "/find?q="+url.QueryEscape(hostile)).isInert()
	r.get(trust.RoleViewer, "/find?q=ada@example.com&day=Monday").is(http.StatusBadRequest).has("is not a day")
}

func TestTheStoryOfAMessage(t *testing.T) {
	r := newRig(t, fakeStory())
	r.get(trust.RoleViewer, "/find/B").is(http.StatusOK).isInert().lacks(`name="verb"`).has("oslo-1 did not answer", `href="/find/C"`,
		"put into the mailbox on london-1", "tries again by itself", "will not be tried again", "452 mailbox full", "Why it waits on london-1", "Still here", `<rect x="0.00%" width="2`)
	r.get(trust.RoleOperator, "/find/A").has(`value="london-1/q/B"`)
}

func TestAStoryWithoutTracking(t *testing.T) {
	unknown := status.Error(codes.NotFound, "unknown")
	f := fakeStory().fail(trackingv1.TrackingService_Follow_FullMethodName, unknown)
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/find/B").is(http.StatusOK).has("The message is waiting", "Why it waits")
	f.fail(queuev1.QueueService_Show_FullMethodName, unknown)
	r.get(trust.RoleViewer, "/find/B").is(http.StatusNotFound).has("No node knows the message B")
}

func TestFindExplainsTheRefusalOfACheck(t *testing.T) {
	events := []*trackingv1.Event{{TimeUnixUs: time.Now().UnixMicro(), Node: "paris-1", Kind: trackingv1.EventKind_EVENT_KIND_REFUSE, Command: "RCPT",
		VirtualServer: "mx", Peer: hostile, Sender: "joe@example.net", Recipients: []string{"ada@example.com"}, Status: "4.2.0",
		Detail: "450 4.2.0 <ada@example.com>: Recipient address rejected: Greylisted; refused by checks[1]"}}
	f := newFake().set(trackingv1.TrackingService_Search_FullMethodName, &trackingv1.SearchResponse{Messages: journey.Summaries(events, journey.Sources{}), Filtered: true})
	newRig(t, f).get(trust.RoleViewer, "/find?q=joe@example.net").is(http.StatusOK).isInert().
		has("Refused", "virtual server mx has refused it by its setting checks[1]", "tries again by itself", "Greylisted")
}

func TestFindNamesTheSettingOfARefusal(t *testing.T) {
	for _, c := range []struct{ setting, status, reply, want string }{
		{"MailRule no-ads", "5.7.1", "550 5.7.1 Refused by rule no-ads", "The setting MailRule no-ads has decided this at our virtual server mx."},
		{"relay.only", "5.7.1", "550 5.7.1 Unable to relay for ada@example.com", "The setting relay.only has decided this"},
		{"limits.maxMessageSize", "5.3.4", "552 5.3.4 Too large", "The setting limits.maxMessageSize has decided this"},
		{"precheck", "5.2.2", "552 5.2.2 Mailbox full", "could only have bounced"},
		{"", "5.7.1", "550 5.7.1 Refused by rule no-ads", "A setting of our virtual server mx or a mail rule has caused this."}, // an old record
	} {
		events := []*trackingv1.Event{{TimeUnixUs: time.Now().UnixMicro(), Node: "paris-1", Kind: trackingv1.EventKind_EVENT_KIND_REFUSE, Command: "RCPT",
			VirtualServer: "mx", Peer: hostile, Sender: "joe@example.net", Recipients: []string{"ada@example.com"}, Status: c.status, Detail: c.reply, Setting: c.setting}}
		f := newFake().set(trackingv1.TrackingService_Search_FullMethodName, &trackingv1.SearchResponse{Messages: journey.Summaries(events, journey.Sources{}), Filtered: true})
		newRig(t, f).get(trust.RoleViewer, "/find?q=joe@example.net").is(http.StatusOK).isInert().has(c.want)
	}
}

func TestPagesSayWhyTheyShowNoSubjects(t *testing.T) {
	f := newFake()
	organization := &directoryv1.Organization{}
	answer := func() {
		f.set(directoryv1.DirectoryService_Get_FullMethodName, &directoryv1.GetResponse{Objects: []*directoryv1.Object{
			{Spec: &directoryv1.Object_Organization{Organization: organization}}}})
	}
	answer()
	r := newRig(t, f)
	r.get(trust.RoleAdmin, "/find").has("Subjects are not recorded", "subjects: true").lacks("Words of the subject")
	if err := protojson.Unmarshal([]byte(`{"tracking": {"subjects": true}}`), organization); err != nil {
		t.Fatal(err)
	}
	answer()
	r.get(trust.RoleAdmin, "/find").has("Words of the subject").lacks("not recorded", "Only administrators")
	r.get(trust.RoleOperator, "/find").has("Only administrators see subjects").lacks("Words of the subject", "not recorded")
}

func TestAnOperatorLearnsWhoCanReadFrozenMail(t *testing.T) {
	r := newRig(t, fakeStory().set(queuev1.QueueService_Show_FullMethodName, &queuev1.ShowResponse{Outlooks: []*queuev1.Outlook{{
		Message: &queuev1.Message{Node: "london-1", Queue: "q", QueueId: "B", Hold: "suspicious"}}}}))
	r.get(trust.RoleOperator, "/find/B").has("Thaw", "Only an administrator can read").lacks("Read it")
	r.get(trust.RoleAdmin, "/find/B").has("Read it").lacks("Only an administrator can read")
}

func TestFindTakesTheNameOfAPerson(t *testing.T) {
	ada := &directoryv1.Object{Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{Addresses: []string{"ada@example.com"}}}}
	f := fakeStory().set(directoryv1.DirectoryService_List_FullMethodName, &directoryv1.ListResponse{Part: &directoryv1.GetResponse{Objects: []*directoryv1.Object{ada}}})
	newRig(t, f).get(trust.RoleViewer, "/find?recipient=ada").is(http.StatusOK)
	if got := f.asked(trackingv1.TrackingService_Search_FullMethodName)[0].(*trackingv1.SearchRequest).GetRecipient(); got != "ada@example.com" {
		t.Errorf("the search was for the recipient %q", got)
	}
}

func TestTheSearchFieldLeadsFromANameToItsMail(t *testing.T) {
	person := func(name, full string) *directoryv1.Object {
		return &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name},
			Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{DisplayName: full, Addresses: []string{name + "@example.com"}}}}
	}
	people := []*directoryv1.Object{person("ada", "Ada Lovelace"), person("js1", "Jo Smith"), person("js2", "Jo Smith"), person("eve", "Lovelace "+hostile)}
	f := fakeStory().set(directoryv1.DirectoryService_List_FullMethodName, &directoryv1.ListResponse{Part: &directoryv1.GetResponse{Objects: people}})
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/find?q=ada").is(http.StatusOK).has(`href="/find/A"`, `href="/find?q=ada%40example.com"`) // her account has sent mail
	f.set(searchMethod, &trackingv1.SearchResponse{Filtered: true})
	to := r.get(trust.RoleViewer, "/find?q=ada+LOVELACE&since=7d").is(http.StatusSeeOther).header.Get("Location")
	if to != "/find?q=ada%40example.com&since=7d" {
		t.Errorf("her name leads to %s", to)
	}
	r.get(trust.RoleViewer, "/find?q=Jo+Smith").is(http.StatusOK).has("js1@example.com", "js2@example.com").lacks("(ada@")
	r.get(trust.RoleViewer, "/find?q=lovelace").is(http.StatusOK).isInert().has("(ada@example.com)")
	r.get(trust.RoleViewer, "/find?q=example.com").is(http.StatusOK).lacks(`id="people"`)
}
