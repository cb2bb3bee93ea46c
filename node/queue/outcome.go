package queue

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// settler turns delivery outcomes, expirations and actions into results for the committer. It has no state.
type settler struct {
	c             *Config
	log           *zap.Logger
	cache         *cache
	dispatcher    *dispatcher
	controlRecord *controlRecord
	quarantine    *quarantine
	committer     *committer
	ruleSet       *ruleSet
}

// finish turns the outcomes of a transaction into results to be written.
func (se *settler) finish(d *delivery, outcomes []mail.Outcome, f *connection) {
	if se.quarantine.contentDamaged(d, outcomes) {
		return
	}
	now := se.c.Now()
	for i := range outcomes {
		if outcomes[i].At.IsZero() {
			outcomes[i].At = now
		}
		outcomes[i].Connector, outcomes[i].Exit = f.hop.ConnectorName, f.hop.Exit
		outcomes[i].Via = cmp.Or(outcomes[i].Via, f.hop.Kind)
	}
	se.decideFates(d, outcomes, f)
	if len(d.parts) == 0 {
		return
	}
	d.pickSuspects(outcomes)
	d.markOverflow(outcomes)
	if slices.ContainsFunc(outcomes, func(o mail.Outcome) bool { return o.Result == mail.Deferred }) {
		se.giveUp(d, outcomes, se.dispatcher.retryPolicy(f.hop).Of(d.Envelope.Priority, schedule.IsLocal(f.hop)))
	}
	if d.sharesBounce(outcomes) {
		se.placeFailures(d, outcomes)
	}
	d.owesReceipt = d.sharesReceipt(outcomes, f.hop)
	reports, err := se.report(d, outcomes, f.hop)
	if err != nil && se.quarantine.contentDamaged(d, outcomes) {
		return
	}
	if err = se.controlRecord.countCrash(d.Envelope.ID, err); errors.Is(err, errCrashed) && !reached(outcomes) {
		se.quarantine.unreadable(d.taken(), d.Envelope, err)
		return
	}
	if err != nil {
		// A recipient must not fail without a bounce, so the failures become deferrals.
		se.log.Error("report_not_written", zap.Stringer("id", d.Envelope.ID), zap.Error(err))
		d.postpone(outcomes, err)
	}
	batch := se.settlements(d, outcomes, f.hop, now)
	if len(batch) == 0 {
		discard(reports)
		return
	}
	batch[0].commit.Reports = reports
	se.committer.submit(batch)
}

// settlements returns the results of a transaction that are written at once. The first is to carry the reports.
func (se *settler) settlements(d *delivery, outcomes []mail.Outcome, hop mail.Hop, now time.Time) (batch []*settled) {
	for _, p := range d.parts {
		settle := se.settlement
		if p.failedIn != nil {
			settle = se.collectFailures
		}
		s := settle(d, p, outcomes, hop, now)
		if s == nil {
			continue
		}
		batch = append(batch, s)
		if p.failedIn == nil && slices.ContainsFunc(outcomes[p.from:p.to], bounces) {
			s.reportIn = batch[0]
		}
	}
	return batch
}

// reached reports whether any recipient was delivered.
func reached(outcomes []mail.Outcome) bool {
	return slices.ContainsFunc(outcomes, func(o mail.Outcome) bool { return o.Result == mail.Delivered })
}

// decideFates tells the scheduler how a transaction has ended. Only the entries whose results must be written stay in d.parts.
func (se *settler) decideFates(d *delivery, outcomes []mail.Outcome, f *connection) {
	a := schedule.Attempt{Serial: d.serial, Envelope: d.Envelope, Targets: d.Targets, Outcomes: outcomes, Transfer: &d.transfer}
	for _, p := range d.parts {
		a.Parts = append(a.Parts, schedule.Part{Queue: p.queue, Ref: p.ref, From: p.from, To: p.to, Unfinished: len(p.later) > 0})
	}
	var fates []schedule.Fate
	se.dispatcher.do(func(now int64) { fates = se.dispatcher.sched.Finished(f.id, &a, now) })
	for n, fate := range fates {
		d.parts[n].Fate = fate
		if o := fate.LeavesHost; o != nil {
			se.log.Info("trying_next_host", zap.Stringer("id", d.Envelope.ID), zap.String("next_hop", f.hop.Name),
				zap.String("remote", o.Remote), zap.String("reason", o.Text))
		}
		for _, i := range fate.BackupRefused {
			se.c.spares.refused(f.hop, d.Envelope, &outcomes[i], se.log)
		}
	}
	if (schedule.ToBackup(&f.hop) || outcomes[0].Backup != mail.NoBackup) && reached(outcomes) {
		se.c.spares.took(f.hop, outcomes[0].At)
	}
	d.parts = slices.DeleteFunc(d.parts, func(p part) bool { return p.Returned })
}

