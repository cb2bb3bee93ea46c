package queue

import (
	"cmp"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Item is one recipient of a queued message, as filters and rules see it.
type Item struct {
	Key      ondisk.Key
	Hop      mail.Hop
	Envelope *mail.Envelope
	Target   mail.Target
	// Recipients lists all recipients of the message in this queue, as listings show them.
	Recipients []string
	Due        int64 // when the entry is due, regardless of its link; Unix ms
	Created    int64 // Unix ms; its age counts from here
	Attempts   int
	Queue      schedule.Info // has no counts if the message is still being planned
	LastErr    string        // the last error of Target, or else of the queue
	Errors     []string      // the same for each of Recipients
	Exempt     bool          // no rule may hold it

	*details
	note    *ondisk.Note // who froze it and why
	failed  int64        // when it was deferred last, Unix ms
	ruled   bool         // a rule asks, which sees the judged size and not the stored one
	require bool         // that rule is a require rule
	shared  *entryFacts  // nil unless the entry has several recipients
}

// Recipient returns the address of Target as listings show it.
func (it Item) Recipient() string { return addressOf(it.Target) }

// Action is an operation of an administrator or a rule on queue entries, such as freeze, thaw, delete or redirect.
type Action struct {
	Verb Verb
	Note ondisk.Note
	// Hold is the hold that VerbFreeze sets.
	Hold string
	// Report makes VerbDelete send a bounce with Status.
	Report bool
	Status mail.Status
	// Diverts marks a rule's VerbDelete that sends no bounce. Address gets the message in place of the recipients. If
	// Address is zero, the message is discarded.
	Diverts bool
	Address mail.Address
	// To is the new route, for VerbRedirect.
	To RouteOverride
	// Match selects recipients of the entry, and the others stay as they are. nil selects all.
	Match func(Item) bool

	// class returns the class that a recipient in a queue should have, for verbClass.
	class func(Item) mail.Class

	// byRule marks the action of a mail rule.
	byRule bool

	// ceded marks a VerbDelete of mail that another node has taken over.
	ceded bool

	// park takes charge of the entry in a queue, which stays in flight; see park.go.
	park func(queue string)

	// only chooses targets by their index in the plan; nil: all.
	only func(int) bool

	// done is called once for each entry.
	done func(Result)
}

// RouteOverride is the connector or host to which messages are redirected. The zero value restores normal routing.
type RouteOverride struct {
	Connector mail.GUID `json:"Connector"`
	Host      string    `json:"Host"` // "host:port"
	Name      string    `json:"Name"` // the display name
}

// auto reports whether w means normal routing.
func (w RouteOverride) auto() bool { return w.Connector.IsZero() && w.Host == "" }

// Result is the result of an action on one entry.
type Result struct {
	Void       bool  // the entry was gone, or the action had nothing to change
	Err        error // the entry was left unchanged
	Recipients int
	Octets     int64
	Unreported bool // the bounce was suppressed by a limit on reports
}

// Revocable implements [schedule.Action]. A manual thaw cancels a manual freeze that is still pending.
func (o *Action) Revocable() bool { return o.Verb == VerbFreeze && o.Hold == ondisk.HoldByHand }

func (o *Action) settled(res Result) {
	if o.done != nil {
		o.done(res)
	}
}

// to returns the queue to which the action moves recipients of queue k.
func (o *Action) to(k ondisk.Key) ondisk.Key {
	switch o.Verb {
	case VerbFreeze:
		if k.Hold == "" || k.Blocked() && ondisk.BlockOf(o.Hold) == "" { // an existing hold is kept, but that of a block yields
			k.Hold = o.Hold
		}
	case VerbThaw:
		k.Hold = ""
	case VerbRedirect:
		k.Via = o.To.Host
		k.Destination.Connector = o.To.Connector
		k.Part = 0
		if !o.To.Connector.IsZero() {
			k = k.PinnedTo(o.To.Connector)
		} else if k.Redirected() {
			k = k.Unpinned()
		}
		k = k.WithByRule(o.byRule && !o.To.auto())
	}
	return k
}

var errElsewhere = errors.New("mail to servers of the organisation takes the way of the map: redirect it to a host")

// refuses returns why an action cannot be applied to a queue, or nil. An administrator cannot redirect mail to where it would only
// wait. A rule can, because its mail must not take the usual route.
func (c *Config) refuses(o *Action, k ondisk.Key) error {
	if o.Verb == VerbThaw && k.Blocked() {
		return fmt.Errorf("its client is blocked: `postroadctl %s` releases it", schedule.UnblockCommand(ondisk.BlockOf(k.Hold)))
	}
	if o.Verb == VerbRedirect && o.To.Host != "" && !o.byRule {
		if hop := c.Router.Via(o.To.Host, k.Class); hop.Kind == mail.HopUnreachable {
			return errors.New(hop.Reason)
		}
	}
	if o.Verb != VerbRedirect || o.To.Connector.IsZero() {
		return nil
	}
	if k.Destination.Place != mail.PlaceForeign {
		return errElsewhere
	}
	to := o.to(k)
	hop := c.Router.Hop(to.Destination, to.Class, to.Visited)
	if hop.Connector == o.To.Connector || hop.Travel == o.To.Connector || o.byRule && hop.Redirected {
		return nil
	}
	why := "its address spaces or restrictions exclude the message, or it is out of reach"
	if hop.Kind == mail.HopFail || hop.Kind == mail.HopUnreachable || hop.Rules != "" { // any other Reason describes only another route
		why = cmp.Or(hop.Reason, hop.Name)
	}
	return fmt.Errorf("connector %s does not take mail for %s from here: %s", o.To.Name, k.Destination.Domain, why)
}

// idle reports whether the action would change nothing in a queue.
func (o *Action) idle(k ondisk.Key) bool {
	if o.Verb == verbClass {
		return false // it depends on each message
	}
	return o.Verb != VerbDelete && o.to(k).Name() == k.Name()
}

// opened is the entry of an action, freshly read from disk. msg is shared with its other entries, and must not be changed.
type opened struct {
	key     ondisk.Key
	class   mail.Class // the result of Action.class
	exit    string     // see [mail.Hop]
	msg     *message
	ref     schedule.Ref
	tag     ondisk.Tag
	mine    []int // indexes of the targets that the action selects
	others  []int
	targets []mail.Target // the targets that mine names
}

// perform carries out an EffectAction.
func (se *settler) perform(e schedule.Effect) {
	o := e.Action.(*Action)
	w, err := se.open(e, o)
	switch {
	case errors.Is(err, spool.ErrNotFound):
		se.dispatcher.do(func(now int64) { se.dispatcher.sched.Gone(e.Queue, e.Ref.ID, now) })
		o.settled(Result{Void: true})
		return
	case err != nil:
		se.quarantine.unreadable([]schedule.Taken{{Queue: e.Queue, Ref: e.Ref}}, nil, err)
		o.settled(Result{Err: err})
		return
	case o.Verb == verbPark:
		o.park(e.Queue)
		o.settled(Result{})
		return
	case len(w.mine) == 0 || o.idle(w.key):
		se.unchanged(e.Queue, w.ref)
		o.settled(Result{Void: true})
		return
	}
	if err = se.c.refuses(o, w.key); err != nil {
		se.unchanged(e.Queue, w.ref)
		o.settled(Result{Err: err})
		return
	}
	var s *settled
	if o.Verb == VerbDelete {
		s, err = se.deleted(e.Queue, w, o)
	} else if s = se.redirected(e.Queue, w, o); s == nil {
		o.settled(Result{Err: ondisk.ErrName})
		return
	}
	if err != nil {
		se.log.Error("report_not_written", zap.Stringer("id", e.Ref.ID), zap.Error(err))
		se.unchanged(e.Queue, w.ref)
		o.settled(Result{Err: fmt.Errorf("the report to the sender cannot be written: %w", err)})
		return
	}
	s.commit.Notes = se.c.actionNotes(w.msg.env, o, w.targets)
	recipients, octets := len(w.mine), w.msg.env.Size // a result that waits for its round must not keep w in memory
	s.done = func(err error) {
		o.settled(Result{Err: err, Recipients: recipients, Octets: octets, Unreported: s.unreported})
	}
	if o.bounces() {
		se.bounceDeleted(s, w, o)
	} else {
		se.committer.submit([]*settled{s})
	}
}

// bounces reports whether the action returns mail to its sender.
func (o *Action) bounces() bool { return o.Verb == VerbDelete && o.Report && !o.Diverts }

// bounceDeleted commits a deletion with its bounce, which the entries of a message share.
func (se *settler) bounceDeleted(s *settled, w *opened, o *Action) {
	res := &reportable{settled: s, suspect: w.msg.env.Quarantine}
	if suspect(w.tag.Note) {
		res.suspect = w.tag.Note.Reason
	}
	outcome := mail.Delete(o.Status, deletedText(o))
	outcome.Exit = w.exit
	for _, t := range w.targets {
		res.add(t, outcome)
	}
	if w.ref.Multi {
		se.dispatcher.collectResult(schedule.RoundDeletion, res)
		return
	}
	se.reportRound(&round{roundKey: roundKey{w.ref.ID, schedule.RoundDeletion}, entries: []schedule.Taken{s.taken()}, results: []*reportable{res}})
}

// movesTo reports whether a recipient that should have a class moves now. The first misplaced recipient chooses the new queue.
func (w *opened) movesTo(class mail.Class) bool {
	if len(w.mine) == 0 {
		w.class = class
	}
	return class != w.key.Class && class == w.class
}

// unchanged puts back an entry that an action did not change.
func (se *settler) unchanged(queue string, ref schedule.Ref) {
	se.dispatcher.do(func(now int64) {
		se.dispatcher.sched.Requeued(queue, ref, "", now)
	})
}

// open reads the entry of an action. The entry is in flight, so nothing else changes it meanwhile. Only the envelope and the
// plan may come from the cache: they are written once, and all that an action or an attempt changes is in entries and outcomes.
func (se *settler) open(e schedule.Effect, o *Action) (*opened, error) {
	key, err := ondisk.ParseName(e.Queue)
	if err != nil {
		return nil, err
	}
	w := &opened{key: key, exit: e.Hop.Exit}
	id := spool.ID(e.Ref.ID)
	entry, err := se.c.Store.LoadEntry(id, e.Queue)
	if err != nil {
		return nil, err
	}
	if w.tag, err = ondisk.DecodeTag(entry.Tag, true); err != nil {
		return nil, err
	}
	if w.msg, err = se.load(e.Ref.ID); err != nil {
		return nil, err
	}
	w.ref = schedule.RefOf(e.Ref.ID, entry.Due, w.tag, entry.Tag)
	w.ref.Client, w.ref.Size = quota.ClientOf(w.msg.env), w.msg.env.Size // without it, a limited queue would be read again from this entry on
	se.dispatcher.do(func(int64) { se.dispatcher.sched.Learn(e.Queue, w.ref) })
	all, err := targetsOf(w.ref, len(w.msg.targets))
	if err != nil {
		return nil, err
	}
	var outcomes []spool.OutcomeRecord
	if o.Match != nil {
		if outcomes, err = se.c.Store.LoadOutcomes(id, all); err != nil {
			return nil, err
		}
	}
	it := itemOf(w.key, e.Hop, w.msg, w.ref, w.tag.Note)
	it.setRecipients(shown(w.msg, all), lastErrors(outcomes, all))
	it.details = &details{c: se.c, id: e.Ref.ID}
	for n, i := range all {
		it.Target = w.msg.targets[i]
		it.LastErr = it.Errors[n]
		selected := (o.only == nil || o.only(i)) && (o.Match == nil || o.Match(it))
		if selected && (o.class == nil || w.movesTo(o.class(it))) {
			w.mine = append(w.mine, i)
			w.targets = append(w.targets, it.Target)
		} else {
			w.others = append(w.others, i)
		}
	}
	return w, it.details.err
}

// shown returns the addresses of the targets as listings show them.
func shown(m *message, targets []int) []string {
	all := make([]string, len(targets))
	for n, i := range targets {
		all[n] = addressOf(m.targets[i])
	}
	return all
}

// parted limits a tag to the given targets, if the action splits the entry.
func (w *opened) parted(t ondisk.Tag, targets []int) ondisk.Tag {
	if len(w.others) > 0 {
		t.Multi, t.Targets = true, targets
	}
	return t
}

// redirected prepares the result of an action that moves recipients to another queue. It returns nil if the entry had to be quarantined.
func (se *settler) redirected(queue string, w *opened, o *Action) *settled {
	t := w.parted(w.tag, w.mine)
	kind := mail.EventRedirect
	detail := "to " + o.To.Name
	to := o.to(w.key)
	var block *ClientBlock
	switch o.Verb {
	case VerbFreeze:
		note := o.Note
		if w.key.Blocked() {
			t = withoutHold(t, note.At)
		}
		t.Note = &note
		kind = mail.EventFreeze
		detail = ""
	case VerbThaw:
		t.Released, t.Excused = waived(t)
		t = withoutHold(t, o.Note.At)
		t.Exempt = true
		block = se.reblock(&to, &t, w.msg.env)
		kind = mail.EventThaw
		detail = ""
	}
	if o.class != nil {
		to.Class = w.class
		to.Part = 0
	}
	due := w.ref.Due
	rematched := to.Class.Sender != w.key.Class.Sender || to.Class.Rules != w.key.Class.Rules
	if (o.Verb == VerbRedirect || rematched) && t.Failed != 0 {
		due = se.c.now() // the old host deferred it, so the new one is tried at once
		t.Failed = 0
	}
	s := se.move(queue, w.ref, to, t, due)
	if s == nil {
		return nil
	}
	if o.Verb == VerbThaw || rematched || o.Verb == VerbRedirect && o.To.auto() {
		se.ruleSet.applyTo(s)
	}
	if len(w.others) > 0 {
		left := w.parted(w.tag, w.others)
		rest := schedule.RefOf(w.ref.ID, w.ref.Due, left, left.Encode())
		s.rest = &rest
		s.commit.Also = []spool.Entry{{Queue: queue, Due: rest.Due, Tag: rest.Tag}}
	}
	if o.class == nil {
		s.events = []mail.Event{se.actionEvent(w, o, kind, detail)}
	} else if to.Class.Rules != w.key.Class.Rules {
		hop := se.c.hop(to)
		e := se.actionEvent(w, o, mail.EventRoute, join("the require rules have changed", hop.Reason))
		e.Source, e.Peer, e.Connector, e.Table = "ROUTING", hop.Name, hop.ConnectorName, hop.TableVersion
		s.events = []mail.Event{e}
	}
	if block != nil {
		s.events = append(s.events, block.event(se.c, w.msg.env, shown(w.msg, w.mine)))
	}
	return s
}

// withoutHold ends a hold. The time that the message was held does not count for its age.
func withoutHold(t ondisk.Tag, now int64) ondisk.Tag {
	if t.Note != nil {
		t.Created += max(now-t.Note.At, 0)
	}
	t.Note, t.Unfiltered = nil, false
	return t
}

// deleted prepares the result of deleting the selected recipients.
func (se *settler) deleted(queue string, w *opened, o *Action) (*settled, error) {
	s := &settled{ref: w.ref, commit: spool.Settlement{ID: spool.ID(w.ref.ID), Queue: queue, Due: w.ref.Due}}
	if len(w.others) > 0 {
		s.requeue(w.parted(w.tag, w.others), w.ref.Due)
	}
	if o.ceded {
		s.commit.Ends = post(nil, spool.Ceded, len(w.mine))
		return s, nil
	}
	if o.Diverts {
		return se.diverted(s, w, o)
	}
	line := spool.Deleted
	if o.Report {
		line = spool.Returned
	}
	s.commit.Ends = post(nil, line, len(w.mine))
	e := se.actionEvent(w, o, mail.EventFail, "deleted")
	e.Status = o.Status.String()
	if !o.Report {
		e.Detail += ", no report"
	}
	s.events = []mail.Event{e}
	return s, nil
}

// actionEvent returns the tracking event for an action on an entry.
func (se *settler) actionEvent(w *opened, o *Action, kind mail.EventKind, detail string) mail.Event {
	e := eventOf(w.msg.env, kind, "ADMIN", se.c.Now())
	for _, t := range w.targets {
		e.Recipients = append(e.Recipients, addressOf(t))
	}
	if rule := ondisk.RuleOf(o.Hold); rule != "" && o.Verb == VerbFreeze && o.Note.By == "" {
		detail = "rule " + rule
	} else if name := ondisk.BlockOf(o.Hold); name != "" {
		detail = blockDetail(name)
	}
	e.Detail = o.words(detail)
	return e
}

// words appends the action's author and reason to the detail of a tracking event.
func (o *Action) words(detail string) string {
	if o.Note.By != "" {
		detail = join(detail, "by "+o.Note.By)
	}
	return join(detail, o.Note.Reason)
}

// deletedText returns the reason that the bounce gives.
func deletedText(o *Action) string {
	if o.Note.Reason == "" {
		return "deleted by an administrator"
	}
	return "deleted by an administrator: " + o.Note.Reason
}

func join(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

// Verb is the kind of an Action.
type Verb uint8

// Values of Verb. The numbers are stored on disk with pending actions, so they must not change.
const (
	VerbFreeze   Verb = 1
	VerbThaw     Verb = 2
	VerbDelete   Verb = 3
	VerbRedirect Verb = 4
	VerbRetry    Verb = 5 // applies to whole queues, never to an entry

	verbClass Verb = 6 // changes the class; see size_class.go and sender_class.go

	VerbResend Verb = 7 // applies to failed mail, which is in no queue

	verbPark Verb = 8 // changes nothing; see park.go
)

// String returns the name of the command.
func (v Verb) String() string {
	names := [...]string{"", "freeze", "thaw", "delete", "redirect", "retry", VerbResend: "resend"}
	if int(v) < len(names) && v != verbClass {
		return names[v]
	}
	return fmt.Sprint(uint8(v))
}
