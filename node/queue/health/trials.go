package health

import (
	"github.com/postroad/postroad/node/mail"
)

// A degraded link gets no mail, so it cannot clear itself. A trial opens a session, and measures losses with further packets.

// Next is when Tick must be called, or 0.
func (j *Judge) Next() int64 {
	switch {
	case j.trying:
		return 0
	case j.verdict.Avoided() && j.proven():
		return max(j.restsUntil, 1)
	}
	return j.trialAt
}

// Wanted is a trial that the judge asks for. The caller sets Within, and answers with [Judge.Tried].
type Wanted struct {
	mail.Trial
	// Warned says that less patience than usual is in order.
	Warned bool
	// Late says how often the patience doubles, because trials keep running out of time.
	Late int
}

// Tick does what is due. unanswered says that the node still owes the reply to the end of a message, and ok that a trial is wanted.
func (j *Judge) Tick(unanswered bool, now int64) (w Wanted, ok bool) {
	if at := j.Next(); at == 0 || now < at {
		return w, false
	}
	switch {
	case j.verdict.Cause == mail.OnTrial:
		j.clear(now)
	case j.verdict.Cause == mail.Sound && j.LeastPause > 0 && j.failingSince != 0: // the host must not be asked more often
		j.degrade(Verdict{mail.Refusing, j.failure}, false, now)
	case j.needsMail && !j.tookMail && unanswered:
		j.passes = 0
		j.trialAt = now + firstPause
		j.restsUntil = now + min(hangingRest<<min(j.relapses-1, 10), longestRest)
	case !j.verdict.Avoided() || !j.proven():
		j.trying, j.trialAt, j.triedAt = true, 0, now
		return Wanted{Trial: mail.Trial{Padded: j.verdict.packetsNeeded() > 0}, Warned: j.warned, Late: min(j.late/lateTrials, 3)}, true
	case j.needsMail && !j.tookMail:
		j.verdict, j.trialAt = Verdict{mail.OnTrial, beingProbed}, now+longestTrial
	default:
		j.clear(now)
	}
	return w, false
}

const beingProbed = "being probed"

// Tried takes the result of a trial. fault is nil if the trial has met no trouble of the host's own or of the line.
func (j *Judge) Tried(fault *Verdict, l mail.Line, now int64) {
	j.trying = false
	switch {
	case j.verdict.Avoided():
		j.weighTrial(fault, l, now)
	case fault == nil || j.tookAt > j.triedAt:
		j.failingSince, j.warned = 0, false
	case j.failingSince == 0 && !j.warned: // mail has cleared the suspicion meanwhile
	case now-j.tookAt > second:
		j.degrade(*fault, false, now)
	default:
		j.look(now + second)
	}
}

func (j *Judge) weighTrial(fault *Verdict, l mail.Line, now int64) {
	if fault != nil && fault.Cause == mail.Silent {
		j.late++
	}
	if fault == nil && j.weigh(l, &j.verdict) {
		j.passes++
		j.pause = firstPause
	} else {
		j.passes, j.tookMail, j.clean = 0, false, count{}
		j.pause = min(2*j.pause, longestPause)
	}
	// The last trials come at the end of the rest, so that they say something about the link as it is then.
	j.trialAt = max(now+max(j.pause, j.LeastPause), j.restsUntil-2*passesNeeded*firstPause)
}

// proven reports whether trials or mail have shown that the fault is over, as far as they can.
func (j *Judge) proven() bool {
	return j.passes >= passesNeeded && j.clean.sent >= j.verdict.packetsNeeded()
}
