package console

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// testMap builds the answer of Show.
type testMap struct{ *topologyv1.ShowResponse }

func (m testMap) site(name string, servers int) {
	g := &topologyv1.Group{Name: name}
	for i := range servers {
		g.Servers = append(g.Servers, &topologyv1.Server{Name: fmt.Sprint(name, "-", i+1), State: "up", SmtpAddress: "192.0.2.1:25"})
	}
	m.Groups = append(m.Groups, g)
}

func (m testMap) link(a, b string, cost int32, messages int64) {
	for _, ends := range [][2]string{{a, b}, {b, a}} {
		m.Connectors = append(m.Connectors, &topologyv1.Connector{
			Name: ends[0] + "-" + ends[1], SourceGroup: ends[0], TargetGroup: ends[1], Cost: cost, Up: true, Messages: messages, Bytes: messages << 15,
			Bridgeheads: []*topologyv1.Bridgehead{{Server: ends[0] + "-1", Up: true}},
		})
	}
}

func (m testMap) exit(name, from, space string) {
	m.Connectors = append(m.Connectors, &topologyv1.Connector{Name: name, SourceGroup: from, Up: true, AddressSpaces: []string{space}, Messages: 300})
}

func (m testMap) connector(name string) *topologyv1.Connector {
	return m.Connectors[slices.IndexFunc(m.Connectors, func(k *topologyv1.Connector) bool { return k.GetName() == name })]
}

func threeSiteMap() testMap {
	m := testMap{&topologyv1.ShowResponse{Node: "paris-1", TableVersion: 9}}
	m.site("paris", 2)
	m.site("berlin", 2)
	m.site("oslo", 1)
	m.link("paris", "berlin", 10, 900)
	m.link("berlin", "oslo", 10, 400)
	m.link("paris", "oslo", 50, 0)
	m.exit("internet", "berlin", "SMTP:*;1")
	return m
}

// mapFake answers with a copy of the map, and has a history of the tables 9, 7 and 4.
func mapFake(m testMap) *fake {
	history := &topologyv1.HistoryResponse{}
	for _, v := range []uint64{9, 7, 4} {
		history.Changes = append(history.Changes, &topologyv1.TableChange{TableVersion: v, TimeUnixMs: int64(v) * 1000, Triggers: []string{fmt.Sprint("cause ", v)}})
	}
	return newFake().set(topologyv1.TopologyService_Show_FullMethodName, m.ShowResponse).set(topologyv1.TopologyService_History_FullMethodName, history)
}

func laneOf(classes, connector string) string {
	return `class="lane ` + classes + `" data-connector="` + connector + `"`
}

func TestMapShowsStatesAndKeepsItsPlaces(t *testing.T) {
	places := func(p reply) []string {
		return regexp.MustCompile(`viewBox="[^"]*" width|<g transform="translate\(\d+ \d+\)"><title>|d="M[\d.,]+ Q[^"]*"`).FindAllString(p.body, -1)
	}
	well := newRig(t, mapFake(threeSiteMap())).get(trust.RoleViewer, "/map").is(200).
		has("All servers and connectors are up", laneOf("good ", "paris-berlin"), `stroke-width="6.5"`, `stroke-width="1.5"`,
			">internet</text>", ">MX hosts<", ">for *<", "<text>50</text>").lacks("SMTP:")

	m := threeSiteMap()
	slices.Reverse(m.Groups)
	slices.Reverse(m.Connectors)
	k := m.connector("paris-berlin")
	k.Up = false
	k.Queued = 1234
	k.Cost = 99
	k.Reason = "connection refused"
	m.Groups[1].Servers[0].State = "down"
	ill := newRig(t, mapFake(m)).get(trust.RoleViewer, "/map").is(200).
		has("1 server down, 1 connector down", laneOf("bad ", "paris-berlin"), laneOf("good ", "berlin-paris"), ">1234 queued<", "berlin: 1 of 2 up", "connection refused")
	if a, b := places(well), places(ill); len(a) < 14 || !slices.Equal(a, b) {
		t.Errorf("the picture has moved:\n%q\n%q", a, b)
	}
}

