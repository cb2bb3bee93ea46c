package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Planned says what an action would do, as the beginning of a question to the administrator.
func Planned(req *queuev1.ActRequest, m *queuev1.ActResponse) string {
	return actionVerb(req) + " " + actionCounts(req, m)
}

// PlannedByNode has a line for each node on which an action would have an effect, or might. It is empty if only one node was asked.
func PlannedByNode(req *queuev1.ActRequest, m *queuev1.ActResponse) string {
	if len(m.GetResults())+len(m.GetMissing()) < 2 {
		return ""
	}
	var w strings.Builder
	for _, r := range m.GetResults() {
		if r.GetQueues()+r.GetMessages()+r.GetLater() == 0 {
			continue
		}
		fmt.Fprintf(&w, "  %s: %s", r.GetNode(), resultCounts(req, r))
		if n := r.GetLater(); n > 0 {
			fmt.Fprintf(&w, ", and %d more in flight", n)
		}
		w.WriteString("\n")
	}
	for _, node := range sortedKeys(m.GetMissing()) {
		fmt.Fprintf(&w, "  %s: unknown; its mail is included if it answers this time\n", node)
	}
	return w.String()
}

// Elsewhere puts a dry run on the nodes that an action has left out into a line. It is empty if they are known to have no matches.
func Elsewhere(m *queuev1.ActResponse) string {
	var total int64
	var counts, sentences []string
	unknown := sortedKeys(m.GetMissing())
	for _, r := range m.GetResults() {
		n := r.GetMessages() + r.GetLater()
		if r.GetError() != "" {
			unknown = append(unknown, r.GetNode())
		} else if n > 0 {
			total += n
			counts = append(counts, fmt.Sprintf("%s: %d", r.GetNode(), n))
		}
	}
	if total > 0 {
		sentences = append(sentences,
			fmt.Sprintf("%s on other nodes (%s).", syntax.CountOf(total, "more message matches", "more messages match"), strings.Join(counts, ", ")))
	}
	if len(unknown) > 0 {
		sentences = append(sentences, "The number of matches is unknown on "+strings.Join(unknown, ", ")+", which did not answer.")
	}
	if len(sentences) == 0 {
		return ""
	}
	return strings.Join(sentences, " ") + " The command has left other nodes alone; add --all-nodes to include them.\n"
}

// Acted says what an action did, with a line for each exception on a node.
func Acted(req *queuev1.ActRequest, m *queuev1.ActResponse) string {
	var w strings.Builder
	fmt.Fprintf(&w, "%s: %s%s\n", actionVerb(req), actionCounts(req, m), DryRunMark(req.GetDryRun()))
	for _, line := range Exceptions(m) {
		fmt.Fprintf(&w, "  %s\n", line)
	}
	return w.String()
}

// Exceptions has a line for each group of messages that an action treats differently on a node.
func Exceptions(m *queuev1.ActResponse) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	for _, r := range m.GetResults() {
		if n := r.GetLater(); n > 0 {
			add("%s: %s in flight: done when the attempt is finished, if still there", r.GetNode(), syntax.CountOf(n, "more is", "more are"))
		}
		if n := r.GetUntold(); n > 0 {
			add("%s: the senders of %s were not told: a bound of reports was reached (`reports` of the Organization); the badmail folder has what they sent",
				r.GetNode(), syntax.Count(n, "message"))
		}
		for _, why := range sortedKeys(r.GetRefused()) {
			add("%s: %s left as before: %s", r.GetNode(), syntax.CountOf(r.GetRefused()[why], "message is", "messages are"), why)
		}
	}
	return lines
}

// Retried says what a retry set in motion. It returns "" if the retry failed for all that it named.
func Retried(req *queuev1.ActRequest, m *queuev1.ActResponse) string {
	sum := actionTotal(m)
	tried, on := "tried now", ""
	if req.GetDryRun() {
		tried = "would be tried"
	}
	if n := len(m.GetResults()); n > 1 {
		on = " on " + syntax.Count(n, "node")
	}
	switch {
	case sum.GetLinks() > 0:
		return fmt.Sprintf("%s %s, for %s%s\n", syntax.Count(sum.GetLinks(), "link"), tried, queuesWithMessages(sum), on)
	case sum.GetQueues() > 0:
		return fmt.Sprintf("%s %s%s\n", queuesWithMessages(sum), tried, on)
	case verify.Unchanged(m) != nil || verify.NotFound(m, req) != nil:
		return ""
	}
	return "nothing was waiting for its next try" + on + "\n"
}

// Outbound names the nodes whose outbound mail is disabled or enabled, and counts the mail that waits.
func Outbound(m *queuev1.OutboundResponse, disable bool) string {
	var names []string
	var messages int64
	for _, r := range m.GetResults() {
		messages += r.GetMessages()
		name := r.GetNode()
		if r.GetDisabled() == r.GetWasDisabled() {
			name += " (already)"
		}
		names = append(names, name)
	}
	verb := "enable"
	if disable {
		verb = "disable"
	}
	return fmt.Sprintf("%s outbound mail of %s: %s", verb, strings.Join(names, ", "), syntax.CountOf(messages, "message waits", "messages wait"))
}

// Dequeued quotes a provider's replies to a request for the mail that it holds.
func Dequeued(m *queuev1.DequeueResponse) string {
	text := fmt.Sprintf("%s: %s asks %s by %s\n", m.GetConnector(), m.GetNode(), cmp.Or(m.GetRemote(), "the provider"), m.GetMethod())
	granted := false
	for _, a := range m.GetAnswers() {
		text += fmt.Sprintf("  %s: %d %s\n", cmp.Or(a.GetWhat(), "all mail"), a.GetCode(), a.GetText())
		granted = granted || a.GetCode()/100 == 2
	}
	if granted && m.GetMethod() != "ETRN" { // after ETRN the mail comes over a connection of its own
		text += fmt.Sprintf("  %s came\n", syntax.Count(m.GetMessages(), "message"))
	}
	return text
}

func actionVerb(req *queuev1.ActRequest) string { return Word(req.GetAction().String(), "ACTION_") }

func actionCounts(req *queuev1.ActRequest, m *queuev1.ActResponse) string {
	return resultCounts(req, actionTotal(m)) + " on " + syntax.Count(len(m.GetResults()), "node")
}

// resultCounts counts queues for an action on whole queues, and otherwise messages and recipients.
func resultCounts(req *queuev1.ActRequest, r *queuev1.ActResult) string {
	if a := req.GetAction(); !req.GetOnMessages() && a != queuev1.Action_ACTION_DELETE && a != queuev1.Action_ACTION_REDIRECT {
		return queuesWithMessages(r)
	}
	return fmt.Sprintf("%s for %s, %s", syntax.Count(r.GetMessages(), "message"), syntax.Count(r.GetRecipients(), "recipient"), syntax.RoundSize(r.GetBytes()))
}

func actionTotal(m *queuev1.ActResponse) *queuev1.ActResult {
	sum := &queuev1.ActResult{}
	for _, r := range m.GetResults() {
		sum.Links += r.GetLinks()
		sum.Queues += r.GetQueues()
		sum.Messages += r.GetMessages()
		sum.Recipients += r.GetRecipients()
		sum.Bytes += r.GetBytes()
	}
	return sum
}

func queuesWithMessages(r *queuev1.ActResult) string {
	return syntax.Count(r.GetQueues(), "queue") + " with " + syntax.Count(r.GetMessages(), "message")
}

// DryRunMark is the end of a line that reports a dry run, and otherwise empty.
func DryRunMark(dryRun bool) string {
	if dryRun {
		return " (dry run)"
	}
	return ""
}
