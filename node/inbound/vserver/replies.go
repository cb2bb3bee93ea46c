package vserver

import (
	"errors"
	"fmt"
	"strings"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file has the type of a refusal, and builds the refusals that a virtual server gives. The functions only build an
// error. Their callers log it and return it to the protocol engine (package smtpd), which sends the reply. The texts
// keep the wording of Exchange 2000 where it has one. A node is a server of this cluster, and the directory holds the
// organisation's configuration and recipients.

// These reasons classify refusals. They are the key reason in the log, and the labels of the metric
// postroad_smtp_refused_total.
const (
	reasonStarting         = "starting"
	reasonPaused           = "paused"
	reasonOldDevice        = "old_device"
	reasonStopped          = "not_running"
	reasonClients          = "not_in_clients"
	reasonProxy            = "unknown_proxy"
	reasonConnection       = "connection_control"
	reasonCrowd            = "too_many_connections"
	reasonRoom             = "back_pressure"
	reasonSecondCopy       = "second_copy"
	reasonDrained          = "drained"
	reasonTLS              = "tls_required"
	reasonAuth             = "auth_required"
	reasonCredentials      = "auth_failed"
	reasonSession          = "session_size"
	reasonSyntax           = "syntax"
	reasonFilter           = "message_filter"
	reasonRule             = "mail_rule"
	reasonMilter           = "milter"
	reasonMilterDown       = "milter_unavailable"
	reasonCheck            = "check"
	reasonCheckDry         = "check_dry_run" // The mail is not refused, only counted and logged.
	reasonPolicy           = "policy_service"
	reasonPolicyDown       = "policy_service_unavailable"
	reasonOwnDomain        = "own_domain"
	reasonNullMX           = "null_mx"
	reasonDMARC            = "dmarc"
	reasonSendAs           = "send_as"
	reasonRelay            = "relay"
	reasonRouting          = "sender_routing"
	reasonUnknown          = "unknown_recipient"
	reasonRecipient        = "recipient_filter"
	reasonBlockList        = "block_list"
	reasonDirectory        = "directory"
	reasonDNS              = "dns"
	reasonContent          = "content"
	reasonLoop             = "loop" // The Received fields show a loop.
	reasonPermanentFailure = "hopeless_recipient"
	reasonRate             = "rate_limit"
	reasonRateHold         = "rate_limit_hold"    // The mail is not refused, only counted.
	reasonRateDry          = "rate_limit_dry_run" // The mail is not refused, only counted.
	reasonNeighbour        = "no_neighbour"       // A node may not exchange link state.
	reasonBlockListDry     = "block_list_dry_run" // The mail is not refused, only counted and logged.
)

// denial is a refusal. It has the reply for the client, and details for the log, the metric and message tracking.
type denial struct {
	*smtp.SMTPError
	reason string
	// setting names the setting that has refused, as users write it. It is empty if none has, as when the disk is full.
	setting string
	// cause is the failure behind the refusal, or nil. It is logged, and the client is not told.
	cause  error
	hangUp bool
	// milter names the milter that has refused, if one has.
	milter string
	// check names the entry of checks that has refused, such as "checks[2]", if one has.
	check string
	// zone names the DNS block list that has refused, if one has. It is logged, and the client is not told.
	zone string
	// rule names the mail rule that has refused, if one has.
	rule string
}

// Unwrap lets errors.As find both the reply and the cause.
func (d *denial) Unwrap() []error {
	if d.cause == nil {
		return []error{d.SMTPError}
	}
	return []error{d.SMTPError, d.cause}
}

// HangsUp tells the protocol engine whether to close the connection after the reply.
func (d *denial) HangsUp() bool { return d.hangUp }

// deny builds a refusal from a reason, a reply code, an enhanced status code and a text.
func deny(reason string, code int, s mail.Status, format string, args ...any) *denial {
	return &denial{reason: reason, SMTPError: &smtp.SMTPError{
		Code:         code,
		EnhancedCode: smtp.EnhancedCode{int(s.Class), int(s.Subject), int(s.Detail)},
		Message:      fmt.Sprintf(format, args...),
	}}
}

// denyRelay refuses to relay to an address. It spells out phrase.UnableToRelay, because the reference of replies is
// generated from these texts.
func denyRelay(a mail.Address) error {
	return deny(reasonRelay, 550, mail.StatusNoPermission, "Unable to relay for %s", a)
}

// denyUnknownUser refuses an address that no recipient has.
func denyUnknownUser(a mail.Address) error {
	return deny(reasonUnknown, 550, mail.StatusUnknownUser, "User unknown: %s", a)
}

// denyAmbiguousUser answers VRFY for a name that several recipients have, and lists one on each line (RFC 5321 section
// 3.5.1).
func denyAmbiguousUser(who []string) error {
	return deny(reasonUnknown, 553, mail.Status{Class: 5, Subject: 1, Detail: 4}, "User ambiguous\n%s", strings.Join(who, "\n"))
}

// denyByPrecheck refuses mail that could only bounce, with the status and the text that the bounce would have had.
func denyByPrecheck(o mail.Outcome) error {
	code := 550
	if o.Status == mail.StatusTooLarge || o.Status == mail.StatusTooBigForHost || o.Status == mail.StatusMailboxFull {
		code = 552 // This is "exceeded storage allocation" (RFC 5321 section 4.2.3).
	}
	return deny(reasonPermanentFailure, code, o.Status, "%s", o.Text)
}

// denyFilteredRecipient refuses an address in recipientFilter.refused.
func denyFilteredRecipient(a mail.Address) error {
	return deny(reasonRecipient, 550, mail.StatusNoPermission, "%s takes no mail from outside", a)
}

// denyCatalogBehind defers an unknown recipient in mail from a node whose copy of the directory is newer than ours.
func denyCatalogBehind(a mail.Address) error {
	return deny(reasonDirectory, 451, mail.StatusDirectory, "%s is not in the directory as this server knows it yet, try again later", a)
}

// denyOtherRules defers protected mail from another node while one of the two has missed a change of the require rules.
func denyOtherRules() error {
	return deny(reasonDirectory, 451, mail.StatusDirectory, "A require rule applies to this message, and this server has other require rules than the sender, try again later")
}

// denyOutdated defers an unknown recipient while this node knows that it has missed changes of the directory.
func denyOutdated() error {
	return deny(reasonDirectory, 451, mail.StatusDirectory, "Recipient unknown, but this server's copy of the directory is out of date, try again later")
}

// denyDirectoryDown defers a command because a lookup in the directory has failed.
func denyDirectoryDown(cause error) error {
	d := deny(reasonDirectory, 451, mail.StatusDirectory, "Directory lookup failed, try again later")
	d.cause = cause
	return d
}

// denyNameLookupFailed defers a client whose rights depend on its host name while DNS fails. The code is 421 at the
// greeting, and 451 later.
func denyNameLookupFailed(code int, cause error) error {
	d := deny(reasonDNS, code, mail.StatusDirectory, "The name of your address cannot be found out now, try again later")
	d.cause = cause
	return d
}

// denyNotReady defers a connection until the node has read its configuration.
func denyNotReady() error {
	return deny(reasonStarting, 421, mail.StatusNotAccepting, "Service not available: the directory has not been read yet")
}

// denyPaused defers a client of a paused virtual server.
func denyPaused() error {
	return deny(reasonPaused, 421, mail.StatusNotAccepting, "Service paused, try again later")
}

// denyConnection refuses a client that may not connect (RFC 5321 section 3.1).
func denyConnection() error {
	return deny(reasonConnection, 554, mail.StatusNoPermission, "Connections from your address are not allowed")
}

// denyUnlistedClient refuses a client that no virtual server on the port has in its setting clients.
func denyUnlistedClient() error {
	return deny(reasonClients, 554, mail.StatusNoPermission, "No virtual server on this port has your address among its clients")
}

// denyNotRunning defers a client whose virtual server is stopped or cannot run.
func denyNotRunning() error {
	return deny(reasonStopped, 421, mail.StatusNotAccepting, "Service stopped, try again later")
}

// denyUnknownProxy defers a client that has come through a proxy which its virtual server does not list.
func denyUnknownProxy(cause error) error {
	d := deny(reasonProxy, 421, mail.StatusNotAccepting, "Service not available through this proxy")
	d.cause = cause
	return d
}

// denyBlockListed refuses a client on a DNS block list, with the list's text.
func denyBlockListed(text, zone string) error {
	d := deny(reasonBlockList, 550, mail.StatusNoPermission, "%s", text)
	d.zone = zone
	return d
}

// denyNoRoom defers mail while the node is short of resources.
func denyNoRoom() error {
	return deny(reasonRoom, 452, mail.StatusSystemFull, "Insufficient system resources")
}

// denyNoSecondCopy defers mail while no other node can store the required copy of it.
func denyNoSecondCopy() error {
	return deny(reasonSecondCopy, 451, mail.StatusNotAccepting, "No second copy can be stored, try again later")
}

// denyDrained sends a client of a drained node to another server. The code 421 ends the connection (RFC 5321 section
// 3.8).
func denyDrained() error {
	return deny(reasonDrained, 421, mail.StatusNotAccepting, "This server takes no new mail, try another one or later")
}

// denyWithoutTLS refuses a client that must use STARTTLS first (RFC 3207 section 4).
func denyWithoutTLS() error {
	return deny(reasonTLS, 530, mail.Status{Class: 5, Subject: 7}, "Must issue a STARTTLS command first")
}

// denyWithoutAuth refuses a client that must sign in first (RFC 4954 section 6).
func denyWithoutAuth() error {
	return deny(reasonAuth, 530, mail.Status{Class: 5, Subject: 7}, "Authentication required")
}

// denyFilteredSender refuses a sender that a message filter has caught, and ends the connection if that is the filter's
// action.
func denyFilteredSender(by *messageFilter) error {
	d := deny(reasonFilter, 554, mail.Status{Class: 5, Subject: 1}, "Sender denied")
	d.hangUp = by.action == directoryv1.FilterAction_FILTER_ACTION_DISCONNECT
	d.setting = by.setting()
	return d
}

// denyOwnDomain refuses an untrusted client that uses a sender in the organisation's domains (RFC 6409 section 6.1).
func denyOwnDomain(a mail.Address) error {
	return deny(reasonOwnDomain, 550, mail.StatusNoPermission, "%s is a sender of this organization: authenticate", a)
}

// denyNullMX refuses a sender whose domain takes no mail (RFC 7505 section 4.2).
func denyNullMX(a mail.Address) error {
	return deny(reasonNullMX, 550, mail.StatusSenderNullMX, "The domain %s takes no mail, so nothing could be sent back", a.Domain)
}

// denyBadAddress refuses an address with bad syntax. The status says whether it is a sender or a recipient.
func denyBadAddress(s mail.Status) error {
	return deny(reasonSyntax, 501, s, "Address cannot be read")
}

// denySessionFull ends a session that has reached limits.maxSessionSize.
func denySessionFull() error {
	return deny(reasonSession, 421, mail.Status{Class: 4, Subject: 7}, "Session size limit reached, open another connection")
}

// denyBadPassport refuses an unreadable passport, which is the data about a message that one node sends to the next.
func denyBadPassport() error {
	return deny(reasonSyntax, 501, mail.Status{Class: 5, Subject: 5, Detail: 4}, "XPOSTROAD cannot be read")
}

// denyReplaced ends a node's connection after a newer one has taken its mail over.
func denyReplaced() error {
	return deny(reasonContent, 421, mail.StatusDropped, "Another connection has taken over")
}

// denyBadCredentials refuses AUTH without saying whether the name or the password was wrong (RFC 4954 section 6).
func denyBadCredentials() error {
	return deny(reasonCredentials, 535, mail.Status{Class: 5, Subject: 7, Detail: 8}, "Authentication credentials invalid")
}

// denyKeyAsName answers by the form of the name alone, so it does not tell whether the key is valid.
func denyKeyAsName() error {
	return deny(reasonCredentials, 535, mail.Status{Class: 5, Subject: 7, Detail: 8}, "An API key is the password; give the name of its account as the user name")
}

// denyRevoked ends a session whose sign-in is no longer valid, since AUTH cannot be given twice (RFC 4954 section 4).
// The client keeps its mail and signs in again.
func denyRevoked() error {
	return deny(reasonAuth, 421, mail.Status{Class: 4, Subject: 7}, "The account or its password has changed, connect and sign in again")
}

// denyAuthUnavailable defers AUTH because the source of passwords has failed (RFC 4954 section 6).
func denyAuthUnavailable(cause error) error {
	d := deny(reasonCredentials, 454, mail.Status{Class: 4, Subject: 7}, "Temporary authentication failure")
	d.cause = cause
	return d
}

// submitDenial turns an error that carries a reply, as those of the Submitter do, into a denial. It returns other
// errors unchanged. The engine answers an error without any reply with 451, and logs it.
func submitDenial(err error) error {
	var words interface{ Reply() mail.Reply }
	if !errors.As(err, &words) {
		return err
	}
	r := words.Reply()
	reason := reasonContent
	if r.Status == mail.StatusForwardingLoop {
		reason = reasonLoop
	}
	d := deny(reason, r.Code, r.Status, "%s", r.Text())
	d.cause = err
	return d
}

// denyEventsNotStored defers a message that was to be dropped, because the events about that could not be stored.
func denyEventsNotStored(err error) error {
	d := deny(reasonContent, 451, mail.Status{Class: 4, Subject: 3}, "Message could not be stored, try again later")
	d.cause = err
	return d
}

// deniedFor reports whether err is a denial with the given reason.
func deniedFor(err error, reason string) bool {
	d, ok := errors.AsType[*denial](err)
	return ok && d.reason == reason
}
