package vserver

import (
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// This file records the refusals by which `doctor` finds the clients whose mail is all refused. A refusal is recorded
// unless there is a reason against it, so a new setting needs no entry here.

// IsPause reports whether a setting only asks clients to come back later. Other checks report these states.
func IsPause(setting string) bool {
	switch setting {
	case "state", "drain", "secondCopy", "rateLimits", "limits.maxSessionSize":
		return true
	}
	return false
}

// BlamesMessage reports whether a status is about one message or one recipient, so that the client's next message may pass.
func BlamesMessage(s mail.Status) bool { return blamesRecipient(s) || blamesSize(s) }

func blamesRecipient(s mail.Status) bool {
	s.Class = 5
	switch s {
	case mail.StatusUnknownUser, mail.StatusBadDomain, mail.StatusBadSyntax, mail.StatusMoved, mail.StatusNullMX:
		return true
	}
	return s.Subject == mail.StatusMailboxFull.Subject && !blamesSize(s)
}

func blamesSize(s mail.Status) bool {
	return s == mail.StatusTooLarge || s == mail.StatusTooBigForHost || s == mail.StatusTooMany
}

// mayLockOut is false for a wrong password, and for a deferral that ends by itself.
func mayLockOut(x smtpd.Exchange, setting string) bool {
	if x.Code/100 != 4 {
		return x.Verb != "AUTH" || x.Code != 535
	}
	_, isOfSession := errors.AsType[*denial](x.Err) // The engine defers only for timeouts and for its limits on connections and counts.
	return (isOfSession || x.Lacks != 0) && setting != "" && !IsPause(setting)
}

// recordTurnedAway records a refusal. x is the refused command with its reply, and e is its tracking event.
func (v *virtual) recordTurnedAway(c *smtpd.Conn, x smtpd.Exchange, e *mail.Event) {
	if v.deps.Devices == nil || c.Turned() || !mayLockOut(x, e.Setting) {
		return
	}
	if s := sessionOf(c); e.Setting == "" && s != nil && s.acceptedOctets > 0 {
		return // Some devices send a faulty command after each message.
	}
	now := time.Now()
	refusal := &trackingv1.RefusedClient{
		LastUnix: now.Unix(), VirtualServer: v.name, Reply: e.Detail, Hello: c.Hostname(), Sender: e.Sender, Setting: e.Setting,
		MayRelay: v.isKnownClient(c), Messages: []uint32{hashOfMessage(c, x, e, now)},
	}
	status, _ := mail.ParseStatus(e.Status)
	switch x.Verb {
	case "RCPT":
		if blamesRecipient(status) {
			refusal.Recipient = e.Recipients[0]
		}
	case "DATA", "BDAT":
		// The limits of the header have the status of a size limit too.
		isTooLarge := blamesSize(status) && (e.Setting == "" || e.Setting == settingPrecheck || strings.HasSuffix(e.Setting, "maxMessageSize"))
		refusal.ForContent = !isTooLarge && len(e.Recipients) > 0
	}
	v.deps.Devices.TurnedAway(c.ClientIP().Unmap().WithZone(""), refusal)
}

// isKnownClient reports whether the client has authenticated or is trusted. It also works before MAIL, and asks no DNS.
func (v *virtual) isKnownClient(c *smtpd.Conn) bool {
	s := sessionOf(c)
	if s != nil && s.client.account != "" {
		return true
	}
	relay := &v.rules.Load().relay
	ip := c.ClientIP().Unmap().WithZone("")
	isListed, _ := relay.list.grants(client{ip: ip, atOwnAddress: v.deps.IsOwnAddress(ip)})
	return !relay.allExcept && (isListed || s != nil && s.trusted)
}

// sameMessageWithin is the period in which refusals count as one, if they have nothing else to tell messages apart.
const sameMessageWithin = 10 * time.Minute

// hashOfMessage is equal for the attempts at one message, as far as the dialogue has shown it. The day is part of it,
// because a daily job may send the same size each time.
func hashOfMessage(c *smtpd.Conn, x smtpd.Exchange, e *mail.Event, now time.Time) uint32 {
	var known string
	switch s := sessionOf(c); {
	case x.Verb == "MAIL" && strings.Contains(strings.ToUpper(x.Argument), " SIZE="):
		known = x.Argument
	case x.Verb == "RCPT" && s != nil && s.written.declaredSize > 0:
		known = fmt.Sprint(s.written.declaredSize)
	case x.Verb == "BDAT", x.Verb == "DATA" && x.Received != int64(len("DATA\r\n")):
		known = fmt.Sprint(x.Received, e.MessageID, e.Recipients)
	default:
		known = fmt.Sprint("at ", now.Truncate(sameMessageWithin).Unix())
	}
	return crc32.ChecksumIEEE(fmt.Appendln(nil, now.UTC().YearDay(), e.Sender, known))
}
