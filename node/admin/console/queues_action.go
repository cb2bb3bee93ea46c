package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// queueActionWithin is long because a filter reads every message.
const queueActionWithin = 2 * time.Minute

// queueTarget is a queue, or a message in one queue. It names the node, because queues of
// different nodes may have the same ID.
type queueTarget struct{ node, queue, message string }

func (t queueTarget) String() string {
	return strings.TrimSuffix(t.node+"/"+t.queue+"/"+t.message, "/")
}

// queueAction is an action as a form describes it, and the data of its pages.
type queueAction struct {
	Verb, Of            string // Of is "queues" or "messages"
	Filter, Node, Queue string // the list from which the person came
	Whole               bool   // the action is for the whole list, and not for Targets
	Targets             string // separated by spaces
	To, Reason, Bounce  string
	Back                string

	Problem, Summary string
	Remarks          []string
	Nodes            []*queuev1.ActResult // the nodes on which the action has an effect
	Counted, Done    bool
	Named            []namedMessage
	Unnamed          int // the number of selected messages that Named lacks
	// HeldSenders have sent the held mail that is deleted. The form carries them, because the mail is gone afterwards.
	HeldSenders []string

	action queuev1.Action
}

func readQueueAction(r *request) (*queueAction, error) {
	a := &queueAction{Verb: r.FormValue("verb"), Of: r.FormValue("of"), Filter: r.FormValue("filter"), Node: r.FormValue("node"), Queue: r.FormValue("queue"),
		Whole: r.FormValue("scope") == "all", Targets: strings.Join(r.Form["target"], " "),
		To: strings.TrimSpace(r.FormValue("to")), Reason: strings.TrimSpace(r.FormValue("reason")), Bounce: r.FormValue("bounce"),
		HeldSenders: r.PostForm["heldSender"]}
	a.action = queuev1.Action(queuev1.Action_value["ACTION_"+strings.ToUpper(a.Verb)])
	resendsAsHelpDesk := a.action == queuev1.Action_ACTION_RESEND && r.who.Role == trust.RoleHelpDesk
	if err := r.need(trust.RoleOperator); err != nil && !resendsAsHelpDesk {
		return nil, err
	}
	if a.action == queuev1.Action_ACTION_UNSPECIFIED || a.Of != "queues" && a.Of != "messages" {
		return nil, status.Error(codes.InvalidArgument, "The form names no action. Choose one on the Queues page.")
	}
	a.Verb = strings.ToLower(a.Verb)
	switch {
	case a.Of == "messages":
		a.Back = link("/queues/messages", "filter", a.Filter, "node", a.Node, "queue", a.Queue)
	case a.Filter == busyQueues:
		a.Back = "/queues"
	default:
		a.Back = link("/queues", "filter", a.Filter)
	}
	return a, nil
}

// Button is the verb as a button shows it.
func (a *queueAction) Button() string { return heading(strings.ToUpper(a.Verb)) }

// NeedsReason reports whether the form is refused without a reason.
func (a *queueAction) NeedsReason() bool {
	return a.action != queuev1.Action_ACTION_RETRY && a.action != queuev1.Action_ACTION_RESEND
}

// AsksAboutBounces is false for the deletion of failed mail, which has bounced already.
func (a *queueAction) AsksAboutBounces() bool {
	return a.action == queuev1.Action_ACTION_DELETE && a.Queue != mail.QueueFailed
}

func (a *queueAction) content() *content {
	return &content{title: a.Button() + " " + a.Of, template: "queues_action", data: a}
}

// needsTargets reports whether the admin API would read a filter for queues as one for messages.
func (a *queueAction) needsTargets() bool {
	return a.Whole && a.Of == "queues" && (a.action == queuev1.Action_ACTION_DELETE || a.action == queuev1.Action_ACTION_REDIRECT)
}

