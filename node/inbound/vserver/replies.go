package vserver

import (
	"errors"
	"fmt"
	"strings"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/node/mail"
)

// Reasons of refusals: words of the log and labels of the metric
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
	reasonCheckDry         = "check_dry_run" // counted and logged only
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
	reasonLoop             = "loop" // too many Received fields, or of this node
	reasonPermanentFailure = "hopeless_recipient"
	reasonRate             = "rate_limit"
	reasonRateHold         = "rate_limit_hold"    // counted only
	reasonRateDry          = "rate_limit_dry_run" // counted only
	reasonNeighbour        = "no_neighbour"       // of X-LINK2STATE
	reasonBlockListDry     = "block_list_dry_run" // counted and logged only
)

// denial is a refusal: the reply to the client, the reason for log and metric,
// and a cause that the client is not told.
type denial struct {
	*smtp.SMTPError
	reason string
	// setting is the one that has refused, as users write it. It is "" if none has, as when the disk is full.
	setting string
	cause   error
	hangUp  bool
	milter  string // that refused; "": none
	check   string // that refused, as "checks[2]"; "": none
}

func (d *denial) Unwrap() []error {
	if d.cause == nil {
		return []error{d.SMTPError}
	}
	return []error{d.SMTPError, d.cause}
}

func (d *denial) HangsUp() bool { return d.hangUp }

func deny(reason string, code int, s mail.Status, format string, args ...any) *denial {
	return &denial{reason: reason, SMTPError: &smtp.SMTPError{
		Code:         code,
		EnhancedCode: smtp.EnhancedCode{int(s.Class), int(s.Subject), int(s.Detail)},
		Message:      fmt.Sprintf(format, args...),
	}}
}

// These replies keep the wording of Exchange 2000 where it has one.

// denyRelay spells phrase.UnableToRelay out, because the reference of replies is made from these texts.
func denyRelay(a mail.Address) error {
	return deny(reasonRelay, 550, mail.StatusNoPermission, "Unable to relay for %s", a)
}

func denyUnknownUser(a mail.Address) error {
	return deny(reasonUnknown, 550, mail.StatusUnknownUser, "User unknown: %s", a)
}

// denyAmbiguousUser is RFC 5321 section 3.5.1: the possibilities, one a line.
func denyAmbiguousUser(who []string) error {
	return deny(reasonUnknown, 553, mail.Status{Class: 5, Subject: 1, Detail: 4}, "User ambiguous\n%s", strings.Join(who, "\n"))
}

func denyByPrecheck(o mail.Outcome) error {
	code := 550
	if o.Status == mail.StatusTooLarge || o.Status == mail.StatusTooBigForHost || o.Status == mail.StatusMailboxFull {
		code = 552 // RFC 5321 section 4.2.3: storage allocation
	}
	return deny(reasonPermanentFailure, code, o.Status, "%s", o.Text)
}

func denyFilteredRecipient(a mail.Address) error {
	return deny(reasonRecipient, 550, mail.StatusNoPermission, "%s takes no mail from outside", a)
}

func denyCatalogBehind(a mail.Address) error {
	return deny(reasonDirectory, 451, mail.StatusDirectory, "%s is not in the directory as this server knows it yet, try again later", a)
}

// denyDirectoryDown carries its cause for the log; the client is not told.
func denyDirectoryDown(cause error) error {
	d := deny(reasonDirectory, 451, mail.StatusDirectory, "Directory lookup failed, try again later")
	d.cause = cause
	return d
}

// denyNameLookupFailed is for rules that need the client's name while DNS is silent.
func denyNameLookupFailed(code int, cause error) error {
	d := deny(reasonDNS, code, mail.StatusDirectory, "The name of your address cannot be found out now, try again later")
	d.cause = cause
	return d
}

func denyNotReady() error {
	return deny(reasonStarting, 421, mail.StatusNotAccepting, "Service not available: the directory has not been read yet")
}

func denyPaused() error {
	return deny(reasonPaused, 421, mail.StatusNotAccepting, "Service paused, try again later")
}

