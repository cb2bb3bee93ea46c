package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Drained says how a drain or its end changed a server, routing group or connector.
func Drained(m *topologyv1.DrainResponse, dryRun bool) string {
	change := drainState(m.GetBefore()) + " → " + drainState(m.GetAfter())
	if m.GetBefore() == m.GetAfter() {
		change = drainState(m.GetAfter()) + " already"
	}
	return fmt.Sprintf("%s/%s: %s%s\n", m.GetKind(), m.GetName(), change, DryRunMark(dryRun))
}

// GroupDrained says in a listing that a routing group is drained.
func GroupDrained(name, mode string) string {
	return fmt.Sprintf("routing group %[1]s is drained (%[2]s); `postroadctl group undrain %[1]s` ends the drain", name, mode)
}

func drainState(mode string) string {
	if mode == "none" {
		return "not drained"
	}
	return "drained " + mode
}

// DrainProgress compares the backlog b of a drained server or connector with the first one. All
// lines but the first are indented, to leave room for the time of day in front of the text.
func DrainProgress(name string, first, b *verify.Backlog) string {
	var lines []string
	switch {
	case b.Empty() && first.Left > 0:
		lines = append(lines, fmt.Sprintf("%s is empty; %s left it since the start", name, syntax.Count(first.Left, "message")))
	case b.Empty():
		lines = append(lines, name+" is empty")
	default:
		lines = append(lines, syntax.Count(b.Left, "message")+" left"+drainRate(first, b))
	}
	for _, q := range b.Queues {
		lines = append(lines, fmt.Sprintf("%6d  %s, %s", q.GetMessages(), q.GetNode(), queueObstacle(q)))
	}
	lines = append(lines, b.Copies...)
	if b.Events > 0 {
		lines = append(lines, eventsLeft(b))
	}
	for _, n := range sortedKeys(b.Silent) {
		lines = append(lines, fmt.Sprintf("no answer from %s: %s", n, b.Silent[n]))
	}
	for _, n := range b.Unaware {
		lines = append(lines, DrainUnaware(n))
	}
	return strings.Join(lines, "\n          ") + "\n"
}

// DrainUnaware says that a node still routes mail as before a drain.
func DrainUnaware(node string) string {
	return node + " has not applied the drain yet; if that lasts, run `postroadctl doctor`"
}

// DrainLeftover counts the mail that is left, and says what the largest queue waits for.
func DrainLeftover(b *verify.Backlog) string {
	if b.Left == 0 && b.Events > 0 {
		return eventsLeft(b)
	}
	why := strings.Join(b.Copies, "; ")
	if len(b.Queues) > 0 {
		why = queueObstacle(slices.MaxFunc(b.Queues, func(x, y *queuev1.Queue) int { return cmp.Compare(x.GetMessages(), y.GetMessages()) }))
	}
	return syntax.CountOf(b.Left, "message is", "messages are") + " left: " + why
}

// DrainNoRoute says what becomes of the mail that a drained connector leaves without a route.
func DrainNoRoute(connector string, b *verify.Backlog) string {
	return fmt.Sprintf("%s queued, because no other route is available; `postroadctl connector undrain %s` sends the mail",
		syntax.CountOf(b.Left, "message stays", "messages stay"), connector)
}

func eventsLeft(b *verify.Backlog) string {
	return syntax.CountOf(b.Events, "event waits", "events wait") + " for a webhook; `postroadctl doctor` says whether its receiver fails"
}

func queueObstacle(q *queuev1.Queue) string {
	if len(verify.DrainedConnectors(q)) > 0 { // Its last error is older than the drain.
		return fmt.Sprintf("mail for %s waits for %s", Dash(q.GetDestination()), q.GetWaitingFor())
	}
	return fmt.Sprintf("%s for %s: %s", q.GetKind(), Dash(q.GetDestination()),
		cmp.Or(q.GetLastError(), q.GetWaitingFor(), Word(q.GetState().String(), "STATE_")))
}

// drainRate gives the speed of a drain since its start, and the time that the rest will take.
func drainRate(first, b *verify.Backlog) string {
	gone := first.Left - b.Left
	took := b.At.Sub(first.At)
	if gone <= 0 || b.NoRoute || took < time.Second/2 {
		return ""
	}
	perSecond := float64(gone) / took.Seconds()
	left := time.Duration(float64(b.Left) / perSecond * float64(time.Second))
	return fmt.Sprintf(", %.1f/s, about %v to go", perSecond, left.Round(time.Second))
}
