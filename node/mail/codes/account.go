package codes

import "github.com/postroad/postroad/node/mail"

// Refusal is the meaning of a smart host's reply that is about our account or its quota. The same
// message passes once the cause is gone.
type Refusal struct {
	Cause      string // a label of metrics, so there are few
	Text, Cure string
	// All says that no message of the account passes. Otherwise mail of other senders, or to
	// other recipients, may.
	All bool
	// NeedsBackoff says that repeated attempts may do harm.
	NeedsBackoff bool
}

// IsQuota reports whether a limit of the provider is used up.
func (r Refusal) IsQuota() bool { return r.Cause == causeQuota }

// Causes of refusals.
const (
	causeQuota       = "quota"
	causeMailboxFull = "mailbox-full"
	causeSignIn      = "sign-in"
	causeRelay       = "relay"
	causeSender      = "sender"
	causeThrottled   = "throttled"
	causeBilling     = "billing"
	causeBlocked     = "blocked"
	causePermission  = "permission"
)

const (
	waitOrSpread   = "wait until usage is below the 24-hour limit, and send less or spread the mail over more accounts"
	emptySentItems = "empty its folder Sent Items, and give that folder a retention policy"
	lookForSpam    = "look for spam in the queue and delete it, then "
)

// GrantSendRole is the cure for an application that Microsoft 365 does not let send by SMTP. With an API permission in Entra,
// Exchange asks for a right on the mailbox and ignores the role.
const GrantSendRole = "give the application the role Application SMTP.SendAsApp for the mailbox with New-ServicePrincipal, New-ManagementScope and " +
	"New-ManagementRoleAssignment, remove its API permission SMTP.SendAsApp in Microsoft Entra, and allow two hours for the change" + customizeFirst

const customizeFirst = "; a tenant that was never customised needs Enable-OrganizationCustomization first"

// AboutAccount says whether a smart host's refusal is about our account or its quota, and not
// about the message. It goes by the reply alone, because providers have more host names than any
// list. A reply of a recipient's own mail host must not be judged by it.
func AboutAccount(r mail.Reply) (Refusal, bool) { return Read(r, 0).aboutAccount() }

func (r Reading) aboutAccount() (Refusal, bool) {
	for i := range knownReplies {
		if k := &knownReplies[i]; k.refusal.Cause != "" && k.fits(r) {
			return k.refusal, true
		}
	}
	return Refusal{}, false
}
