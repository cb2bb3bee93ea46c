package deliver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/recode"
)

// plan is the form in which one peer gets a transaction, given the extensions that it offers.
type plan struct {
	body mail.BodyType
	utf8 bool // send SMTPUTF8
	// ascii says that domains are written as A-labels, which is necessary without SMTPUTF8.
	ascii bool
	// from is the reverse path to give.
	from mail.Address
	// mailbox is [Outgoing.Mailbox].
	mailbox mail.Address
	// report is [Outgoing.Report].
	report *mail.Envelope
	// envelopeID is the value of ENVID; "" sends none.
	envelopeID string
	// targets are those of the transaction, with the addresses to give.
	targets []mail.Target
	// content is what is sent. recoded says how it was re-encoded, and is nil if it was not.
	content    mail.Content
	recoded    *recode.Plan
	requireTLS bool // send REQUIRETLS
	// gainsLineEnd says that DATA would add a line end to content that came as BINARYMIME.
	gainsLineEnd bool
	// unpacked says that winmail.dat was unpacked. remark tells tracking of that, or why it was not.
	unpacked bool
	remark   string
	// packed is the plan for the targets that keep their winmail.dat while others get it unpacked. It
	// is nil if all targets get the same copy. unpacks has an entry for each target.
	packed  *plan
	unpacks []bool
	// by is the value of BY; "" sends none.
	by string
	// traced says that the sender gets a "relayed" report (RFC 2852 section 4).
	traced bool
	// refusal is the outcome of all targets if the transaction cannot be sent to this peer.
	refusal *mail.Outcome
}

// address writes a mailbox the way the plan allows.
func (p *plan) address(a mail.Address) string {
	if p.ascii && !a.IsZero() {
		a.Domain = asciiDomain(a.Domain)
	}
	return a.String()
}

func asciiDomain(d string) string {
	for i := range len(d) {
		if d[i] >= 0x80 {
			return mail.DomainKey(d)
		}
	}
	return d
}

// These statuses are for mail that a host cannot take (RFC 3463 section 3.7, RFC 6531 section 4.1, RFC
// 5248).
var (
	statusConversion = mail.Status{Class: 5, Subject: 6, Detail: 3}
	statusNoUTF8     = mail.Status{Class: 5, Subject: 6, Detail: 7}
	statusUTF8Header = mail.Status{Class: 5, Subject: 6, Detail: 9}
	statusRequireTLS = mail.Status{Class: 5, Subject: 7, Detail: 30} // RFC 8689 section 7
)

// makePlan compares what the message needs with what the peer offers. It also rewrites, converts and signs
// the copy. It reads the content only if that is necessary. reserve gets memory for a large header or winmail.dat.
func (a *Agent) makePlan(t *mail.Transaction, p *receiver, now time.Time, reserve func(int64) error) (plan, error) {
	env := t.Envelope
	ext := &p.ext
	pl := plan{body: env.Body, utf8: ext.utf8 && (env.UTF8 || needsUTF8(t)), content: t.Content, from: env.From, targets: t.Targets}
	pl.ascii = !pl.utf8
	if t.Content != nil && t.Content.Size() > header.SmallSize {
		metered := &meteredContent{t.Content, header.NewMeter(reserve)}
		defer func() { metered.meter = nil }()
		pl.content = metered
	}
	pl.envelopeID = env.EnvelopeID
	if p.isScanner() && p.set.Ticket != nil {
		pl.envelopeID, pl.remark = p.set.Ticket(env, ext.dsn)
	}
	if env.IsProbe() && p.probeRefusal() != "" {
		return pl.refuse(mail.StatusNotCapable, p.probeRefusal()), nil
	}
	if !wellFormed(env.From) {
		return pl.refuse(mail.StatusBadSender, "the sender's address has a control character"), nil
	}
	if p.hop.Kind != mail.HopLMTP { // the mailbox is the end of the way
		pl.checkRequireTLS(env, p)
		pl.checkDeliverBy(deadlineFor(env, ext, now), ext, now)
	}
	if pl.refusal != nil {
		return pl, nil
	}
	if err := pl.markProtected(env, p); err != nil {
		return pl, err
	}
	if p.leaves() {
		if err := pl.depart(t, &p.set); err != nil {
			return pl, err
		}
		if pl.report != nil { // It is converted and signed as what it is.
			env, pl.body = pl.report, pl.report.Body
		}
		if pl.unpacks = p.set.unpacks(t.Targets); pl.unpacks != nil {
			return a.unpack(pl, env, p, reserve)
		}
	}
	return a.finishPlan(pl, env, p)
}

