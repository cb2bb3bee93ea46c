// Package health judges a link by the progress of its mail. It is pure: the scheduler tells a [Judge] what has happened over
// one connector and when (Unix ms), and the judge answers with a [Verdict] and with the trials that it wants.
//
//	sound ──a fault, or a failed closer look──> degraded ──trials pass, and the rest is over──> sound
//	                                               ^  │                                           ^
//	                                               │  └──only a message can tell──> on trial ─────┘
//	                                               └────────────a fault─────────────────┘
//
// Mail between nodes is cheap to reroute. Mail that takes a backup exit skips the gateway's scanner and may fail SPF, so a verdict on a
// host outside the cluster needs more evidence, and a message that the host accepts overrules it. A link rests twice as long after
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

	// A degraded link rests for a time between these two. It counts its relapses until it has been sound for longestRest.
	firstRest, longestRest = 10 * second, 30 * minute
	// hangingRest replaces firstRest after a missing reply, because the next trial may cost a message ten minutes.
	hangingRest = minute
	// The pause between trials doubles between these two while they fail.
	firstPause, longestPause = 2 * second, minute
	// A host that may count our attempts against us is probed at pauses between these two, and rests no longer than the second.
	firstRarePause, longestRarePause = 15 * second, 10 * minute
	// longestTrial ends a trial for which no mail has come.
	longestTrial = 10 * minute
	// forbiddenTrial replaces it after a missing permission, which time does not fix. Mail that a backup defers stays there so long.
	forbiddenTrial = 240 * minute
)

// passesNeeded trials in a row must pass. After each lateTrials that run out of time, the host gets twice as long.
const passesNeeded, lateTrials = 2, 2

// Verdict is the state of a link. Reason has the measure behind it, and does not change with each measurement.
type Verdict struct {
	Cause  mail.Degradation
	Reason string
}

// Fault is a failed connection, probe or message.
type Fault struct {
	Verdict
	Kind Kind
}

// Kind says how much a fault proves, and how often the host may be probed for it.
type Kind uint8

// Kinds of fault.
const (
	OfHost        Kind = iota // the host or the network has clearly failed
	Unexplained               // the reply may be throttling in unknown words
	OfAddress                 // the reply names an address, so it counts only for an address that is known to be good
	OfCredentials             // authentication has failed, and repeated attempts may lock the account
)

// Judge has the state of one connector at one bridgehead. The zero value is a sound link without a history.
type Judge struct {
	// LeastPause is the shortest time (ms) between two trials. It is not 0 if an administrator has chosen how often the host is asked.
	LeastPause int64
	// Outside says that the host is no node of the cluster.
	Outside bool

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
	// These are addresses of real mail, for trials. The host has accepted the witnesses, whose domains differ, and then also from.
	from, recipient mail.Address
	witnesses       [2]mail.Address
	muteAt          int64 // see MuteAt
}

// suspicion is what speaks against a sound link since mail last passed.
type suspicion struct {
	failingSince int64
	failure      string
	deferrals
	found  Verdict // by the last closer look, if that has not decided
	warned bool    // another bridgehead has found the connector degraded
}