func TestMapShowsAPartitionAsUnknown(t *testing.T) {
	f := mapFake(threeSiteMap())
	respond(f, topologyv1.TopologyService_Show_FullMethodName, func(req *topologyv1.ShowRequest) (*topologyv1.ShowResponse, error) {
		m := threeSiteMap()
		m.Groups[2].Servers[0].State = "down"
		m.Groups[2].Servers[0].BeyondPartition = req.GetAllNodes()
		return m.ShowResponse, nil
	})
	r := newRig(t, f)
	r.await(trust.RoleViewer, "/map", "1 server unknown, 2 connectors unknown")
	r.get(trust.RoleViewer, "/map").has(laneOf("warning ", "oslo-berlin"), laneOf("good ", "paris-berlin")).lacks("server down")
}

func TestMapSummaryNamesDeferredMail(t *testing.T) {
	f := mapFake(threeSiteMap()).set(queuev1.QueueService_List_FullMethodName, &queuev1.ListResponse{Queues: []*queuev1.Queue{
		{Connector: "internet", NextHop: "example.net (MX)", Messages: 2, State: queuev1.State_STATE_RETRY},
		{Connector: "paris-berlin", Messages: 7, State: queuev1.State_STATE_ACTIVE},
	}})
	r := newRig(t, f)
	r.await(trust.RoleViewer, "/map", "All servers and connectors are up, but mail is deferred (2 messages)")
	r.get(trust.RoleViewer, "/map?at=8").lacks("mail is deferred")
}

func TestMapDoesNotWaitForANodeThatHangs(t *testing.T) {
	m := threeSiteMap()
	f := mapFake(threeSiteMap())
	release := make(chan struct{})
	defer close(release)
	respond(f, topologyv1.TopologyService_Show_FullMethodName, func(req *topologyv1.ShowRequest) (*topologyv1.ShowResponse, error) {
		if req.GetAllNodes() {
			<-release
		}
		return m.ShowResponse, nil
	})
	newRig(t, f).get(trust.RoleViewer, "/map").is(200).has(laneOf("good ", "paris-oslo"), "only the mail of paris-1")
}

func TestMapLightsTheRouteOfAnAddress(t *testing.T) {
	m := threeSiteMap()
	m.Connectors = append(m.Connectors, &topologyv1.Connector{Name: "a-dear-spare", SourceGroup: "berlin", TargetGroup: "oslo", Cost: 80, Up: true})
	f := mapFake(m).set(topologyv1.TopologyService_Explain_FullMethodName, &topologyv1.ExplainResponse{Node: "paris-1", Address: "olav@example.test", Routes: []*topologyv1.Route{{
		Recipient: "olav@example.test", Result: "node", NextHop: "berlin-1", Connector: "paris-berlin", Cost: 20, Path: []string{"paris", "berlin", "oslo"},
		Candidates: []*topologyv1.Candidate{{Connector: "paris-berlin", Chosen: true}, {Connector: "paris-oslo", Cost: 50, Path: []string{"paris", "oslo"}, Reason: "costs more"}},
	}}})
	newRig(t, f).get(trust.RoleViewer, "/map?address=+<olav@example.test>").is(200).has(
		laneOf("good lit", "paris-berlin"), laneOf("good lit", "berlin-oslo"), laneOf("good lost", "paris-oslo"),
		laneOf("good ", "berlin-paris"), laneOf("good ", "a-dear-spare"), laneOf("good ", "internet"), "to node berlin-1 over paris-berlin", "costs more")
	if got := f.asked(topologyv1.TopologyService_Explain_FullMethodName)[0].(*topologyv1.ExplainRequest).GetAddress(); got != "olav@example.test" {
		t.Errorf("the node was asked for %q", got)
	}
}

