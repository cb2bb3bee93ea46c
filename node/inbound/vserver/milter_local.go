package vserver

import (
	"context"
	"errors"
	"fmt"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

// This file shows milters the mail that programs on this host submit without SMTP, as by the sendmail command. It
// corresponds to Postfix's non_smtpd_milters.

// LocalRefusal is a milter's refusal of a message from a program on this host.
type LocalRefusal struct {
	// Temporary is true if the message should be submitted again later.
	Temporary bool
	text      string
}

// Error returns the text of the refusal.
func (r *LocalRefusal) Error() string { return r.text }

// SubmitLocal shows a message from a program on this host to the server's localMilters, as if it had come by SMTP from
// localhost, and stores it with their changes. It returns nil if the message is stored or a milter drops it, and a
// [LocalRefusal] if a milter refuses it. No client could hear of a single refused recipient, so that refuses the whole
// message, as in Postfix.
func (s *Set) SubmitLocal(ctx context.Context, sub *mail.Submission, d *draft.Draft) error {
	err := s.deps.submitLocal(ctx, sub, d)
	if errors.Is(err, errDiscarded) {
		return nil
	}
	refused, ok := errors.AsType[*denial](err)
	if !ok {
		return err
	}
	text := fmt.Sprintf("%d %s", refused.Code, refused.Message)
	if refused.milter != "" {
		text = "milter " + refused.milter + ": " + text
	}
	if refused.Code >= 500 { // The sender gets no bounce, so message tracking must show the refusal.
		e := mail.Event{
			Kind: mail.EventRefuse, Source: "MILTER", Command: "DATA", Peer: string(phrase.LocalUser) + sub.Envelope.UserID,
			Detail: clip(text) + "; the message is kept in the folder pickup/bad",
		}
		if refused.milter != "" {
			e.Setting = "localMilters[" + refused.milter + "]"
		}
		describeRefused(&e, sub.Envelope)
		s.deps.Refused(e)
	}
	return &LocalRefusal{Temporary: refused.Code < 500, text: text}
}

// submitLocal holds the dialogue with the milters and stores the message. It returns a denial for a milter's refusal,
// and errDiscarded for a message that is dropped.
func (deps *Deps) submitLocal(ctx context.Context, sub *mail.Submission, d *draft.Draft) error {
	milters := milter.NewSession(ctx, deps.Milters.Of(deps.Self), milter.Localhost(sub.By))
	defer milters.Close()
	e := sub.Envelope
	e.ID = newID()
	milters.Mail(e, d.Size(), "") // If the sender is refused, Rcpt returns that refusal again.
	var refusal *milter.Refusal
	for i := 0; refusal == nil && i < len(e.Recipients); i++ {
		refusal = milters.Rcpt(e.Recipients[i])
	}
	if refusal != nil && ctx.Err() == nil {
		return milterDenial(refusal)
	}
	removed, err := deps.runMilters(milters, sub, d, nil)
	switch {
	case errors.Is(err, errDiscarded):
		return err
	case ctx.Err() != nil: // A milter that was cut off has not failed, so its onFailure must not decide.
		return &LocalRefusal{Temporary: true, text: "the node is stopping"}
	case err != nil:
		return err
	case len(removed) == 0:
		return deps.Submitter.Submit(sub, d.Reader())
	}
	return deps.submitWithRemovalEvents(removed, sub, func() error { return deps.Submitter.Submit(sub, d.Reader()) })
}
