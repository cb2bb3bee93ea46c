package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
)

// ClientsLockedOut is the code of the check of clients that were sending mail, and whose mail is now all refused.
const ClientsLockedOut = "clients-locked-out"

// maxLockedOutNamed is how many clients the finding names.
const maxLockedOutNamed = 3

var lockedOutCheck = Check{Code: ClientsLockedOut, Area: World, Limit: localLimit, Cheap: true, Urgent: true,
	Passed: "No client that was sending mail has all of its mail refused.",
	Impact: Hurts, Title: "clients that were sending mail are now refused",
	Explanation: "The check names the clients that have relayed or authenticated in the last 30 days, and have had only refusals since, " +
		"whichever setting refuses them. One refusal is enough if the settings would refuse the client's earlier mail too. " +
		"A refusal for size, content or a recipient, or by a milter or policy service, must repeat: for three messages over ten minutes, " +
		"or over an hour if it is temporary, or for three clients. " +
		"A node asks the other nodes about a trusted or private address that is new to it, so it also reports a client that has moved to it. " +
		"The check fails if several clients are refused, and the node has accepted no mail from a trusted client since. " +
		"The finding ends when the node accepts mail from a trusted client at that address, when the client has used only other nodes for an hour, " +
		"or 25 hours after the last refusal. Undoing the change ends it at once, unless the refusal was for content. " +
		"The check ignores mistyped recipients, messages larger than any that the client sent before, wrong passwords, disabled or deleted accounts, " +
		"drains, pauses, rate limits, addresses that `connectionControl` blocks one by one, and one or two removed devices. " +
		"It does not see a closed port or a stopped virtual server."}

// LockedOut is a client that was sending mail, and has had only refusals since.
type LockedOut struct {
	Address string
	// Device is empty if the client has no name.
	Device string
	// VirtualServer has given the last Reply. Setting is empty if it is not known.
	VirtualServer, Setting, Reply string
	// First and Last are the times of the refusals since the client's last message.
	First, Last time.Time
}

// JudgeLockedOut returns one finding for all clients of a node. lastAccepted is when a trusted client last had mail accepted there.
func JudgeLockedOut(clients []LockedOut, lastAccepted time.Time) []Finding {
	if len(clients) == 0 {
		return nil
	}
	var names []string
	for _, c := range clients[:min(len(clients), maxLockedOutNamed)] {
		if c.Device == "" {
			names = append(names, c.Address)
		} else {
			names = append(names, fmt.Sprintf("%s (%s)", c.Device, c.Address))
		}
	}
	who := strings.Join(names, ", ")
	if more := len(clients) - len(names); more > 0 {
		who += fmt.Sprintf(" and %d more", more)
	}
	first := slices.MinFunc(clients, func(a, b LockedOut) int { return a.First.Compare(b.First) })
	last := slices.MaxFunc(clients, func(a, b LockedOut) int { return a.Last.Compare(b.Last) })
	cause, fix := lockedOutCause(last)
	cure := strings.TrimSpace(fmt.Sprintf("The virtual server %s refuses this mail because of %s. %s", last.VirtualServer, cause, fix))
	f := Finding{Code: ClientsLockedOut, Result: Warn, LastError: last.Reply,
		Text:  fmt.Sprintf("%s now refused: %s.", syntax.CountOf(len(clients), "client that was sending mail is", "clients that were sending mail are"), who),
		Cure:  cure + " If a change has caused this by mistake, find it and undo it:",
		Paste: "postroadctl directory log"}
	if len(clients) > 1 && !lastAccepted.After(first.First) {
		f.Result = Fail
		f.Text += " No trusted client has had mail accepted since."
	}
	return []Finding{f}
}
