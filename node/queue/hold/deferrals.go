package hold

import (
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// A smart host may defer all mail in words that no table knows. Nothing bounces at first, so the hold can wait until the trouble
// has lasted. It then raises the alarm and extends the lifetime, and the next accepted message ends it.
//
// Mail that an accepted message has passed is deferred for a reason of its own. Otherwise one such recipient would begin a hold in
// each quiet half hour. For the same reason, the retries of a few messages raise no alarm unless the judge blames the host too.

// DefersFor is how long (ms) a smart host defers all mail before the mail is held.
const DefersFor = 30 * minute

func defersAll() Refusal {
	return Refusal{Cause: CauseDefersAll, Text: "every attempt for half an hour was deferred",
		Cure: "look up the last error in the documentation of the smart host and on its status page, and remove its cause"}
}

// Deferrals records the temporary refusals of a smart host since it last accepted a message. Its times are Unix ms.
type Deferrals struct {
	// Since is the first refusal that counts, and is 0 without one. Last is the latest.
	Since, Last int64
	// PassedBefore says which mail an accepted message has passed: all that was created earlier, and has been tried.
	PassedBefore int64
	// Passed has some messages of that kind whose refusal names no recipient. They count once there are SameInARow of them,
	// because a quota that has room for a moment lets some mail pass too.
	Passed []mail.ID
	// Few has the deferred messages while they may be the only ones that the host defers. It is empty once the host is to blame.
	Few []mail.ID
	// ShutOut is the reply to the latest connection, if that was deferred before its first message.
	ShutOut string
	// Witness is the latest entry whose refusal counts, and Reply is that refusal. Both are empty once the hold has begun.
	Witness Entry
	Reply   string
}

// Deferred notes a smart host's temporary refusal of an entry, and says whether the entry is held.
func (t *Table) Deferred(a *Attempt, now int64) (Held, bool) {
	d := &t.streakOf(a.Host.Hop, now).Deferred
	if !d.counts(a) {
		return Held{}, false
	}
	d.weigh(a)
	lasts, blamed := t.lasts(d, a.Host, a.Attempts == 0, now), d.blamesHost(a.Host)
	if lasts && a.Culprit != codes.AnAddress { // in doubt the mail is kept, even without an alarm
		t.extendLifetime(a.Host.ConnectorName, now)
	}
	if !lasts || !blamed {
		d.Witness, d.Reply = a.Entry, a.Reply
		return Held{}, false
	}
	d.Witness, d.Reply = Entry{}, ""
	return t.Refused(a, defersAll(), now), true
}

// PartlyDeferred must come before EndDeferrals if the host has deferred other recipients of the accepted message, so that
// the message is marked as passed.
func (t *Table) PartlyDeferred(h *mail.Hop, now int64) { t.streakOf(h, now) }

// ConnectionDeferred notes that a smart host has deferred a connection before its first message.
func (t *Table) ConnectionDeferred(m Mail, host Host, reply string, now int64) {
	d := &t.streakOf(host.Hop, now).Deferred
	first := d.ShutOut == ""
	d.ShutOut, d.Few = reply, nil
	if t.lasts(d, host, first, now) {
		t.holdShutOut(m, host, d, now)
	}
}

// ConnectionEnded notes that a connection was neither deferred nor refused.
func (t *Table) ConnectionEnded(h *mail.Hop) {
	if k := t.streaks[streakKey(h)]; k != nil {
		k.Deferred.ShutOut = ""
	}
}

// counts reports whether the deferral of an entry says something about the smart host.
func (d *Deferrals) counts(a *Attempt) bool {
	if a.Attempts == 0 {
		d.PassedBefore = min(d.PassedBefore, a.Created)
	}
	if a.Created >= d.PassedBefore {
		return true
	}
	if a.Outcome.Command == mail.CommandRcpt {
		return false
	}
	if len(d.Passed) < SameInARow && !slices.Contains(d.Passed, a.Message) {
		d.Passed = append(d.Passed, a.Message)
	}
	return len(d.Passed) == SameInARow
}

// weigh keeps Few up to date. It must come before the deferral is counted.
func (d *Deferrals) weigh(a *Attempt) {
	if d.Since == 0 || len(d.Few) > 0 && a.Attempts == 0 && !slices.Contains(d.Few, a.Message) {
		d.Few = append(d.Few, a.Message)
	}
	many := AnyInARow
	if !a.Host.Judged && a.Outcome.Command != mail.CommandRcpt {
		many = SameInARow
	}
	temporary := a.Outcome.Reply != nil && a.Outcome.Reply.Code/100 == 4
	if len(d.Few) >= many || a.Culprit == codes.OurRate || !temporary {
		d.Few = nil
	}
}

// blamesHost reports whether the deferrals are known to be no problem of a few messages.
func (d *Deferrals) blamesHost(host Host) bool {
	if host.Blamed {
		d.Few = nil
	}
	return len(d.Few) == 0
}

// lasts counts a deferral, and reports whether the smart host has deferred for long enough. A first attempt after a long silence
// begins anew, because the mail that was deferred earlier has been deleted or frozen.
func (t *Table) lasts(d *Deferrals, host Host, firstAttempt bool, now int64) bool {
	holding := t.find(host.ConnectorName, CauseDefersAll) != nil
	outdated := firstAttempt && !holding && now >= d.Last+host.Quiet
	if d.Since == 0 || outdated {
		d.Since = now
	}
	d.Last = now
	return now-d.Since >= DefersFor
}

// holdShutOut holds the mail for a smart host that defers each connection.
func (t *Table) holdShutOut(m Mail, host Host, d *Deferrals, now int64) {
	if m.BackupSendsAll(host.Hop, now) { // The alarm would end with each message that fails over. The degraded link tells of the fault.
		t.extendLifetime(host.ConnectorName, now)
		return
	}
	r := defersAll()
	r.All = true
	t.ConnectionRefused(host, r, d.ShutOut, now)
}

// sweepDeferrals begins the holds that no attempt has begun in time. The next retry may be hours away, and while a connector is
// down, only link state makes attempts.
func (t *Table) sweepDeferrals(m Mail, now int64) {
	for _, key := range slices.Sorted(maps.Keys(t.streaks)) {
		d := &t.streaks[key].Deferred
		if d.Since == 0 || now-d.Since < DefersFor {
			continue
		}
		repeated := d.Last-d.Since >= minute // A single deferral may be greylisting.
		if repeated && !m.HasLeft(d.Witness) {
			if host := m.HostOf(d.Witness.Queue); streakKey(host.Hop) == key && d.blamesHost(host) {
				t.holdEntry(host, d.Witness, host.HeldBefore, defersAll(), d.Reply, now)
			}
		}
		d.Witness, d.Reply = Entry{}, ""
		if d.ShutOut == "" || t.find(key, CauseDefersAll) != nil {
			continue
		}
		for _, q := range m.QueuesOf(key) {
			if repeated || q.Hop.Kind == mail.HopUnreachable {
				t.holdShutOut(m, m.HostOf(q.Name), d, now)
				break
			}
		}
	}
}

// EndDeferrals records that a smart host has accepted a message, and reports whether that ends a hold. The caller must then retry
// the connector's mail.
func (t *Table) EndDeferrals(hop *mail.Hop, now int64) bool {
	k := t.streaks[streakKey(hop)]
	if k == nil {
		return false
	}
	counted := k.Deferred.Since != 0
	k.Deferred = Deferrals{PassedBefore: now + 1}
	over := t.find(hop.ConnectorName, CauseDefersAll)
	if over == nil || !counted {
		return false
	}
	t.end(func(h *Hold) bool { return h == over })
	return true
}

// shift moves the times when the clock steps. PassedBefore stays, like the times on disk with which it is compared.
func (d *Deferrals) shift(by int64) {
	if d.Since != 0 {
		d.Since += by
		d.Last += by
	}
}
