package console

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail/journey"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const searchMethod = trackingv1.TrackingService_Search_FullMethodName

func TestTheFormBecomesOneSearch(t *testing.T) {
	now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.FixedZone("CEST", 7200))
	ago := func(hours time.Duration) int64 { return now.Add(-hours * time.Hour).UnixMicro() }
	for query, want := range map[string]*trackingv1.SearchRequest{
		"since=today":                     {SinceUnixUs: ago(12)},
		"tls=none,encrypted&connector=mx": {Tls: []string{"none", "encrypted"}, Connector: "mx", SinceUnixUs: ago(24)},
		"q=+mfp3+":                        {Text: "mfp3", SinceUnixUs: ago(24)},
		"sender=Ada+<ada@a.test>&recipient=b.test&since=1h": {Sender: "ada@a.test", Recipient: "@b.test", SinceUnixUs: ago(1)},
		"from=2026-05-04T08:00&until=2026-05-04T09:00":      {SinceUnixUs: ago(4), UntilUnixUs: ago(3)},
		"until=2026-05-04T09:00&since=1h&subject=scan":      {Subject: "scan", SinceUnixUs: ago(4), UntilUnixUs: ago(3)},
		"state=failed&before=77":                            {States: []trackingv1.State{trackingv1.State_STATE_FAILED}, SinceUnixUs: ago(24), UntilUnixUs: 77},
	} {
		form, _ := url.ParseQuery(query)
		want.Summary, want.AllNodes = true, true
		if got, err := searchOf(form, now); !proto.Equal(got, want) {
			t.Errorf("%s: the search is %v (%v), want %v", query, got, err, want)
		}
	}
	r := newRig(t, fakeStory())
	for query, says := range map[string]string{"sender=ada": "not an address", "state=lost": "must be one of", "tls=off": "must be one of none",
		"before=x":  "start of a page",
		"from=noon": "is not a time", "from=2026-05-04&until=2026-05-03": "begin after its end", "since=-1h": "not a period"} {
		r.get(trust.RoleViewer, "/find?"+query).is(http.StatusBadRequest).has(says)
		r.get(trust.RoleViewer, "/find.csv?"+query).is(http.StatusSeeOther)
	}
}

func TestRefusalsGetOurOwnAdvice(t *testing.T) {
	refuse := func(command, account, detail string, to ...string) *trackingv1.Event {
		return &trackingv1.Event{Kind: trackingv1.EventKind_EVENT_KIND_REFUSE, Node: "paris-1", Peer: hostile + " [10.20.4.11]", Command: command,
			Account: account, Status: detail[4:9], Detail: detail, Recipients: to}
	}
	r := newRig(t, newFake().set(searchMethod, &trackingv1.SearchResponse{Filtered: true, Limited: true, NextUntilUnixUs: 77, Messages: journey.Summaries(
		[]*trackingv1.Event{refuse("RCPT", "", "550 5.7.1 Unable to relay for pat@b.test", "pat@b.test"), refuse("AUTH", "shop", "535 5.7.8 Invalid"),
			refuse("CONNECT", "", "554 5.7.1 Connections from your address are not allowed")}, journey.Sources{})}))
	const allow = `href="/tasks/device?address=10.20.4.11"`
	r.get(trust.RoleViewer, "/find?q=10.20.4.11").isInert().lacks("recipient&#39;s organization", allow).
		has("not allowed to relay", "Authentication failed", "could not authenticate as shop", `href="/find?before=77&amp;q=10.20.4.11"`, `href="/find.csv?q=10.20.4.11"`)
	r.get(trust.RoleAdmin, "/find?q=10.20.4.11").has(allow, `href="/map?address=pat%40b.test&amp;client=10.20.4.11&amp;from=paris-1"`)
	file := r.get(trust.RoleViewer, "/find.csv?q=10.20.4.11").is(http.StatusOK).has(",refused,535 5.7.8 Invalid,", ",incomplete,", "10,000 results")
	if !strings.HasPrefix(file.header.Get("Content-Type"), "text/csv") || !strings.HasPrefix(file.header.Get("Content-Disposition"), "attachment") {
		t.Errorf("the file comes with %v", file.header)
	}
	r.get("", "/find.csv?q=10.20.4.11").is(http.StatusUnauthorized)
}

