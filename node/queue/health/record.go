package health

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// FailuresToSuspend messages in a row suspend an address.
const FailuresToSuspend = 5

// These are times in ms.
const (
	// probeLag lets a connection for mail that is due at the same time take the place of a probe.
	probeLag = second / 4
	// loginPause is a little longer than the pause between the probes of link state, so that failed logins do not add up.
	loginPause = minute + 5*second
	// Time does not fix a missing permission, so its trials are rare, and wait long for a message.
	longestForbiddenPause, forbiddenTrial = 10 * minute, 240 * minute
	// unprobedFor is how long an address without probes stays suspended.
	unprobedFor = 5 * minute
)

// Recovery says what shows that a suspended address works again. A later one makes the address a worse last resort.
type Recovery uint8

// Kinds of recovery.
const (
	ByMessage Recovery = iota + 1
	ByConnection
	ByLogin // which is tried seldom, because failures may lock the account
)

// Record is the health of one address outside the cluster, for one connector. The zero value is healthy. An address is suspended
// while its verdict is avoided.
type Record struct {
	Verdict
	Recovery Recovery
	// FailedAt is the time of the latest failure, or 0 if the address has answered since. MovedAt is when mail or a probe last made progress.
	FailedAt, MovedAt int64
	// TookAt is when it last accepted a message, and TookBegan when the latest accepted transaction began.
	TookAt, TookBegan int64
	// Logins pays for the sessions that it ends without accepting a message.
	Logins Tokens

	failed []string // has an entry for each message in a row, which is its domain if it has failed at RCPT
	// failingSince sets the pause between probes. dueAt is the next probe or the end of the trial, and 0 for a healthy address.
	failingSince, triedAt, dueAt int64
	line                         *line
}

// Failing reports whether the address is suspended, or a connection has just failed.
func (r *Record) Failing() bool { return r.dueAt != 0 && r.Cause != mail.OnTrial }

// Restore makes the address healthy.
func (r *Record) Restore() {
	r.Verdict, r.Recovery, r.failed = Verdict{}, 0, nil
	r.FailedAt, r.failingSince, r.dueAt = 0, 0, 0
}

// Answered records that the address has judged a message on its merits, in a transaction that started at the time began.
func (r *Record) Answered(accepted bool, began, now int64) {
	r.MovedAt = now
	if accepted {
		r.TookAt, r.TookBegan = now, max(r.TookBegan, began)
		r.Logins.Earn()
	}
	if r.Cause != mail.Lossy && (r.Cause != mail.Forbidden || accepted && began >= r.triedAt) {
		r.Restore()
	}
}

// Opened records that a connection has come as far as MAIL.
func (r *Record) Opened() {
	switch {
	case r.Cause == mail.Sound:
		r.failingSince, r.dueAt = 0, 0
	case r.Recovery != ByMessage && r.packetsNeeded() == 0:
		r.Restore()
	}
}

// Deferred counts a new message that has failed, and suspends the address at limit. domain is set if only that domain may be the cause.
func (r *Record) Deferred(reason, domain string, limit int, began, now int64) {
	if r.TookBegan > began || domain != "" && slices.Contains(r.failed, domain) {
		return
	}
	if r.failed = append(r.failed, domain); len(r.failed) >= limit || r.Recovery == ByMessage {
		r.Suspend(Verdict{mail.Deferring, reason}, ByMessage, now, now)
	}
}

// Refused records that connections have failed since a time. The restart of a host suspends nothing.
func (r *Record) Refused(v Verdict, recovery Recovery, since, now int64) {
	r.failingSince = cmp.Or(r.failingSince, since)
	if r.Cause != mail.Sound || now-r.failingSince >= failingFor {
		r.Suspend(v, recovery, since, now)
		return
	}
	r.Reason, r.FailedAt = v.Reason, now
	r.Postpone(now)
}

