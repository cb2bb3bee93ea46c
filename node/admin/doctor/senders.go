package doctor

import (
	"fmt"
	"slices"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Codes of the checks of senders, passwords and private DKIM keys.
const (
	AccountSenders = "account-senders"
	LocalSender    = "local-sender"
	ClientLimit    = "client-limit"
	WeakPassword   = "weak-password"
	DKIMKeyHolder  = "dkim-key-holder"
	DKIMRotation   = "dkim-rotation"
)

// senderChecks are rows of the area World.
var senderChecks = []Check{
	{Code: AccountSenders, Area: World, Limit: localLimit, Passed: "Every account has a sender address.",
		Impact: Advice, Title: "an account has no sender address",
		Explanation: "An account may send only from the addresses of its Recipient or from those in `sendAs`. " +
			"The check warns of an account that has neither."},
	{Code: LocalSender, Area: World, Limit: localLimit, Cheap: true, Passed: "No local program has used a forbidden sender address since the node started.",
		Impact: Advice, Title: "a local program has used a forbidden sender address",
		Explanation: "In a strict organisation, a node replaces a sender address that a user of the host may not use. The check shows the " +
			"last such address for a day, or until `localSenders` of the Server allows it."},
	rewritingCheck,
	devicesCheck,
	distrustCheck,
	lockedOutCheck,
	{Code: ClientLimit, Area: World, Limit: localLimit, Cheap: true, Passed: "No client address can take all connections of a public virtual server.",
		Impact: Advice, Title: "one client can take all connections",
		Explanation: "The check warns if `limits.maxConnectionsPerAddress` is not below `limits.maxConnections` on a virtual server that " +
			"untrusted clients can reach."},
	{Code: RateLimit, Area: World, Limit: localLimit, Cheap: true, Passed: "No client or account has exceeded a rate limit.",
		Impact: Hurts, Title: "a client or account has exceeded a rate limit",
		Explanation: "The check names the clients and accounts whose mail has exceeded an entry of `rateLimits` in the last 15 minutes, also in a dry run. " +
			"The cause may be a stolen password, a program in a loop, or a limit that is too low."},
	{Code: RateLimitGap, Area: World, Limit: localLimit, Cheap: true, Passed: "No account can avoid its rate limit by using another port.",
		Impact: Advice, Title: "an account can avoid its rate limit",
		Explanation: "A virtual server applies only its own `rateLimits`. If one virtual server of a node limits accounts, the check warns of each other one " +
			"that accepts passwords and has no such limit."},
	{Code: WeakPassword, Area: World, Limit: localLimit, Passed: "No account has one of the most obvious passwords.",
		Impact: Endangers, Title: "an account has an obvious password",
		Explanation: "The node tries a few obvious passwords, such as the account's name, on the stored password hashes. It stops after a second, " +
			"and begins with other accounts in each run. The finding names no account, because viewers can read it. " +
			"`apply` names the account, and judges a password more thoroughly."},
	{Code: DKIMKeyHolder, Area: World, Limit: localLimit, Cheap: true, Passed: "The node has the private DKIM keys only if it should.",
		Impact: Hurts, OfWarning: Advice, Title: "the node lacks DKIM keys, or should not have them",
		Explanation: "In a strict organisation, only servers that can send mail to outside hosts get the private DKIM keys. The check fails if such a " +
			"server lacks them. It warns if another server has them, or if a server in the perimeter has them although no connector names it."},
	{Code: DKIMRotation, Area: World, Limit: localLimit, Cheap: true, Passed: "No DKIM key rotation waits for an administrator.",
		Impact: Advice, Title: "a new DKIM key does not sign yet",
		Explanation: "In a strict organisation, the check warns while a successor key, or a key of a followed file, waits for its record in DNS, " +
			"and if no node has made the key sign half an hour after that was due."},
}

// JudgeAccountSenders reports the accounts that have no address to send from.
func JudgeAccountSenders(accounts []string) (found []Finding) {
	for _, name := range accounts {
		object := directory.KindAccount + "/" + name
		found = append(found, Finding{Code: AccountSenders, Result: Warn, Object: object,
			Text: "The account has no Recipient and no sendAs, so its mail is refused.",
			Cure: "List its sender addresses in sendAs of " + object + ", or name its Recipient in recipient, as with `" +
				patchCommand(object, "sendAs=ADDRESS") + "`.",
			InPod: advise(instruction(setInValues(object, "sendAs", "its sender addresses")))})
	}
	return Shortened(found)
}

// JudgeLocalSender reports an address that a node has replaced in the mail of a user of its host.
// listed says that the Server already has an entry for the user.
func JudgeLocalSender(server, user, address string, listed bool) []Finding {
	object := directory.KindServer + "/" + server
	change := fmt.Sprintf("localSenders+={user: %q, sendAs: [%q]}", user, address)
	if listed {
		change = fmt.Sprintf("localSenders[user=%s].sendAs+=%s", user, address)
	}
	return []Finding{{Code: LocalSender, Result: Warn, Object: object,
		Text:  fmt.Sprintf("The local user %s wrote the sender address %s, and the node replaced it with the user's own.", user, address),
		Cure:  "You can allow the user to send from that address.",
		Paste: patchCommand(object, change)}}
}

// JudgeClientLimits finds the public virtual servers that one client can fill.
func JudgeClientLimits(listeners []Listener) (found []Finding) {
	for _, l := range listeners {
		all := l.Spec.GetLimits().GetMaxConnections()
		each := l.Spec.GetLimits().GetMaxConnectionsPerAddress()
		switch {
		case !l.Strangers || !l.exposed():
		case all > 0 && each >= all:
			found = append(found, Finding{Code: ClientLimit, Result: Warn, Object: l.Object(),
				Text: "One client address can take all connections, and keep everybody else out.",
				Cure: "Set limits.maxConnectionsPerAddress of " + l.Object() +
					" well below limits.maxConnections, or remove it for the default.",
				Paste: patchCommand(l.Object(), fmt.Sprintf("limits.maxConnectionsPerAddress=%d", max(1, min(50, all/4))))})
		}
	}
	return found
}

// JudgePasswords reports that a password was guessed. It names no account, because a viewer could
// then sign in to it.
func JudgePasswords(conf *directory.Configuration, guessed bool) []Finding {
	if !guessed {
		return nil
	}
	return []Finding{{Code: WeakPassword, Result: Warn, Object: directory.KindOrganization + "/" + conf.Organization().Name,
		Text: "An account has a password that is easy to guess, and whoever guesses it can send mail in your name.",
		Cure: "For each account whose password a person has chosen, run `postroadctl patch Account NAME password=-` and give it a long random one. " +
			"If you keep the passwords in files, `postroadctl apply --dry-run` on those files names the account.",
		InPod: advise("Give each account whose password a person has chosen a long random one, in the Secret that its passwordFile names. " +
			"For an account that the chart does not manage, set the password in the console."),
		Remedy: remedy(SetPassword)}}
}

// JudgeDKIMKeys judges the checks DKIMKeyHolder and DKIMRotation by a node's own configuration.
func JudgeDKIMKeys(conf *directory.Configuration, self directory.Server, now time.Time) (found []Finding) {
	if !conf.Strict() {
		return []Finding{Skipped(DKIMKeyHolder, "The organisation is not strict, so every node has the keys."),
			Skipped(DKIMRotation, "The organisation is not strict.")}
	}
	has := slices.ContainsFunc(conf.DKIMKeys(), func(k directory.DKIMKey) bool { return k.Spec.GetPrivateKey() != "" })
	lacks := slices.ContainsFunc(conf.DKIMKeys(), func(k directory.DKIMKey) bool { return directory.Withheld(k.Spec) })
	holder := func(fails bool, text, cure string) {
		found = append(found, Finding{Code: DKIMKeyHolder, Result: failIf(fails), Object: directory.KindServer + "/" + self.Name, Text: text, Cure: cure})
	}
	inPerimeter := self.Spec.GetPerimeter() || self.Spec.GetHashedRecipients()
	switch gets := conf.GetsDKIMKeys(self.Name); {
	case gets && lacks:
		holder(true, "The server sends mail to outside hosts but lacks private DKIM keys, so that mail is queued.",
			"Run the same version on this node and on all members of etcd, and restart the node.")
	case !gets && has:
		holder(false, "The server does not sign, but etcd gives it the private DKIM keys.",
			"Run this version of `postroad etcd` on all members. Another etcd cannot withhold the keys.")
	case has && inPerimeter && !conf.NamedToSign(self):
		holder(false, "The server is in the perimeter, and has the private DKIM keys because it may send mail to outside hosts without a connector.",
			`Add an SMTPConnector for the address space "*" whose localBridgeheads are the servers that should send and sign.`)
	case has && inPerimeter && sendsUnnamed(conf, self):
		holder(false, "The server is in the perimeter, and has the private DKIM keys because a connector lets every server of its routing group send.",
			"Name the servers that should send and sign with `postroadctl group bridgeheads GROUP SERVER... --connector NAME`.")
	}
	return append(found, judgeRotations(conf, now)...)
}

// sendsUnnamed says whether a server sends only because connectors name no bridgehead, although an inside server could send instead.
func sendsUnnamed(conf *directory.Configuration, self directory.Server) (unnamed bool) {
	group := self.Spec.GetRoutingGroup()
	for _, c := range conf.SMTPConnectors() {
		named := c.Spec.GetLocalBridgeheads()
		if slices.Contains(named, self.Name) {
			return false
		}
		unnamed = unnamed || c.Spec.GetRoutingGroup() == group && len(named) == 0
	}
	insideToo := slices.ContainsFunc(conf.Servers(), func(s directory.Server) bool {
		return s.Spec.GetRoutingGroup() == group && directory.IsInside(s.Spec)
	})
	return unnamed && insideToo && !self.Spec.GetKeepDkimKeys()
}

// KeyRecord is the line of a zone file that publishes a DKIM key.
func KeyRecord(k *directoryv1.DKIMKey) string {
	return txtRecord(directory.RecordName(k), directory.RecordValue(k))
}

// rotationOverdue is the time in which a node looks at a key three times.
const rotationOverdue = 30 * time.Minute

func judgeRotations(conf *directory.Configuration, now time.Time) (found []Finding) {
	for _, k := range conf.DKIMKeys() {
		f := Finding{Code: DKIMRotation, Result: Warn, Object: directory.KindDKIMKey + "/" + k.Name}
		switch state := k.Spec.GetState(); {
		case state == directory.KeyNext:
			f.Text = "The new key does not sign yet, because its record in DNS has not been confirmed."
			f.Cure = "Publish this record. A node finds it within 10 minutes. If the record is there already, `postroadctl dkim list` says what is wrong with it."
			f.Paste = KeyRecord(k.Spec)
		case state == directory.KeySeen && directory.KeyIsDue(k.Spec, now.Add(-rotationOverdue)):
			f.Text = "The new key should sign by now, but no node has taken that step."
			f.Cure = "The log event dkim_rotation_waits says why. Take the step with an administrator's context."
			f.Paste = "postroadctl dkim publish " + k.Spec.GetDomain()
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