func TestMapShowsWhatWouldMove(t *testing.T) {
	f := mapFake(threeSiteMap()).set(topologyv1.TopologyService_WhatIf_FullMethodName, &topologyv1.WhatIfResponse{
		MovedWays: 1, Missing: map[string]string{"oslo-1": "timeout"}, Loads: []*topologyv1.LoadChange{{Connector: "paris-oslo", MessagesDelta: 400}},
		Ways: []*topologyv1.WayChange{{From: "paris", To: "oslo",
			Before: &topologyv1.Way{Connectors: []string{"paris-berlin", "berlin-oslo"}}, After: &topologyv1.Way{Cost: 50, Path: []string{"paris", "oslo"}, Connectors: []string{"paris-oslo"}}}},
	})
	newRig(t, f).get(trust.RoleViewer, "/map?out=link/paris-berlin&out=server/berlin-2&at=4").is(200).has(
		"1 route would change", laneOf("bad lost", "paris-berlin"), laneOf("good lit", "paris-oslo"), laneOf("good lost", "berlin-oslo"),
		"400 a day", "berlin: 1 out", "50: paris → oslo", `href="/map?out=server%2Fberlin-2" aria-label="Restore berlin ↔ paris"`, "oslo-1 did not answer")
	want := &topologyv1.WhatIfRequest{Down: []string{"berlin-paris", "paris-berlin"}, Drains: []*topologyv1.NewDrain{{Name: "berlin-2"}}}
	if got := f.asked(topologyv1.TopologyService_WhatIf_FullMethodName)[0]; !proto.Equal(got, want) {
		t.Errorf("the node was asked %v", got)
	}
}

func TestMapGoesBackInTime(t *testing.T) {
	f := mapFake(threeSiteMap()).set(topologyv1.TopologyService_Explain_FullMethodName, &topologyv1.ExplainResponse{})
	respond(f, topologyv1.TopologyService_Show_FullMethodName, func(req *topologyv1.ShowRequest) (*topologyv1.ShowResponse, error) {
		m := threeSiteMap()
		if v := req.GetAtVersion(); v == 1 {
			return nil, status.Error(codes.InvalidArgument, "the oldest table is 4")
		} else if v != 0 {
			m.TableVersion = v
			m.connector("paris-oslo").Up = false
		}
		return m.ShowResponse, nil
	})
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/map").has(`id="map-earlier" href="/map?at=7"`).lacks("map-later")
	r.get(trust.RoleViewer, "/map?at=8").has(laneOf("bad ", "paris-oslo"), `id="map-earlier" href="/map?at=4"`, `id="map-later" href="/map?at=9"`).lacks("Queued")
	r.get(trust.RoleViewer, "/map?at=1").is(200).has("The map shows the current state: the oldest table is 4", laneOf("good ", "paris-oslo"))
	r.get(trust.RoleViewer, "/map?at=7&address=a@b&from=paris-1")
	r.get(trust.RoleViewer, "/map?at=7&address=a@b&from=oslo-1")
	asked := f.asked(topologyv1.TopologyService_Explain_FullMethodName)
	if own, other := asked[0].(*topologyv1.ExplainRequest), asked[len(asked)-1].(*topologyv1.ExplainRequest); own.GetAtVersion() != 7 || other.GetAtUnixMs() != 7000 {
		t.Errorf("the nodes were asked %v and %v", own, other)
	}
}

func TestMapHistoryNamesAuthorsAndDoesNotWaitForEtcd(t *testing.T) {
	f := mapFake(threeSiteMap()).set(topologyv1.TopologyService_History_FullMethodName, &topologyv1.HistoryResponse{Changes: []*topologyv1.TableChange{
		{TableVersion: 9, DirectoryRevision: 31, Triggers: []string{"directory revision 31, was 30"}, Objects: []string{"RoutingGroup/paris"}}}})
	etcd := make(chan struct{})
	respond(f, directoryv1.DirectoryService_Log_FullMethodName, func(*directoryv1.LogRequest) (*directoryv1.LogResponse, error) {
		<-etcd
		return &directoryv1.LogResponse{Entries: []*directoryv1.LogEntry{
			{Revision: 31, Who: "alice", Command: "drain", Reason: hostile, Changed: 1, Objects: []string{"RoutingGroup/paris"}}}}, nil
	})
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/map").is(200).has("RoutingGroup/paris changed, author unknown", "come from etcd").lacks("directory revision")
	close(etcd)
	r.await(trust.RoleViewer, "/map", "RoutingGroup/paris changed by alice (drain)").has(`href="/configuration/history/31"`).lacks("come from etcd").isInert()
}