// planOrRefusal is [Agent.makePlan] for mail. If no plan can be made, the result defers all targets.
func (a *Agent) planOrRefusal(t *mail.Transaction, p *receiver, reserve func(int64) error) plan {
	pl, err := a.makePlan(t, p, a.opts.Clock(), reserve)
	if err != nil {
		return plan{refusal: new(notPlanned(err))}
	}
	return pl
}

func notPlanned(err error) mail.Outcome {
	o := unreadable(err)
	if errors.Is(err, errNoMemory) {
		o.Text = err.Error()
	}
	return o
}

// finishPlan converts and signs the copy, whose text is final.
func (a *Agent) finishPlan(pl plan, env *mail.Envelope, p *receiver) (plan, error) {
	ext := &p.ext
	if !ext.utf8 && !sendable(pl.from, true) {
		return pl.refuse(statusNoUTF8, "the sender's address is not ASCII, and the next host does not offer SMTPUTF8"), nil
	}
	if p.outside() && env.LongLines {
		if err := pl.foldHeader(); err != nil {
			return pl, err
		}
	}
	if err := pl.fit(env, ext); err != nil || pl.refusal != nil {
		return pl, err
	}
	if p.outside() {
		if err := pl.shorten(env, ext); err != nil {
			return pl, err
		}
	}
	to := p.provider()
	if to.RefusesRepeats {
		var err error
		if pl.content, err = withoutRepeats(pl.content); err != nil {
			return pl, err
		}
	}
	if to.Unsigned == "" && p.leaves() && a.opts.Sign != nil { // last: any change would break it
		signed, err := a.opts.Sign(env, pl.content, pl.recoded != nil || pl.unpacked)
		if err != nil {
			o := mail.Defer(mail.Status{Class: 4, Subject: 3}, "the message cannot be signed: "+err.Error())
			pl.refusal = &o
			return pl, nil
		}
		pl.content = signed
	}
	if ext.maxSize > 0 && pl.content.Size() > ext.maxSize {
		// RFC 1870 section 6.1: do not even try.
		return pl.refuse(mail.StatusTooBigForHost,
			fmt.Sprintf("the message has %d bytes, and the next host takes %d at most", pl.content.Size(), ext.maxSize)), nil
	}
	return pl, nil
}

// needsUTF8 reports whether an address cannot be written without SMTPUTF8. The sender may not have asked
// for it, because forwarding can lead to such an address.
func needsUTF8(t *mail.Transaction) bool {
	return !sendable(t.Envelope.From, true) || slices.ContainsFunc(t.Targets, func(to mail.Target) bool { return !sendable(to.Address, true) })
}

// checkRequireTLS refuses a REQUIRETLS message unless the host offers the extension over a verified
// connection (RFC 8689 section 4.2.1).
func (p *plan) checkRequireTLS(env *mail.Envelope, to *receiver) {
	// A bounce goes anyway, without the parameter (RFC 8689 section 5).
	p.requireTLS = env.RequireTLS && to.ext.requireTLS && to.proven()
	if env.RequireTLS && !p.requireTLS && !env.Null() {
		p.refuse(statusRequireTLS, "the sender asked for REQUIRETLS, and the next host does not keep to it")
	}
}

// checkDeliverBy passes the remaining time on in the parameter BY, or refuses a message whose deadline the
// host cannot keep (RFC 2852 sections 4.1.4 and 4.2).
func (p *plan) checkDeliverBy(by mail.DeliverBy, ext *extensions, now time.Time) {
	if by.IsZero() {
		return
	}
	left := by.Remaining(now)
	switch {
	case by.Return && left <= 0:
		p.refuse(mail.StatusDeliverBy, "the time by which its sender wanted it delivered is over")
		return
	case by.Return && !ext.deliverBy:
		p.refuse(mail.StatusNotCapable, "its sender wants it back unless it is delivered in time, and the next host does not offer DELIVERBY")
		return
	case by.Return && left < ext.minBy:
		p.refuse(mail.StatusDeliverBy,
			fmt.Sprintf("its sender wants it delivered within %d seconds, and the next host promises nothing below %d", left, ext.minBy))
		return
	case !ext.deliverBy:
		p.traced = true
		return
	}
	mode := "N"
	if by.Return {
		mode = "R"
	}
	if by.Trace {
		mode += "T"
		p.traced = true
	}
	p.by = fmt.Sprintf("%d;%s", left, mode)
}

