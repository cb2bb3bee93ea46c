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

// LocalRefusal is a milter's refusal of a message from a program on this host.
type LocalRefusal struct {
	Temporary bool
	text      string
}

func (r *LocalRefusal) Error() string { return r.text }

// SubmitLocal shows a message from a program on this host to the server's localMilters, as if it had come by
// SMTP from localhost, and submits what they leave of it. No client could hear of a single refused recipient,
// so that refuses the whole message, as in Postfix.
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
	if refused.Code >= 500 { // no bounce tells the sender, so a search for the message must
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
	return &LocalRefusal{refused.Code < 500, text}
}

func (deps *Deps) submitLocal(ctx context.Context, sub *mail.Submission, d *draft.Draft) error {
	milters := milter.NewSession(ctx, deps.Milters.Of(deps.Self), milter.Localhost(sub.By))
	defer milters.Close()
	e := sub.Envelope
	e.ID = newID()
	milters.Mail(e, d.Size(), "") // Rcpt repeats a refusal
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
		return &LocalRefusal{true, "the node is stopping"}
	case err != nil:
		return err
	case len(removed) == 0:
		return deps.Submitter.Submit(sub, d.Reader())
	}
	return deps.submitWithRemovalEvents(removed, sub, func() error { return deps.Submitter.Submit(sub, d.Reader()) })
}
