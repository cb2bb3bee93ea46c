package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Queues lists queues. Its notes name the standing freezes, which may match no queue yet, the blocks, and the
// second copies.
func Queues(m *queuev1.ListResponse, now time.Time) Table {
	t := NewTable("ID", "NODE", "QUEUE", "DESTINATION", "NEXT HOP", "STATE", "MESSAGES", "SIZE", "OLDEST", "NEXT TRY", "WAITING FOR").
		Wide("CONNECTOR", "VIRTUAL SERVER", "CLASS", "CONNECTIONS", "LAST TRY", "LAST HOST", "LAST ERROR")
	for _, q := range m.GetQueues() {
		oldest := "-"
		if q.GetMessages() > 0 {
			oldest = syntax.RoundAge(q.GetOldestAgeMs())
		}
		t.Add(q.GetId(), q.GetNode(), q.GetKind(), Dash(q.GetDestination()), Dash(q.GetNextHop()), QueueState(q),
			fmt.Sprint(q.GetMessages()), syntax.RoundSize(q.GetBytes()), oldest, When(q.GetNextAttemptUnixMs(), now), Dash(waitingFor(q)),
			Dash(q.GetConnector()), Dash(q.GetVirtualServer()), Dash(q.GetClass()), connections(q),
			When(q.GetLastAttemptUnixMs(), now), Dash(q.GetLastHost()), Dash(q.GetLastError()))
	}
	t.Notes = slices.Concat(standingFreezes(m.GetFreezes()), BlockLines(BlocksOfQueues(m)), secondCopies(m.GetSecondCopies()))
	return t
}

// NoQueues explains why a list has no queue to show.
func NoQueues(req *queuev1.ListRequest, m *queuev1.ListResponse) string {
	return cmp.Or(partialQueueList(req, m), nothingQueued)
}

// nothingQueued points onward, because the queues are also empty while all mail is refused or bounces.
const nothingQueued = "No mail is queued. `postroadctl status` shows whether mail is flowing."

// partialQueueList returns the words for an empty list that does not cover all queues of all nodes, or "" if it covers them.
func partialQueueList(req *queuev1.ListRequest, m *queuev1.ListResponse) string {
	switch {
	case len(m.GetMissing()) > 0:
		return "Mail may be queued on " + Some(sortedKeys(m.GetMissing()), ", ") + ", which did not answer. The other nodes have no queues to show."
	case req.GetPageToken() != "" || m.GetNextPageToken() != "":
		return "The queues on this page are empty."
	case req.GetFilter() != "":
		return "No queue matches the filter."
	case !req.GetAllNodes():
		return "The queues of this node are empty. `postroadctl queue list` asks all nodes."
	}
	return ""
}

// Shape counts waiting messages by age. The first column is named after the request's field by.
func Shape(m *queuev1.ShapeResponse, by string) Table {
	names := []string{strings.ToUpper(strings.ReplaceAll(by, "-", " ")), "TOTAL"}
	var last int32
	for _, last = range m.GetMinutes() {
		names = append(names, fmt.Sprint(last))
	}
	t := NewTable(append(names, fmt.Sprintf("%d+", last))...)
	for _, r := range append([]*queuev1.ShapeRow{m.GetTotal()}, m.GetRows()...) {
		row := []string{r.GetName(), fmt.Sprint(r.GetTotal())}
		for _, n := range r.GetCounts() {
			row = append(row, fmt.Sprint(n))
		}
		t.Add(row...)
	}
	return t
}

// standingFreezes describes the freezes that also apply to future queues.
func standingFreezes(list []*queuev1.StandingFreeze) (lines []string) {
	for _, f := range list {
		lines = append(lines, StandingFreeze(f, "`node outbound enable "+f.GetNode()+"`"))
	}
	return lines
}

// StandingFreeze describes one such freeze. enabling is the front end's words for the step that enables outbound mail.
func StandingFreeze(f *queuev1.StandingFreeze, enabling string) string {
	what := "frozen until thawed, queues to come too: " + freezePattern(f.GetLike())
	if f.GetLike().GetKind() == "outbound" {
		what = "outbound mail is disabled until " + enabling
	}
	return fmt.Sprintf("%s: %s (%s, %s now)%s", f.GetNode(), what,
		syntax.Count(f.GetQueues(), "queue"), syntax.Count(f.GetMessages(), "message"), frozenBy(f.GetBy(), f.GetReason()))
}

// waitingFor is what a queue waits for, with the meaning of a provider's reply.
func waitingFor(q *queuev1.Queue) string {
	if q.GetWaitingFor() == "" || q.GetAdvice() == "" {
		return q.GetWaitingFor()
	}
	return q.GetWaitingFor() + " (" + q.GetAdvice() + ")"
}

// connections gives the number of open connections, and the number that the next hop currently accepts.
func connections(q *queuev1.Queue) string {
	if q.GetConnectionWindow() == 0 {
		return fmt.Sprint(q.GetConnections())
	}
	return fmt.Sprintf("%d of %d", q.GetConnections(), q.GetConnectionWindow())
}

// QueueState is the state of a queue in the word that filters use.
func QueueState(q *queuev1.Queue) string {
	return filter.QueueState(Word(q.GetState().String(), "STATE_"), q.GetMessages(), q.GetWaitingFor())
}

// freezePattern formats the pattern of a standing freeze.
func freezePattern(l *queuev1.Likeness) string {
	var words []string
	for _, f := range [][2]string{{"", l.GetKind()}, {"destination ", l.GetDestination()}, {"next hop ", l.GetNextHop()}, {"connector ", l.GetConnector()}} {
		if f[1] != "" {
			words = append(words, f[0]+f[1])
		}
	}
	return strings.Join(words, ", ")
}

func frozenBy(by, reason string) string { return clause(", by ", by) + clause(": ", reason) }
