package console

import (
	"testing"

	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestReasonsToWaitNeedNoShell(t *testing.T) {
	for text, want := range map[string]string{
		"the end of rule hold-a@b.test; messages do not expire":   "the rule hold-a@b.test holds the mail; messages do not expire",
		"the end of rule audit at 12:00":                          "the rule audit holds the mail until 12:00",
		"held by rule audit: case 7; `message thaw` lets it go":   "the rule audit holds the mail: case 7",
		"`message thaw`; messages do not expire":                  "the mail is frozen; messages do not expire",
		"`message thaw`: all or some were frozen one by one":      "some or all of the messages are frozen",
		"`queue thaw`: frozen by ada":                             "the queue is frozen by ada",
		"`queue thaw --connector out`: frozen by ada":             "all such queues are frozen by ada",
		"`node outbound enable`: frozen by ada":                   "outbound mail of the server is frozen by ada",
		"frozen by ada; `queue thaw local` lets it go":            "frozen by ada; an operator can thaw the whole queue on the page Queues",
		"frozen by ada; `queue thaw --connector out` lets it go":  "frozen by ada; only the command line can end this freeze",
		"disabled until `node outbound enable oslo-1` (2 queues)": "disabled until somebody enables it on the command line (2 queues)",
		"set aside: bad; `queue quarantine release` or `delete`":  "set aside: bad; only the command line can release it",
		"the other side has to ask for it, or `queue retry`":      "the other side has to ask for it, or “Retry” on the page Queues",
		"retry at 12:00: 451 held by rule 7":                      "retry at 12:00: 451 held by rule 7",
	} {
		if got := whyItWaits(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestTheStoryOfHeldMailLeadsToItsRelease(t *testing.T) {
	r := newRig(t, fakeStory().set(queuev1.QueueService_Show_FullMethodName, &queuev1.ShowResponse{Outlooks: []*queuev1.Outlook{{
		Message: &queuev1.Message{Node: "london-1", Queue: "q", QueueId: "B", Hold: "rule"},
		Blocks:  []*queuev1.Block{{Kind: "rule", Text: "held by rule audit; `message thaw` lets it go; it does not expire meanwhile"}}}}}))
	const end, thaw = `href="/tasks/end-rule?rule=audit"`, "verb=thaw"
	r.get(trust.RoleAdmin, "/find/B").has("the rule audit holds the mail", end, thaw).lacks("`", "nothing says when")
	r.get(trust.RoleOperator, "/find/B").has(thaw).lacks(end)
	r.get(trust.RoleViewer, "/find/B").has("Ask an operator").lacks(end, thaw)
}
