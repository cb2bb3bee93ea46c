package hold

import (
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// At night a gateway may get nothing but spam, so its mailbox server refuses one message after another and is healthy. A broken
// filter looks the same. The mail is therefore held as in any streak, but the alarm has a cause of its own, which is no fault.
// It becomes CauseRefusesAll once spam cannot explain the streak, and stays so until that streak ends.

const (
	// MostSpam is how many held messages spam can explain.
	MostSpam = 100
	// LongestSpam is how long (ms) a hold may last without accepted mail of its kind. It covers the time between two working days.
	LongestSpam = 16 * 60 * minute
)

func refusesSpam() Refusal {
	return Refusal{Cause: CauseSpam, NeedsBackoff: true, Text: "several messages in a row from untrusted clients were refused, probably as spam",
		Cure: "no action is needed if the mail is spam; it gets a last attempt when the smart host accepts other mail from an untrusted client"}
}

// MayBeSpam reports whether a refusal concerns the content of an untrusted client's message.
func MayBeSpam(e *mail.Envelope, o *mail.Outcome) bool {
	return !e.Ours() && o.Command != mail.CommandMail && o.Command != mail.CommandRcpt
}

// cause is that of the alarm for the mail that the count holds.
func (k *Rejections) cause() string {
	if k.OnlySpam {
		return CauseSpam
	}
	return CauseRefusesAll
}

// explainStreak returns why some counts hold an entry. Spam has a hold of its own beside that for trusted mail, so that each
// ends with its cause.
func (t *Table) explainStreak(a *Attempt, holders []*Rejections, now int64) Refusal {
	connector := a.Host.ConnectorName
	spam := t.find(connector, CauseSpam)
	tooMuch := spam != nil && len(spam.entries) >= MostSpam
	heldElsewhereTooLong := a.HeldBefore && now-a.Created >= LongestSpam
	for _, n := range holders {
		tooLong := n.holds() && now-n.HeldFrom >= LongestSpam
		n.OnlySpam = n.OnlySpam && !tooMuch && !tooLong && !heldElsewhereTooLong
	}
	if !slices.ContainsFunc(holders, func(n *Rejections) bool { return !n.OnlySpam }) {
		t.end(func(h *Hold) bool { // The entry may have been held while the host refused all mail.
			if h.alarm.Connector != connector || h.alarm.Cause != CauseRefusesAll {
				return false
			}
			delete(h.entries, a.Entry)
			return h.emptied()
		})
		return refusesSpam()
	}
	why := refusesAll()
	ofAllMail := slices.Contains(holders, &t.streaks[streakKey(a.Host.Hop)].Rejections)
	if !ofAllMail && holders[0].holds() {
		why = refusesAllFrom(a.From)
	}
	if spam != nil && (ofAllMail || a.From == untrustedClient) {
		t.escalate(spam, why)
	}
	return why
}

// escalate turns the hold for spam into one for a fault, or adds its mail to that hold.
func (t *Table) escalate(spam *Hold, why Refusal) {
	if fault := t.find(spam.alarm.Connector, why.Cause); fault != nil {
		maps.Copy(fault.entries, spam.entries)
		t.end(func(h *Hold) bool { return h == spam })
		return
	}
	t.announce(spam.describe(), true)
	spam.alarm.Refusal = why
	t.announce(spam.describe(), false)
}

// SpamOf returns the hold for suspected spam at the smart host of a hop, or nil.
func (t *Table) SpamOf(hop *mail.Hop) *Hold {
	if !OverConnector(hop, hop.ConnectorName) {
		return nil
	}
	return t.find(hop.ConnectorName, CauseSpam)
}

// CountIn counts the held entries of a queue, including those that are only on disk.
func (h *Hold) CountIn(queue string) (n int64) {
	for e := range h.entries {
		if e.Queue == queue {
			n++
		}
	}
	return n
}
