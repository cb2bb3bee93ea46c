package hold

import "slices"

// Causes that the scheduler finds itself. Package codes reads the others from replies.
const (
	CauseSignIn     = "sign-in"     // authentication has failed
	CauseRefusesAll = "refuses-all" // a smart host refuses one message after another
	CauseSpam       = "spam"        // the same, but spam can explain it
	CauseDefersAll  = "defers-all"  // a smart host has only deferred mail for a long time
	CauseDailyLimit = "daily-limit" // a daily limit of our own is reached, which is an alarm without a hold
)

// Refusal classifies a reply that is about our account or its quota.
type Refusal struct {
	Cause      string // one of a few fixed words
	Text, Cure string
	// All is set if the account can send no message at all. Otherwise mail of other senders, or to other recipients, may pass.
	All bool
	// NeedsBackoff is set if the provider may punish repeated attempts; see backoff.go.
	NeedsBackoff bool `json:"Sparing"`
	// Login is set if Cure and Command are the agent's fix for a failed authentication. Command may be empty.
	Login   bool   `json:",omitempty"`
	Command string `json:",omitempty"`
	// Drainable is set if the mail does not fail over by itself, although a backup could take it.
	Drainable bool `json:",omitempty"`
	// mailbox is the sending mailbox that Text names, if the refusal concerns no other.
	mailbox string
}

// OfMailbox narrows a refusal of the whole account to one sending mailbox.
func (r Refusal) OfMailbox(address string) Refusal {
	r.All, r.Text, r.mailbox = false, r.Text+" ("+address+")", address
	return r
}

// LocksOut reports whether authentication has failed or a permission is missing. Only these refusals of the account cause a
// failover. Mail that has met a spam block or a quota would do the same harm at the backup.
func (r Refusal) LocksOut() bool { return r.Cause == CauseSignIn || r.Cause == "permission" }

// OfServer reports whether the smart host may accept the same mail from another bridgehead. That is assumed unless the cause
// is known to lie with the account, which all bridgeheads share. Deferred mail is left to the verdict on the link, which finds
// it another way much sooner. Suspected spam stays too, because the other bridgehead may get no good mail that ends its hold.
func (r Refusal) OfServer() bool {
	stays := []string{"quota", "throttled", "mailbox-full", "sender", "billing", CauseDailyLimit, CauseDefersAll, CauseSpam}
	return !slices.Contains(stays, r.Cause) && !(r.Cause == "blocked" && r.NeedsBackoff)
}
