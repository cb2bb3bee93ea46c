package queue

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/journey"
	"github.com/postroad/postroad/node/queue/schedule"
)

// events returns the tracking events for the outcomes of an entry.
func events(d *delivery, p part, outcomes []mail.Outcome, hop mail.Hop) []mail.Event {
	var list []mail.Event
	var sent *mail.Sent
	for i := p.from; i < p.to; i++ {
		o := outcomes[i]
		step := journey.StepOfAttempt(o, hop)
		if step == journey.NoStep || o.Quarantine { // the quarantine has an event of its own
			continue
		}
		kind := step.Kind()
		peer := o.Remote
		switch {
		case peer == "":
			peer = hop.Name
		case hop.Kind == mail.HopNode:
			peer = hop.Name + " " + peer // operators know a node by its name, not by its address
		}
		if p.Held.Why != "" && o.Result == mail.Deferred && o.Status == schedule.StatusHeld {
			o.Text += " (deferred, because " + p.Held.Why + ")"
		}
		if p.Remark != "" && o.Result == mail.Deferred {
			o.Text += " (" + p.Remark + ")"
		}
		if kind == mail.EventSend && (schedule.FailsOver(&hop) || !hop.RefusedFrom.IsZero()) {
			o.Text += " (" + hop.Reason + ")"
		}
		status := o.Status.String()
		// Consecutive recipients with the same outcome share an event.
		if len(list) > 0 {
			last := &list[len(list)-1]
			sameConnection := last.Peer == peer && last.TLS == o.TLS
			if sameConnection && last.Kind == kind && last.Status == status && last.Detail == o.Text {
				last.Recipients = append(last.Recipients, addressOf(d.Targets[i]))
				continue
			}
		}
		e := eventOf(d.Envelope, kind, "QUEUE", o.At)
		e.Recipients = []string{addressOf(d.Targets[i])}
		e.Peer = peer
		e.TLS = o.TLS
		e.Connector = hop.ConnectorName
		e.Status = status
		e.Detail = o.Text
		e.Table = hop.TableVersion
		e.Delays = d.delays()
		e.Tally.Passage = d.Envelope.Passage(hop.Path(), &o)
		if step == journey.HandedOver {
			e.NextNode = journey.NextNode(o, hop)
		}
		e.Tally.Counts = counts(d.Envelope, p, hop)
		e.Tally.LaterHost = o.Backup != mail.NoBackup
		if schedule.ToBackup(&hop) {
			e.Tally.InPlaceOf = hop.Around
		}
		if sent == nil && o.Result == mail.Delivered && leaves(hop) {
			sent = &mail.Sent{Destination: d.Targets[i].Destination, Entered: len(d.Envelope.Visited) <= 1}
			e.Sent = sent
		}
		list = append(list, e)
	}
	return list
}

// delays splits the time from the message's arrival to the end of the attempt. It is empty if nothing was sent by SMTP or LMTP.
func (d *delivery) delays() mail.Delays {
	t := &d.transfer
	if t.Began.IsZero() {
		return ""
	}
	// A further connection may have been opened before the first command, or between two hosts.
	connecting := d.connecting + t.Reconnecting
	sending := max(t.Sent.Sub(t.Began)-t.Reconnecting, 0)
	if !t.Split {
		sending = t.Sent.Sub(t.Began)
	}
	return mail.NewDelays(t.Sent.Sub(d.Envelope.Received)-connecting-sending, connecting, sending, t.Answered.Sub(t.Sent))
}

// resolved returns the recipients for the RESOLVE event of a plan, or nil if it needs none. A crash can lose the later events of a
// plan. Without a list of all recipients ahead of them, a recipient whose event is lost could not be told from an alias. The list is
// not needed if RECEIVE has the same addresses, or if the plan has only one ROUTE or FAIL event for one recipient.
func (p *Plan) resolved(env *mail.Envelope) []string {
	single := len(p.Targets)+len(p.Failed) <= 1 && len(p.diverted)+len(p.Copies) == 0
	if single || p.keepsRecipients(env) {
		return nil
	}
	var all []string
	for _, t := range p.Targets {
		all = append(all, addressOf(t))
	}
	for _, f := range p.Failed {
		all = append(all, addressOf(f.Target))
	}
	for _, list := range p.Copies {
		for _, r := range list.Recipients {
			all = append(all, r.Address.String())
		}
	}
	slices.Sort(all)
	return slices.Compact(all) // a target that a rule has failed is in both lists
}

// keepsRecipients reports whether a plan has the addresses of the envelope, and no others.
func (p *Plan) keepsRecipients(env *mail.Envelope) bool {
	changed := func(t mail.Target) bool {
		return t.Foreign != "" || t.Recipient >= len(env.Recipients) || t.Address != env.Recipients[t.Recipient].Address
	}
	failedChanged := func(f Failure) bool { return changed(f.Target) }
	return len(p.Events) == 0 && !slices.ContainsFunc(p.Targets, changed) && !slices.ContainsFunc(p.Failed, failedChanged)
}

// counts returns the statistics in which the outcomes of an attempt count. A message that was taken over has lost its number
// of attempts, so its deferral may have been counted already.
func counts(env *mail.Envelope, p part, hop mail.Hop) (c mail.Counts) {
	if leaves(hop) {
		c |= mail.CountsConnector
	}
	if hop.Kind == mail.HopNode || hop.Options.Joins {
		return c
	}
	if p.ref.Attempts == 0 && !env.TakenOver {
		c |= mail.CountsDeferral
	}
	return c | mail.CountsOut
}

// leaves reports whether a hop leads out of the routing group, with or without a connector.
func leaves(h mail.Hop) bool {
	return !h.Connector.IsZero() || h.Kind == mail.HopSmartHost || h.Kind == mail.HopMX
}

func eventOf(env *mail.Envelope, kind mail.EventKind, source string, at time.Time) mail.Event {
	return mail.Event{
		At: at, Kind: kind, Source: source, ID: env.ID, Origin: env.Origin, MessageID: env.MessageID,
		Sender: env.From.String(), Size: env.Size, Tally: env.Tally(0),
	}
}

func addressOf(t mail.Target) string {
	if t.Foreign != "" {
		return t.Foreign
	}
	return t.Address.String()
}
