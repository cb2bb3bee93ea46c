package doctor

import (
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// lockedOutCause returns the words for the cause of a client's refusal, and a sentence with the fix if one is known.
func lockedOutCause(c LockedOut) (cause, fix string) {
	reply, _ := mail.ParseReply(c.Reply)
	isTooLarge := reply.Status == mail.StatusTooLarge || reply.Status == mail.StatusTooBigForHost
	switch {
	case reply.Status == mail.StatusUnknownUser:
		return "an address that no longer exists", "Change the recipient in the client, or add the address as an alias."
	case c.Setting == "precheck" && isTooLarge:
		return "the size limit of a connector or a recipient", "Raise the limit, or make the client send smaller messages."
	case c.Setting == "precheck":
		return "a missing route, or a restriction of a connector or a recipient", "`postroadctl route explain ADDRESS` shows the route."
	case c.Setting == "":
		return "a setting or the form of the message", "`postroadctl track find --refused` shows each refusal."
	}
	cause = "the setting " + c.Setting
	switch kind, _, _ := strings.Cut(strings.ReplaceAll(c.Setting, "[", " "), " "); kind {
	case "relay", "relay.only", "preset", "senderPolicy.refuseOwnDomains":
		fix = "Allow the client with `postroadctl device allow NAME " + c.Address + "`, or let it authenticate."
	case "clients", "connectionControl":
		fix = "Change that list so that it admits " + c.Address + "."
	case "tls.required", "authentication.basicInClear":
		fix = "Turn on STARTTLS in the client."
	case "authentication.required":
		fix = "Give the client an account, or a virtual server that does not require authentication."
	case "sendAs":
		fix = "Add the sender address to sendAs of the account."
	case "MailRule", "MessageFilter", "checks":
		fix = "Narrow its condition so that it leaves out this mail."
	case "milters":
		fix = "The milter's log has the reason."
	default:
		if strings.HasSuffix(c.Setting, "maxMessageSize") {
			fix = "Raise the limit, or make the client send smaller messages."
		}
	}
	return cause, fix
}
