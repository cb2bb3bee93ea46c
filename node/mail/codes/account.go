package codes

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
)

// Refusal is the meaning of a smart host's reply that is about our account or its quota. The same
// message passes once the cause is gone.
type Refusal struct {
	Cause      string // a label of metrics, so there are few
	Text, Cure string
	// All says that no message of the account passes. Otherwise mail of other senders, or to
	// other recipients, may.
	All bool
	// Sparing says that repeated attempts may do harm.
	Sparing bool
}

// Causes of refusals.
const (
	causeQuota       = "quota"
	causeMailboxFull = "mailbox-full"
	causeSignIn      = "sign-in"
	causeRelay       = "relay"
	causeSender      = "sender"
	causeThrottled   = "throttled"
	causeBlocked     = "blocked"
)

// accountReply recognises a refusal by any one of its signs.
type accountReply struct {
	code     int
	statuses []string // only those that no standard and no other provider uses
	phrases  []string // in lower case
	Refusal
}

const (
	waitOrSpread = "wait until the last 24 hours have room again, and send less or spread the mail over more accounts"
	lookForSpam  = "look for spam in the queue and delete it, then "
)

// accountReplies is never written. The first entry that fits counts.
var accountReplies = []accountReply{
	// 5.2.252 is also the status of a single refused sender, so it counts only with these words.
	{statuses: []string{"5.2.251", "5.2.253", "5.2.254", "5.2.255"}, phrases: []string{"sender throttled due to continuous"},
		Refusal: Refusal{causeThrottled, "Microsoft 365 has blocked the mailbox for its repeated errors",
			"remove the cause that the reply names, in every program that uses the mailbox; then wait until Microsoft ends the block, or use another mailbox",
			true, true}},
	{statuses: []string{"5.1.90"}, phrases: []string{"submissionquotaexceeded"},
		Refusal: Refusal{causeQuota, "the mailbox has reached Microsoft's daily limit of recipients", waitOrSpread, true, false}},
	{statuses: []string{"5.7.232", "5.7.233"},
		Refusal: Refusal{causeQuota, "the tenant has reached Microsoft's daily limit of outside recipients",
			"wait until the last 24 hours have room again, and send bulk mail through another provider", false, false}},
	{statuses: []string{"5.7.236"},
		Refusal: Refusal{causeQuota, "the tenant has reached Microsoft's daily limit for senders at onmicrosoft.com",
			"send from a domain of your own", false, false}},
	{phrases: []string{"daily user sending limit exceeded", "daily user sending quota exceeded",
		"daily sending quota exceeded", "daily message quota exceeded"},
		Refusal: Refusal{causeQuota, "the account has reached its daily limit", waitOrSpread, true, false}},
	{phrases: []string{"daily smtp relay limit exceeded", "daily smtp relay sending limit exceeded"},
		Refusal: Refusal{causeQuota, "the sender or the organisation has reached the daily limit of Google's relay", waitOrSpread, false, false}},
	// Without "submission", the full mailbox would be that of the recipient.
	{phrases: []string{"storedrv.submission.exception:quotaexceeded"},
		Refusal: Refusal{causeMailboxFull, "the mailbox that sends is full", "empty its folder Sent Items, and give that folder a retention policy",
			true, true}},

	{statuses: []string{"5.2.252"}, phrases: []string{"sendasdenied", "does not have permissions to send as this sender"},
		Refusal: Refusal{causeSender, "the mailbox may not send as this sender",
			"rewrite the sender and From to the mailbox's address with a MailRule at departure, or give the mailbox the permission Send As", false, true}},
	{phrases: []string{"email address is not verified"},
		Refusal: Refusal{causeSender, "an address is not verified in Amazon SES",
			"verify the sender's domain in this region, or rewrite the sender with a MailRule at departure; in the sandbox, recipients must be verified too",
			false, false}},
	{phrases: []string{"ses:sendrawemail"},
		Refusal: Refusal{causeSender, "the IAM user may not send as this sender",
			"allow ses:SendRawEmail for the sender's identity in the user's policy", false, false}},
	{phrases: []string{"invalid mail from address provided"},
		Refusal: Refusal{causeSender, "Amazon SES takes neither the empty sender of bounces nor a malformed one",
			"rewrite the sender to a verified address with a MailRule at departure", false, false}},

	{statuses: []string{"5.7.64", "5.7.51", "5.7.68", "4.4.62", "5.7.750"}, phrases: []string{"tenantattribution", "tenantinboundattribution"},
		Refusal: Refusal{causeRelay, "no connector of the tenant matches this server and the sender",
			"in the Exchange admin center, make the inbound connector name this server's certificate or public IP address; " +
				"the certificate or the envelope sender must be in an accepted domain", false, false}},
	{phrases: []string{"mail relay denied", "invalid credentials for relay"},
		Refusal: Refusal{causeRelay, "Google's relay does not recognise this server or the sender's domain",
			"in the Google Admin console, list this server's public IP address under SMTP relay service; " +
				"for bounces and senders in other domains, sign in or set outbound.heloName to a name in your domain", false, false}},

	{statuses: []string{"5.7.501", "5.7.502", "5.7.503", "5.7.705"}, phrases: []string{"bad outbound sender", "outboundspamexception", "email sending denied",
		"sending paused for this account", "sending suspended for this account", "suspended due to abuse"},
		Refusal: Refusal{causeBlocked, "the provider has blocked the account",
			lookForSpam + "have the block lifted in the provider's console or by its support", true, true}},
	{statuses: []string{"5.7.511", "5.7.708"}, phrases: []string{"banned sending ip", "blocked using spamhaus"},
		Refusal: Refusal{causeBlocked, "the provider has blocked this server's IP address",
			lookForSpam + "ask for the address to be removed from the list that the reply names", true, false}},

	{phrases: []string{"basic authentication is not supported", "basic authentication is disabled"},
		Refusal: Refusal{causeSignIn, "Microsoft 365 takes no password for this mailbox",
			"sign in with credentials.oauth, or use the preset microsoft365-connector", true, false}},
	{phrases: []string{"smtpclientauthentication is disabled"},
		Refusal: Refusal{causeSignIn, "SMTP AUTH is off for the mailbox or the tenant",
			"switch it on with Set-CASMailbox -SmtpClientAuthenticationDisabled $false, which tokens need too", true, false}},
	{statuses: []string{"5.7.139"},
		Refusal: Refusal{causeSignIn, "Microsoft 365 does not let the mailbox sign in",
			"look up the reason in the sign-in log of Microsoft Entra; with a password, change to credentials.oauth", true, false}},
	// RFC 4954 section 6 and RFC 3207 section 4 give 530 no other meaning. Microsoft adds 5.7.57.
	{code: 530,
		Refusal: Refusal{causeSignIn, "this server has not signed in", "give the connector credentials, and leave TLS on", true, false}},
}

// repeatedAddress finds the addresses in a reply. A stranger chooses them, and could raise an alarm
// and slow the account by writing to submissionquotaexceeded@ in a domain behind the smart host.
var repeatedAddress = lazyregexp.New(`<.*@[^>]*>|".*"@\S*|[^\s<"]*@\S*`)

// AboutAccount says whether a smart host's refusal is about our account or its quota, and not
// about the message. It goes by the reply alone, because providers have more host names than any
// list. A reply of a recipient's own mail host must not be judged by it.
func AboutAccount(r mail.Reply) (Refusal, bool) {
	if r.Code < 400 {
		return Refusal{}, false
	}
	status := r.Status.String()
	// Providers break long replies into lines anywhere between two words.
	text := strings.Join(strings.Fields(strings.ToLower(strings.Join(r.Lines, " "))), " ")
	text = repeatedAddress().ReplaceAllLiteralString(text, "@")
	for _, known := range accountReplies {
		says := func(phrase string) bool { return strings.Contains(text, phrase) }
		if r.Code == known.code || slices.Contains(known.statuses, status) || slices.ContainsFunc(known.phrases, says) {
			return known.Refusal, true
		}
	}
	return Refusal{}, false
}
