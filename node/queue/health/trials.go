package health

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// A degraded link gets no mail, so it cannot clear itself, and a greeting proves little. A trial therefore goes as far as RCPT with
// the addresses of real mail, and measures losses with further packets. No message is made up.

// Next is when Tick must be called, or 0.
func (j *Judge) Next() int64 {
	switch {
	case j.trying:
		return 0
	case j.Avoided() && j.proven():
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

// Tick does what is due. unanswered says that the host still owes the reply to the end of a message. ok says that a trial is wanted.
func (j *Judge) Tick(unanswered bool, now int64) (w Wanted, ok bool) {
	if at := j.Next(); at == 0 || now < at {
		return w, false
	}
	switch {
	case j.verdict.Cause == mail.OnTrial:
		j.clear(now)
	case j.verdict.Cause == mail.Sound && j.LeastPause > 0 && !j.waitedAfterDeferral():
		j.trialAt = 0 // the host must not be asked more often, so what is known has to do
		if j.failingSince != 0 {
			j.degrade(mail.Refusing, j.failure, false, now)
		}
	case j.Avoided() && j.needsMail && !j.tookMail && unanswered:
		j.passes = 0
		j.trialAt = now + firstPause
		j.restsUntil = now + min(hangingRest<<min(j.relapses-1, 10), longestRest)
	case !j.Avoided() || !j.proven():
		j.trying, j.trialAt, j.triedAt, j.found = true, 0, now, Verdict{}
		return j.trial(), true
	case j.needsMail && !j.tookMail:
		j.verdict = Verdict{mail.OnTrial, "on trial"}
		j.trialAt = now + longestTrial
	default:
		j.clear(now)
	}
	return w, false
}

// waitedAfterDeferral reports whether the closer look that is due is about a deferral. Such a look has waited for LeastPause.
func (j *Judge) waitedAfterDeferral() bool { return j.failingSince == 0 && j.deferral.Reason != "" }

// trial offers a recipient of another domain first, so that one bad domain does not fail it.
func (j *Judge) trial() Wanted {
	w := Wanted{Trial: mail.Trial{From: j.from, Padded: j.packetsNeeded() > 0}, Warned: j.warned, Late: min(j.late/lateTrials, 3)}
	for _, to := range []mail.Address{j.witness, j.from, j.recipient} {
		sameDomain := func(o mail.Address) bool { return mail.DomainKey(o.Domain) == mail.DomainKey(to.Domain) }
		if to.Domain != "" && !slices.ContainsFunc(w.To, sameDomain) {
			w.To = append(w.To, to)
		}
	}
	return w
}

// Tried takes the result of a trial. fault is nil if the trial has met no trouble of the host's own or of the line.
func (j *Judge) Tried(fault *Verdict, l mail.Line, now int64) {
	j.trying = false
	switch {
	case j.verdict.Cause == mail.Sound:
		j.looked(fault, now)
	case j.Avoided():
		j.weighTrial(fault, l, now)
	}
}

// looked takes the result of a closer look. It counts only if mail has not cleared the suspicion meanwhile.
func (j *Judge) looked(fault *Verdict, now int64) {
	var found Verdict
	failed := j.failingSince != 0 || j.deferral.Reason != ""
	if fault != nil && j.tookAt < j.triedAt && now-j.tookAt > second {
		found = *fault
		if failed || j.warned {
			j.degrade(fault.Cause, fault.Reason, false, now)
			return
		}
	}
	if fault != nil && failed {
		j.look(j.tookAt + second + 1) // the fault may have begun just after that message
		return
	}
	if j.warned { // this look may have had no addresses to offer, so it must not delay the next one
		j.warned, j.failingSince = false, 0
		return
	}
	trust := min(cmp.Or(2*j.trust, firstTrust), longestTrust)
	j.suspicion = suspicion{trust: trust, trustUntil: now + trust, deferral: j.deferral, found: found}
	j.trialAt = 0
}

func (j *Judge) weighTrial(fault *Verdict, l mail.Line, now int64) {
	good := fault == nil
	switch {
	case good:
	case fault.Cause == mail.Silent:
		j.late++
	case fault.Cause == mail.Deferring && j.witness.Domain == "" && now-j.restsUntil >= longestRest:
		// The host has never taken any of these addresses, so they may be the trouble. Only other mail can tell.
		j.verdict, j.trialAt = Verdict{mail.OnTrial, "on trial"}, now+longestTrial
		return
	}
	if good && l.Sent > 0 && !l.Full {
		good = j.weigh(l)
	} else if good {
		j.clean.sent += leastPackets / passesNeeded // without a measure, the trial itself has to do
	}
	if good {
		j.passes++
		j.pause = firstPause
	} else {
		j.passes, j.tookMail, j.clean = 0, false, count{}
		j.pause = min(2*j.pause, longestPause)
	}
	// The last trials come at the end of the rest, so that they say something about the link as it is then.
	j.trialAt = max(now+max(j.pause, j.LeastPause), j.restsUntil-2*passesNeeded*firstPause)
}

// proven reports whether trials or mail have shown that the fault is over.
func (j *Judge) proven() bool { return j.passes >= passesNeeded && j.clean.sent >= j.packetsNeeded() }
