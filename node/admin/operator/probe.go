package operator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/observe/probe"
	"github.com/postroad/postroad/node/outbound/deliver"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// maxDialogue bounds the lines of a dialogue, because the host decides how much it says.
const maxDialogue = 2000

// Prober is the part of this node that sends and observes test messages.
func (tp *topology) Prober() *probe.Prober { return tp.stages.Prober }

// RoutingGroups gives the routing group of each server.
func (tp *topology) RoutingGroups() map[string]string {
	groups := map[string]string{}
	for _, s := range tp.catalog.Config().Servers() {
		groups[s.Name] = s.Spec.GetRoutingGroup()
	}
	return groups
}

// Dialogue routes a message that does not exist, and tries its SMTP session up to RCPT. If the next
// hop is a node, the answer only names that node. An error means that the request is wrong.
func (tp *topology) Dialogue(ctx context.Context, req *probev1.DialogueRequest) (*probev1.DialogueResponse, error) {
	now, err := tp.table.At(&topologyv1.ExplainRequest{})
	if err != nil {
		return nil, err
	}
	q, err := tp.dialogueQuestion(req, now.Group)
	if err != nil {
		return nil, err
	}
	resp := &probev1.DialogueResponse{Path: []string{tp.node}, Recipient: req.GetAddress(), Step: "route"}
	category, err := tp.stages.Category.Explain(req.GetAddress(), q)
	if missing, ok := errors.AsType[*categorize.Incomplete](err); ok {
		return concluded(resp, mail.Defer(missing.Status(), missing.Error())), nil
	} else if err != nil {
		return nil, err
	}
	var m categorize.Message
	for _, each := range category.Messages {
		resp.OtherRecipients += int32(len(each.Targets))
		if len(m.Targets) == 0 && (len(each.Targets) > 0 || len(m.Failed) == 0) {
			m = each
		}
	}
	switch {
	case len(m.Targets) > 0:
		resp.OtherRecipients--
	case len(m.Failed) > 0:
		return concluded(resp, m.Failed[0].Outcome), nil
	default:
		return concluded(resp, mail.Fail(mail.StatusBadAddress, "the address leads to no recipient")), nil
	}
	target := m.Targets[0]
	x := tp.newExplainer(now, q, &entrance{})
	place := x.rehearsal.Place(m.Envelope, m.Sender, target, 0)
	resp.Recipient = cmp.Or(target.Foreign, target.Address.String())
	resp.NextHop = place.Hop.Name
	resp.Connector = place.Hop.ConnectorName
	if place.Failed != nil {
		return concluded(resp, *place.Failed), nil
	}
	resp.Obstacles = x.rehearsal.Obstacles(place)
	switch hop := place.Hop; {
	case place.Key.Blocked():
		return concluded(resp, mail.Outcome{Text: "the client is blocked; `postroadctl device list` shows the block"}), nil
	case place.Key.Hold != "":
		return concluded(resp, mail.Outcome{Text: "a mail rule holds such mail; `postroadctl route explain` names the rule"}), nil
	case hop.Kind == mail.HopNode:
		resp.NextNode = hop.Name
		resp.Handover = &probev1.Handover{Connector: hop.Travel[:], Resolved: !target.Destination.Inside()}
		for _, g := range q.Envelope.Visited {
			resp.Handover.Visited = append(resp.Handover.Visited, g[:])
		}
	case hop.Kind == mail.HopLocal || hop.Kind == mail.HopDrop:
		resp.Verdict = probev1.Verdict_VERDICT_STORED
		resp.Step = ""
	case hop.Kind == mail.HopFail:
		return concluded(resp, mail.Fail(hop.Status, hop.Reason)), nil
	case hop.Kind == mail.HopUnreachable:
		return concluded(resp, mail.Defer(hop.Status, hop.Reason)), nil
	default:
		tp.converse(ctx, hop, &mail.Transaction{Envelope: m.Envelope, Targets: m.Targets[:1], Content: headerFrom(m.Envelope.From)}, resp)
	}
	return resp, nil
}

// dialogueQuestion describes mail that a program on the first node has submitted.
func (tp *topology) dialogueQuestion(req *probev1.DialogueRequest, group mail.GUID) (q categorize.Question, err error) {
	now := time.Now()
	h := req.GetHandover()
	q.Envelope = mail.Envelope{Received: now, Created: now, Local: true, Resolved: h.GetResolved()}
	e := &q.Envelope
	if req.GetSender() == "" {
		e.From, _ = categorize.Postmaster(tp.catalog.Config())
	} else if e.From, err = reversePath(req.GetSender()); err != nil {
		return q, err
	}
	copy(e.Connector[:], h.GetConnector())
	for _, b := range h.GetVisited() {
		var g mail.GUID
		copy(g[:], b)
		e.Visited = append(e.Visited, g)
	}
	if n := len(e.Visited); n == 0 || e.Visited[n-1] != group {
		e.Visited = append(e.Visited, group)
	}
	return q, nil
}

// converse holds the dialogue and writes it into the answer.
func (tp *topology) converse(ctx context.Context, hop mail.Hop, t *mail.Transaction, resp *probev1.DialogueResponse) {
	ctx, lines := recordDialogue(ctx)
	c := tp.stages.Agent.Check(ctx, hop, t)
	resp.Lines = lines()
	resp.Step = string(c.Failed)
	resp.Tls = c.TLS
	resp.CertificateVerified = c.Verified
	resp.Proof = c.Proof
	resp.ProofFailure = c.Tolerated
	concluded(resp, c.Outcome)
}

// recordDialogue returns a context for delivery, and a function that returns the lines of its sessions so far.
func recordDialogue(ctx context.Context) (context.Context, func() []*probev1.Line) {
	var mu sync.Mutex
	var lines []*probev1.Line
	began := time.Now()
	ctx = deliver.WithListener(ctx, func(l dialog.Line) {
		mu.Lock()
		defer mu.Unlock()
		if len(lines) < maxDialogue {
			direction := cmp.Or(map[dialog.Kind]string{dialog.Command: ">", dialog.Reply: "<"}[l.Kind], "*")
			lines = append(lines, &probev1.Line{AfterUs: l.Time.Sub(began).Microseconds(), Direction: direction, Text: l.Text})
		}
	})
	return ctx, func() []*probev1.Line {
		mu.Lock()
		defer mu.Unlock()
		return lines
	}
}

func concluded(resp *probev1.DialogueResponse, o mail.Outcome) *probev1.DialogueResponse {
	resp.Verdict = map[mail.Result]probev1.Verdict{
		mail.Delivered: probev1.Verdict_VERDICT_ACCEPTED, mail.Deferred: probev1.Verdict_VERDICT_DEFERRED, mail.Failed: probev1.Verdict_VERDICT_REFUSED,
	}[o.Result]
	resp.Reason = strings.ToValidUTF8(o.Text, "?")
	resp.Remote = strings.ToValidUTF8(o.Remote, "?")
	if !o.Status.IsZero() {
		resp.Status = o.Status.String()
	}
	return resp
}

// textContent is the content of a message that is never sent. Delivery reads it to choose the sender.
type textContent string

func headerFrom(from mail.Address) textContent {
	return textContent("From: <" + from.String() + ">\r\n\r\n")
}

func (c textContent) Open() (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(string(c))), nil
}

func (c textContent) Size() int64 { return int64(len(c)) }
