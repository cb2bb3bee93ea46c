package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/journey"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// namedMessage has the facts by which a person recognises a message.
type namedMessage struct {
	Sender, Recipients, Subject, Accepted, Size, Node, Story string
	// Target selects the message in the queues in which it was found.
	Target string
	// HeldSender is the envelope sender of a held message. It is empty for other mail and for bounces.
	HeldSender string
}

// nameMessage joins the entries that one message has in the queues of a node.
func nameMessage(entries []*queuev1.Message) namedMessage {
	var recipients, targets []string
	for _, e := range entries {
		recipients = append(recipients, e.GetRecipients()...)
		targets = append(targets, queueTarget{e.GetNode(), e.GetQueue(), e.GetQueueId()}.String())
	}
	m := entries[0]
	named := namedMessage{Sender: view.Sender(m.GetSender()), Recipients: view.Some(recipients, ", "), Size: syntax.RoundSize(m.GetSize()),
		Accepted: time.UnixMilli(m.GetReceivedUnixMs()).Format(zonedTime), Node: m.GetNode(),
		Story: storyAddress(cmp.Or(m.GetOriginId(), m.GetQueueId())), Target: strings.Join(targets, " ")}
	if m.GetHold() != "" {
		named.HeldSender = m.GetSender()
	}
	return named
}

// entriesOf returns the waiting and the failed entries of a message on one node.
func entriesOf(r *request, node, id string) ([]*queuev1.Message, error) {
	m, err := queuev1.NewQueueServiceClient(r.conn).Show(r.Context(), &queuev1.ShowRequest{Message: id, Node: node, Failed: true})
	entries := m.GetFailed()
	for _, o := range m.GetOutlooks() {
		entries = append(entries, o.GetMessage())
	}
	if status.Code(err) == codes.NotFound {
		err = nil
	}
	return entries, err
}

func previewOf(r *request, node, id string) (*queuev1.PreviewResponse, error) {
	return queuev1.NewQueueServiceClient(r.conn).Preview(r.Context(), &queuev1.PreviewRequest{QueueId: id, Node: node})
}

type heldPage struct {
	namedMessage
	Why     string
	Client  string
	Preview *queuev1.PreviewResponse
	// Main has the fields that a mail program shows. It has every copy of them, because a second From is a sign of fraud.
	Main  []*queuev1.PreviewField
	Notes []string
	Parts table
}

// heldMessagePage is not live, because the node logs every reading.
func heldMessagePage(r *request) (*content, error) {
	node, id := r.FormValue("node"), r.FormValue("id")
	entries, err := entriesOf(r, node, id)
	if err != nil {
		return nil, err
	}
	if entries = slices.DeleteFunc(entries, func(e *queuev1.Message) bool { return e.GetHold() == "" }); len(entries) == 0 {
		return nil, status.Errorf(codes.NotFound, "The message %s is not held on %s. It may have been thawed or deleted.", id, node)
	}
	m, err := previewOf(r, node, id)
	if err != nil {
		return nil, err
	}
	p := heldPage{namedMessage: nameMessage(entries), Preview: m, Notes: view.PreviewNotes(m), Why: entries[0].GetFrozenBy(),
		Client: trackedClient(r, cmp.Or(entries[0].GetOriginId(), id))}
	if rule, ok := strings.CutPrefix(entries[0].GetHold(), "rule/"); ok {
		p.Why = "the mail rule " + rule
	} else if name, ok := strings.CutPrefix(entries[0].GetHold(), "block/"); ok {
		p.Why = "the block of " + name
	} else if reason := entries[0].GetFrozenReason(); reason != "" {
		p.Why += ": " + reason
	}
	for _, name := range []string{"Subject", "From", "Reply-To", "To", "Cc", "Date"} {
		for _, f := range m.GetFields() {
			if strings.EqualFold(f.GetName(), name) {
				p.Main = append(p.Main, &queuev1.PreviewField{Name: name, Value: f.GetValue()})
			}
		}
	}
	parts := view.NewTable("NAME", "TYPE", "SIZE")
	for _, a := range m.GetAttachments() {
		parts.Add(view.Dash(a.GetName()), a.GetType(), syntax.RoundSize(a.GetSize()))
	}
	p.Parts = plainTable(parts)
	return &content{title: "Held message", template: "queues_held", data: p}, nil
}