func TestSearchWithoutResults(t *testing.T) {
	f := newFake().set(searchMethod, &trackingv1.SearchResponse{Filtered: true}).set(directoryv1.DirectoryService_Get_FullMethodName, &directoryv1.GetResponse{
		Objects: []*directoryv1.Object{{Spec: &directoryv1.Object_Organization{Organization: &directoryv1.Organization{Tracking: &directoryv1.Tracking{Subjects: true}}}}}})
	r := newRig(t, f)
	r.get(trust.RoleAdmin, "/find").has(`name="subject"`, "What you can type")
	r.get(trust.RoleViewer, "/find?q=one@a.test").has("list all refusals").lacks(`name="subject"`)
	if asked := f.asked(searchMethod); len(asked) != 3 || asked[2].(*trackingv1.SearchRequest).GetSinceUnixUs() != 0 {
		t.Errorf("the searches are %v, want the recent mail, the text, and then a Message-ID of any age", asked)
	}
	f.set(searchMethod, &trackingv1.SearchResponse{Filtered: true, Limited: true, NextUntilUnixUs: 77})
	r.get(trust.RoleViewer, "/find?state=failed").has("Search the older records", "before=77")
}

func TestRowsAndFindingsLeadSomewhere(t *testing.T) {
	for row, want := range map[string]string{
		"SENDERS <>": "sender=%3C%3E", "ACCOUNTS shop": "account=shop", "CLIENTS 10.0.0.1": "client=10.0.0.1", "DOMAINS a.test": "recipient=%40a.test",
		"ERRORS 5.1.1 a.test": "code=5.1.1&recipient=%40a.test&since=1h", "ERRORS 5.7.1 at RCPT": "code=5.7.1&since=1h&state=refused",
		"LIMITS account ada: 5 recipients in 1h (hold)": "account=ada", "DEVICES 2001:db8::1: tls10": "client=2001%3Adb8%3A%3A1",
		"CONNECTORS out": "/configuration?q=out", "CONNECTORS (no connector)": "", "SENDERS long@...": "",
	} {
		table, name, _ := strings.Cut(row, " ")
		if got := topLink(trackingv1.TopTableKind(trackingv1.TopTableKind_value["TOP_TABLE_KIND_"+table]), name, "1h"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s leads to %q, want %q", row, got, want)
		}
	}
	for object, want := range map[string]string{
		"VirtualServer/mx": "/configuration/object?kind=VirtualServer&name=mx", "Server/oslo-1": "/nodes/oslo-1", "a.test": "/tasks/dns?domain=a.test",
		"failed mail of paris-1": "/queues/messages?node=paris-1&queue=failed",
		"queue a.test":           link("/queues/messages", "node", "paris-1", "filter", `destination = "a.test" or queue = "a.test"`),
	} {
		code := map[string]string{"a.test": doctor.MX, "failed mail of paris-1": doctor.MailFailed}[object]
		if got := newDoctorFinding(&doctorv1.Finding{Code: code, Object: object, Nodes: []string{"paris-1"}}).Link(); got != want {
			t.Errorf("%s leads to %q, want %q", object, got, want)
		}
		if to, _ := url.Parse(want); to.Query().Has("filter") {
			if _, err := filter.Parse(filter.Messages, to.Query().Get("filter")); err != nil {
				t.Errorf("%s: %v", object, err)
			}
		}
	}
}

func TestOnlyClientsOfTheSiteAreOfferedAsDevices(t *testing.T) {
	for peer, offered := range map[string]bool{"mfp [10.20.4.11]": true, "[10.20.4.11] [203.0.113.9]": false} {
		e := &trackingv1.Event{Kind: trackingv1.EventKind_EVENT_KIND_REFUSE, Peer: peer, Recipients: []string{"pat@partner.test"},
			Detail: "550 5.7.1 Unable to relay for pat@partner.test"}
		found := newFoundMessage(&trackingv1.MessageSummary{Outcomes: []*trackingv1.Outcome{{State: trackingv1.State_STATE_REFUSED, Event: e}}})
		if found.Route == "" || (found.Allow != "") != offered {
			t.Errorf("%s: the links are %q and %q", peer, found.Allow, found.Route)
		}
	}
}
