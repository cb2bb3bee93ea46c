package stories

import (
	"cmp"
	"maps"
	"slices"

	"github.com/postroad/postroad/node/admin/operator"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// operate performs a command of postroadctl on the queues of all running nodes.
func (w *world) operate(c *command) bool {
	req := &queuev1.ActRequest{Reason: "story"}
	const allMessages, allQueues = "size > 0", "messages > 0"
	switch {
	case c.has("queue retry"):
		req.Action = queuev1.Action_ACTION_RETRY
	case c.has("queue redirect"):
		req.Action, req.To, req.Filter = queuev1.Action_ACTION_REDIRECT, c.word(), cmp.Or(c.rest(), allMessages)
	case c.has("queue freeze"):
		req.Action, req.Filter = queuev1.Action_ACTION_FREEZE, allQueues
	case c.has("queue thaw"):
		req.Action, req.Filter = queuev1.Action_ACTION_THAW, "state = frozen"
	case c.has("routing freeze"):
		req.Action, req.Queues = queuev1.Action_ACTION_FREEZE, []string{schedule.IDRouting}
	case c.has("message freeze"):
		req.Action, req.OnMessages, req.Filter = queuev1.Action_ACTION_FREEZE, true, cmp.Or(c.rest(), allMessages)
	case c.has("message thaw"):
		req.Action, req.OnMessages, req.Filter = queuev1.Action_ACTION_THAW, true, allMessages
	case c.has("message resend"):
		req.Action, req.Queues = queuev1.Action_ACTION_RESEND, []string{mail.QueueFailed}
		w.journal.resent()
	default:
		return false
	}
	for _, r := range w.running() {
		result, err := operator.New(r.Pipeline).Act(w.t.Context(), req, "admin")
		must(w.t, err)
		if result.GetError() != "" {
			w.t.Fatalf("%s: %s", c.line, result.GetError())
		}
		for _, why := range slices.Sorted(maps.Keys(result.GetRefused())) {
			w.journal.add(event{kind: state, text: "not done" + suffixOf(r.Self.Name) + ": " + why})
		}
	}
	return true
}
