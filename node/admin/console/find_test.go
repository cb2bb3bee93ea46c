package console

import (
	"net/http"
	"net/url"
	"slices"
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
	arrival := add(0, "paris-1", "A", "RECEIVE", hostile, "", "", all...)
	arrival.EntrySite, arrival.EntryDevice = "paris", "hall-mfp"
	add(15, "paris-1", "A", "SEND", "london-1", "2.0.0", "250 queued", all...).Tls = &trackingv1.TLS{
		Level: "verified", Version: "1.3", VerifiedBy: "cluster-ca", VerifiedName: hostile}
	add(15, "london-1", "B", "RECEIVE", "paris-1", "", "", all...)
	add(16, "london-1", "B", "DELIVER", "local delivery", "2.1.5", "stored in the mailbox", all[0])
	add(20, "london-1", "B", "FAIL", "mx.example.org", "5.1.1", "550 "+hostile, all[2])
	add(20, "london-1", "C", "DSN", "", "", "", hostile).OriginId = "C"
	add(40, "london-1", "B", "DEFER", "mx.example.net", "4.2.2", "452 mailbox full", all[1]).Tls = &trackingv1.TLS{Level: "none"}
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
	p := r.get(trust.RoleViewer, "/find?q=ada@example.com").is(http.StatusOK).isInert().has("Not delivered", ">Deferred</span>", "oslo-1 did not answer")
	if n := strings.Count(p.body, `href="/find/A"`); n != 1 {
		t.Errorf("the message is listed %d times", n)
	}
	r.get(trust.RoleViewer, "/find?q="+url.QueryEscape(hostile)).isInert()
	r.get(trust.RoleViewer, "/find?q=ada@example.com&day=Monday").is(http.StatusBadRequest).has("is not a day")
}

func TestAListNamesEachLevelOfTLS(t *testing.T) {
	sent := func(level string) *trackingv1.Outcome {
		return &trackingv1.Outcome{State: trackingv1.State_STATE_SENT,
			Event: &trackingv1.Event{Kind: trackingv1.EventKind_EVENT_KIND_SEND, Recipients: []string{level + "@a.test"}, Tls: &trackingv1.TLS{Level: level}}}
	}
	r := newRig(t, newFake().set(searchMethod, &trackingv1.SearchResponse{Filtered: true,
		Messages: []*trackingv1.MessageSummary{{OriginId: "A", Outcomes: []*trackingv1.Outcome{sent("verified"), sent("none"), sent("verified")}}}}))
	r.get(trust.RoleViewer, "/find?q=@a.test").has("TLS: none; verified<")
}

func TestTheStoryOfAMessage(t *testing.T) {
	r := newRig(t, fakeStory())
	r.get(trust.RoleViewer, "/find/B").is(http.StatusOK).isInert().lacks(`name="verb"`).has("oslo-1 did not answer", `href="/find/C"`,
		"put into the mailbox on london-1", "retries automatically", "will not be tried again", "452 mailbox full", "Why it is queued on london-1", "Still queued", `<rect x="0.00%" width="2`)
	r.get(trust.RoleViewer, "/find/A").has("<dt>Site of entry</dt><dd>paris</dd>", "<dt>Device</dt><dd>hall-mfp</dd>", "TLS: verified 1.3 (cluster-ca: ",
		"<p>TLS: none</p>", "<p>TLS: unknown</p>")
	r.get(trust.RoleOperator, "/find/A").has(`value="london-1/q/B"`)
}

func TestAStoryWithoutTracking(t *testing.T) {
	unknown := status.Error(codes.NotFound, "unknown")
	f := fakeStory().fail(trackingv1.TrackingService_Follow_FullMethodName, unknown)
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/find/B").is(http.StatusOK).has("The message is queued.", "Why it is queued")
	f.fail(queuev1.QueueService_Show_FullMethodName, unknown)
	r.get(trust.RoleViewer, "/find/B").is(http.StatusNotFound).has("No node has a record of the message B")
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
	r.get(trust.RoleViewer, "/find?q=lovelace").isInert().has("(ada@example.com)")
	r.get(trust.RoleViewer, "/find?q=example.com").lacks(`id="completion"`)
	onlyMailOf(f, "ada@example.com", "js2@example.com")
	r.get(trust.RoleViewer, "/find?q=ada+LOVELACE&since=7d").has("Searched for Ada Lovelace (ada@example.com), which fits “ada LOVELACE”.",
		`href="/find/A"`, `href="/find?before=77&amp;q=ada%40example.com&amp;since=7d"`, `href="/find.csv?q=ada%40example.com&amp;since=7d"`)
	r.get(trust.RoleViewer, "/find?q=Jo+Smith").has("Searched for Jo Smith (js2@example.com)", "Nothing was found for Jo Smith (js1@example.com).").lacks("(ada@")
	r.get(trust.RoleViewer, "/find.csv?q=Lovelace").has(",ada@example.com,")
}