// giveUp fails the deferred recipients of an expired message. Recipients that follow at once have not had their last attempt yet.
func (se *settler) giveUp(d *delivery, outcomes []mail.Outcome, c schedule.RetryPolicy) {
	begins := d.Envelope.Begins().UnixMilli()
	by := d.Envelope.DeliverBy
	end, now := se.dispatcher.ends(begins, c)
	se.dispatcher.do(func(int64) {
		for _, p := range d.parts {
			end = max(end, se.dispatcher.sched.SparedUntil(p.queue, p.ref))
		}
	})
	late := by.Return && !by.IsZero() && !mail.TimeOf(se.dispatcher.aged(begins)).Before(by.Deadline)
	for i, o := range outcomes {
		switch {
		case o.Result != mail.Deferred || o.Quarantine:
		case late:
			outcomes[i] = missed(o)
		case now >= end && !o.Follows:
			outcomes[i] = expired(c, o)
		}
	}
}

// missed is the outcome of a message that was to be delivered by a time or not at
// all (RFC 2852 section 4.1.4).
func missed(last mail.Outcome) mail.Outcome {
	o := mail.Fail(mail.StatusDeliverBy, late(last.Text))
	o.MissedDeadline = true
	o.Reply = last.Reply
	o.Remote = last.Remote
	o.Connector = last.Connector
	o.Exit = last.Exit
	o.At = last.At
	return o
}

// late describes a missed deliver-by time, with the last error if there is one.
func late(last string) string {
	const text = "not delivered by the time that its sender set"
	if last == "" {
		return text
	}
	return text + "; last: " + last
}

// expired is the outcome of a message that was deferred until its time was over.
func expired(c schedule.RetryPolicy, last mail.Outcome) mail.Outcome {
	o := mail.Fail(mail.StatusExpired, "not delivered within "+span(c.Expiration))
	if namesCause(last.Status) {
		o.Status = last.Status
	}
	if last.Text != "" {
		o.Text += "; last: " + last.Text
	}
	o.Reply = last.Reply
	o.Remote = last.Remote
	o.Connector = last.Connector
	o.Exit = last.Exit
	o.At = last.At
	o.Command = last.Command
	o.Via, o.BeforeExpiry = last.Via, last.Status
	return o
}

