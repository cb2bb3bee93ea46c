package console

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestReasonsToWaitNeedNoShell(t *testing.T) {
	const (
		frozen   = "frozen by ada: a doubt"
		byShell  = "; only the command line can end this freeze"
		byPage   = "; an operator can thaw the whole queue on the Queues page"
		neverDue = "schedule never of connector shut, which is never open; “Retry” on the Queues page sends it anyway"
	)
	freezeMessage := func(n realNode, m *queuev1.Message) {
		n.freeze(&queuev1.ActRequest{OnMessages: true, Messages: []string{m.GetQueueId()}})
	}
	freezeIntake := func(n realNode) { n.freeze(&queuev1.ActRequest{Queues: []string{"pre-submission"}}) }
	for name, c := range map[string]struct {
		to     string
		before func(realNode)
		after  func(realNode, *queuev1.Message)
		// The first three are the words on the Queues page, in the story, and in the finding of doctor.
		queue, story, finding, note string
	}{
		"rule": {to: "audit@shut.test", queue: "the rule audit holds the mail; messages do not expire meanwhile",
			story: "the rule audit holds the mail: case 7; it does not expire meanwhile", finding: "the rule audit holds the mail; messages do not expire meanwhile."},
		"rule with an end": {to: "pause@shut.test", queue: "the rule pause holds the mail until 2099-01-02 03:04:05Z; messages do not expire meanwhile",
			story: "the rule pause holds the mail; it does not expire meanwhile (until 2099-01-0", finding: "the rule pause holds the mail until 2099"},
		"never open": {to: "bob@shut.test", queue: neverDue, story: neverDue},
		"fetched": {to: "bob@asked.test", queue: "the other side to ask for its mail (ETRN, ATRN or TURN), or “Retry” on the Queues page",
			story: "the other side has to ask for it (ETRN, ATRN or TURN), or “Retry” on the Queues page"},
		"message": {to: "bob@shut.test", after: freezeMessage, queue: "the mail is frozen; messages do not expire meanwhile",
			story: frozen + "; it does not expire meanwhile", finding: "the mail is frozen; messages do not expire meanwhile."},
		"queue": {to: "bob@shut.test", after: func(n realNode, m *queuev1.Message) { n.freeze(&queuev1.ActRequest{Queues: []string{m.GetQueue()}}) },
			queue: "the queue is " + frozen + "; messages do not expire meanwhile", story: frozen + byPage, finding: "the queue is " + frozen},
		"pattern": {to: "bob@shut.test", before: func(n realNode) { n.freeze(&queuev1.ActRequest{Like: &queuev1.Likeness{Connector: "shut"}}) },
			queue: "all such queues are " + frozen + "; messages do not expire meanwhile", story: frozen + byShell, finding: "all such queues are " + frozen},
		"outbound": {to: "bob@shut.test",
			before: func(n realNode) {
				_, err := n.Outbound(&queuev1.OutboundRequest{Disable: true, Reason: "a doubt"}, "ada")
				n.must(err)
			},
			queue: "outbound mail of the server is " + frozen + "; messages do not expire meanwhile", story: "outbound mail of the server is " + frozen + byShell,
			note: "paris-1: outbound mail is disabled until somebody enables it on the command line (1 queue, 1 message now), by ada: a doubt"},
		"stage": {to: "bob@shut.test", before: freezeIntake, queue: "the queue is " + frozen + "; messages do not expire meanwhile",
			story: frozen + byPage, finding: "the queue is " + frozen},
		"message before routing": {to: "bob@shut.test", before: freezeIntake,
			after: func(n realNode, m *queuev1.Message) {
				freezeMessage(n, m)
				_, err := n.Act(n.t.Context(), &queuev1.ActRequest{Action: queuev1.Action_ACTION_THAW, Queues: []string{"pre-submission"}}, "ada")
				n.must(err)
				n.awaitRest()
			},
			queue: "some or all of the messages are frozen", story: frozen + "; it does not expire meanwhile"},
	} {
		t.Run(name, func(t *testing.T) {
			n := startRealNode(t, withEntrance)
			if c.before != nil {
				c.before(n)
			}
			m := n.send(c.to)
			if c.after != nil {
				c.after(n, m)
			}
			r := n.answers(m).rig(t)
			r.await(trust.RoleAdmin, "/queues", ">"+c.queue+"<", c.note).lacks("`")
			r.get(trust.RoleAdmin, "/find/B").has("<dd>" + c.story).lacks("`")
			r.await(trust.RoleAdmin, "/", c.queue)
			if c.finding != "" {
				r.await(trust.RoleAdmin, "/", "1 message waits because "+c.finding).lacks("`")
			}
		})
	}
}