// denyConnection is RFC 5321 section 3.1.
func denyConnection() error {
	return deny(reasonConnection, 554, mail.StatusNoPermission, "Connections from your address are not allowed")
}

func denyUnlistedClient() error {
	return deny(reasonClients, 554, mail.StatusNoPermission, "No virtual server on this port has your address among its clients")
}

func denyNotRunning() error {
	return deny(reasonStopped, 421, mail.StatusNotAccepting, "Service stopped, try again later")
}

func denyUnknownProxy(cause error) error {
	d := deny(reasonProxy, 421, mail.StatusNotAccepting, "Service not available through this proxy")
	d.cause = cause
	return d
}

func denyBlockListed(text string) error {
	return deny(reasonBlockList, 550, mail.StatusNoPermission, "%s", text)
}

func denyNoRoom() error {
	return deny(reasonRoom, 452, mail.StatusSystemFull, "Insufficient system resources")
}

func denyNoSecondCopy() error {
	return deny(reasonSecondCopy, 451, mail.StatusNotAccepting, "No second copy can be stored, try again later")
}

// denyDrained sends clients to another server (RFC 3463 section 3.4: X.3.2 system not
// accepting network messages); 421 ends the connection (RFC 5321 section 3.8).
func denyDrained() error {
	return deny(reasonDrained, 421, mail.StatusNotAccepting, "This server takes no new mail, try another one or later")
}

// denyWithoutTLS is RFC 3207 section 4.
func denyWithoutTLS() error {
	return deny(reasonTLS, 530, mail.Status{Class: 5, Subject: 7}, "Must issue a STARTTLS command first")
}

// denyWithoutAuth is RFC 4954 section 6.
func denyWithoutAuth() error {
	return deny(reasonAuth, 530, mail.Status{Class: 5, Subject: 7}, "Authentication required")
}

func denyFilteredSender(by *messageFilter, hangUp bool) error {
	d := deny(reasonFilter, 554, mail.Status{Class: 5, Subject: 1}, "Sender denied")
	d.hangUp = hangUp
	d.setting = by.setting()
	return d
}

// denyOwnDomain is RFC 6409 section 6.1's code for a sender that is not the client's.
func denyOwnDomain(a mail.Address) error {
	return deny(reasonOwnDomain, 550, mail.StatusNoPermission, "%s is a sender of this organization: authenticate", a)
}

// denyNullMX is RFC 7505 section 4.2.
func denyNullMX(a mail.Address) error {
	return deny(reasonNullMX, 550, mail.StatusSenderNullMX, "The domain %s takes no mail, so nothing could be sent back", a.Domain)
}

func denySendAs(account string, a mail.Address) error {
	return deny(reasonSendAs, 550, mail.StatusNoPermission, "Account %s does not have permission to send as %s", account, a)
}

func denyBadAddress(s mail.Status) error {
	return deny(reasonSyntax, 501, s, "Address cannot be read")
}

func denySessionFull() error {
	return deny(reasonSession, 421, mail.Status{Class: 4, Subject: 7}, "Session size limit reached, open another connection")
}

func denyBadPassport() error {
	return deny(reasonSyntax, 501, mail.Status{Class: 5, Subject: 5, Detail: 4}, "XPOSTROAD cannot be read")
}

// denyBadCredentials is RFC 4954 section 6.
func denyBadCredentials() error {
	return deny(reasonCredentials, 535, mail.Status{Class: 5, Subject: 7, Detail: 8}, "Authentication credentials invalid")
}

// denyRevoked ends the connection, since AUTH cannot be given twice (RFC 4954 section 4). The client
// keeps its mail and signs in again.
func denyRevoked() error {
	return deny(reasonAuth, 421, mail.Status{Class: 4, Subject: 7}, "The account or its password has changed, connect and sign in again")
}

// denyAuthUnavailable is RFC 4954 section 4.7.
func denyAuthUnavailable(cause error) error {
	d := deny(reasonCredentials, 454, mail.Status{Class: 4, Subject: 7}, "Temporary authentication failure")
	d.cause = cause
	return d
}

// submitDenial turns an error of the Submitter into a reply. Errors in no SMTP
// words stay as they are: the engine says 451 and logs them.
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