// span formats a duration without trailing zero units.
func span(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// namesCause reports whether a status names the actual problem, and so is reported in place of "expired" (RFC 3463 section
// 3.5, X.4.7). A host that does not answer is reported as expired, and so is a security status (X.7), which may be
// greylisting.
func namesCause(s mail.Status) bool {
	switch s.Subject {
	case 1, 2, 3:
		return true
	case 4:
		return s.Detail == 3 || s.Detail == 4 || s.Detail == 6
	}
	return false
}

// postpone turns failures back into deferrals, if the report about them cannot be written.
func (d *delivery) postpone(outcomes []mail.Outcome, err error) {
	for i, o := range outcomes {
		if o.Result == mail.Failed {
			outcomes[i].Result, outcomes[i].Status = mail.Deferred, mail.StatusSystemFull
			outcomes[i].Text = fmt.Sprintf("failed (%s), but the report cannot be written: %v", o.Text, err)
		}
	}
}

// report builds the bounces and success reports that the outcomes require.
func (se *settler) report(d *delivery, outcomes []mail.Outcome, hop mail.Hop) ([]spool.Incoming, error) {
	var failed, done selection
	for _, p := range d.parts {
		for i := p.from; i < p.to; i++ {
			o := outcomes[i]
			switch {
			case bounces(o) && p.failedIn == nil:
				failed.add(d.Targets[i], o)
			case !d.owesReceipt && successReportDue(&d.Targets[i], &o, hop):
				done.add(d.Targets[i], o)
			}
		}
	}
	var reports []spool.Incoming
	if len(failed.targets) > 0 {
		list, err := se.c.write(ReportFailure, d.Envelope, failed.targets, failed.outcomes, d.Content)
		if err != nil {
			return nil, err
		}
		reports = list
	}
	if len(done.targets) > 0 {
		list, err := se.c.write(ReportSuccess, d.Envelope, done.targets, done.outcomes, d.Content)
		if err != nil {
			// Delivered mail must not be sent again because its success report failed.
			se.log.Error("success_report_dropped", zap.Stringer("id", d.Envelope.ID), zap.Error(err))
		}
		reports = append(reports, list...)
	}
	return reports, nil
}

// successReportDue reports whether this server has to tell the sender that a target was delivered or relayed.
func successReportDue(t *mail.Target, o *mail.Outcome, hop mail.Hop) bool {
	if o.Result != mail.Delivered {
		return false
	}
	if t.Notify.WantsSuccess() && (o.Relayed || final(hop)) {
		return true
	}
	return o.Traced && t.Notify&mail.NotifyNever == 0
}

// final reports whether a delivery over the hop is the last one, so that success is reported here (RFC 3461 section 5.2.1).
func final(h mail.Hop) bool {
	return h.Kind == mail.HopLocal || h.Kind == mail.HopLMTP || h.Kind == mail.HopDrop
}

type selection struct {
	targets  []mail.Target
	outcomes []mail.Outcome
}

func (s *selection) add(t mail.Target, o mail.Outcome) {
	s.targets, s.outcomes = append(s.targets, t), append(s.outcomes, o)
}

// settlement builds the result for one entry of a transaction. It returns nil if the entry was quarantined instead.
func (se *settler) settlement(d *delivery, p part, outcomes []mail.Outcome, hop mail.Hop, now time.Time) *settled {
	s := &settled{ref: p.ref, commit: spool.Settlement{ID: spool.ID(p.ref.ID), Queue: p.queue, Due: p.ref.Due}}
	attempts := p.ref.Attempts + 1
	left := p.ref.Again(attempts, append([]int{}, p.earlier...))
	for i := p.from; i < p.to; i++ {
		o := outcomes[i]
		left.Multi = left.Multi || o.Quarantine
		if o.Result != mail.Deferred || o.Quarantine {
			continue
		}
		index := p.plan[i-p.from]
		left.Targets = append(left.Targets, index)
		if o.Follows {
			continue
		}
		s.why = o.Text
		s.commit.Outcomes = append(s.commit.Outcomes, spool.OutcomeRecord{
			Target: uint32(index),
			Payload: codec.EncodeAttempt(codec.Attempt{
				Attempts: attempts, Last: o.At, Status: o.Status, Text: o.Text, Remote: o.Remote, DelayReported: p.ref.Notified,
			}),
		})
	}
	left.Targets = append(left.Targets, p.later...)
	if from, goesOn := p.goesOnAt(outcomes); goesOn { // the entry keeps its place
		left.Attempts = p.ref.Attempts
		left.Multi = left.Multi || d.owesReceipt // so that the round waits for it
		s.requeue(left, p.ref.Due)
		s.next.From = int32(from)
	} else if len(left.Targets) > 0 {
		left.Failed = cmp.Or(p.Held.Failed, now.UnixMilli())
		s.requeue(left, cmp.Or(p.Held.Due, now.Add(se.dispatcher.retryPolicy(hop).Interval(attempts)).UnixMilli()))
		s.next.Troubled = p.Troubled
	}
	s.commit.Ends = ends(outcomes[p.from:p.to], hop)
	se.noteSideways(p, outcomes[p.from:p.to], hop)
	s.events = events(d, p, outcomes, hop)
	s.commit.Notes = se.c.outcomeNotes(d, p, outcomes, hop)
	if d.owesReceipt {
		s.owes = owedNotes(d, p, outcomes, hop)
	}
	s = se.freezeSuspects(s, d, p, outcomes, now)
	if p.MovesTo != nil {
		return se.failOver(s, p, now)
	}
	return se.handOver(s, d, p, hop, now)
}

// reportWait is how long a report that could not be written waits.
const reportWait = time.Minute

// overdue performs EffectDelay and EffectExpire.
func (se *settler) overdue(e schedule.Effect) {
	if se.holdOverdue(e) {
		return
	}
	kind := schedule.RoundFailure
	if e.Kind == schedule.EffectDelay {
		kind = schedule.RoundDelay
	}
	if e.Ref.Multi {
		se.dispatcher.collectOverdue(kind, e)
		return
	}
	se.reportRound(&round{roundKey: roundKey{e.Ref.ID, kind}, entries: []schedule.Taken{{Queue: e.Queue, Ref: e.Ref}}, overdue: []schedule.Effect{e}})
}

// overdueResult requeues a late entry, or removes an expired one. last has the stored attempt of each target.
func (se *settler) overdueResult(e schedule.Effect, m *message, last map[int][]byte) (*reportable, error) {
	plan, err := targetsOf(e.Ref, len(m.targets))
	if err != nil {
		return nil, err
	}
	now := se.c.Now()
	d := &delivery{parts: []part{{queue: e.Queue, ref: e.Ref, to: len(plan), plan: plan}}}
	d.Envelope = aged(m.env, e.Ref)
	aged := se.dispatcher.aged(e.Ref.Created)
	outcomes := make([]mail.Outcome, 0, len(plan))
	for _, i := range plan {
		d.Targets = append(d.Targets, m.targets[i])
		outcomes = append(outcomes, lastOutcome(last[i], e))
	}
	s := &settled{ref: e.Ref, commit: spool.Settlement{ID: spool.ID(e.Ref.ID), Queue: e.Queue, Due: e.Ref.Due}}
	if e.Kind == schedule.EffectExpire {
		for i, o := range outcomes {
			if e.Ref.Return && e.Ref.Late(aged) {
				outcomes[i] = missed(o)
			} else {
				outcomes[i] = expired(se.dispatcher.retryPolicy(e.Hop).Of(m.env.Priority, schedule.IsLocal(e.Hop)), o)
				if s := e.Hop.Status; e.Hop.Kind == mail.HopUnreachable && s.Class == 5 &&
					o.Status == (mail.Status{Class: 4, Subject: s.Subject, Detail: s.Detail}) {
					outcomes[i].Status = s // no route ever appeared, so report the hop's permanent status
				}
			}
		}
		s.commit.Ends = ends(outcomes, e.Hop)
		s.events = events(d, d.parts[0], tracked(e, outcomes, now), e.Hop)
		s.commit.Notes = se.c.outcomeNotes(d, d.parts[0], tracked(schedule.Effect{}, outcomes, now), e.Hop) // without the administrator's note
	} else {
		// The entry keeps its position and its attempts. Only the notice is recorded.
		t := e.Ref.Again(e.Ref.Attempts, plan)
		if e.Ref.Late(aged) {
			t.By = 0 // RFC 2852 section 4.1.4: one notice, and delivery goes on
			for i, o := range outcomes {
				outcomes[i].Status = mail.StatusExpired
				outcomes[i].Text = late(o.Text)
				outcomes[i].MissedDeadline = true
			}
		}
		clock := se.dispatcher.retryPolicy(e.Hop).Of(m.env.Priority, schedule.IsLocal(e.Hop))
		// If neither notice is due, the clock was just set back. The notice is sent anyway, and must not be repeated.
		t.Notified = t.Notified || t.By == e.Ref.By || clock.NoticeDue(e.Begun, now.UnixMilli())
		for i := range outcomes {
			outcomes[i].Until = mail.TimeOf(e.End)
		}
		s.requeue(t, e.Ref.Due)
	}
	return &reportable{settled: s, selection: selection{d.Targets, outcomes}}, nil
}

// lastOutcome rebuilds a target's last outcome from its stored attempt. If record is nil, the outcome says why the queue is not moving.
func lastOutcome(record []byte, e schedule.Effect) mail.Outcome {
	why := e.Delay.Text
	o := mail.Defer(e.Delay.Status, why)
	o.At = mail.TimeOf(e.Delay.Tried)
	o.Connector = e.Hop.ConnectorName
	o.Exit = e.Hop.Exit
	o.Via = e.Hop.Kind
	if record == nil {
		return o
	}
	if a, err := codec.DecodeAttempt(record); err == nil {
		o.Remote, o.At = a.Remote, a.Last
		if e.Delay.Note == nil {
			o.Status = a.Status
			o.Text = cmp.Or(a.Text, why)
		}
		// RFC 3461 section 6.3 (i): a remote host's reply is reported as that host's.
		if r, ok := mail.ParseReply(a.Text); ok && a.Remote != "" {
			o.Reply = &r
		}
	}
	return o
}

// tracked adapts outcomes for the tracking log. They get the current time, and the administrator's note that senders must not see.
func tracked(e schedule.Effect, outcomes []mail.Outcome, now time.Time) []mail.Outcome {
	out := slices.Clone(outcomes)
	for i := range out {
		out[i].At = now
		if note := e.Delay.Note; note != nil {
			out[i].Text = strings.Replace(out[i].Text, schedule.StoppedText, note.Text(), 1)
		}
	}
	return out
}

// attend performs the effects that concern one entry.
func (se *settler) attend(e schedule.Effect) {
	if se.attendNotice(e) {
		return
	}
	switch e.Kind {
	case schedule.EffectDelay, schedule.EffectExpire:
		se.overdue(e)
	case schedule.EffectRelease:
		se.release(e)
	case schedule.EffectAction:
		se.perform(e)
	}
}

// A message that must not be sent yet is planned like any other, so that its recipients are checked at once. It enters a
// held queue of its destination, until the time that its sender asked for (RFC 4865) or until an administrator or a rule
// releases it. One commit then moves it to the queue without the hold.

// release performs EffectRelease.
func (se *settler) release(e schedule.Effect) {
	key, err := ondisk.ParseName(e.Queue)
	t, tagErr := ondisk.DecodeTag(e.Ref.Tag, true)
	if err != nil || tagErr != nil {
		se.quarantine.unreadable([]schedule.Taken{{Queue: e.Queue, Ref: e.Ref}}, nil, ondisk.ErrTag)
		return
	}
	if key.Hold != "" {
		se.holdEnded(e, key, t)
		return
	}
	key.Held = false
	s := se.move(e.Queue, e.Ref, key, t, se.c.now())
	if s == nil {
		return
	}
	se.log.Info("message_released", zap.Stringer("id", e.Ref.ID), zap.String("next_hop", se.c.hop(key).Name))
	se.committer.submit([]*settled{s})
}

// move prepares the result that moves an entry to another queue, and reserves it there. If that fails, it quarantines or
// postpones the entry and returns nil.
func (se *settler) move(from string, ref schedule.Ref, key ondisk.Key, t ondisk.Tag, due int64) *settled {
	s := &settled{ref: ref, commit: spool.Settlement{ID: spool.ID(ref.ID), Queue: from, Due: ref.Due}}
	next := schedule.RefOf(ref.ID, due, t, t.Encode())
	for ok := true; ok && s.to == ""; key.Part++ {
		name := key.Name()
		if len(name) > ondisk.MaxName || key.Part == math.MaxUint8 {
			break
		}
		if name == from {
			continue
		}
		se.dispatcher.do(func(now int64) {
			if !se.dispatcher.sched.Has(name) { // the hop is computed under the lock, so no reroute is missed
				se.dispatcher.sched.AddQueue(key, se.c.hop(key), false, now)
			}
			if se.dispatcher.sched.Reserve(name, ref.ID) {
				s.to = name
			}
		})
		// Another entry of the message may be in that queue, on disk only. Then the next Part is tried. The reservation
		// keeps new entries out.
		if s.to != "" && ref.Multi {
			if there, err := se.stands(ref.ID, name); there || err != nil {
				se.dispatcher.do(func(now int64) { se.dispatcher.sched.Abandon(name, ref.ID, now) })
				s.to = ""
				ok = err == nil
			}
		}
	}
	if s.to == "" {
		se.quarantine.unreadable([]schedule.Taken{{Queue: from, Ref: ref}}, nil, ondisk.ErrName)
		return nil
	}
	s.next = &next
	s.commit.Requeue = &spool.Entry{Queue: s.to, Due: due, Tag: next.Tag}
	return s
}

// stands reports whether a message is in a queue.
func (se *settler) stands(id mail.ID, queue string) (bool, error) {
	_, err := se.c.Store.LoadEntry(spool.ID(id), queue)
	return err == nil, unlessRemoved(err)
}

// holdEnded releases a message whose rule or block has ended. Another rule or block may then apply to it.
func (se *settler) holdEnded(e schedule.Effect, key ondisk.Key, t ondisk.Tag) {
	ended := key.Hold
	key.Hold, t = "", withoutHold(t, se.c.now())
	var block *ClientBlock
	m, unread := se.load(e.Ref.ID)
	if unread == nil {
		block = se.reblock(&key, &t, m.env)
	}
	if key.Hold == ended { // the client was blocked again meanwhile
		se.unchanged(e.Queue, e.Ref)
		return
	}
	s := se.move(e.Queue, e.Ref, key, t, e.Ref.Due)
	if s == nil {
		return
	}
	se.ruleSet.applyTo(s)
	if unread == nil {
		ev := eventOf(m.env, mail.EventThaw, "ADMIN", se.c.Now())
		ev.Detail = holderOf(ended) + ", which held it, has ended"
		if targets, err := targetsOf(e.Ref, len(m.targets)); err == nil {
			ev.Recipients = shown(m, targets)
		}
		s.events = []mail.Event{ev}
		if block != nil {
			s.events = append(s.events, block.event(se.c, m.env, ev.Recipients))
		}
	}
	se.committer.submit([]*settled{s})
}

// holderOf names the rule or the block behind a hold.
func holderOf(hold string) string {
	if name := ondisk.BlockOf(hold); name != "" {
		return blockDetail(name)
	}
	return "rule " + ondisk.RuleOf(hold)
}