// This test names none of the node's words, so it holds however the node words the hold.
func TestHeldMailLeadsToItsRelease(t *testing.T) {
	n := startRealNode(t, withEntrance)
	n.send("pause@shut.test")
	r := n.answers(n.send("audit@shut.test")).rig(t)
	const end, endOther, thaw = `href="/tasks/end-rule?rule=audit"`, `href="/tasks/end-rule?rule=pause"`, "verb=thaw"
	r.get(trust.RoleAdmin, "/find/B").has("the rule audit holds the mail", end, thaw).lacks(endOther, "not scheduled")
	r.get(trust.RoleOperator, "/find/B").has(thaw).lacks(end)
	r.get(trust.RoleViewer, "/find/B").has("Ask an operator").lacks(end, thaw)

	page := r.await(trust.RoleAdmin, "/", "1 message waits because the rule audit holds the mail", "Read the messages", "Show the messages", end, endOther)
	if strings.Count(page.lacks("postroadctl").body, end) != 1 {
		t.Error("the finding of another rule leads to the end of the rule audit")
	}
}

func TestTheWordsOfOtherVersionsStayAsTheyAre(t *testing.T) {
	n := startRealNode(t, withEntrance)
	m := n.send("audit@shut.test")
	for version, cause := range map[string]func(*queuev1.Cause) *queuev1.Cause{
		"older": func(*queuev1.Cause) *queuev1.Cause { return nil },
		"newer": func(c *queuev1.Cause) *queuev1.Cause {
			return &queuev1.Cause{Kind: 999, Text: c.GetText(), Name: c.GetName()}
		},
	} {
		t.Run(version, func(t *testing.T) {
			a := n.answers(m)
			q := a.list.GetQueues()[0]
			if q.Causes[0] = cause(q.Causes[0]); q.Causes[0] == nil {
				q.Causes = nil
			}
			b := a.show.GetOutlooks()[0].GetBlocks()[0]
			b.Cause = cause(b.GetCause())
			r := a.rig(t)
			r.await(trust.RoleAdmin, "/queues", ">"+q.GetWaitingFor()+"<")
			r.get(trust.RoleAdmin, "/find/B").has(b.GetText(), "verb=thaw").lacks("end-rule")
			r.await(trust.RoleAdmin, "/", a.findings.GetFindings()[0].GetText(), "Show the messages").lacks("end-rule")
		})
	}
}

// The tests of the queues show that they give these causes, which take a provider or a damaged spool.
func TestTheStoryNeedsOnlyTheValuesOfACause(t *testing.T) {
	const limits = `href="/queues#limits"`
	for kind, want := range map[queuev1.CauseKind][]string{
		queuev1.CauseKind_CAUSE_KIND_CLIENT_SHARE:   {"<dd>any words<", limits},
		queuev1.CauseKind_CAUSE_KIND_PROVIDER_PAUSE: {"<dd>any words<", limits},
		queuev1.CauseKind_CAUSE_KIND_SET_ASIDE:      {"<dd>set aside: bad; only the command line can release it<"},
	} {
		show := &queuev1.ShowResponse{Outlooks: []*queuev1.Outlook{{Message: &queuev1.Message{Node: "london-1", Queue: "q", QueueId: "B"},
			Blocks: []*queuev1.Block{{Text: "any words", Cause: &queuev1.Cause{Kind: kind, Text: "any words", Reason: "bad"}}}}}}
		newRig(t, fakeStory().set(queuev1.QueueService_Show_FullMethodName, show)).get(trust.RoleViewer, "/find/B").has(want...)
	}
}

func TestTheAnswerOnRelayingKnowsWhetherANodeHasAVirtualServer(t *testing.T) {
	for organization, want := range map[string]string{
		withEntrance:    "Yes. The client may send to bob@shut.test",
		withoutEntrance: "Not always: paris-1 has no virtual server.",
	} {
		n := startRealNode(t, organization)
		m, err := n.Explain(&topologyv1.ExplainRequest{Address: "bob@shut.test", Sender: "ada@example.test", Client: "127.0.0.1"})
		n.must(err)
		if a := newRelayAnswer("The client", m); !strings.HasPrefix(a.Word+" "+a.Text, want) {
			t.Errorf("the answer is %v, want %q", a, want)
		}
	}
}
