// Package health judges a link by the progress of its mail. It is pure: the scheduler tells a [Judge] what has happened over
// one connector and when (Unix ms), and the judge answers with a [Verdict] and with the trials that it wants.
//
//	sound ──a fault, or a failed closer look──> degraded ──trials pass, and the rest is over──> sound
//	                                               ^  │                                           ^
//	                                               │  └──only a message can tell──> on trial ─────┘
//	                                               └────────────a fault─────────────────┘
//
// Sending new mail another way is cheap and can be undone, so the verdict comes within seconds. A link rests twice as long after
// each relapse, so that routes do not swing. The costs of connectors never change.
package health

import (
	"cmp"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// These are times in ms.
const (
	second = int64(time.Second / time.Millisecond)
	minute = 60 * second

	// failingFor is how long connections must fail, so that the restart of a host degrades nothing.
	failingFor = 9 * second / 10
	// lookAfterFailure and lookAfterDeferral leave other mail a moment to show that the link works, before a trial looks closer.
	lookAfterFailure, lookAfterDeferral = 5 * second / 2, second / 2
	// A link whose closer look has found nothing is left alone for a time between these two, which doubles.
	firstTrust, longestTrust = 10 * second, 5 * minute

	// A degraded link rests for a time between these two. It counts its relapses until it has been sound for longestRest.
	firstRest, longestRest = 10 * second, 30 * minute
	// hangingRest replaces firstRest after a missing reply, because the next trial may cost a message ten minutes.
	hangingRest = minute
	// The pause between trials doubles between these two while they fail.
	firstPause, longestPause = 2 * second, minute
	// longestTrial ends a trial for which no mail has come.
	longestTrial = 10 * minute
)

// passesNeeded trials in a row must pass. After each lateTrials that run out of time, the host gets twice as long.
const passesNeeded, lateTrials = 2, 2

// Verdict is the state of a link. Reason has the measure behind it, and does not change with each measurement.
type Verdict struct {
	Cause  mail.Degradation
	Reason string
}

// Judge has the state of one connector at one bridgehead. The zero value is a sound link without a history.
type Judge struct {
	// LeastPause is the shortest time (ms) between two trials. It is not 0 if an administrator has chosen how often the host is asked.
	LeastPause int64

	verdict Verdict
	last    Connection
	// movedAt is when mail last made progress, and tookAt when the host last took a message.
	movedAt, tookAt int64
	losses          losses
	emptyLine       emptyLine
	suspicion
	recovery
	relapses   int
	soundSince int64

	trialAt int64 // when the next trial or closer look is due, or 0
	trying  bool
	triedAt int64 // when the last one began
	// These are addresses of real mail, for trials. witness is a recipient that the host has taken, and from is then its sender.
	from, recipient, witness mail.Address
}

// suspicion is what speaks against a sound link since mail last passed.
type suspicion struct {
	failingSince int64
	failure      string
	deferral     Deferral
	trust        int64 // the pause after the last closer look that found nothing
	trustUntil   int64
	found        Verdict // by a closer look that only a slow reply has asked for
	warned       bool    // another bridgehead has found the connector degraded
}

// recovery is what speaks for a degraded link.
type recovery struct {
	restsUntil int64
	pause      int64
	passes     int
	late       int // trials that have run out of time
	// needsMail says that only a message can show the end of the fault, and tookMail that one has.
	needsMail, tookMail bool
	clean, all          count // packets since the last loss that was too much, and since the verdict
}

// Verdict returns the present state.
func (j *Judge) Verdict() Verdict { return j.verdict }

// Avoided reports whether mail should go round the link.
func (j *Judge) Avoided() bool {
	return j.verdict.Cause != mail.Sound && j.verdict.Cause != mail.OnTrial
}

// degrade records a fault. The first reason stays, because each new one would be flooded through the organisation.
func (j *Judge) degrade(cause mail.Degradation, reason string, needsMail bool, now int64) {
	if j.Avoided() {
		j.passes, j.tookMail, j.clean = 0, false, count{}
		j.needsMail = j.needsMail || needsMail
		if cause == mail.Hanging { // which concerns all bridgeheads
			j.verdict = Verdict{cause, reason}
		}
		return
	}
	if j.verdict.Cause == mail.Sound && now-j.soundSince >= longestRest {
		j.relapses = 0
	}
	j.verdict = Verdict{cause, reason}
	j.recovery = recovery{restsUntil: now + j.rest(firstRest), pause: firstPause, needsMail: needsMail}
	j.relapses++
	j.suspicion = suspicion{}
	j.trialAt = now + max(j.pause, j.LeastPause)
}

func (j *Judge) rest(first int64) int64 { return min(first<<min(j.relapses, 10), longestRest) }

// clear makes the link sound.
func (j *Judge) clear(now int64) {
	j.verdict, j.recovery, j.suspicion, j.losses = Verdict{}, recovery{}, suspicion{}, losses{}
	j.soundSince, j.trialAt = now, 0
}

// Drop forgets a degradation, because the link is down or not in use. Link state then says when it works again.
func (j *Judge) Drop(now int64) {
	if j.verdict.Cause != mail.Sound {
		j.clear(now)
	}
	j.suspicion, j.trialAt = suspicion{}, 0
}

// look asks for a closer look at a sound link.
func (j *Judge) look(at int64) {
	if j.verdict.Cause == mail.Sound && (j.trialAt == 0 || at < j.trialAt) {
		j.trialAt = at
	}
}

// Connection says whether the last connection for mail has failed, for whatever reason, and when one last opened.
type Connection struct {
	Failed   bool
	OpenedAt int64
}

// Connected records the result of a connection for mail. A failure does not have to be a fault of the link; see [Judge.Failed].
func (j *Judge) Connected(ok bool, now int64) {
	j.last.Failed = !ok
	if ok {
		j.last.OpenedAt = now
	}
}

// LastConnection returns the latest of these results.
func (j *Judge) LastConnection() Connection { return j.last }

// Moved records that the host has acknowledged a part of a message.
func (j *Judge) Moved(now int64) { j.movedAt = now }

// Answered records that the host has judged a message on its merits, for example by greylisting or refusing it.
func (j *Judge) Answered(now int64) {
	j.movedAt, j.deferral = now, Deferral{}
	if j.verdict.Cause == mail.Sound {
		j.failingSince, j.warned, j.trialAt = 0, false, 0
	}
}

// Took records that the host has taken a message for a recipient.
func (j *Judge) Took(from, to mail.Address, now int64) {
	j.from, j.witness, j.tookAt = from, to, now
	j.Answered(now)
	switch {
	case j.verdict.Cause == mail.OnTrial:
		j.clear(now)
	case j.Avoided():
		j.passes++
		j.tookMail = true
	}
}

// Failed records a connection that has failed for a trouble of the host's own or of the line.
func (j *Judge) Failed(reason string, now int64) {
	j.failingSince = cmp.Or(j.failingSince, now)
	j.failure = reason
	if j.verdict.Cause != mail.Sound || now-j.failingSince >= failingFor {
		j.degrade(mail.Refusing, reason, false, now)
		return
	}
	j.look(j.failingSince + lookAfterFailure)
}

// Deferral is a message that the host has not taken, for a trouble of its own.
type Deferral struct {
	Message  mail.ID
	From, To mail.Address
	Reason   string
	// Late says that a trial cannot repeat it, because it came after the content or from a node.
	Late bool
}

// Deferred records such a message. One recipient or one domain may be the cause, so it takes an unrelated second one, or a closer look.
func (j *Judge) Deferred(d Deferral, now int64) {
	last := j.deferral
	j.deferral, j.recipient, j.movedAt = d, d.To, now
	if j.witness.Domain == "" { // otherwise one bad sender would fail all trials
		j.from = d.From
	}
	unrelated := mail.DomainKey(last.To.Domain) != mail.DomainKey(d.To.Domain) || d.Late && last.Late && last.To.Key() != d.To.Key()
	if d.Late && d.Message == last.Message { // one message can upset every scanner that it meets
		unrelated = false
	}
	switch {
	case j.verdict.Cause == mail.OnTrial, last.Reason != "" && unrelated:
		j.degrade(mail.Deferring, d.Reason, d.Late, now)
	case !d.Late && now >= j.trustUntil:
		j.look(now + max(lookAfterDeferral, j.LeastPause))
	}
}

// Stalled records a connection or a transfer that has made no progress for so long (ms). It says nothing while other mail moves.
func (j *Judge) Stalled(reason string, still, now int64) {
	if now-j.movedAt >= still {
		j.degrade(mail.Silent, reason, false, now)
	}
}

// Slow records that the reply to a command for a recipient will soon be overdue. The host may only be asking that recipient's domain,
// so a trial looks closer. What it finds counts only with [Judge.Overdue].
func (j *Judge) Slow(now int64) {
	if j.LeastPause == 0 {
		j.look(max(now, j.trustUntil))
	}
}

// Overdue records that such a reply has been missing since a time, for longer than it may.
func (j *Judge) Overdue(since, now int64) {
	switch {
	case j.triedAt < since && j.LeastPause == 0: // earlier looks have found nothing, but no reply was this late
		j.look(now)
	case j.found.Cause != mail.Sound && j.triedAt >= since && j.tookAt < j.triedAt:
		j.degrade(j.found.Cause, j.found.Reason, false, now)
	}
}

// Hangs records that the host has long owed the reply to the end of a message that it got at the time since. The message is to
// blame if the host has taken another meanwhile.
func (j *Judge) Hangs(since, now int64) {
	if j.tookAt <= since {
		j.degrade(mail.Hanging, "no reply to the end of a message", true, now)
	}
}

// Warned records that another bridgehead has found the connector degraded. Its mail comes here now, so a quick trial is due.
func (j *Judge) Warned(now int64) {
	if j.verdict.Cause == mail.Sound && j.LeastPause == 0 && now-j.tookAt > second {
		j.warned = true
		j.look(now)
	}
}

// Measured records what TCP has seen on a connection with mail.
func (j *Judge) Measured(l mail.Line, now int64) {
	if l.Sent == 0 {
		return
	}
	switch l = j.emptyLine.correct(l, now); {
	case j.Avoided() && l.Full:
	case j.Avoided():
		j.weigh(l)
	case j.losses.add(l, now):
		j.degrade(mail.Lossy, j.losses.total().text(), false, now)
	}
}

// Hurry ends the rest of a degraded link and asks for a trial, because an administrator wants its mail tried.
func (j *Judge) Hurry(now int64) {
	if j.Avoided() {
		j.restsUntil, j.trialAt, j.pause = now, now, firstPause
	}
}

// Shift moves all times when the clock steps.
func (j *Judge) Shift(by int64) {
	times := []*int64{&j.movedAt, &j.tookAt, &j.failingSince, &j.trustUntil, &j.restsUntil, &j.soundSince, &j.trialAt, &j.triedAt, &j.emptyLine.at, &j.last.OpenedAt}
	for _, at := range times {
		if *at != 0 {
			*at += by
		}
	}
	j.losses = losses{}
}
