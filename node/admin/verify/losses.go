package verify

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// Named finds a node; nil: it did not answer.
func Named(nodes []*nodev1.StatusResponse, name string) *nodev1.StatusResponse {
	for _, n := range nodes {
		if n.GetName() == name {
			return n
		}
	}
	return nil
}

// Losses tells each node that answered what others took over from its earlier spools. Mail that
// came in a spool's last seconds is known to keepers alone.
func Losses(nodes []*nodev1.StatusResponse) {
	for _, keeper := range nodes {
		for _, o := range keeper.GetSecondCopy().GetOwners() {
			if n := Named(nodes, o.GetNode()); n != nil {
				addTaken(n, keeper.GetName(), o.GetTaken())
			}
		}
	}
}

func addTaken(n *nodev1.StatusResponse, keeper string, taken []*nodev1.Taken) {
	settled := false // a node remembers only the last spools that were given up
	for _, t := range slices.Backward(taken) {
		same := func(spool []byte) bool { return bytes.Equal(spool, t.GetSpool()) }
		settled = settled || slices.ContainsFunc(n.GetSpoolsGivenUp(), same)
		i := slices.IndexFunc(n.GetLostSpools(), func(l *nodev1.LostSpool) bool { return same(l.GetSpool()) })
		if i < 0 {
			if settled || !t.GetReplaced() || len(t.GetSpool()) != 16 {
				continue
			}
			i = len(n.LostSpools)
			n.LostSpools = append(n.LostSpools, &nodev1.LostSpool{Spool: t.GetSpool()})
		}
		if n.LostSpools[i].TakenOver == nil {
			n.LostSpools[i].TakenOver = map[string]int64{}
		}
		n.LostSpools[i].TakenOver[keeper] = t.GetMessages()
		n.MailLost = MailLost(n)
	}
}

// Loss sums up lost spools. Mail has come and gone after Heard, so Unaccounted is an estimate.
type Loss struct {
	Waited, TakenOver, Unaccounted int64
	// SentAgain had left a spool before it was rolled back.
	SentAgain int64
	Heard     time.Time
	By        map[string]int64
}

// LossOf sums them up.
func LossOf(spools []*nodev1.LostSpool) Loss {
	loss := Loss{By: map[string]int64{}}
	heard := int64(0)
	for _, l := range spools {
		var taken int64
		for keeper, n := range l.GetTakenOver() {
			loss.By[keeper] += n
			taken += n
		}
		loss.Waited += l.GetMessages()
		loss.TakenOver += taken
		loss.SentAgain += l.GetSentAgain()
		loss.Unaccounted += max(0, l.GetMessages()-taken)
		heard = max(heard, l.GetHeardUnixMs())
	}
	loss.Heard = time.UnixMilli(heard).UTC()
	return loss
}

// MailLost says which mail was in earlier spools of a node or in a lost state of its spool, and what to do; empty: none.
func MailLost(n *nodev1.StatusResponse) string {
	var replaced []*nodev1.LostSpool
	var reasons []string
	for _, l := range n.GetLostSpools() {
		if l.GetRolledBack() {
			reasons = append(reasons, rolledBack(n.GetName(), l))
		} else {
			replaced = append(replaced, l)
		}
	}
	if len(replaced) > 0 {
		reasons = append(reasons, otherSpool(n, LossOf(replaced)))
	}
	return strings.Join(reasons, "; it also ")
}

func rolledBack(node string, l *nodev1.LostSpool) string {
	loss := LossOf([]*nodev1.LostSpool{l})
	text := "has an older state of its spool, as after a return to a snapshot"
	if l.GetHeardUnixMs() != 0 {
		text += fmt.Sprintf(", and lacks the mail that waited at %s (messages: %d)", loss.Heard.Format(time.RFC3339), loss.Waited)
	}
	if loss.TakenOver > 0 {
		text += "; taken over from second copies: " + Shares(loss.By, "by")
	}
	if loss.SentAgain > 0 {
		text += fmt.Sprintf("; mail that had already left may arrive twice (messages: %d)", loss.SentAgain)
	}
	return text + "; if the newer state still exists, stop the node and put it back; if it is gone, `postroadctl node replace " + node + "`"
}

func otherSpool(n *nodev1.StatusResponse, loss Loss) string {
	text := "has another spool than the one in which mail waited"
	cure := "if the mail is gone, `postroadctl node accept-loss "
	if loss.Waited > 0 {
		text += fmt.Sprintf(" at %s (messages: %d)", loss.Heard.Format(time.RFC3339), loss.Waited)
	}
	if loss.TakenOver > 0 {
		text += "; taken over from second copies: " + Shares(loss.By, "by")
	}
	if loss.TakenOver > 0 || WantsCopies(n.GetSecondCopy()) {
		cure = "if the disk is gone, `postroadctl node replace "
	}
	return text + "; if that disk is only not mounted, stop the node, mount it and start again; " + cure + n.GetName() + "`"
}

// Shares writes numbers by node: "3 on a, 1 on b".
func Shares(of map[string]int64, preposition string) string {
	var words []string
	for _, node := range slices.Sorted(maps.Keys(of)) {
		words = append(words, fmt.Sprintf("%d %s %s", of[node], preposition, node))
	}
	return strings.Join(words, ", ")
}

// TakenFrom counts what an owner has not ceded: of spools that it has lost, and of its last one.
func TakenFrom(o *nodev1.Owner) (lost, unconfirmed int64) {
	for _, t := range o.GetTaken() {
		if t.GetReplaced() {
			lost += t.GetMessages()
		} else {
			unconfirmed += t.GetMessages()
		}
	}
	return lost, unconfirmed
}

// LedgerTotals adds up the messages in each line of the ledgers. It matches lines by name, because
// the versions of the nodes may differ in their lines.
func LedgerTotals(nodes []*nodev1.NodeLedger) (total []*nodev1.LedgerLine) {
	for _, n := range nodes {
		for _, l := range n.GetLines() {
			i := slices.IndexFunc(total, func(t *nodev1.LedgerLine) bool { return t.GetName() == l.GetName() })
			if i < 0 {
				i = len(total)
				total = append(total, &nodev1.LedgerLine{Name: l.GetName()})
			}
			total[i].Messages += l.GetMessages()
		}
	}
	return total
}

// Unbalanced reports each ledger that does not balance, and each lost disk whose loss is not accepted.
func Unbalanced(nodes []*nodev1.NodeLedger) error {
	var errs []error
	for _, n := range nodes {
		if why := n.GetImbalance(); why != "" {
			errs = append(errs, fmt.Errorf("the ledger of %s does not balance: %s", n.GetNode(), why))
		}
		if why := n.GetMailLost(); why != "" {
			errs = append(errs, fmt.Errorf("%s %s", n.GetNode(), why))
		}
	}
	return errors.Join(errs...)
}