// fit adapts a message whose BODY or SMTPUTF8 parameter the peer does not support. It drops the parameter
// if the content does not need it, and otherwise converts the content or refuses.
func (p *plan) fit(env *mail.Envelope, ext *extensions) error {
	binary := env.Body == mail.BodyBinaryMIME && !(ext.binary && ext.chunking)
	eight := env.Body == mail.Body8BitMIME && !ext.eightBit
	utf8 := env.UTF8 && !ext.utf8
	if !binary && !eight && !utf8 {
		p.body = offered(p.body, ext)
		return nil
	}
	is, err := survey(p.content)
	if err != nil {
		return err
	}
	p.gainsLineEnd = binary && is.openEnd && !ext.chunking
	bodyUnsupported := binary || eight
	switch {
	case utf8 && is.utf8Header:
		// Names, subjects and domains have a form in ASCII, local parts have none.
		p.body = mail.Body7Bit
		if err := p.convert(recode.SevenBit); err != nil || p.refusal == nil {
			return err
		}
		p.refuse(statusUTF8Header, "the next host does not offer SMTPUTF8, and the content "+strings.TrimPrefix(p.refusal.Text, cannotConvert(recode.SevenBit)))
		return nil
	case utf8 && env.Null() && is.eightBit && !is.binary:
		// RFC 6533 section 4.5: a report on a message with SMTPUTF8 goes in 7 bits where
		// SMTPUTF8 ends, whatever else the host takes.
		p.body = mail.Body7Bit
		return p.convert(recode.SevenBit)
	case bodyUnsupported && is.eightBit && !ext.eightBit, binary && is.binary && !ext.eightBit:
		// RFC 6152 section 3: never 8-bit content to a host that did not offer it.
		p.body = mail.Body7Bit
		return p.convert(recode.SevenBit)
	case binary && is.binary:
		p.body = mail.Body8BitMIME
		return p.convert(recode.EightBit)
	case bodyUnsupported:
		p.body = mail.Body7Bit
		if is.eightBit {
			p.body = mail.Body8BitMIME
		}
	}
	p.body = offered(p.body, ext)
	return nil
}

// shorten deals with the lines of the body that are too long for SMTP (RFC 5321 section 4.5.3.1.6). It sends them as
// BINARYMIME if the host offers that, and otherwise re-encodes them. They stay as they are if that is
// impossible or would break a signature. It runs after fit, because converted content already has short
// lines. A binary part whose last line has no end is encoded on the same terms.
func (p *plan) shorten(env *mail.Envelope, ext *extensions) error {
	if !env.LongLines && !p.gainsLineEnd || p.recoded != nil || p.body == mail.BodyBinaryMIME {
		return nil
	}
	if ext.binary && ext.chunking {
		is, err := survey(p.content) // The long lines may all have been in the header.
		if is.binary {
			p.body = mail.BodyBinaryMIME // RFC 3030 section 3: without lines
		}
		return err
	}
	form := recode.SevenBit
	if ext.eightBit {
		form = recode.EightBit
	}
	r, err := recode.Survey(p.content.Open, form)
	var no *recode.Refusal
	switch {
	case errors.As(err, &no):
		return nil
	case err != nil:
		return err
	}
	if r.Changed && !r.Signed {
		p.content = converted{p.content, r}
		p.recoded = r
	}
	return nil
}

// offered drops BODY=8BITMIME if the peer does not offer it.
func offered(b mail.BodyType, ext *extensions) mail.BodyType {
	if b == mail.Body8BitMIME && !ext.eightBit {
		return mail.Body7Bit
	}
	return b
}

func (p *plan) refuse(s mail.Status, text string) plan {
	o := mail.Fail(s, text)
	p.refusal = &o
	return *p
}

// check says why one recipient cannot be named to the peer, or nil.
func (p *plan) check(a mail.Address) *mail.Outcome {
	var o mail.Outcome
	switch {
	case a.IsZero():
		o = mail.Fail(mail.StatusBadSyntax, "the recipient has no SMTP address")
	case !wellFormed(a):
		o = mail.Fail(mail.StatusBadSyntax, "the recipient's address has a control character")
	case !sendable(a, p.ascii):
		o = mail.Fail(statusNoUTF8, "the recipient's address is not ASCII, and the next host does not offer SMTPUTF8")
	default:
		return nil
	}
	return &o
}

// sendable says whether the address can be written, as A-labels where need be.
func sendable(a mail.Address, ascii bool) bool {
	return !ascii || mail.Address{Local: a.Local, Domain: asciiDomain(a.Domain)}.IsASCII()
}

// wellFormed reports whether an address is free of control characters, which could inject a command.
func wellFormed(a mail.Address) bool {
	for _, s := range [...]string{a.Local, a.Domain} {
		for i := range len(s) {
			if s[i] < ' ' || s[i] == 0x7f {
				return false
			}
		}
	}
	return true
}
