package console

import (
	"context"
	"errors"
	"net"
	"net/smtp"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/operator"
	"github.com/postroad/postroad/node/pipeline"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// withoutEntrance is an organisation whose connectors send nothing by themselves, so all its mail waits.
const withoutEntrance = `
{kind: Organization, name: example, spec: {}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901"}}
---
{kind: SMTPConnector, name: shut, spec: {routingGroup: paris, addressSpaces: ["SMTP:shut.test"], smartHosts: ["127.0.0.1:1"], schedule: never}}
---
{kind: SMTPConnector, name: asked, spec: {routingGroup: paris, addressSpaces: ["SMTP:asked.test"], smartHosts: ["127.0.0.1:1"], remoteTriggered: true, etrnNetworks: [127.0.0.0/8]}}
---
{kind: MailRule, name: audit, spec: {match: "recipient = audit@shut.test", action: hold, reason: case 7}}
---
{kind: MailRule, name: pause, spec: {match: "recipient = pause@shut.test", action: hold, expires: "2099-01-02T03:04:05Z"}}
`

const withEntrance = withoutEntrance + `---
{kind: VirtualServer, name: smtp, spec: {server: paris-1, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.0/8]}}}
`

// realNode has real queues, so that a test of the console's words needs no copy of the node's sentences.
type realNode struct {
	*operator.Operator
	t      *testing.T
	stages *pipeline.Pipeline
}

func startRealNode(t *testing.T, organization string) realNode {
	t.Helper()
	parts := testnode.Of(t, testnode.Objects(t, []byte(organization)))
	parts.Listen = listenAnywhere
	p, err := pipeline.New(pipeline.Config(parts))
	if err != nil {
		t.Fatal(err)
	}
	p.Table.Rebuild()
	t.Cleanup(func() { _ = p.Close() })
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := p.RunQueues(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { _ = p.Servers.Shutdown(context.Background()) })
	if err := p.Servers.Start(); err != nil {
		t.Fatal(err)
	}
	return realNode{operator.New(p), t, p}
}

func listenAnywhere(string) (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") }

// send gives the node a message, and returns the message when it has come to rest in a queue.
func (n realNode) send(to string) *queuev1.Message {
	n.t.Helper()
	c, err := smtp.Dial(n.stages.Servers.Addresses()[0].Addr.String())
	n.must(err)
	defer c.Close()
	n.must(c.Mail("ada@example.test"))
	n.must(c.Rcpt(to))
	w, err := c.Data()
	n.must(err)
	_, err = w.Write([]byte("From: ada@example.test\r\nSubject: waits\r\n\r\nText\r\n"))
	n.must(errors.Join(err, w.Close()))
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	for pace.Sleep(ctx, time.Millisecond) {
		for _, q := range n.WaitingQueues() {
			found, err := n.Messages(&queuev1.MessagesRequest{Queue: q.GetId(), Filter: "recipient = " + to})
			n.must(err)
			if q.GetWaitingFor() != "" && len(found.GetMessages()) > 0 {
				return found.GetMessages()[0]
			}
		}
	}
	n.t.Fatalf("the message to %s waits in no queue: %v", to, n.Queues())
	return nil
}

func (n realNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n realNode) freeze(req *queuev1.ActRequest) {
	n.t.Helper()
	req.Action = queuev1.Action_ACTION_FREEZE
	req.Reason = "a doubt"
	res, err := n.Act(n.t.Context(), req, "ada")
	if err != nil || res.GetError() != "" {
		n.t.Fatal(res, err)
	}
}

// waitAnswers are the answers of a node about its waiting mail.
type waitAnswers struct {
	list     *queuev1.ListResponse
	show     *queuev1.ShowResponse
	findings *doctorv1.ExamineResponse
}

func (n realNode) answers(m *queuev1.Message) waitAnswers {
	n.t.Helper()
	outlooks, _, err := n.Show(m.GetQueueId())
	n.must(err)
	list := &queuev1.ListResponse{Freezes: n.Freezes()}
	for _, q := range n.WaitingQueues() {
		list.Queues = append(list.Queues, q.Queue)
	}
	found := doctor.Queues("paris-1", n.WaitingQueues(), nil, ringOfSites(3))
	return waitAnswers{list, &queuev1.ShowResponse{Outlooks: outlooks},
		&doctorv1.ExamineResponse{Findings: doctor.Fold(doctor.Complete([]string{doctor.MailFrozen}, found, "paris-1"))}}
}

// rig shows the answers on the overview, on the Queues page, and in the story at /find/B.
func (a waitAnswers) rig(t *testing.T) *rig {
	f := fakeStory().set(queuev1.QueueService_Show_FullMethodName, a.show).
		set(queuev1.QueueService_List_FullMethodName, a.list).
		set(doctorv1.DoctorService_Examine_FullMethodName, a.findings).
		set(topologyv1.TopologyService_Show_FullMethodName, ringOfSites(3))
	respond(f, trackingv1.TopService_Top_FullMethodName, busyTop("alice@example.test"))
	return newRig(t, f)
}

// awaitRest waits until the node has looked again at the messages of a stage that was thawed.
func (n realNode) awaitRest() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	for pace.Sleep(ctx, time.Millisecond) {
		if all := n.WaitingQueues(); len(all) == 1 && all[0].GetWaitingFor() != "" && all[0].GetState() == queuev1.State_STATE_READY {
			return
		}
	}
	n.t.Fatalf("the mail does not come to rest: %v", n.Queues())
}