// recovery is what speaks for a degraded link.
type recovery struct {
	kind       Kind
	since      int64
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
func (j *Judge) degrade(f Fault, needsMail bool, now int64) {
	if j.Avoided() {
		j.passes, j.tookMail, j.clean = 0, false, count{}
		j.needsMail = j.needsMail || needsMail
		if f.Cause != j.verdict.Cause && (f.Cause == mail.Hanging || f.Cause == mail.Forbidden) { // which concern all bridgeheads
			j.verdict, j.kind = f.Verdict, f.Kind
		}
		return
	}
	if j.verdict.Cause == mail.Sound && now-j.soundSince >= longestRest {
		j.relapses = 0
	}
	j.verdict = f.Verdict
	j.recovery = recovery{kind: f.Kind, since: now, restsUntil: now + j.rest(firstRest), needsMail: needsMail}
	if f.Cause == mail.Forbidden {
		j.restsUntil = now + min(j.rest(minute), longestRarePause)
	}
	j.pause, _ = f.Kind.pauses()
	j.relapses++
	j.suspicion = suspicion{}
	j.trialAt = now + max(j.pause, j.LeastPause)
}

// pauses returns the bounds (ms) of the pause between probes that fail.
func (k Kind) pauses() (first, longest int64) {
	switch k {
	case Unexplained:
		return firstRarePause, longestRarePause
	case OfCredentials: // link state probes such a link already; see [Judge.Authenticated]
		return longestRarePause, longestRarePause
	}
	return firstPause, longestPause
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

// Connection says whether the last connection for mail has failed, for whatever reason, and when one last opened or delivered.
type Connection struct {
	Failed   bool
	OpenedAt int64
	// NewAt is when one last opened. Only that proves the present password, because an open connection outlives a change.
	NewAt int64
}

// Opened records that a new connection for mail has come as far as MAIL.
func (j *Judge) Opened(now int64) { j.last.NewAt = now }

// Connected records the result of a connection for mail. A failure does not have to be a fault of the link; see [Judge.Failed].
func (j *Judge) Connected(ok bool, now int64) {
	j.last.Failed = !ok
	if ok {
		j.last.OpenedAt = now
		j.Authenticated(now)
	}
}

// Authenticated records that a session has come as far as MAIL, which ends a verdict of failed authentication.
func (j *Judge) Authenticated(now int64) {
	if j.kind == OfCredentials && !j.needsMail {
		j.clear(now)
	}
}

// LastConnection returns the latest of these results.
func (j *Judge) LastConnection() Connection { return j.last }

// Moved records that the host has acknowledged a part of a message.
func (j *Judge) Moved(now int64) { j.movedAt = now }

// Answered records that the host has judged a message on its merits, for example by greylisting or refusing it.
func (j *Judge) Answered(now int64) {
	j.movedAt, j.deferrals, j.found = now, deferrals{}, Verdict{}
	if j.verdict.Cause == mail.Sound {
		j.failingSince, j.warned, j.trialAt = 0, false, 0
	}
}

// Took records that the host has accepted a message for a recipient, in a transaction that started at the time began.
func (j *Judge) Took(from, to mail.Address, began, now int64) {
	if !sameDomain(to, j.witnesses[0]) {
		j.witnesses[1] = j.witnesses[0]
	}
	j.from, j.witnesses[0], j.tookAt, j.muteAt = from, to, now, 0
	j.last.Failed, j.last.OpenedAt = false, now
	j.Answered(now)
	cause := j.verdict.Cause
	silence := cause == mail.Silent || cause == mail.Mute || cause == mail.Hanging
	switch {
	case cause == mail.Sound:
	case j.Outside && silence: // The host was only slow, so this is no relapse. Losses go on counting.
		j.verdict, j.recovery, j.suspicion, j.trialAt = Verdict{}, recovery{}, suspicion{}, 0
		j.relapses--
	case cause == mail.OnTrial, j.Outside && cause != mail.Lossy && began >= j.since:
		j.clear(now)
	default:
		j.passes++
		j.tookMail = true
	}
}

// Failed records a failed connection.
func (j *Judge) Failed(kind Kind, reason string, now int64) {
	j.failingSince = cmp.Or(j.failingSince, now)
	j.failure = reason
	switch {
	case j.verdict.Cause != mail.Sound || now-j.failingSince >= failingFor || kind == OfCredentials:
		j.degrade(Fault{Verdict{mail.Refusing, reason}, kind}, false, now)
	case kind == OfHost:
		j.look(j.failingSince + lookAfterFailure)
	}
}

// Forbidden records that the host has refused a message because our account may not send.
func (j *Judge) Forbidden(reason string, now int64) {
	j.degrade(Fault{Verdict{mail.Forbidden, reason}, OfCredentials}, true, now)
}

// Stalled records a connection or a transfer that has made no progress for so long (ms). It says nothing while other mail moves.
func (j *Judge) Stalled(v Verdict, still, now int64) {
	if now-j.movedAt >= still {
		j.degrade(Fault{Verdict: v}, false, now)
	}
}

// Slow records that the reply to a command, which has been missing since a time, will soon be overdue. The host may only be asking
// that recipient's domain, so a probe gets the chance to clear it.
func (j *Judge) Slow(since, now int64) {
	if !j.TookSince(since) && j.triedAt < since {
		j.look(max(now, j.triedAt+j.LeastPause))
	}
}

// Overdue records that such a reply is overdue. The host is at fault unless it has accepted a message or passed a probe meanwhile.
// If a probe has no recipient to offer, only the reply to new mail counts.
func (j *Judge) Overdue(since int64, newMail bool, now int64) {
	if !j.TookSince(since) && !j.passedSince(since) && (newMail || j.hasWitness()) {
		j.degrade(Fault{Verdict: Verdict{mail.Mute, "does not answer in time"}}, !j.hasWitness(), now)
	}
}

// Hangs records that the host has long owed the reply to the end of a message that it got at the time since. The message is to
// blame if the host has taken another meanwhile.
func (j *Judge) Hangs(since, now int64) {
	if !j.TookSince(since) {
		j.degrade(Fault{Verdict: Verdict{mail.Hanging, "no reply to the end of a message"}}, true, now)
	}
}

// Warned records that another bridgehead has found the connector degraded. Its mail comes here now, so a quick trial is due.
func (j *Judge) Warned(cause mail.Degradation, now int64) {
	if cause == mail.Mute && now-j.tookAt > mail.HostPatience.Milliseconds() {
		j.muteAt = now
	}
	if j.verdict.Cause == mail.Sound && j.LeastPause == 0 && now-j.tookAt > second {
		j.warned = true
		j.look(now)
	}
}

// FoundMute records that a wait for one address of the host, which began at the time since, has used up [mail.HostPatience].
func (j *Judge) FoundMute(since, now int64) {
	if !j.TookSince(since) && !j.passedSince(since) && j.MuteAt(since) == 0 {
		j.muteAt = now
	}
}

// MuteAt returns when the host had used up its time, at another bridgehead or address, if that concerns a wait which began at the
// time since. It is 0 otherwise. Without it, each bridgehead and address would add [mail.HostPatience] to the delay of the mail.
func (j *Judge) MuteAt(since int64) int64 {
	if since >= j.muteAt+minute {
		return 0
	}
	return j.muteAt
}

// TookSince reports whether the host has accepted a message after a time.
func (j *Judge) TookSince(at int64) bool { return j.tookAt > at }

// passedSince reports whether a probe with a recipient has begun after a time, and has passed.
func (j *Judge) passedSince(at int64) bool {
	return j.hasWitness() && j.triedAt >= at && !j.trying && j.found.Cause == mail.Sound
}

func (j *Judge) hasWitness() bool { return j.witnesses[0].Domain != "" }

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
		j.degrade(Fault{Verdict: Verdict{mail.Lossy, j.losses.total().text()}}, false, now)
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
	times := []*int64{&j.movedAt, &j.tookAt, &j.failingSince, &j.firstAt, &j.verdictAt, &j.waitsUntil, &j.since, &j.muteAt,
		&j.restsUntil, &j.soundSince, &j.trialAt, &j.triedAt, &j.emptyLine.at, &j.last.OpenedAt, &j.last.NewAt}
	for _, at := range times {
		if *at != 0 {
			*at += by
		}
	}
	j.losses = losses{}
}
