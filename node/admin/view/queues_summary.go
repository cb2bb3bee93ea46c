package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// How the mail of a queue fares.
const (
	queueDeferred = "deferred"
	queueUnrouted = "without a route"
	queueOnHold   = "on hold"
	queueWaiting  = "waiting"
	queueActive   = "in progress"
)

const (
	retriesByItself = "Postroad retries automatically. If the error lasts, run `postroadctl doctor`."
	// mostQueueCauses keeps the summary on one screen. Further causes stay in their rows.
	mostQueueCauses = 5
)

// quotesLastError tells a current error from one that the queue merely remembers.
func quotesLastError(q *queuev1.Queue) bool {
	return q.GetLastError() != "" && strings.Contains(q.GetWaitingFor(), q.GetLastError())
}

func queueOutcome(q *queuev1.Queue) string {
	switch {
	case q.GetMessages() == 0:
		return ""
	case q.GetState() == queuev1.State_STATE_FROZEN:
		return queueOnHold
	case q.GetKind() == UnreachableKind:
		return queueUnrouted
	case strings.HasPrefix(q.GetKind(), verify.FolderKind): // a refused file is not retried
		return queueWaiting
	case q.GetState() == queuev1.State_STATE_RETRY, quotesLastError(q):
		return queueDeferred
	case q.GetState() == queuev1.State_STATE_ACTIVE, q.GetWaitingFor() == "":
		return queueActive
	}
	return queueWaiting
}

// QueueTotals says how much mail is queued and how it fares. It returns no line if the listed queues are empty.
func QueueTotals(req *queuev1.ListRequest, m *queuev1.ListResponse) (lines []string) {
	by := map[string][]*queuev1.Queue{}
	for _, q := range m.GetQueues() {
		by[queueOutcome(q)] = append(by[queueOutcome(q)], q)
	}
	var parts []string
	for _, outcome := range []string{queueDeferred, queueUnrouted, queueOnHold, queueWaiting, queueActive} {
		if queues := by[outcome]; len(queues) > 0 {
			parts = append(parts, messagesIn(m, queues)+" "+outcome+aside(connectorsOfQueues(queues)))
		}
	}
	if len(parts) == 0 {
		return nil
	}
	lead := "Queued: "
	if partialQueueList(req, m) != "" {
		lead = "In the listed queues: "
	}
	lines = []string{lead + strings.Join(parts, ", ") + "."}
	drainedBy := func(q *queuev1.Queue) string { return cmp.Or(verify.DrainedConnectors(q)...) }
	if names := distinctOfQueues(by[queueUnrouted], drainedBy); len(names) > 0 {
		lines = append(lines, "A drain keeps mail queued. End it with `postroadctl connector undrain "+names[0]+"`.")
	}
	lacksFix := func(q *queuev1.Queue) bool { return q.GetAdvice() == "" && drainedBy(q) == "" }
	if slices.ContainsFunc(slices.Concat(by[queueDeferred], by[queueUnrouted]), lacksFix) {
		lines = append(lines, retriesByItself)
	}
	return lines
}

func messagesIn(m *queuev1.ListResponse, queues []*queuev1.Queue) string {
	c := verify.CountMessages(m, queues)
	text := syntax.Count(c.Messages+c.Files, "message")
	if c.AtMost {
		return "up to " + text
	}
	return text
}

func connectorsOfQueues(queues []*queuev1.Queue) string {
	names := distinctOfQueues(queues, (*queuev1.Queue).GetConnector)
	if len(names) > 1 {
		return "connectors " + Few(names)
	}
	return clause("connector ", Few(names))
}

func distinctOfQueues(queues []*queuev1.Queue, field func(*queuev1.Queue) string) []string {
	seen := map[string]bool{}
	for _, q := range queues {
		seen[field(q)] = true
	}
	delete(seen, "")
	return sortedKeys(seen)
}

// queueCause is the part of a reason for waiting that queues share. The times of their attempts differ.
type queueCause struct{ waitsFor, lastError, advice string }

func causeOfQueue(q *queuev1.Queue) (c queueCause, ok bool) {
	switch outcome := queueOutcome(q); {
	case outcome == queueDeferred && quotesLastError(q):
		if refusal, _, found := strings.Cut(q.GetWaitingFor(), "; "+string(phrase.RetryOfMessages)); found {
			c.waitsFor = refusal
		}
		return queueCause{c.waitsFor, q.GetLastError(), q.GetAdvice()}, true
	case outcome == queueUnrouted, outcome == queueWaiting:
		return queueCause{q.GetWaitingFor(), "", q.GetAdvice()}, q.GetWaitingFor() != ""
	}
	return c, false
}

// QueuesByCause is [Queues] for a person. The summary has the totals, and each cause once with its nodes. The rows refer to it.
func QueuesByCause(req *queuev1.ListRequest, m *queuev1.ListResponse, now time.Time) (summary string, t Table) {
	m = proto.CloneOf(m)
	for _, line := range QueueTotals(req, m) {
		summary += Wrap("", line)
	}
	var causes []queueCause
	queues, messages := map[queueCause][]*queuev1.Queue{}, map[queueCause]int64{}
	for _, q := range m.GetQueues() {
		if c, ok := causeOfQueue(q); ok {
			if queues[c] == nil {
				causes = append(causes, c)
			}
			queues[c] = append(queues[c], q)
			messages[c] += q.GetMessages()
		}
	}
	slices.SortStableFunc(causes, func(a, b queueCause) int { return cmp.Compare(messages[b], messages[a]) })
	for i, c := range causes[:min(len(causes), mostQueueCauses)] {
		mark := fmt.Sprintf("[%d]", i+1)
		nodes := Some(distinctOfQueues(queues[c], (*queuev1.Queue).GetNode), ", ")
		summary += "\n" + Wrap("", mark+" "+messagesIn(m, queues[c])+" on "+nodes+aside(connectorsOfQueues(queues[c])))
		for _, line := range []string{clause("Waiting for ", c.waitsFor), clause("Last error: ", c.lastError), clause("Fix: ", c.advice)} {
			if line != "" {
				summary += Wrap("    ", line)
			}
		}
		for _, q := range queues[c] {
			rest := strings.TrimPrefix(q.GetWaitingFor(), c.waitsFor+"; ")
			q.WaitingFor, q.Advice = strings.ReplaceAll(rest, cmp.Or(c.lastError, c.waitsFor), "see "+mark), ""
		}
	}
	if summary != "" {
		summary += "\n"
	}
	return summary, Queues(m, now)
}