// reviewQueueAction counts what an action would affect, and asks for the reason.
func reviewQueueAction(r *request) (*content, error) {
	a, err := readQueueAction(r)
	if err != nil {
		return nil, err
	}
	c := a.content()
	if !a.Whole && a.Targets == "" {
		a.Summary = "Nothing is selected. Tick some rows, or apply the action to the whole list."
		return c, nil
	}
	if a.action == queuev1.Action_ACTION_REDIRECT && a.To == "" {
		return c, nil // the count depends on the new route
	}
	if a.needsTargets() {
		m, err := everyQueue(r, a.Filter)
		if err != nil {
			return nil, err
		}
		var targets []string
		for _, q := range m.GetQueues() {
			targets = append(targets, queueTarget{node: q.GetNode(), queue: q.GetId()}.String())
		}
		a.Whole = false
		a.Targets = strings.Join(targets, " ")
		c.missing = silence(m.GetMissing())
	}
	return a.run(r, c, true)
}

func performQueueAction(r *request) (*content, error) {
	a, err := readQueueAction(r)
	if err != nil {
		return nil, err
	}
	c := a.content()
	switch {
	case a.needsTargets():
		return nil, status.Error(codes.InvalidArgument, "The form names no queues. Choose the action again on the Queues page.")
	case a.Reason == "" && a.NeedsReason():
		a.Problem = "Give a reason. It goes into the logs."
	case len(a.Reason) > maxQueueReason:
		a.Problem = fmt.Sprintf("The reason has %d bytes. Shorten it to %d.", len(a.Reason), maxQueueReason)
	case a.AsksAboutBounces() && a.Bounce != "yes" && a.Bounce != "no":
		a.Problem = "Choose whether the senders get a bounce."
	default:
		return a.run(r, c, false)
	}
	c.status = http.StatusBadRequest
	return a.run(r, c, true)
}

// maxQueueReason is the admin API's limit, checked here so that the form keeps a longer text.
const maxQueueReason = 200

// run carries the action out, or only counts, and puts the answer into words.
func (a *queueAction) run(r *request, c *content, dry bool) (*content, error) {
	req := &queuev1.ActRequest{Action: a.action, OnMessages: a.Of == "messages", To: a.To, Report: a.Bounce == "yes", Reason: a.Reason, DryRun: dry}
	if dry {
		req.Reason = "dry run" // a node demands a reason even then
	}
	requests, err := a.requests(req)
	if err != nil {
		return nil, err
	}
	m, err := actOnAll(r, requests)
	code := status.Code(err)
	refused := code == codes.InvalidArgument || code == codes.PermissionDenied
	if dry && a.To != "" && refused {
		a.Problem = status.Convert(err).Message()
		c.status = problem(err).status
		return c, nil
	} else if err != nil {
		return nil, err
	}
	c.missing = append(c.missing, silence(m.GetMissing())...)
	a.Remarks = view.Exceptions(m)
	for _, err := range []error{verify.Unfinished(m), verify.Unrouted(m), verify.Unchanged(m)} {
		if err != nil {
			a.Remarks = append(a.Remarks, err.Error())
		}
	}
	m.Results = slices.DeleteFunc(m.Results, func(n *queuev1.ActResult) bool {
		return n.GetQueues()+n.GetMessages()+n.GetLater() == 0
	})
	a.Nodes = m.GetResults()
	a.Counted = true
	a.Done = !dry
	switch {
	case len(a.Nodes) == 0 && len(c.missing) > 0:
		a.Summary = "There is nothing to " + a.Verb + " on the nodes that answered."
	case len(a.Nodes) == 0 && a.action == queuev1.Action_ACTION_RETRY:
		a.Summary = "There is nothing to retry. These queues have no deferred mail, or are frozen."
	case len(a.Nodes) == 0 && a.action == queuev1.Action_ACTION_THAW:
		a.Summary = "There is nothing to thaw. Queues and messages are thawed separately, and only postroadctl ends a standing freeze."
	case len(a.Nodes) == 0:
		a.Summary = "There is nothing to " + a.Verb + ". The mail is no longer queued, or the action would not change it."
	case dry:
		a.Summary = "This will " + view.Planned(req, m) + "."
		a.name(r)
	case a.action == queuev1.Action_ACTION_RETRY:
		a.Summary = "Done: " + strings.TrimSpace(view.Retried(req, m)) + "."
	case verify.Unfinished(m) != nil || len(c.missing) > 0:
		a.Summary = "The action is only partly done. " + acted(req, m)
	default:
		a.Summary = acted(req, m)
	}
	return c, nil
}

