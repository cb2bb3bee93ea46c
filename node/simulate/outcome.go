package simulate

import (
	"github.com/postroad/postroad/node/mail"
)

// Fate says what becomes of the mail for one address.
type Fate uint8

// These are the values of a Fate.
const (
	Refused   Fate = iota + 1 // The client is refused in the SMTP dialogue.
	Sent                      // The mail goes to a host outside the organisation.
	Delivered                 // The mail goes to a mailbox or to a program.
	Bounced                   // The mail is accepted, and then fails.
	Discarded                 // The mail is accepted, and then deleted on purpose.
	Held                      // The mail stays in the queue, because of a rule or for want of a route.
)

// Arrives reports whether the mail reaches a mailbox, a program or another host.
func (f Fate) Arrives() bool { return f == Sent || f == Delivered }

// Reasons beside those of vserver.
const (
	ReasonNoPort   = "no_listener"
	ReasonNoClient = "clients"
	ReasonStopped  = "stopped"
	ReasonSize     = "size"
	ReasonCount    = "too_many_recipients"
	ReasonSyntax   = "syntax"
	ReasonUnknown  = "unknown_recipient"
	ReasonNoRoute  = "no_route"
	ReasonRule     = "mail_rule"
	ReasonCheck    = "check"
	ReasonOther    = "hopeless_recipient"
	// ReasonName stands for a refusal that the host name of the client might have prevented.
	ReasonName = "host_name"
)

// Outcome is what becomes of the mail for one final address.
type Outcome struct {
	Fate Fate
	// Final is the address after aliases and rewriting at arrival. It is empty for a refusal.
	Final string
	// Reason says why the mail is stopped. It is a word of vserver, or one of the constants above.
	Reason string
	// Text is the reply to the client, the reason in words, or the name of the mail store.
	Text string
	// Code is that of the reply to the client, if a reply has stopped the mail.
	Code int
	// Status is set if the categorizer or routing has failed the mail.
	Status mail.Status
	// Setting names the setting of the virtual server that has refused, if one has.
	Setting string
	// Rule names the mail rule that has decided, if one has.
	Rule string
	// Hop is the last hop, if routing has decided.
	Hop mail.Hop
	// Backups names the connectors that the mail tries in turn if the exit of Hop fails.
	Backups []string
	// LeavesFrom and LeavesTo are the envelope that the next host gets.
	LeavesFrom, LeavesTo mail.Address
	// Rewritten is the sender that the rewrite rules allow, now or after a scanner. It leaves out masqueradeDomain, which limits no client.
	Rewritten mail.Address
	// Ticket is the ENVID that the next host gets if it is a scanner.
	Ticket string
	// Filter is the socket of a program that the mail has passed through.
	Filter string

	// leavesBy is the server that sends the mail to the next host.
	leavesBy mail.GUID
}

func stopped(fate Fate, reason, text string) Outcome {
	return Outcome{Fate: fate, Reason: reason, Text: text}
}

// failure is a permanent failure of the categorizer or of routing.
func failure(fate Fate, status mail.Status, text string) Outcome {
	reason := ReasonOther
	switch status {
	case mail.StatusUnknownUser:
		reason = ReasonUnknown
	case mail.StatusNoRoute:
		reason = ReasonNoRoute
	case mail.StatusTooLarge:
		reason = ReasonSize
	}
	o := stopped(fate, reason, text)
	o.Status = status
	return o
}

// outcomeOf is the outcome of a hop that leaves the organisation's queues.
func outcomeOf(hop *mail.Hop) (o Outcome) {
	switch hop.Kind {
	case mail.HopSmartHost, mail.HopMX:
		o.Fate = Sent
	case mail.HopLocal, mail.HopLMTP, mail.HopDrop:
		o.Fate = Delivered
		o.Text = hop.Name
	case mail.HopFail:
		o = failure(Bounced, hop.Status, hop.Status.String()+" "+hop.Reason)
	default:
		o = stopped(Held, ReasonNoRoute, "it waits in the queue: "+hop.Reason)
	}
	o.Hop = *hop
	return o
}