// trackedClient asks tracking for the client that brought a message, because the queues do not tell.
func trackedClient(r *request, origin string) string {
	trace, _ := trackingv1.NewTrackingServiceClient(r.conn).Follow(r.Context(), &trackingv1.FollowRequest{Message: origin}) // the page works without it
	events := eventsOf(trace.GetEvents(), origin)
	if len(events) == 0 {
		return ""
	}
	return journey.Heading(events).GetClient()
}

// maxNamed bounds the messages that the question before an action names.
const maxNamed = 10

// name looks up the selected messages. A node that does not answer is reported by the count, which comes first.
func (a *queueAction) name(r *request) {
	var order []queueTarget
	queues := map[queueTarget][]string{}
	for target := range strings.FieldsSeq(a.Targets) {
		if p := strings.SplitN(target, "/", 3); len(p) == 3 && slices.ContainsFunc(a.Nodes, func(n *queuev1.ActResult) bool { return n.GetNode() == p[0] }) {
			t := queueTarget{node: p[0], message: p[2]}
			if queues[t] == nil {
				order = append(order, t)
			}
			queues[t] = append(queues[t], p[1])
		}
	}
	for _, t := range order[:min(len(order), maxNamed)] {
		entries, _ := entriesOf(r, t.node, t.message)
		if entries = slices.DeleteFunc(entries, func(e *queuev1.Message) bool { return !slices.Contains(queues[t], e.GetQueue()) }); len(entries) == 0 {
			continue
		}
		named := nameMessage(entries)
		// The subject is content, so the node logs that it was read.
		if len(order) == 1 && a.action == queuev1.Action_ACTION_DELETE && entries[0].GetHold() != "" && r.who.Role == trust.RoleAdmin {
			m, _ := previewOf(r, t.node, t.message) // the other facts name the message well enough
			if i := slices.IndexFunc(m.GetFields(), func(f *queuev1.PreviewField) bool { return strings.EqualFold(f.GetName(), "Subject") }); i >= 0 {
				named.Subject = m.GetFields()[i].GetValue()
			}
		}
		a.Named = append(a.Named, named)
		if a.action == queuev1.Action_ACTION_DELETE && named.HeldSender != "" && !slices.Contains(a.HeldSenders, named.HeldSender) {
			a.HeldSenders = append(a.HeldSenders, named.HeldSender)
		}
	}
	a.Unnamed = len(order) - len(a.Named)
}

// keptMessage is a failed message that can be sent again.
type keptMessage struct {
	namedMessage
	Until string
}

// addKept asks the nodes on which the message has failed whether they still keep it.
func (s *story) addKept(r *request, m *trackingv1.MessageSummary, missing map[string]string) {
	var asked []*trackingv1.Event
	for _, o := range m.GetOutcomes() {
		e := o.GetEvent()
		if e.GetKind() != trackingv1.EventKind_EVENT_KIND_FAIL || e.GetQueueId() == "" || len(asked) == maxStoryWaits || slices.ContainsFunc(asked, sameStay(e)) {
			continue
		}
		asked = append(asked, e)
		entries, err := entriesOf(r, e.GetNode(), e.GetQueueId())
		if err != nil {
			missing[e.GetNode()] = status.Convert(err).Message()
		}
		if len(entries) > 0 && entries[0].GetQueue() == mail.QueueFailed {
			s.Kept = append(s.Kept, keptMessage{nameMessage(entries[:1]), time.UnixMilli(entries[0].GetKeptUntilUnixMs()).Format(zonedTime)})
		}
	}
}