// acted says in a sentence what an action has done.
func acted(req *queuev1.ActRequest, m *queuev1.ActResponse) string {
	verb, counts, _ := strings.Cut(view.Planned(req, m), " ")
	irregular := map[string]string{"freeze": "frozen", "resend": "resent"}
	return "You have " + cmp.Or(irregular[verb], strings.TrimSuffix(verb, "e")+"ed") + " " + counts + "."
}

// requests returns one request for a whole list. A selection needs one for each node, and for
// messages one for each queue, because a message may also wait in a queue that is not selected.
func (a *queueAction) requests(common *queuev1.ActRequest) ([]*queuev1.ActRequest, error) {
	if a.Whole {
		req := proto.CloneOf(common)
		req.Filter = a.Filter
		req.Node = a.Node
		req.AllNodes = a.Node == ""
		if a.Queue != "" {
			req.Queues = []string{a.Queue}
		} else if a.Filter == "" && req.GetOnMessages() {
			req.Filter = "size >= 0" // the admin API takes no action that names nothing
		}
		return []*queuev1.ActRequest{req}, nil
	}
	groups := map[queueTarget]*queuev1.ActRequest{}
	for target := range strings.FieldsSeq(a.Targets) {
		node, rest, _ := strings.Cut(target, "/")
		queue, message, _ := strings.Cut(rest, "/")
		if node == "" || queue == "" || (message != "") != common.GetOnMessages() {
			return nil, status.Errorf(codes.InvalidArgument, "%q is not a row of the list. Select the rows again.", target)
		}
		key := queueTarget{node: node}
		if message != "" {
			key.queue = queue
		}
		req := groups[key]
		if req == nil {
			req = proto.CloneOf(common)
			req.Node = node
			groups[key] = req
		}
		if message == "" {
			req.Queues = append(req.Queues, queue)
		} else {
			req.Queues = []string{queue}
			req.Messages = append(req.Messages, message)
		}
	}
	return slices.Collect(maps.Values(groups)), nil
}

// actOnAll sends the requests side by side, and adds up their results by node. It fails only if
// all of them do, because the person must learn what the others have done.
func actOnAll(r *request, requests []*queuev1.ActRequest) (*queuev1.ActResponse, error) {
	answers := make([]*queuev1.ActResponse, len(requests))
	errs := make([]error, len(requests))
	var calls sync.WaitGroup
	slots := make(chan struct{}, 16)
	for i, req := range requests {
		slots <- struct{}{}
		calls.Go(func() {
			answers[i], errs[i] = queuev1.NewQueueServiceClient(r.conn).Act(r.Context(), req)
			<-slots
		})
	}
	calls.Wait()
	if len(errs) > 0 && !slices.Contains(errs, nil) {
		return nil, errs[0]
	}
	sum := &queuev1.ActResponse{Missing: map[string]string{}}
	byNode := map[string]*queuev1.ActResult{}
	for i, m := range answers {
		results := m.GetResults()
		maps.Copy(sum.Missing, m.GetMissing())
		if status.Code(errs[i]) == codes.Unavailable {
			sum.Missing[requests[i].GetNode()] = status.Convert(errs[i]).Message()
		} else if errs[i] != nil {
			results = []*queuev1.ActResult{{Node: requests[i].GetNode(), Error: status.Convert(errs[i]).Message()}}
		}
		for _, n := range results {
			byNode[n.GetNode()] = addActResult(cmp.Or(byNode[n.GetNode()], &queuev1.ActResult{}), n)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		sum.Results = append(sum.Results, byNode[node])
	}
	return sum, nil
}

func addActResult(a, b *queuev1.ActResult) *queuev1.ActResult {
	sum := proto.CloneOf(a)
	proto.Merge(sum, b) // this joins the lists, but overwrites the numbers
	sum.Queues = a.Queues + b.Queues
	sum.Messages = a.Messages + b.Messages
	sum.Recipients = a.Recipients + b.Recipients
	sum.Bytes = a.Bytes + b.Bytes
	sum.Later = a.Later + b.Later
	sum.Links = a.Links + b.Links
	sum.Untold = a.Untold + b.Untold
	for why, n := range b.GetRefused() {
		sum.Refused[why] = a.GetRefused()[why] + n
	}
	return sum
}
