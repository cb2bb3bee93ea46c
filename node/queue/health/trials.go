package health

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// A degraded link gets no mail, so it cannot clear itself, and a greeting proves little. A trial therefore goes as far as RCPT with
// the addresses of real mail, and measures losses with further packets. No message is made up.

// Next is when Tick must be called, or 0.
func (j *Judge) Next() int64 {
	switch {
	case j.verdictAt != 0:
		return j.verdictAt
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

// Traffic describes the connections for mail.
type Traffic struct {
	// Unanswered says that the host still owes the reply to the end of a message.
	Unanswered bool
	// BusySince is when the oldest dial or transaction that is under way began, or 0.
	BusySince int64
}

// Tick does what is due. ok says that a trial is wanted.
func (j *Judge) Tick(t Traffic, now int64) (w Wanted, ok bool) {
	if at := j.Next(); at == 0 || now < at {
		return w, false
	}
	switch {
	case j.verdictAt != 0:
		j.endGrace(t.BusySince, now)
	case j.verdict.Cause == mail.OnTrial:
		j.clear(now)
	case j.verdict.Cause == mail.Sound && j.LeastPause > 0 && j.failingSince != 0: // the host must not be asked more often
		j.degrade(Fault{Verdict: Verdict{mail.Refusing, j.failure}}, false, now)
	case j.Avoided() && j.needsMail && !j.tookMail && t.Unanswered:
		j.passes = 0
		j.trialAt = now + firstPause
		j.restsUntil = now + min(hangingRest<<min(j.relapses-1, 10), longestRest)
	case !j.Avoided() || !j.proven():
		j.trying, j.trialAt, j.triedAt = true, 0, now
		return j.trial(now), true
	case j.needsMail && !j.tookMail:
		j.trialAt = now + longestTrial
		if j.verdict.Cause == mail.Forbidden {
			j.trialAt = now + forbiddenTrial
		}
		j.verdict = Verdict{mail.OnTrial, "being probed"}
	default:
		j.clear(now)
	}
	return w, false
}

// trial offers a recipient of another domain first, so that one bad domain does not fail it. The sender's own address is the last
// resort, because a host that cannot relay may still accept it.
func (j *Judge) trial(now int64) Wanted {
	w := Wanted{Trial: mail.Trial{From: j.from, Padded: j.packetsNeeded() > 0}, Warned: j.warned, Late: min(j.late/lateTrials, 3)}
	var sender mail.Address
	if !j.hasWitnessBesides(j.recipient) || j.Avoided() && now-j.since >= longestRest {
		sender = j.from
	}
	for _, to := range []mail.Address{j.witnesses[0], j.witnesses[1], sender, j.recipient} {
		if to.Domain != "" && !slices.ContainsFunc(w.To, func(o mail.Address) bool { return sameDomain(o, to) }) {
			w.To = append(w.To, to)
		}
	}
	return w
}

// Tried takes the result of a trial. fault is nil if the trial has met no trouble of the host's own or of the line.
func (j *Judge) Tried(fault *Fault, l mail.Line, now int64) {
	j.trying = false
	if fault != nil && fault.Kind == OfAddress && j.kind != OfAddress && !j.knowsGoodAddress() {
		fault = nil
	}
	switch {
	case j.verdict.Cause == mail.Sound:
		j.looked(fault, now)
	case j.Avoided():
		j.weighTrial(fault, l, now)
	}
}

// looked takes the result of a closer look. It counts only if mail has not cleared the suspicion meanwhile.
func (j *Judge) looked(fault *Fault, now int64) {
	if fault == nil || j.tookAt > j.triedAt {
		j.failingSince, j.warned, j.found = 0, false, Verdict{}
		j.passed++
		return
	}
	// One temporary error may be that of one server in a pool, so a second probe must confirm it.
	confirmed := j.found.Cause != mail.Sound || j.LeastPause > 0
	j.found = fault.Verdict
	switch {
	case j.failingSince == 0 && !j.warned && !j.wantsProbe: // the look was for a slow reply; see [Judge.Overdue]
	case now-j.tookAt > second && (j.failingSince != 0 || j.warned || confirmed):
		j.degrade(*fault, false, now)
	default:
		j.look(now + second)
	}
}

func (j *Judge) weighTrial(fault *Fault, l mail.Line, now int64) {
	good := fault == nil
	switch {
	case good:
	case fault.Cause == mail.Silent:
		j.late++
	case fault.Cause == mail.Deferring && !j.hasWitnessBesides(j.recipient) && now-j.restsUntil >= fault.Kind.believedFor():
		// The host has accepted no mail for another domain, so these addresses may be the trouble. Only other mail can tell.
		j.verdict, j.trialAt = Verdict{mail.OnTrial, "being probed"}, now+longestTrial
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
		if fault != nil {
			j.kind = fault.Kind
		}
		first, longest := j.kind.pauses()
		j.pause = min(max(2*j.pause, first), longest)
	}
	// The last trials come at the end of the rest, so that they say something about the link as it is then.
	j.trialAt = max(now+max(j.pause, j.LeastPause), j.restsUntil-2*passesNeeded*firstPause)
}

// proven reports whether trials or mail have shown that the fault is over, as far as they can. A host that may count our attempts
// gets no probes that could show nothing.
func (j *Judge) proven() bool {
	return j.needsMail && j.kind != OfHost || j.passes >= passesNeeded && j.clean.sent >= j.packetsNeeded()
}

// believedFor is how long (ms) beyond its rest a link stays degraded for probes that have no good address to offer.
func (k Kind) believedFor() int64 {
	if k == OfHost {
		return longestRest
	}
	return 0
}