// Suspend records a failure that began at the time since. The first verdict stays, unless the new one concerns all bridgeheads.
func (r *Record) Suspend(v Verdict, recovery Recovery, since, now int64) {
	if !r.Avoided() || v.Cause == mail.Hanging || v.Cause == mail.Forbidden {
		r.Verdict = v
	}
	if r.Recovery != ByMessage || recovery == ByLogin {
		r.Recovery = recovery
	}
	r.failingSince, r.FailedAt, r.failed = cmp.Or(r.failingSince, since), now, nil
	r.packets().clean = count{}
	r.Postpone(now)
}

// Postpone begins the next pause. It is as long as the failure has lasted, so it doubles however often mail tries the address.
func (r *Record) Postpone(now int64) {
	pause := min(now-r.failingSince+second+probeLag, longestPause)
	if r.Cause == mail.Forbidden {
		pause = min(now-r.failingSince+minute, longestForbiddenPause)
	} else if r.Recovery == ByLogin {
		pause = loginPause
	}
	r.triedAt, r.dueAt = now, now+pause
}

// Warned asks for a probe that decides at once, because another bridgehead cannot reach the address.
func (r *Record) Warned(now int64) {
	if r.dueAt == 0 && now-r.TookAt > second {
		r.failingSince, r.dueAt = now-failingFor, now
	}
}

// Hurry brings the next probe forward to a time.
func (r *Record) Hurry(at int64) {
	if r.Failing() {
		r.triedAt, r.dueAt = 0, min(r.dueAt, at)
	}
}

// Next is when Tick must be called, or 0. leastPause is described at [Judge].
func (r *Record) Next(leastPause int64) int64 {
	if r.Avoided() && r.Cause != mail.Forbidden && r.triedAt != 0 {
		return max(r.dueAt, r.triedAt+leastPause)
	}
	return r.dueAt
}

// Tick does what is due, and reports whether a probe is wanted.
func (r *Record) Tick(leastPause, now int64) bool {
	switch at := r.Next(leastPause); {
	case at == 0 || now < at:
	case r.Cause == mail.OnTrial:
		r.Restore()
	case r.Cause == mail.Forbidden: // a probe would show nothing
		r.Verdict, r.dueAt = Verdict{mail.OnTrial, beingProbed}, now+forbiddenTrial
	case r.Cause == mail.Sound && leastPause > 0: // the host must not be asked more often
		r.Suspend(Verdict{mail.Refusing, r.Reason}, ByConnection, now, now)
	default:
		return true
	}
	return false
}

// NeedsPackets reports whether a probe must measure losses.
func (r *Record) NeedsPackets() bool { return r.packetsNeeded() > 0 }

// Passed records a good probe.
func (r *Record) Passed(l mail.Line, now int64) {
	r.MovedAt = now
	switch {
	case r.Cause == mail.Sound:
		r.Opened()
	case !r.packets().weigh(l, &r.Verdict):
	case r.line.clean.sent < r.packetsNeeded():
		r.dueAt = now + second
	case r.Recovery == ByMessage:
		r.Verdict, r.dueAt, r.line = Verdict{mail.OnTrial, beingProbed}, now+longestTrial, nil
	default:
		r.line = nil
		r.Restore()
	}
}

// Lapse takes the place of Tick for an address that gets no probes.
func (r *Record) Lapse(now int64) {
	if r.Failing() && now-r.triedAt >= unprobedFor {
		*r = Record{FailedAt: r.FailedAt}
	}
}

// Measured records what TCP has seen on a connection with mail.
func (r *Record) Measured(l mail.Line, now int64) {
	if r.packets().loses(l, &r.Verdict, now) && !r.Avoided() {
		r.Suspend(Verdict{mail.Lossy, r.line.losses.total().text()}, ByConnection, now, now)
	}
}

// packets allocates on demand, because most records are those of healthy MX hosts.
func (r *Record) packets() *line {
	if r.line == nil {
		r.line = &line{}
	}
	return r.line
}

// Shift moves all times when the clock steps.
func (r *Record) Shift(by int64) {
	shift(by, &r.FailedAt, &r.MovedAt, &r.TookAt, &r.TookBegan, &r.failingSince, &r.triedAt, &r.dueAt)
	r.line, r.Logins = nil, 0
}
