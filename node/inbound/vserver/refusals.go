package vserver

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
)

// Bounds of what a refused client can put into the tracking log.
const (
	maxRefusalText       = 320 // octets of a name, an address or a reply
	maxRefusedRecipients = 100
)

// trackRefusal tells message tracking of an exchange that turned a client or its mail away.
// It sits behind the replies, so it sees the refusals of the protocol engine too.
func (v *virtual) trackRefusal(c *smtpd.Conn, x smtpd.Exchange) {
	var env *mail.Envelope
	if s := sessionOf(c); s != nil {
		env, s.endedEnv = cmp.Or(s.env, s.endedEnv), nil
	}
	if x.Code < 400 && x.Code != 0 || followsEarlierRefusal(x, env) {
		return
	}
	e := v.newRefusalEvent(c, cmp.Or(x.Verb, "CONNECT"))
	switch x.Verb {
	case "VRFY", "EXPN", "ETRN", "ATRN", "TURN", "X-LINK2STATE":
		return // the client has brought no mail
	case "HELO", "EHLO", "LHLO":
		e.Peer = peerOf(c, x.Argument)
	case "AUTH":
		if s := sessionOf(c); s != nil {
			e.Account, s.attemptedName = cmp.Or(e.Account, clip(s.attemptedName)), ""
		}
	case "MAIL":
		e.Sender = pathOf(x.Argument)
	case "RCPT":
		if env != nil {
			e.Sender = env.From.String()
		}
		e.Recipients = []string{pathOf(x.Argument)}
	case "DATA", "BDAT":
		if env != nil {
			describeRefused(&e, env)
		}
	}
	e.Detail = clip(oneLine(x))
	if r, ok := mail.ParseReply(e.Detail); ok && !r.Status.IsZero() {
		e.Status = r.Status.String()
	}
	if x.Code == 0 {
		e.Detail = clip(x.Reply)
	}
	e.Setting = v.settingOf(c, x.Err, x.Limit)
	if d, ok := errors.AsType[*denial](x.Err); ok && d.check != "" { // a console of an older version looks for the check here
		e.Detail += string(phrase.RefusedByCheck) + d.check
	}
	if x.Lacks != 0 {
		e.Setting = settingOldDevices
		e.Detail += "; " + v.cureFor(x.Lacks)
		v.logOldDeviceRefusal(c, x)
	}
	v.countRefusedDevice(c, x, &e)
	v.recordRefused(c, x, &e)
	v.deps.Refused(e)
}

// followsEarlierRefusal says whether a refusal only follows from an earlier one that is recorded, as with a client
// that uses pipelining or ignores replies.
func followsEarlierRefusal(x smtpd.Exchange, env *mail.Envelope) bool {
	content := x.Verb == "DATA" || x.Verb == "BDAT"
	return x.AfterRefusal && x.Lacks == 0 && (x.Code == 503 || content && (env == nil || len(env.Recipients) == 0))
}

// oneLine joins the lines of a reply, and has its code once.
func oneLine(x smtpd.Exchange) string {
	text := strconv.Itoa(x.Code)
	for line := range strings.Lines(x.Reply) {
		text += " " + strings.TrimSpace(line[min(len(line), len("550 ")):])
	}
	return text
}

// trackDropped tells message tracking of a message that is thrown away without a refusal.
func (s *session) trackDropped(setting, why string) {
	e := s.v.newRefusalEvent(s.conn, "DATA")
	describeRefused(&e, s.env)
	e.Setting = setting
	e.Detail = why
	s.v.deps.Refused(e)
}

func (v *virtual) newRefusalEvent(c *smtpd.Conn, command string) mail.Event {
	e := mail.Event{
		Kind: mail.EventRefuse, Source: cmp.Or(apiOf(c), "SMTP"), Command: command, VirtualServer: v.name,
		Peer: peerOf(c, c.Hostname()), Account: accountOf(c),
	}
	if a := addrPort(c.RemoteAddr()).Addr(); a.IsValid() {
		e.Tally.Client = a.String()
	}
	return e
}

func describeRefused(e *mail.Event, env *mail.Envelope) {
	e.Sender, e.MessageID = env.From.String(), env.MessageID
	for _, r := range env.Recipients[:min(len(env.Recipients), maxRefusedRecipients)] {
		e.Recipients = append(e.Recipients, r.Address.String())
	}
}

// peerOf names a client as RECEIVE events do.
func peerOf(c *smtpd.Conn, hello string) string {
	if a := addrPort(c.RemoteAddr()).Addr(); a.IsValid() {
		return strings.TrimSpace(clip(hello) + " [" + a.String() + "]")
	}
	return clip(hello)
}

// pathOf is the address in the argument of MAIL or RCPT, even if its syntax is the reason for the refusal.
func pathOf(argument string) string {
	_, path, _ := strings.Cut(argument, ":")
	path, bracketed := strings.CutPrefix(strings.TrimSpace(path), "<")
	end := " "
	if bracketed {
		end = ">"
	}
	path, _, _ = strings.Cut(path, end)
	path = path[strings.LastIndexByte(path, '<')+1:] // old devices put a display name before it
	return clip(path)
}

// clip copies the text, so that the event does not keep a long line in memory.
func clip(s string) string { return strings.Clone(s[:min(len(s), maxRefusalText)]) }

// sessionOf is nil before HELO.
func sessionOf(c *smtpd.Conn) *session {
	switch s := c.Session().(type) {
	case *session:
		return s
	case verifyingSession:
		return s.session
	}
	return nil
}
