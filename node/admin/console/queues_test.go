package console

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// fakeQueues has n queues on 60 nodes, with a hostile one on top, and a node that is silent.
func fakeQueues(n int) *fake {
	list := &queuev1.ListResponse{Missing: map[string]string{"oslo-1": "connection refused"},
		Freezes: []*queuev1.StandingFreeze{{Node: "site1-1", Like: &queuev1.Likeness{NextHop: "mx.example"}, By: "bob", Reason: hostile}}}
	for i := range n {
		q := &queuev1.Queue{Node: fmt.Sprintf("site%d-1", i%60), Id: fmt.Sprint("q", i), Destination: fmt.Sprintf("d%04d.example", i), NextHop: "mx.example",
			State: queuev1.State(1 + i%6), Messages: int64(i), Bytes: int64(i) * 70_000, OldestAgeMs: int64(i%97) * 123_000}
		if q.State == queuev1.State_STATE_RETRY {
			q.WaitingFor, q.NextAttemptUnixMs = "the next attempt: 451 4.7.1 Greylisted, please try again later", time.Now().Add(time.Hour).UnixMilli()
		}
		list.Queues = append(list.Queues, q)
	}
	list.Queues = append(list.Queues, &queuev1.Queue{Node: "site0-1", Id: "local", Destination: hostile, NextHop: hostile, WaitingFor: hostile, State: queuev1.State_STATE_READY, Messages: int64(n)})
	f := newFake().set(queuev1.QueueService_List_FullMethodName, list)
	f.set(queuev1.QueueService_Messages_FullMethodName, &queuev1.MessagesResponse{NextPageToken: "more", LookedAt: 50_000, Missing: list.Missing, Messages: []*queuev1.Message{
		{Node: "site0-1", Queue: "local", QueueId: "M1", OriginId: "O1", Sender: hostile, Recipients: []string{hostile}, LastError: hostile, State: "retry"}}})
	respond(f, queuev1.QueueService_Act_FullMethodName, func(req *queuev1.ActRequest) (*queuev1.ActResponse, error) {
		if req.GetNode() == "oslo-1" {
			return nil, status.Error(codes.Unavailable, "connection refused")
		}
		return &queuev1.ActResponse{Results: []*queuev1.ActResult{{Node: req.GetNode(), Queues: 1, Messages: 7, Recipients: 8, Refused: map[string]int64{hostile: 1}}}}, nil
	})
	return f
}

// queueActionsOf describes the requests that were no dry run, sorted.
func queueActionsOf(f *fake) (all []string) {
	for _, m := range f.asked(queuev1.QueueService_Act_FullMethodName) {
		if req := m.(*queuev1.ActRequest); !req.GetDryRun() {
			all = append(all, fmt.Sprintf("%s all=%v %v %v %q bounce=%v", req.GetNode(), req.GetAllNodes(), req.GetQueues(), req.GetMessages(), req.GetFilter(), req.GetReport()))
		}
	}
	slices.Sort(all)
	return all
}

func TestQueuesAreSortedAndPagedOnTheServer(t *testing.T) {
	r := newRig(t, fakeQueues(5000))
	r.await(trust.RoleOperator, "/queues", "12,502,500").is(http.StatusOK).isInert().has("1–50 of 5001", "d4999.example", "oslo-1 did not answer", "Freeze").lacks("d4950.example")
	r.await(trust.RoleViewer, "/queues?sort=messages&page=2", "51–100 of 5001").has("d0050.example").lacks("d0049.example", "checkbox", `name="verb"`)
	r.await(trust.RoleViewer, "/queues?page=9999", "5001–5001 of 5001", "d0000.example")
	r.await(trust.RoleViewer, "/queues/messages", "Last error").isInert().has(`href="/find/O1"`, "page=more", "examined 50000 messages", "oslo-1 did not answer").lacks(`name="verb"`)
}

func TestARefusedFilterStaysInItsField(t *testing.T) {
	err := status.Error(codes.InvalidArgument, "filter, column 1: no such field")
	r := newRig(t, newFake().fail(queuev1.QueueService_List_FullMethodName, err).fail(queuev1.QueueService_Messages_FullMethodName, err))
	for _, path := range []string{"/queues", "/queues/messages"} {
		r.await(trust.RoleOperator, path+"?filter="+url.QueryEscape(hostile), "no such field").isInert().lacks("No mail", `name="verb"`)
	}
}

func TestAnActionCountsFirstAndNeedsAReason(t *testing.T) {
	f := fakeQueues(1)
	r := newRig(t, f)
	r.get(trust.RoleOperator, "/queues/act?verb=freeze&of=queues").has("Nothing is selected").lacks(`id="confirm"`)
	r.get(trust.RoleOperator, "/queues/act?verb=redirect&of=queues&target=a/q").has("New route").lacks(`id="confirm"`)
	r.get(trust.RoleOperator, "/queues/act?verb=freeze&of=queues&target=a/q&target=b/q").isInert().has("This will freeze 2 queues with 14 messages on 2 nodes.")
	// The admin API would read the filter as one for messages, so the form names the queues instead.
	r.get(trust.RoleOperator, "/queues/act?verb=delete&of=queues&scope=all&filter=oldest>2h").has(`value="site0-1/q0 site0-1/local"`).lacks(`name="scope"`)
	for _, bad := range []string{
		"verb=freeze&of=queues&target=a/q", "verb=freeze&of=queues&target=a/q&reason=" + strings.Repeat("ä", 101), "verb=delete&of=queues&target=a/q&reason=x",
		"verb=delete&of=queues&scope=all&filter=state=retry&reason=x&bounce=no", "verb=thaw&of=messages&target=a/q&reason=x", "verb=burn&of=queues&target=a/q&reason=x",
	} {
		form, _ := url.ParseQuery(bad)
		r.post(trust.RoleOperator, "/queues/act", form).is(http.StatusBadRequest)
	}
	r.post(trust.RoleViewer, "/queues/act", url.Values{"verb": {"retry"}, "of": {"queues"}, "target": {"a/q"}}).is(http.StatusForbidden)
	r.post(trust.RoleOperator, "/queues/act", url.Values{"verb": {"retry"}, "of": {"queues"}}).has("nothing to retry")
	if done := queueActionsOf(f); len(done) > 0 {
		t.Errorf("these actions were carried out: %q", done)
	}
}

