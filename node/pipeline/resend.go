package pipeline

import (
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/badmail"
	"github.com/postroad/postroad/node/outbound/failed"
)

func (p *Pipeline) failedLimits() failed.Limits {
	return failed.LimitsOf(p.Catalog.Config(), p.Self.Name, p.Data, p.DiskReserve())
}

// badmailRoom leaves the same space to new mail as failed mail does.
func (p *Pipeline) badmailRoom() badmail.Room {
	limits := p.failedLimits()
	if limits.FewInodes {
		return badmail.Room{}
	}
	return badmail.Room{Spare: limits.Spare, Floor: limits.Floor}
}

// keepFailed keeps a message for [Pipeline.Resend]. Our own reports are never sent again.
func (p *Pipeline) keepFailed(env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content, suppressed bool) (bool, error) {
	if env.System || !p.Catalog.Config().FailedMail().Keep {
		return false, nil
	}
	m := &failed.Message{Envelope: env, Targets: targets, Outcomes: outcomes, BounceSuppressed: suppressed, Spam: mail.RefusedAsSpam(outcomes)}
	m = m.Only(func(i int) bool { return !outcomes[i].Deleted })
	if len(m.Targets) == 0 {
		return false, nil
	}
	kept, err := p.Failed.Keep(m, content)
	return kept && len(m.Targets) == len(targets), err
}

// Resend accepts a new message for the recipients of a failed one. why goes into tracking.
func (p *Pipeline) Resend(m *failed.Message, why string) error {
	old := m.Envelope
	e, content, remark, err := m.Renew(p.Catalog.Config(), p.Self.Name, vserver.Rewritable)
	if err != nil {
		return err
	}
	in, err := p.submit.Copy(e, content)
	if err != nil {
		return err
	}
	if err := p.Copies.Store().Accept(in); err != nil {
		in.Body.Discard()
		return err
	}
	event := mail.Event{
		At: e.Received, Kind: mail.EventRedirect, Source: mail.SourceResend, ID: old.ID, Origin: old.Origin, MessageID: old.MessageID,
		Sender: old.From.String(), Recipients: m.Recipients(), Size: old.Size, Linked: e.ID, Detail: "sent again as " + e.ID.String() + " " + why,
		Tally: old.Tally(0),
	}
	p.events.record(event)
	event.Kind = mail.EventReceive
	event.ID = e.ID
	event.Linked = old.ID
	event.Detail = "failed message " + old.ID.String() + " sent again " + why + remark
	event.Sender = e.From.String()
	event.Recipients = addresses(e.Recipients)
	event.Size = e.Size
	p.events.record(event)
	p.Queues.Enqueue(e.ID, e)
	return nil
}