func TestThePhoneMapBeginsWithTroubleAndIsBounded(t *testing.T) {
	m := threeSiteMap()
	for i := range 40 {
		m.site(fmt.Sprint("shop", i), 1)
		m.link("paris", fmt.Sprint("shop", i), 10, 0)
	}
	m.connector("paris-shop9").Up = false
	_, narrow, _ := strings.Cut(newRig(t, mapFake(m)).get(trust.RoleViewer, "/map").is(200).has("and 30 more", "and 18 more").body, `class="narrow"`)
	if first := regexp.MustCompile(`<b>(.*?)</b>`).FindAllString(narrow, 2); !slices.Equal(first, []string{"<b>paris</b>", "<b>shop9</b>"}) {
		t.Errorf("the map begins with %q", first)
	}
}

func TestMapKeepsStrangersTextAsText(t *testing.T) {
	m := threeSiteMap()
	text := []string{hostile}
	m.site(hostile, 9)
	m.link(hostile, "oslo", 1, 1)
	m.exit(hostile, "oslo", hostile)
	m.connector(hostile).SmartHosts = text
	m.connector("paris-oslo").Reason = hostile
	m.Groups[0].Servers[0].Refusal = hostile
	r := newRig(t, mapFake(m).
		set(topologyv1.TopologyService_History_FullMethodName, &topologyv1.HistoryResponse{Changes: []*topologyv1.TableChange{{Triggers: text}}}).
		fail(topologyv1.TopologyService_WhatIf_FullMethodName, status.Error(codes.InvalidArgument, hostile)).
		set(topologyv1.TopologyService_Explain_FullMethodName, &topologyv1.ExplainResponse{Address: hostile, Category: text, Routes: []*topologyv1.Route{
			{Recipient: hostile, NextHop: hostile, Path: []string{hostile, "gone"}, Reasons: text, Candidates: []*topologyv1.Candidate{{Reason: hostile}}}}}))
	for _, setting := range []string{"address=", "site=", "site=x", "out=", "out=link/", "at=", "connectors=", "address=a&from="} {
		r.get(trust.RoleViewer, "/map?"+setting+url.QueryEscape(hostile)).is(200).isInert()
	}
}

func TestMapOfNothing(t *testing.T) {
	newRig(t, mapFake(testMap{&topologyv1.ShowResponse{}})).get(trust.RoleViewer, "/map?servers=-3").is(200).has("no routing groups yet", "There are no connectors")
}

func TestMapOfSixtySites(t *testing.T) {
	m := testMap{&topologyv1.ShowResponse{Node: "london-1", TableVersion: 9}}
	hubs := []string{"london", "frankfurt", "singapore", "sydney", "chicago", "new-york"}
	for i, hub := range hubs {
		m.site(hub, 3)
		m.link(hub, hubs[(i+1)%len(hubs)], 5, int64(9000+4000*i))
		for j := range 9 {
			name := fmt.Sprintf("%.3s-shop%d", hub, j+1)
			m.site(name, 1)
			m.link(hub, name, 10, int64(j*j*60))
		}
		m.link(fmt.Sprintf("%.3s-shop1", hub), hubs[(i+1)%len(hubs)], 40, 0)
	}
	m.exit("internet", "london", "SMTP:*;1")
	m.connector("sydney-syd-shop4").Up = false
	m.connector("sydney-syd-shop4").Queued = 1_000_000
	m.Groups[34].Servers[0].State = "down"
	r := newRig(t, mapFake(m))
	r.get(trust.RoleViewer, "/map").is(200).has("map compact", "1–25 of 133", ">1.0M queued<", `id="connector/sydney-syd-shop4/`)
	r.get(trust.RoleViewer, "/map?connectors=99").has("126–133 of 133")
	r.get(trust.RoleViewer, "/map?site=syd-shop4").has(laneOf("good kept", "syd-shop4-sydney"), `id="server/syd-shop4-1"`).lacks(`id="server/london-1"`)
}

