package view

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// Ledgers shows for each node the mail that came in, ended and still waits. The wide columns are the
// single lines of the ledgers.
func Ledgers(nodes []*nodev1.NodeLedger, now time.Time) Table {
	t := NewTable("NODE", "SINCE", "IN", "ENDED", "QUEUED", "CHECKED", "LEDGER")
	totals := verify.LedgerTotals(nodes)
	for _, l := range totals {
		t = t.Wide(strings.ToUpper(l.GetName()))
	}
	for _, n := range nodes {
		var in, out nodev1.LedgerLine
		by := map[string]*nodev1.LedgerLine{}
		for _, l := range n.GetLines() {
			sum := &out
			if l.GetIn() {
				sum = &in
			}
			sum.Messages += l.GetMessages()
			sum.Recipients += l.GetRecipients()
			by[l.GetName()] = l
		}
		// The count of the last check is left out: beside the current QUEUED it would look like an imbalance.
		verdict := "not checked yet"
		if n.GetCheckedUnixMs() != 0 {
			verdict = Balance(n.GetImbalance(), n.GetMailLost())
		}
		if lost := n.GetLostSpools(); len(lost) > 0 && n.GetImbalance() == "" {
			verdict = "DISK LOST (" + lossWords(verify.LossOf(lost)) + ")"
		}
		row := []string{n.GetNode(), time.UnixMilli(n.GetSinceUnixMs()).Format(time.DateTime), ledgerCell(&in), ledgerCell(&out), ledgerCell(n.GetQueued()),
			When(n.GetCheckedUnixMs(), now), verdict}
		for _, l := range totals {
			row = append(row, ledgerCell(by[l.GetName()]))
		}
		t.Add(row...)
	}
	t.Notes = takeoverBalance(nodes, totals)
	return t
}

// takeoverBalance compares the mail that keepers took over with the mail that left its owners.
func takeoverBalance(nodes []*nodev1.NodeLedger, totals []*nodev1.LedgerLine) []string {
	by := map[string]int64{}
	for _, l := range totals {
		by[l.GetName()] = l.GetMessages()
	}
	taken, ceded := by["taken_over"], by["ceded"]
	if taken+ceded == 0 {
		return nil
	}
	var lost, unconfirmed int64
	for _, n := range nodes {
		lost += n.GetTakenFromLost()
		unconfirmed += n.GetTakenUnconfirmed()
	}
	text := fmt.Sprintf("together: %d taken over = %d ceded + %d from lost disks + %d of owners that have not heard of it", taken, ceded, lost, unconfirmed)
	if rest := taken - ceded - lost - unconfirmed; rest > 0 {
		text += fmt.Sprintf(" + %d that their owners no longer had, or whose ledgers are not here", rest)
	} else if rest < 0 {
		text += fmt.Sprintf(" - %d whose keepers' ledgers are not here", -rest)
	}
	return []string{text}
}

func lossWords(l verify.Loss) string {
	var words []string
	if l.Waited > 0 {
		words = append(words, fmt.Sprintf("%d waited", l.Waited))
	}
	if l.TakenOver > 0 {
		words = append(words, fmt.Sprintf("%d taken over", l.TakenOver))
	}
	if l.SentAgain > 0 {
		words = append(words, fmt.Sprintf("%d sent again", l.SentAgain))
	}
	return cmp.Or(strings.Join(words, ", "), "none waited")
}

// ledgerCell writes a line as messages/recipients.
func ledgerCell(l *nodev1.LedgerLine) string {
	return fmt.Sprintf("%d/%d", l.GetMessages(), l.GetRecipients())
}

// Balance is the short verdict on a ledger, from the node's reports of an imbalance and of lost mail.
func Balance(imbalance, lost string) string {
	switch {
	case imbalance != "":
		return "IMBALANCE"
	case lost != "":
		return "DISK LOST"
	}
	return "balanced"
}
