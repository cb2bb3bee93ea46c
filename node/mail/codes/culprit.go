package codes

import "github.com/postroad/postroad/node/mail"

// Culprit says whose fault a refusal is.
type Culprit uint8

// Culprits.
const (
	// Nobody stands for a reply that refuses nothing.
	Nobody Culprit = iota
	// TheSize means that the message is too large for this host.
	TheSize
	// TheRecipient is unknown, full or greylisted. The host has judged the mail, so it works.
	TheRecipient
	// AnAddress is deferred. A host whose DNS or directory has failed says that of every address.
	AnAddress
	// OurRate is too high for the host.
	OurRate
	// TheAccount is ours at a smart host; see [AboutAccount].
	TheAccount
	// TheHost reports a temporary error of its own, such as a full disk or a restart.
	TheHost
	// Unexplained is any other refusal. Only further attempts show whether the host or the message is at fault.
	Unexplained
)

// Culprit classifies a reply. smart says that the host is a smart host, since the same words from any other host say nothing about an
// account of ours. configured is described at [Reading.HostTrouble].
func (r Reading) Culprit(smart, configured bool) Culprit {
	if r.code < 400 {
		return Nobody
	}
	_, ofAccount := r.aboutAccount()
	// After the content, a smart host may mean the mailbox that sends.
	ofRecipient := r.command == mail.CommandRcpt || !smart
	namesAddress := r.status.Subject == subjectAddress || r.status.Subject == subjectMailbox
	switch {
	case smart && ofAccount:
		return TheAccount
	case r.Is(Greylisted, NoRecipient):
		return TheRecipient
	case r.Is(Throttled):
		return OurRate
	case r.Is(TooLarge):
		return TheSize
	case ofRecipient && r.Is(MailboxFull, MailboxClosed), r.status == mail.StatusOverflow:
		return TheRecipient
	case r.HostTrouble(configured):
		return TheHost
	case temporary(r) && (ofRecipient && namesAddress || r.Is(BadSender)):
		return AnAddress
	}
	return Unexplained
}
