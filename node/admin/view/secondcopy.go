package view

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// AddCopyColumns adds the columns about second copies to a table with one row for each of the
// nodes, if any node uses second copies.
func AddCopyColumns(t *Table, nodes []*nodev1.StatusResponse) {
	if !verify.AnyCopies(nodes) {
		return
	}
	t.Columns = append(t.Columns, NewTable("SECOND COPY", "WITHOUT", "KEPT").Columns...)
	for i, n := range nodes {
		s := n.GetSecondCopy()
		mode := Dash(s.GetMode())
		without := "-"
		if s.GetProblem() != "" {
			mode += " (NO KEEPER)"
		}
		if verify.WantsCopies(s) {
			without = fmt.Sprint(s.GetWithout())
		}
		t.Rows[i] = append(t.Rows[i], mode, without, fmt.Sprint(s.GetKept()))
	}
}

// secondCopies says for each node where its second copies are, and which copies it keeps for absent nodes.
func secondCopies(nodes map[string]*nodev1.SecondCopyStatus) (lines []string) {
	for _, name := range sortedKeys(nodes) {
		s := nodes[name]
		var words []string
		for _, k := range s.GetKeepers() {
			if k.GetConnected() && k.GetCopies() > 0 {
				words = append(words, syntax.CountOf(k.GetCopies(), "second copy", "second copies")+" on "+k.GetNode())
			}
		}
		if n := s.GetWithout(); n > 0 {
			words = append(words, syntax.Count(n, "message")+" without a second copy")
		}
		if s.GetAsking() {
			words = append(words, "sends nothing until its keepers have said what they took over")
		}
		for _, o := range s.GetOwners() {
			if !o.GetConnected() && o.GetCopies() > 0 {
				words = append(words, fmt.Sprintf("keeps %s for %s, which is away", syntax.CountOf(o.GetCopies(), "second copy", "second copies"), o.GetNode()))
			}
		}
		if len(words) > 0 {
			lines = append(lines, name+": "+strings.Join(words, "; "))
		}
	}
	return lines
}

// Takeover says how many messages each keeper has taken over from a node.
func Takeover(m *nodev1.TakeOverResponse, dryRun bool) string {
	text := "messages of " + m.GetNode() + " taken over: " + verify.Shares(m.GetTakenOver(), "by")
	if len(m.GetTakenOver()) == 0 {
		text = "no node that answered keeps second copies for " + m.GetNode()
	}
	text += DryRunMark(dryRun)
	if len(m.GetEarlier()) > 0 {
		text += "; taken over earlier: " + verify.Shares(m.GetEarlier(), "by")
	}
	return text + "\n"
}

// LostDisk says how much of the mail on a node's lost disk was saved, and how much may be lost.
func LostDisk(n *nodev1.StatusResponse) string {
	if len(n.GetLostSpools()) == 0 {
		return n.GetName() + " " +
			cmp.Or(n.GetMailLost(), "misses no mail: none is known to have waited on an earlier disk, or that is given up already") + "\n"
	}
	loss := verify.LossOf(n.GetLostSpools())
	text := fmt.Sprintf("taken over:   %s\n", cmp.Or(verify.Shares(loss.By, "by"), "nothing"))
	if loss.Waited > 0 {
		text += fmt.Sprintf("had waited:   %d at %s, as others last heard\n", loss.Waited, loss.Heard.Format(time.RFC3339))
	}
	if loss.SentAgain > 0 {
		text += fmt.Sprintf("sent again:   %d, which had left after the snapshot\n", loss.SentAgain)
	}
	if loss.Unaccounted > 0 {
		return text + fmt.Sprintf("may be lost:  %d, unless they were sent after that\n", loss.Unaccounted)
	}
	return text + "may be lost:  none that anybody knows of\n"
}

// RestoredFreezes lists the freezes of administrators on a replaced node, given its frozen queues.
func RestoredFreezes(n *nodev1.StatusResponse, frozen *queuev1.ListResponse) string {
	lines := append(standingFreezes(frozen.GetFreezes()), BlockLines(BlocksOfQueues(frozen))...)
	for _, q := range frozen.GetQueues() {
		if q.GetFrozenBy() != "" && q.GetFrozenAs() == "" {
			lines = append(lines,
				fmt.Sprintf("queue %s (%s) is frozen%s", q.GetId(), cmp.Or(q.GetDestination(), q.GetKind()), frozenBy(q.GetFrozenBy(), q.GetFrozenReason())))
		}
	}
	if by := verify.LossOf(n.GetLostSpools()).By; len(lines) > 0 && len(by) > 0 {
		lines = append(lines, fmt.Sprintf("what they had stopped is frozen on %s until `message thaw`", strings.Join(sortedKeys(by), ", ")))
	}
	var text strings.Builder
	for line := range strings.Lines(cmp.Or(strings.Join(lines, "\n"), "none") + "\n") {
		text.WriteString("orders:       " + strings.TrimPrefix(line, n.GetName()+": "))
	}
	return text.String()
}

// AcceptedLoss confirms that the mail of a lost disk is given up.
func AcceptedLoss(m *nodev1.AcceptLossResponse) string {
	if n := m.GetTakenOver(); n > 0 {
		return fmt.Sprintf("the earlier spool of %s is given up; %s taken over from second copies\n",
			m.GetNode(), syntax.CountOf(n, "message was", "messages were"))
	}
	return fmt.Sprintf("%s of %s given up\n", syntax.Count(m.GetMessages(), "message"), m.GetNode())
}