func TestAnActionReachesOnlyItsTargets(t *testing.T) {
	for _, c := range []struct {
		form, says string
		want       []string
	}{
		{"verb=delete&of=messages&bounce=yes&target=a/q1/M1+a/q2/M2+a/q1/M3", "You have deleted 14 messages for 16 recipients, 0 B on 1 node.",
			[]string{`a all=false [q1] [M1 M3] "" bounce=true`, `a all=false [q2] [M2] "" bounce=true`}},
		{"verb=freeze&of=queues&filter=state=retry&target=a/local+oslo-1/q", "only partly done. You have frozen 1 queue",
			[]string{`a all=false [local] [] "" bounce=false`, `oslo-1 all=false [q] [] "" bounce=false`}},
		{"verb=thaw&of=queues&scope=all&filter=state=frozen&target=a/q", "You have thawed", []string{` all=true [] [] "state=frozen" bounce=false`}},
		{"verb=freeze&of=messages&scope=all&node=a&queue=q", "You have frozen", []string{`a all=false [q] [] "" bounce=false`}},
	} {
		f := fakeQueues(0)
		form, _ := url.ParseQuery(c.form + "&reason=test")
		newRig(t, f).post(trust.RoleOperator, "/queues/act", form).is(http.StatusOK).has(c.says)
		if got := queueActionsOf(f); !slices.Equal(got, c.want) {
			t.Errorf("%s: the requests are %q, want %q", c.form, got, c.want)
		}
	}
}

func BenchmarkQueuesPage(b *testing.B) {
	r := newRig(b, fakeQueues(5000))
	for b.Loop() {
		r.console.shared.forget()
		r.await(trust.RoleOperator, "/queues?sort=destination", "of 5001")
	}
}

func TestTooManyQueuesAreCutWithAWord(t *testing.T) {
	f := newFake()
	respond(f, queuev1.QueueService_List_FullMethodName, func(req *queuev1.ListRequest) (*queuev1.ListResponse, error) {
		return &queuev1.ListResponse{Queues: slices.Repeat([]*queuev1.Queue{{Id: "q", Messages: 1}}, int(req.GetPageSize())), NextPageToken: "more"}, nil
	})
	newRig(t, f).await(trust.RoleViewer, "/queues", "Only the first 20,000 queues").is(http.StatusOK)
}

func TestFailedMailIsSentAgain(t *testing.T) {
	f := fakeQueues(0)
	r := newRig(t, f)
	r.await(trust.RoleOperator, "/queues/messages?queue=failed", "Kept until").isInert().has(`value="resend"`).lacks(`value="freeze"`, "Next try")
	r.await(trust.RoleViewer, "/queues/messages?queue=failed", "Kept until").lacks(`name="verb"`)
	r.get(trust.RoleOperator, "/queues/act?verb=delete&of=messages&queue=failed&target=a/failed/M1").has(`id="confirm"`).lacks(`name="bounce"`)
	form, _ := url.ParseQuery("verb=resend&of=messages&queue=failed&target=a/failed/M1")
	r.post(trust.RoleViewer, "/queues/act", form).is(http.StatusForbidden)
	r.post(trust.RoleOperator, "/queues/act", form).is(http.StatusOK).has("You have resent 7 messages")
	if got, want := queueActionsOf(f), []string{`a all=false [failed] [M1] "" bounce=false`}; !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
}

func TestHeldMailShowsItsClientAndLeadsToABlock(t *testing.T) {
	held := &queuev1.Message{Node: "a", Queue: "q", QueueId: "B", OriginId: "A", Sender: "x@evil.test", Hold: "rule/odd"}
	event := func(node, id, peer string, at int64) *trackingv1.Event {
		return &trackingv1.Event{Kind: trackingv1.EventKind_EVENT_KIND_RECEIVE, Node: node, QueueId: id, OriginId: "A", Peer: peer, TimeUnixUs: at}
	}
	r := newRig(t, fakeQueues(0).set(queuev1.QueueService_Show_FullMethodName, &queuev1.ShowResponse{Outlooks: []*queuev1.Outlook{{Message: held}}}).
		set(queuev1.QueueService_Preview_FullMethodName, &queuev1.PreviewResponse{}).
		set(trackingv1.TrackingService_Follow_FullMethodName,
			&trackingv1.FollowResponse{Events: []*trackingv1.Event{event("edge", "A", "192.0.2.7", 1), event("a", "B", "edge", 2)}}))
	r.get(trust.RoleAdmin, "/queues/held?node=a&id=B").has("<dt>Client</dt><dd>192.0.2.7")
	const action, block = "verb=delete&of=messages&target=a/q/B", "Block further mail from x@evil.test"
	r.get(trust.RoleAdmin, "/queues/act?"+action).has(`name="heldSender" value="x@evil.test"`).lacks(block)
	form, _ := url.ParseQuery(action + "&bounce=no&reason=spam&heldSender=x@evil.test")
	r.post(trust.RoleAdmin, "/queues/act", form).has(block, "action=block")
	r.post(trust.RoleOperator, "/queues/act", form).is(http.StatusOK).lacks(block)
}