// onlyMailOf lets only the searches for some texts have a result.
func onlyMailOf(f *fake, texts ...string) {
	respond(f, searchMethod, func(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
		if !slices.Contains(texts, req.GetText()) {
			return &trackingv1.SearchResponse{Filtered: true}, nil
		}
		e := &trackingv1.Event{Kind: trackingv1.EventKind_EVENT_KIND_DELIVER, QueueId: "A", OriginId: "A", Sender: req.GetText(), Recipients: []string{"bob@example.net"}}
		return &trackingv1.SearchResponse{Filtered: true, Limited: true, NextUntilUnixUs: 77, Messages: journey.Summaries([]*trackingv1.Event{e}, journey.Sources{})}, nil
	})
}

func TestAPartIsCompleted(t *testing.T) {
	account := &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: "web-shop"}, Spec: &directoryv1.Object_Account{Account: &directoryv1.Account{}}}
	f := newFake().set(directoryv1.DirectoryService_List_FullMethodName, &directoryv1.ListResponse{Part: &directoryv1.GetResponse{Objects: []*directoryv1.Object{account}}}).
		set(trackingv1.DeviceService_ListDevices_FullMethodName, &trackingv1.ListDevicesResponse{
			Devices: []*trackingv1.Allowed{{Name: "mfp30"}, {Name: "hall-mfp3"}, {Name: "idle"}, {Name: "idle-2"}, {Name: "lab", Sent: &trackingv1.Sent{Hello: "ricoh7.lan"}}},
			Refused: []*trackingv1.RefusedClient{{Address: "10.9.0.7", Hello: "HP-M479fdw " + hostile}}}).
		set(trackingv1.TopService_Top_FullMethodName, &trackingv1.TopResponse{Tables: []*trackingv1.TopTable{
			{Kind: trackingv1.TopTableKind_TOP_TABLE_KIND_SENDERS, Rows: []*trackingv1.TopRow{{Name: "scan@mfp3.local"}, {Name: "joann@notexample.org"}}}}})
	onlyMailOf(f, "mfp30", "hall-mfp3", "idle-2", "lab", "10.9.0.7", "web-shop", "scan@mfp3.local", "joann@notexample.org", "10.9.0.0/24", "10.9.0.0/16", "10.0.0.0/8")
	r := newRig(t, f)
	find := func(text string) reply { return r.get(trust.RoleViewer, link("/find", "q", text)).is(http.StatusOK) }
	for typed, want := range map[string]string{
		"MFP3": "the device hall-mfp3", "ricoh": "the device lab (EHLO ricoh7.lan)", "hp-m479": "the client 10.9.0.7", "shop": "the account web-shop",
		"scan@": "the sender scan@mfp3.local", "ann": "the sender joann@notexample.org",
		"10.9.0.": "the network 10.9.0.0/24", "10.9.0": "the network 10.9.0.0/24", "10.9.*.*": "the network 10.9.0.0/16", "10.": "the network 10.0.0.0/8",
	} {
		find(typed).has("Searched for "+want, `href="/find/A"`).lacks("could be read")
	}
	find("hp-m479").isInert()
	find("mfp3").has(`<a href="/find?q=scan%40mfp3.local">the sender scan@mfp3.local</a>, <a href="/find?q=mfp30">`)
	find("idle").has("No message and no refusal", "You can also search for", "the device idle-2").lacks("Searched for")
	for _, whole := range []string{"ann@notexample.org", "example.org", "nn", "10", "10.9.0.70", "300.1.", "nobody"} {
		find(whole).has("No message and no refusal").lacks(`id="completion"`)
	}
	f.fail(trackingv1.DeviceService_ListDevices_FullMethodName, status.Error(codes.Unavailable, "down"))
	find("ricoh").has("not all devices could be read")
}
