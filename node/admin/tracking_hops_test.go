package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/mail/journey"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// hopArchive is an archive that also applies the account, the connector and the levels of TLS.
type hopArchive struct{ archive }

func (a hopArchive) serves(c *Config) { c.Node = a }

func (a hopArchive) Search(r *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	fails := func(e *trackingv1.Event) bool {
		left := e.GetKind() == send && e.GetNextNode() == ""
		hasTLS := len(r.GetTls()) == 0 || left && slices.Contains(r.GetTls(), e.GetTls().GetLevel())
		return !hasTLS || !slices.Contains([]string{"", e.GetAccount()}, r.GetAccount()) || !slices.Contains([]string{"", e.GetConnector()}, r.GetConnector())
	}
	return archive{&fakeNode{events: slices.DeleteFunc(slices.Clone(a.events), fails)}}.Search(r)
}

// branchAndGateway has messages that enter at oslo, and leave from paris. Each way is "ID account recipient connector level".
func branchAndGateway(t *testing.T, ways ...string) grpc.ClientConnInterface {
	w := newWorld(t)
	oslo, paris := hopArchive{archive{&fakeNode{name: "oslo"}}}, hopArchive{archive{&fakeNode{name: "paris"}}}
	arrivals := map[string][]*trackingv1.Event{}
	for i, way := range ways {
		f, at := strings.Fields(way), int64(10*i)
		id, to := f[0], f[2]
		if arrivals[id] == nil {
			first, over, second := event(at+1, "oslo", receive, id, id, ""), event(at+2, "oslo", send, id, id, ""), event(at+3, "paris", receive, "p"+id, id, "")
			first.Account, over.NextNode, over.Connector, second.Peer = f[1], "paris", "oslo-paris", "oslo"
			arrivals[id] = []*trackingv1.Event{first, over, second}
			oslo.events, paris.events = append(oslo.events, first, over), append(paris.events, second)
		}
		for _, e := range arrivals[id] {
			e.Recipients = append(e.Recipients, to)
		}
		out := event(at+4, "paris", send, "p"+id, id, "", to)
		out.Connector, out.Tls = f[3], &trackingv1.TLS{Level: f[4]}
		paris.events = append(paris.events, out)
	}
	oslo.peers = []Peer{{"paris", w.start(paris.fakeNode, paris.serves).address}}
	return w.local(w.start(oslo.fakeNode, oslo.serves))
}

func recipientsIn(resp *trackingv1.SearchResponse) string {
	var all []string
	for _, m := range resp.GetMessages() {
		for _, o := range m.GetOutcomes() {
			all = append(all, o.GetEvent().GetRecipients()...)
		}
	}
	return strings.Join(all, " ")
}

func TestASummaryJoinsTheArrivalAndTheHop(t *testing.T) {
	conn := branchAndGateway(t, "1 shop ada mx verified", "1 shop bob mx none", "2 shop cy m365 verified", "3 erp dee mx none", "4 shop eve m365 encrypted")
	none := []string{"none"}
	for _, c := range []struct {
		req  *trackingv1.SearchRequest
		want string
	}{
		{&trackingv1.SearchRequest{Tls: none}, "bob dee"},
		{&trackingv1.SearchRequest{Tls: none, Account: "shop"}, "bob"},
		{&trackingv1.SearchRequest{Tls: none, Account: "shop", Limit: 1}, "bob"},
		{&trackingv1.SearchRequest{Tls: none, Account: "shop", Connector: "m365"}, ""},
		{&trackingv1.SearchRequest{Tls: none, States: []trackingv1.State{trackingv1.State_STATE_SENT}}, "bob dee"},
		{&trackingv1.SearchRequest{Connector: "m365", Account: "shop"}, "cy eve"},
		{&trackingv1.SearchRequest{Connector: "oslo-paris", Account: "erp"}, "dee"},
	} {
		c.req.Summary, c.req.AllNodes = true, true
		resp, err := client.Search(t.Context(), conn, c.req)
		if got := recipientsIn(resp); err != nil || got != c.want || len(resp.GetIncomplete()) > 0 {
			t.Errorf("%v: found %q, incomplete %v, %v; want %q", c.req, got, resp.GetIncomplete(), err, c.want)
		}
	}
}