func TestMapShowsMailMovingForAWhile(t *testing.T) {
	var a activity
	m := threeSiteMap()
	start := time.Now()
	for _, step := range []struct {
		second, more int64
		want         bool
	}{{0, 0, false}, {1, 1, true}, {9, 0, true}, {12, 0, false}, {600, 50, false}, {601, -9, false}} {
		m.connector("paris-berlin").Messages += step.more
		if got := a.observe(m.ShowResponse, start.Add(time.Duration(step.second)*time.Second)); got["paris-berlin"] != step.want || got["berlin-paris"] {
			t.Errorf("%+v: the active connectors are %v", step, got)
		}
	}
}

func TestTheQuestionWhetherAClientMayRelayGetsAPlainAnswer(t *testing.T) {
	for want, m := range map[string]*topologyv1.ExplainResponse{
		"<b>No.</b> The client 10.0.0.7 may not relay to pat@b.test.": {RelayDenied: true, Refusal: "5.7.1"},
		"<b>No.</b> The client 10.0.0.7 is refused":                   {Refusal: "5.1.1"},
		"<b>Yes.</b> The client 10.0.0.7 may send to pat@b.test":      {Category: []string{"10.0.0.7 is the device mfp"}, NoVirtualServer: new(false)},

		"<b>Not always:</b> virtual server mx may stop the mail by blockLists, which depends on DNS.": {
			Refusals: []*topologyv1.Refusal{{VirtualServer: "mx", Setting: "blockLists", DependsOn: []string{"DNS"}}}},
		"<b>Yes.</b> The client 10.0.0.7 may send": {Refusals: []*topologyv1.Refusal{{VirtualServer: "submission", Setting: "authentication.required"}}},
	} {
		m.Address = "pat@b.test"
		r := newRig(t, mapFake(threeSiteMap()).set(topologyv1.TopologyService_Explain_FullMethodName, m))
		r.await(trust.RoleViewer, "/map?address=pat@b.test&client=10.0.0.7", want)
		r.await(trust.RoleViewer, "/map?address=pat@b.test", "Route from").lacks("Yes.")
	}
}

func TestMapSupposesADegradedLink(t *testing.T) {
	const page = "/map?out=degraded/paris-berlin"
	f := mapFake(threeSiteMap()).set(topologyv1.TopologyService_WhatIf_FullMethodName, &topologyv1.WhatIfResponse{
		Degraded:  []*topologyv1.SupposedDegradation{{Connector: "berlin-paris", KeptBy: "onLinkDown"}, {Connector: "paris-berlin"}},
		MovedWays: 1,
		Ways: []*topologyv1.WayChange{{From: "paris", To: "oslo",
			Before: &topologyv1.Way{Connectors: []string{"paris-berlin", "berlin-oslo"}}, After: &topologyv1.Way{Connectors: []string{"paris-oslo"}}}},
	})
	newRig(t, f).get(trust.RoleViewer, page).is(200).has(
		"1 route would change", laneOf("warning degraded lost", "paris-berlin"), laneOf("good lit", "paris-oslo"), "With <b>berlin ↔ paris</b> degraded",
		"its setting onLinkDown keeps mail on it", "would still use the degraded connector paris-berlin", `<option value="degraded/internet">`)
	want := &topologyv1.WhatIfRequest{Degraded: []string{"berlin-paris", "paris-berlin"}}
	if got := f.asked(topologyv1.TopologyService_WhatIf_FullMethodName)[0]; !proto.Equal(got, want) {
		t.Errorf("the node was asked %v", got)
	}
}
