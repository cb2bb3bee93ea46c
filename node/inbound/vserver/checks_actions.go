package vserver

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
)

// This file carries out the actions of checks that do not refuse: HOLD, DISCARD, REDIRECT, BCC, PREPEND and WARN, as in
// Postfix's access(5). A check is an entry of a virtual server's setting checks, and a checkRun is one transaction on
// its way through them. Most actions concern the whole message, so they are collected during the dialogue and carried
// out when the content has come.

// maxPrepended bounds the header fields that checks add to a message, whatever its number of recipients.
const maxPrepended = 100

// takeAction handles an action that does not refuse. WARN is logged at once, and actions on the message are remembered
// for checkContent.
func (run *checkRun) takeAction(chk *check, a access.Action) {
	why := func() string {
		return fmt.Sprintf("%s of virtual server %s: %s", chk.name, run.s.v.name, cmp.Or(a.Text, string(a.Verb)))
	}
	switch a.Verb {
	case access.Hold:
		run.holdReason = why()
	case access.Discard:
		run.discardReason = "dropped by " + why()
		run.discardedBy = chk.name
	case access.Redirect:
		run.redirect = a.To
	case access.BCC:
		if !slices.Contains(run.bcc, a.To) {
			run.bcc = append(run.bcc, a.To)
		}
	case access.Prepend: // A policy service gives the same field for each recipient, and it is added once.
		if field := header.RawField(a.Text + "\r\n"); !slices.Contains(run.prepended, field) && len(run.prepended) < maxPrepended {
			run.prepended = append(run.prepended, field)
		}
	case access.Warn:
		run.s.log.Info("check_warning", zap.String("check", chk.name), zap.Stringer("sender", run.Envelope.From), zap.String("text", a.Text))
	}
}

// needsContent reports whether the whole message must be read before it is stored, because a check runs at its end or
// an action waits for it.
func (run *checkRun) needsContent() bool {
	if run == nil {
		return false
	}
	addsSomething := len(run.prepended) > 0 || len(run.bcc) > 0
	divertsMessage := run.holdReason != "" || run.discardReason != "" || !run.redirect.IsZero()
	if addsSomething || divertsMessage {
		return true
	}
	return slices.ContainsFunc(run.checks, func(chk check) bool { return chk.stage == stageEnd })
}

// checkContent is the content step that runs the checks of the last stage, and then carries out the actions that all
// stages have collected. It returns errDiscarded if a check drops the message.
func (run *checkRun) checkContent(sub *mail.Submission, d *draft.Draft) error {
	run.size = run.Envelope.SentSize
	run.Envelope.MessageID = messageIDOf(d.Header)
	run.enterStage(stageEnd, mail.Address{})
	if err := run.searchParts(d); err != nil {
		return err
	}
	if err := run.runStage(stageEnd, mail.Address{}); err != nil {
		return err
	}
	if run.discardReason != "" {
		return run.discardMessage(d)
	}
	run.applyActions(sub, d)
	return nil
}

// discardMessage tells webhooks and message tracking that a check drops the message, and returns errDiscarded. If the
// events cannot be stored, it defers the message instead.
func (run *checkRun) discardMessage(d *draft.Draft) error {
	// The message never reaches the spool, which would have set these fields.
	e := run.Envelope
	e.ID = run.instance
	e.Origin = run.instance
	e.Received = time.Now().UTC()
	e.Size = d.Size()
	if err := run.s.v.deps.NoteDiscarded(e, e.Recipients, run.discardReason, nil); err != nil {
		return denyEventsNotStored(err)
	}
	run.s.trackDropped(run.discardedBy, run.discardReason+"; the client was told 250")
	return errDiscarded
}

// applyActions carries out PREPEND, HOLD, REDIRECT and BCC. A redirect replaces all recipients.
func (run *checkRun) applyActions(sub *mail.Submission, d *draft.Draft) {
	// sub.Above counts the fields that will stand above this node's Received field.
	d.Header = slices.Insert(d.Header, sub.Above, run.prepended...)
	sub.Above += len(run.prepended)

	e := run.Envelope
	if e.Quarantine != "" && run.holdReason != "" {
		e.Quarantine += "; "
	}
	e.Quarantine += run.holdReason
	if !run.redirect.IsZero() {
		first := e.Recipients[0]
		e.Recipients = []mail.Recipient{{Address: run.redirect, Original: cmp.Or(first.Original, first.Address.Original()), Notify: first.Notify,
			OriginalTo: cmp.Or(first.OriginalTo, first.Address)}} // so that no report names the new address
	}
	for _, a := range run.bcc {
		e.Recipients = append(e.Recipients, mail.Recipient{Address: a, Notify: mail.NotifyNever})
	}
}
