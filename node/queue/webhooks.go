package queue

import (
	"cmp"
	"context"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/journey"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Webhooks turns delivery events into notes of the spool, which the runner writes in the batch of the change that they describe.
type Webhooks interface {
	// Active reports whether there is any webhook. It must be fast.
	Active() bool
	// Wants reports whether any webhook subscribes to a type of events. It must be fast.
	Wants(mail.DeliveryEventType) bool
	// Notes returns a note for each webhook that selects the event by its record.
	Notes(mail.DeliveryEvent, filter.Record) []spool.Note
	// Written is called with notes that are in the spool. It must not block.
	Written([]spool.Note)
	// Write stores notes that belong to no change of the spool.
	Write([]spool.Note) error
}

// heard reports whether a message gives delivery events. The transport's own mail, such as bounces and probes, gives none.
func (c *Config) heard(env *mail.Envelope) bool {
	return c.Webhooks != nil && !env.System && c.Webhooks.Active()
}

func (c *Config) written(notes []spool.Note) {
	if len(notes) > 0 {
		c.Webhooks.Written(notes)
	}
}

// notes returns the notes for one event of some targets. The caller has asked heard.
func (c *Config) notes(typ mail.DeliveryEventType, env *mail.Envelope, o mail.Outcome, round int64, targets ...mail.Target) (notes []spool.Note) {
	if !c.Webhooks.Wants(typ) {
		return nil
	}
	if o.At.IsZero() {
		o.At = c.Now()
	}
	for _, t := range targets {
		e := mail.DeliveryEvent{Type: typ, Envelope: env, Recipient: addressOf(t), Outcome: o, Round: round}
		r := &itemRecord{Item: &Item{Envelope: env, details: &details{c: c}}, to: []string{e.Recipient}, queue: QueueRecord{Queue: &schedule.Info{}, Destination: noName}}
		if _, original, err := mail.ParseOriginal(t.Original); err == nil && original != e.Recipient {
			e.Original = original
			r.to = append(r.to, original)
		}
		notes = append(notes, c.Webhooks.Notes(e, r)...)
	}
	return notes
}

func noName(schedule.Info) string { return "" }

// outcomeNotes returns the notes for the outcomes of an entry. A hand-over to another node gives none, because that node goes on.
func (c *Config) outcomeNotes(d *delivery, p part, outcomes []mail.Outcome, hop mail.Hop) (notes []spool.Note) {
	if !c.heard(d.Envelope) {
		return nil
	}
	for i := p.from; i < p.to; i++ {
		if typ := journey.StepOfAttempt(outcomes[i], hop).Webhook(); typ != "" {
			notes = append(notes, c.notes(typ, d.Envelope, outcomes[i], int64(p.ref.Attempts)+1, d.Targets[i])...)
		}
	}
	return notes
}

// acceptedNotes returns the notes for a message that has entered the organisation at this node. They are written with its plan,
// which a crash repeats. Notes in the batch of the acceptance could be sent before a missing second copy withdraws the message.
// A keeper that inherits a plan cannot repeat them, because its recipients are no longer those that the client gave.
func (c *Config) acceptedNotes(env *mail.Envelope) []spool.Note {
	first := !env.Derived && !env.Inherited.HasPlan()
	if !first || env.Arrival() == 0 || !c.Webhooks.Wants(mail.DeliveryAccepted) {
		return nil
	}
	return c.notes(mail.DeliveryAccepted, env, mail.Outcome{At: env.Created}, 0, unresolved(env.Recipients)...)
}

// unresolved returns recipients as targets without a destination.
func unresolved(recipients []mail.Recipient) []mail.Target {
	targets := make([]mail.Target, len(recipients))
	for i, r := range recipients {
		targets[i] = mail.Target{Address: r.Address, Original: r.Original, Recipient: i, Notify: r.Notify}
	}
	return targets
}

// planNotes returns the notes for a plan: the acceptance, and the recipients that fail, are discarded or are held at once.
func (c *Config) planNotes(env *mail.Envelope, p *Plan, targets []mail.Target, groups []group) []spool.Note {
	if !c.heard(env) {
		return nil
	}
	notes := c.acceptedNotes(env)
	for _, f := range p.Failed {
		notes = append(notes, c.notes(mail.DeliveryBounced, env, f.Outcome, 0, f.Target)...)
	}
	for _, d := range p.diverted {
		notes = append(notes, c.actionNotes(env, d.action, d.targets)...)
	}
	for _, g := range groups {
		if g.key.Hold == "" || g.part != nil && g.part.Hold != "" { // the owner has told of a hold from before a takeover
			continue
		}
		why := env.Quarantine
		if g.block != nil {
			why = blockedText
		} else if g.rule != nil {
			why = "held by rule " + g.rule.Name
		}
		for _, i := range g.targets {
			notes = append(notes, c.notes(mail.DeliveryHeld, env, mail.Outcome{Text: why}, 0, targets[i])...)
		}
	}
	return notes
}

// actionNotes returns the notes for an action that ends or holds targets. Mail that is redirected goes on, and gives none.
func (c *Config) actionNotes(env *mail.Envelope, o *Action, targets []mail.Target) []spool.Note {
	switch {
	case !c.heard(env) || o.ceded:
		return nil
	case o.Diverts && !o.Address.IsZero():
		return nil
	case o.Diverts:
		return c.notes(mail.DeliveryBounced, env, mail.Delete(mail.StatusNoPermission, "discarded by a rule"), 0, targets...)
	case o.Verb == VerbDelete:
		return c.notes(mail.DeliveryBounced, env, mail.Delete(o.Status, deletedText(o)), 0, targets...)
	case o.Verb != VerbFreeze:
		return nil
	}
	why := "frozen by an administrator"
	if rule := ondisk.RuleOf(o.Hold); rule != "" {
		why = "held by rule " + rule
	} else if ondisk.BlockOf(o.Hold) != "" {
		why = blockedText
	}
	return c.notes(mail.DeliveryHeld, env, mail.Outcome{Text: why}, o.Note.At, targets...)
}

// DiscardNotes returns the notes for recipients that a client is told are accepted, and that a filter has discarded on arrival.
func (r *Runner) DiscardNotes(env *mail.Envelope, to []mail.Recipient, why string) []spool.Note {
	if !r.c.heard(env) {
		return nil
	}
	notes := r.c.notes(mail.DeliveryBounced, env, mail.Delete(mail.StatusNoPermission, why), 0, unresolved(to)...)
	if env.Arrival() != 0 {
		notes = append(notes, r.c.notes(mail.DeliveryAccepted, env, mail.Outcome{}, 0, unresolved(to)...)...)
	}
	return notes
}

// Mail that waits behind a host that does not answer, for a route or in a frozen queue has no attempt, and so no outcome.
// NoteWaiting looks for such mail instead.

const (
	// waitsAfter is how long such mail waits before it is reported.
	waitsAfter = 10 * time.Second
	// waitingPage is the number of entries whose notes share a batch.
	waitingPage = 256
)

// waitingQueue is a queue that stands still for one kind of reason.
type waitingQueue struct {
	name string
	typ  mail.DeliveryEventType
}

// NoteWaiting tells webhooks of the mail that has begun to wait since the last call. After a restart it repeats its events, with the
// same IDs. Only one goroutine may call it.
func (r *Runner) NoteWaiting(ctx context.Context) (err error) {
	var queues []schedule.Info
	r.dispatcher.do(func(now int64) { queues = r.dispatcher.sched.List(now) })
	reached := map[waitingQueue]spool.Position{}
	for _, q := range queues {
		if q.Messages == 0 && !q.More {
			continue
		}
		// A position lasts as long as its queue has mail, because a queue does not stand still while its link tries to connect.
		for _, w := range []waitingQueue{{q.Name, mail.DeliveryDeferred}, {q.Name, mail.DeliveryHeld}} {
			if at, ok := r.noted[w]; ok {
				reached[w] = at
			}
		}
		if typ, o := standstill(q); typ != "" {
			w := waitingQueue{q.Name, typ}
			at, failed := r.noteQueue(ctx, w, reached[w], o)
			reached[w] = at
			err = cmp.Or(err, failed)
		}
	}
	r.noted = reached
	return err
}

// standstill returns the event for the mail of a queue that cannot move. The type is empty for any other queue.
func standstill(q schedule.Info) (mail.DeliveryEventType, mail.Outcome) {
	switch key, err := ondisk.ParseName(q.Name); {
	case err != nil || key.Held || key.Hold != "":
	case q.State == schedule.Frozen:
		return mail.DeliveryHeld, mail.Outcome{Text: "its queue is frozen"}
	case q.WaitsFor(schedule.WaitRoute):
		return mail.DeliveryDeferred, mail.Defer(mail.Status{Class: 4, Subject: 4, Detail: 4}, "waiting for "+q.WaitingFor)
	case q.Alarm != nil && q.State != schedule.Active:
		return mail.DeliveryDeferred, mail.Defer(schedule.StatusHeld, q.Alarm.Text)
	case q.State == schedule.Retry && q.LastError != "":
		return mail.DeliveryDeferred, mail.Defer(mail.StatusNoAnswer, q.LastError)
	}
	return "", mail.Outcome{}
}

// noteQueue writes the notes for the entries of a queue behind a position, and returns how far it has come.
func (r *Runner) noteQueue(ctx context.Context, w waitingQueue, at spool.Position, o mail.Outcome) (spool.Position, error) {
	until := r.c.Now().Add(-waitsAfter).UnixMilli()
	for more := true; more && ctx.Err() == nil; {
		entries, err := r.c.Store.Entries(w.name, at, waitingPage)
		if err != nil {
			return at, err
		}
		var notes []spool.Note
		next := at
		more = len(entries) == waitingPage
		for _, e := range entries {
			if e.Due > until {
				more = false
				break
			}
			next = spool.Position{Due: e.Due, ID: e.ID}
			notes = append(notes, r.waitingNotes(w.typ, e, o)...)
		}
		if err := r.c.Webhooks.Write(notes); err != nil {
			return at, err
		}
		at = next
	}
	return at, nil
}

// waitingNotes returns nothing for a message that has left or cannot be read, or whose attempt has given the event already.
func (r *Runner) waitingNotes(typ mail.DeliveryEventType, e spool.QueueEntry, o mail.Outcome) (notes []spool.Note) {
	if t, err := ondisk.DecodeTag(e.Tag, true); err != nil || typ == mail.DeliveryDeferred && t.Attempts > 0 {
		return nil
	}
	m, err := r.settler.load(mail.ID(e.ID))
	if err != nil || !r.c.heard(m.env) {
		return nil
	}
	indexes, _ := targetsOf(schedule.Ref{Tag: e.Tag}, len(m.targets))
	for _, i := range indexes {
		notes = append(notes, r.c.notes(typ, m.env, o, mail.RoundWaiting, m.targets[i])...)
	}
	return notes
}