// The members of a group were not named on arrival, so each of them might be behind any other address.
func TestAMemberOfAGroupKeepsItsOwnTLS(t *testing.T) {
	ada, bob := event(3, "oslo", send, "1", "1", "", "ada@b.test"), event(4, "oslo", send, "1", "1", "", "bob@c.test")
	ada.Tls, bob.Tls = &trackingv1.TLS{Level: "verified"}, &trackingv1.TLS{Level: "none"}
	events := []*trackingv1.Event{event(1, "oslo", receive, "1", "1", "", "all@a.test"),
		event(2, "oslo", trackingv1.EventKind_EVENT_KIND_ROUTE, "1", "1", "", "ada@b.test", "bob@c.test"), ada, bob}
	for text, want := range map[string]bool{"ada@b.test": false, "bob@c.test": true, "all@a.test": true} {
		req, m := &trackingv1.SearchRequest{Text: text, Tls: []string{"none"}}, journey.Summaries(events, journey.Sources{})[0]
		narrow(m, events, req)
		if got := new(inquiry).narrowToHops(m, events, req); got != want {
			t.Errorf("%s: found is %v, with %v", text, got, m.GetOutcomes())
		}
	}
}

func TestUnrecordedTLSMakesASearchIncomplete(t *testing.T) {
	conn := branchAndGateway(t, "1 shop ada mx unknown", "2 erp bob m365 none")
	none := []string{"none"}
	for _, c := range []struct {
		req         *trackingv1.SearchRequest
		want, doubt string
	}{
		{&trackingv1.SearchRequest{Tls: none}, "bob", unrecordedTLS},
		{&trackingv1.SearchRequest{Tls: none, Account: "shop"}, "", unrecordedTLS},
		{&trackingv1.SearchRequest{Tls: none, Account: "erp"}, "bob", ""},
		{&trackingv1.SearchRequest{Tls: none, Connector: "m365"}, "bob", ""},
		{&trackingv1.SearchRequest{Tls: []string{"none", "unknown"}}, "ada bob", ""},
	} {
		c.req.Summary, c.req.AllNodes = true, true
		resp, err := client.Search(t.Context(), conn, c.req)
		if got := recipientsIn(resp); err != nil || got != c.want || resp.GetIncomplete()["paris"] != c.doubt {
			t.Errorf("%v: found %q, incomplete %v, %v; want %q and %q", c.req, got, resp.GetIncomplete(), err, c.want, c.doubt)
		}
	}
}

// ignoresHops answers as a node that does not know the conditions on hops.
type ignoresHops struct{ grpc.ClientConnInterface }

func (ignoresHops) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	resp := reply.(*trackingv1.SearchResponse)
	resp.Events, resp.Filtered = []*trackingv1.Event{event(1, "oslo", send, "1", "1", "")}, true
	return nil
}

func TestAnAnswerThatIgnoresTheHopsIsNotUsed(t *testing.T) {
	for _, req := range []*trackingv1.SearchRequest{{Tls: []string{"none"}}, {Connector: "mx"}} {
		_, err := client.Search(t.Context(), ignoresHops{}, req)
		requireCode(t, err, codes.Unimplemented)

		old, _ := searching(req)(t.Context(), ignoresHops{})
		answers := map[string]*trackingv1.SearchResponse{"oslo": old, "rome": {FilteredHops: true}}
		q := &inquiry{incomplete: map[string]string{}}
		if q.dropUnfiltered(req, answers); answers["oslo"] != nil || answers["rome"] == nil || fmt.Sprint(q.incomplete) != "map[oslo:"+client.CannotSearchHops+"]" {
			t.Errorf("%v: the answers are %v, and incomplete are %v", req, answers, q.incomplete)
		}
	}
}

func TestASearchByHopsThatCannotMatchIsRefused(t *testing.T) {
	conn := branchAndGateway(t)
	for _, req := range []*trackingv1.SearchRequest{{Tls: []string{"off"}}, {Tls: []string{"none"}, Refused: true}, {Connector: "mx", Account: "shop"}} {
		_, err := client.Search(t.Context(), conn, req)
		requireCode(t, err, codes.InvalidArgument)
	}
}
